"""Which of a store's manifests are versions of one run, and which of those a later version has replaced."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Mapping
from dataclasses import dataclass
from pathlib import Path

from features.store.lookup.naming import work_folder_name
from features.store.manifest import Manifest
from features.store.retention.roles import Role, role_of
from features.store.runs import trials
from features.store.runs.data import dataset_options
from features.store.runs.moves import has_replaced, without_replaced
from features.store.runs.names import RunName, data_overrides, format_options, name_of
from features.store.runs.times import latest_first, with_recorded_time
from features.utils.files.local_paths import relative_if_inside

DEFAULT_FILE = "config.yaml"


@dataclass(frozen=True)
class StoredRun:
    """A run with all its versions.

    options    the command-line options that select it and no other run
    spellings  all options that match it. They do not depend on other runs, so a repeated `gc` finds no second one
    manifests  the names of its manifests
    """

    options: str
    spellings: tuple[str, ...]
    manifests: set[str]


def find_earlier_versions(manifests: Mapping[str, Manifest], store: Path) -> set[str]:
    """Return the names of the manifests that an edit, a move or a copy has replaced. Other overrides replace none."""
    resolved = store.resolve()
    current = {name: with_recorded_time(each, resolved) for name, each in _with_role(manifests, Role.CURRENT).items()}
    standing = set(map(id, without_replaced([*current.values()], keep_renamed=True)))
    moved = {name for name, manifest in current.items() if id(manifest) not in standing}

    superseded = _with_role(manifests, Role.SUPERSEDED)
    displaced = [each for each in superseded.values() if _may_be_last_run(each, current.get(each.name))]
    groups: dict[Hashable, list[Manifest]] = defaultdict(list)
    for manifest in latest_first([*current.values(), *displaced]):
        groups[manifest.project, _unnamed_options(manifest)].append(manifest)

    last_runs = {(run.name, run.time) for group in groups.values() for run in trials.latest_versions(group)}
    last_runs -= {(each.name, each.time) for each in current.values()}
    return moved | {name for name, each in superseded.items() if (each.name, each.time) not in last_runs}


def _with_role(manifests: Mapping[str, Manifest], role: Role) -> dict[str, Manifest]:
    return {name: manifest for name, manifest in manifests.items() if role_of(name) is role}


def _may_be_last_run(superseded: Manifest, current: Manifest | None) -> bool:
    """Runs with different overrides share a generated config. So does the default detector, which has no origin."""
    if superseded.origin:
        return True
    if current is None:
        return False
    has_other_options = _unnamed_options(current) != _unnamed_options(superseded)
    return has_other_options or name_of(current).config != name_of(superseded).config


def _unnamed_options(run: Manifest) -> Hashable:
    """Return what sets the data of `features run VIDEOS` apart. Its name lacks that, but it has no file to edit."""
    if run.origin_read != "no":
        return _dataset_overrides(run)
    imported = run.config_digest if "published" in run.asked else ""  # those folders are not recorded
    return frozenset(dataset_options(run.asked).items()), imported, _work_folder(run)


def _work_folder(run: Manifest) -> Path:
    """Return the folder of a generated config. Moved videos keep it, but other videos of one name need their own."""
    return Path(run.config or "").parent


def _dataset_overrides(run: Manifest) -> frozenset[str]:
    """Return the dataset options in the --config of `features run VIDEOS`; none for the run of a file."""
    detector_configs = {f"work/{work_folder_name(dataset)}/config.yaml" for dataset in run.datasets}
    is_detector = not run.origin and run.config in detector_configs
    if not (is_detector or run.origin_read == "no"):
        return frozenset()
    options = dataset_options(run.asked).keys() - {"normal"}
    return data_overrides({f"dataset.{option}": run.asked["dataset"][option] for option in options})


def _spellings(run: Manifest) -> tuple[str, ...]:
    """Return all options that match a run, the usual ones first.

    `--config X` matches both `features run VIDEOS --config X` and that trial of `config.yaml`. The folder sets the
    first apart, and the file the second.
    """
    recorded = name_of(run)
    name = RunName(recorded.config, recorded.data | _dataset_overrides(run))
    with_file = format_options(name, with_file=True)
    without_file = format_options(name, with_file=False)
    if run.origin_read != "no":
        return (with_file, without_file) if name.file == DEFAULT_FILE else (with_file,)

    folder = f"root={relative_if_inside(Path(run.path), run.place)}"
    return without_file, format_options(RunName(name.config, name.without_root.data | {folder}), with_file=False)


def group_by_run(manifests: Mapping[str, Manifest]) -> list[StoredRun]:
    """Group the manifests of one project by their runs."""
    runs = {name: each for name, each in manifests.items() if each.config and role_of(name) is not Role.READER_PIN}
    # Releases before 0.8.0 did not record the overrides of the data, which a comparison of the runs recovers.
    latest = trials.latest_versions(latest_first(runs.values()))
    recovered = {(run.name, run.time): run for run in latest if not run.data_digest}

    groups: dict[tuple[str, ...], set[str]] = defaultdict(set)
    of_latest_version: dict[Hashable, tuple[str, ...]] = {}
    for name, run in sorted(runs.items(), key=lambda item: -item[1].time):
        spellings = _spellings(recovered.get((run.name, run.time), run))
        groups[of_latest_version.setdefault((spellings[0], _work_folder(run)), spellings)].add(name)

    matches = Counter(spelling for spellings in groups for spelling in set(spellings))
    return [StoredRun(min(spellings, key=matches.__getitem__), spellings, names) for spellings, names in groups.items()]


def with_former_folders(names: set[str], manifests: Mapping[str, Manifest]) -> set[str]:
    """Add a run's versions from before its folder moved. A manifest also records the moves of other runs."""

    def has_moved_to(earlier: Manifest, later: Manifest) -> bool:
        return name_of(earlier).without_root == name_of(later).without_root and has_replaced(later, earlier)

    versions = [manifests[name] for name in names if manifests[name].replaces]
    return names | {name for name, each in manifests.items() if any(has_moved_to(each, later) for later in versions)}
