"""What a run does about the project's other runs: a trial leaves their manifests alone, and none overrules it."""

import logging
import time
from dataclasses import replace

from features.config.files.origin import origin_of
from features.errors import StoreError
from features.pipeline.planning.moved_folders import runs_on_lost_folders
from features.pipeline.state.manifest import build_manifest, stored_manifest
from features.pipeline.state.run import Run
from features.store.lookup.listings import find_listings
from features.store.manifest import Manifest, manifest_name, project_of
from features.store.retention.roles import Role, role_of
from features.store.runs import trials
from features.store.runs.data import has_same_settings
from features.store.runs.moves import has_replaced, run_id
from features.store.runs.names import RunName, name_of, parse_name
from features.store.runs.times import record_run_time, run_time, with_run_time


def with_manifest_name(run: Run) -> Run:
    """Set a run's `origin`, and which runs it replaces. Snakemake's overrides of the data stay in a trial's `named`."""
    typed = parse_name(run.named)
    run = replace(run, named=typed.config, origin=origin_of(typed.config, run.config.work))
    if typed.data:
        generated_from = parse_name(run.origin or run.named)
        run = replace(run, origin=str(RunName(generated_from.config, generated_from.data | typed.data)))

    replaced = runs_on_lost_folders(run)
    if typed.data:
        run = _beside_own_run(run, typed, replaced)
        if former_trial := stored_manifest(replace(run, named=str(typed))):
            replaced.append(with_run_time(former_trial, run.store.path))  # unless this run is that trial again
    return replace(run, replaces=_record_of(run, replaced))


def _beside_own_run(run: Run, typed: RunName, replaced: list[Manifest]) -> Run:
    """Give a run a manifest of its own, if it would otherwise overwrite that of a run with fewer overrides."""
    former = stored_manifest(run)
    if former is None or former in replaced or not name_of(former).data < parse_name(run.origin).data:
        return run
    manifest = build_manifest(run, "")
    if not former.data_digest and has_same_settings(manifest, former):
        return run  # before 0.8.0, overrides were not recorded, so it may have had the same
    if trials.is_trial(manifest, [former]):
        return replace(run, named=str(typed))
    return replace(run, origin=former.origin) if former.data_digest else run  # the overrides change nothing


def _record_of(run: Run, replaced: list[Manifest]) -> dict[str, float]:
    """Compute `Manifest.replaces`. It keeps the entries of the manifest that it overwrites."""
    former = stored_manifest(run)
    record = dict(former.replaces) if former else {}
    for manifest in replaced:
        name = run_id(manifest.name, manifest.origin)
        record[name] = max(record.get(name, 0.0), run_time(manifest))
    record.pop(run_id(manifest_name(run.named, run.called), run.origin), None)  # its own earlier versions
    return record


def record_unchanged_run(run: Run) -> None:
    """Make a run the latest, although its manifest is up to date.

    A copy of the store lacks the project's record. So the manifest gets the time too, if another would overrule it.
    """
    record_run_time(run.config.store[0], run.named, run.called)
    own_name = manifest_name(run.named, run.called)
    of_project = (name for name in run.store.manifest_names() if project_of(name) == project_of(own_name))
    names = [name for name in of_project if name != own_name and role_of(name) is Role.CURRENT]
    others = [each for each in run.manifests.read_all(run.store, names) if run.called in each.datasets]
    manifest = stored_manifest(run) if others else None
    try:
        if manifest and _is_overruled(manifest, others, run.called):
            run.store.write_manifest(own_name, replace(manifest, time=time.time()))
    except StoreError as error:
        logging.getLogger("features").warning("a copy of the store will not take this run for the latest: %s", error)


def _is_overruled(manifest: Manifest, others: list[Manifest], dataset: str) -> bool:
    """Return whether a manifest that was written later has other videos or labels, is a trial, or follows an edit."""
    (listing,) = find_listings(dataset, [manifest], others)
    versions = (other for other in others if other.time > manifest.time and name_of(other) == name_of(manifest))
    is_replaced = any(other.named != manifest.named or other.features != manifest.features for other in versions)
    has_later_trial = any(other.time > manifest.time and trials.is_trial(other, [manifest]) for other in others)
    was_gone = any(has_replaced(other, manifest) for other in others)
    return is_replaced or has_later_trial or was_gone or bool(listing.change or listing.omission)
