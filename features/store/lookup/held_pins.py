"""The pins that a folder holds on other projects' runs. In that folder, names mean these until they are renewed."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from features.store.lookup.naming import has_exact_name
from features.store.manifest import Manifest, project_id
from features.store.runs.identity import RunName
from features.store.runs.versions import current_versions


def find_held_pins(pins: Mapping[str, Manifest], folder: Path, projects: Collection[str]) -> list[Manifest]:
    """Select the latest pin of each run that a folder holds, or else the nearest folder above it that has any.

    The search ends at a folder that is among the `projects`, so that a project always reads its own latest runs.
    """
    for each in (folder, *folder.parents):
        held = {name: pin for name, pin in pins.items() if pin.pinned_by == str(each)}
        if held or project_id(each) in projects:
            return list(current_versions(held).values())
    return []


def with_pinned_runs(
    runs: Sequence[Manifest], pins: Sequence[Manifest], config: RunName | None, keep_other_projects: bool
) -> list[Manifest]:
    """Replace the runs on the pinned datasets with the pins, so that not even a new trial competes for their names.

    A `config` that is not pinned still selects its run.
    """
    deciding = [pin for pin in pins if config is None or _is_named(pin, config)]
    pinned = {(pin.project, dataset) for pin in deciding for dataset in pin.datasets}
    datasets = {dataset for _, dataset in pinned}
    names = {pin.name for pin in pins}

    def is_hidden(run: Manifest) -> bool:
        if keep_other_projects:
            return any((run.project, dataset) in pinned for dataset in run.datasets)
        return not datasets.isdisjoint(run.datasets)

    return [*pins, *(run for run in runs if run.name not in names and not is_hidden(run))]


def _is_named(pin: Manifest, config: RunName) -> bool:
    return has_exact_name(pin, config) and config.data <= {*pin.identity.data, f"root={pin.videos}"}
