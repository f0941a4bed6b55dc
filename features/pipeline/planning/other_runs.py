"""What a run does about the project's other runs: a trial leaves their manifests alone, and none overrules it."""

import logging
import math
import time
from dataclasses import replace
from pathlib import Path

from features.config.before_overrides import OriginalConfig
from features.config.files.origin import find_generated_file, read_origin, was_origin_read
from features.config.schema import Config
from features.errors import StoreError
from features.pipeline.planning.config_file import compute_file_digests, read_original_config
from features.pipeline.planning.moved_folders import runs_on_lost_folders
from features.pipeline.state.manifest import build_manifest, last_planned, runs_of_same_file, stored_manifest
from features.pipeline.state.run import Run
from features.store.lookup.listings import find_listings
from features.store.manifest import Manifest, is_pin, project_of
from features.store.runs import trials
from features.store.runs.identity import RunName, parse_name, with_dataset_options
from features.store.runs.moves import has_replaced
from features.store.runs.names import weights_override
from features.store.runs.times import record_run_time, run_time
from features.store.runs.versions import candidate_files
from features.utils.files.local_paths import relative_if_inside


def with_manifest_name(run: Run) -> Run:
    """Give a run its name, its time and its file's digests, and record the runs on moved folders that it replaces."""
    run = name_run(run)
    original = read_original_config(run)
    run = _without_idle_overrides(_without_idle_weights(run, original))
    former = stored_manifest(run)
    replaces = dict(former.replaces) if former else {}
    for manifest in runs_on_lost_folders(run):
        if manifest.name != run.manifest_name:  # that is an earlier version anyway
            for name in filter(None, (manifest.name, manifest.former_id)):
                replaces[name] = max(replaces.get(name, 0.0), run_time(manifest))

    # The stored version may be from a machine whose clock is ahead.
    after_former = math.nextafter(last_planned(run.store, former), math.inf) if former else 0.0
    planned = max(time.time(), after_former)
    return replace(run, replaces=replaces, planned=planned, file_digests=compute_file_digests(run, original))


def _without_idle_weights(run: Run, original: OriginalConfig) -> Run:
    """Leave `weights` out of a run's name if it changes no key."""
    name = run.identity
    override = weights_override(run.config.weights)
    if override in name.data and original.gives_same_weights():
        return replace(run, origin=name._replace(data=name.data - {override}))
    return run


def _without_idle_overrides(run: Run) -> Run:
    """Give a run the name of one with fewer overrides of the data, if the others change nothing."""
    name = run.identity
    fewer = [each for each in runs_of_same_file(run, run.store) if each.identity.data < name.data] if name.data else []
    if not fewer:
        return run
    return replace(run, origin=trials.RelatedRuns(fewer).effective_name(build_manifest(run, "")))


def name_run(run: Run, origin: str | None = None, has_read_file: bool = True) -> Run:
    """Set a run's `origin` to its `name_of_run`."""
    return replace(run, origin=name_of_run(run.named, run.config, run.called, origin, has_read_file))


def name_of_run(
    named: str, config: Config, dataset: str, origin: str | None = None, has_read_file: bool = True
) -> RunName:
    """Name the run of the file and overrides that Snakemake gets.

    A generated file states those of its command. Pass them as `origin` if that file is not written yet.
    """
    typed = parse_name(named)
    if origin is None and (generated := find_generated_file(typed.config, config.work)):
        origin = read_origin(generated)
        has_read_file = was_origin_read(generated) != "no"

    name = parse_name(origin) if origin else typed
    name = name._replace(data=name.data | typed.data)
    if origin and not has_read_file:
        name = name._replace(videos=relative_if_inside(Path.cwd(), config.own_folder or Path.cwd()))
    return with_dataset_options(name, [dataset], config.asked)


def record_unchanged_run(run: Run) -> None:
    """Make a run the latest, although its manifest is up to date.

    A copy of the store lacks the project's record. So the manifest gets the time too, if another would overrule it.
    """
    own_name = run.manifest_name
    record_run_time(run.config.store[0], own_name, run.planned)
    names = (name for name in run.store.manifest_names() if project_of(name) == project_of(own_name))
    stored = run.manifests.read_all(run.store, (name for name in candidate_files(names) if not is_pin(name)))
    others = [each for each in stored if run.called in each.datasets and each.name != own_name]
    manifest = stored_manifest(run) if others else None
    try:
        if manifest and _is_overruled(manifest, others, run.called):
            run.store.write_manifest(own_name, replace(manifest, time=run.planned))
    except StoreError as error:
        logging.getLogger("features").warning("a copy of the store will not take this run for the latest: %s", error)


def _is_overruled(manifest: Manifest, others: list[Manifest], dataset: str) -> bool:
    """Return whether a manifest that was written later has other videos or labels, or is of the same config."""
    (listing,) = find_listings(dataset, [manifest], others)
    source = trials.source_and_dataset(manifest)
    has_later_trial = any(other.time > manifest.time and trials.source_and_dataset(other) == source for other in others)
    was_gone = any(has_replaced(other, manifest) for other in others)
    return has_later_trial or was_gone or bool(listing.change or listing.omission)
