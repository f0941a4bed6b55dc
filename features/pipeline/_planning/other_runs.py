"""What a run does about the project's other runs: a trial leaves their manifests alone, and none overrules it."""

import logging
import time
from dataclasses import replace
from pathlib import Path

from features.config._origin import origin_of
from features.errors import StoreError
from features.pipeline.manifest import build_manifest, check_name_available, stored_manifest
from features.pipeline.run import Run
from features.store._listings import find_listings
from features.store._retention.roles import Role, role_of
from features.store._run_times import record_run_time
from features.store._runs import trials
from features.store._runs.names import RunName, name_of, parse_name
from features.store.manifest import Manifest, _manifest_name, project_of, read_manifests


def with_manifest_name(run: Run) -> Run:
    """Set a run's `origin`. Snakemake's overrides of the data stay in its `named` only if it is a trial."""
    typed = parse_name(run.named)
    run = replace(run, named=typed.config, origin=origin_of(typed.config, run.config.work))
    if not typed.data:
        return run
    generated_from = parse_name(run.origin or run.named)
    run = replace(run, origin=str(RunName(generated_from.config, generated_from.data | typed.data)))
    former = stored_manifest(run)
    if former is None or not name_of(former).data < parse_name(run.origin).data:
        return run
    if former.place and not Path(former.place).exists():  # it has moved
        return run
    check_name_available(run, former)
    if trials.is_trial(build_manifest(run, ""), [former]):
        return replace(run, named=str(typed))
    # The overrides change nothing. An earlier release did not record them, so it may have had them too.
    return replace(run, origin=former.origin) if former.data_digest else run


def record_unchanged_run(run: Run) -> None:
    """Make a run the latest, although its manifest is up to date.

    A copy of the store lacks the project's record. So the manifest gets the time too, if another would overrule it.
    """
    record_run_time(run.config.store[0], run.named, run.called)
    own_name = _manifest_name(run.named, run.called)
    of_project = (name for name in run.store.root_names() if project_of(name) == project_of(own_name))
    names = [name for name in of_project if name != own_name and role_of(name) is Role.CURRENT]
    others = [each for each in read_manifests(run.store.root, names) if run.called in each.datasets]
    manifest = stored_manifest(run) if others else None
    try:
        if manifest and _is_overruled(manifest, others, run.called):
            run.store.write_root(own_name, replace(manifest, time=time.time()))
    except StoreError as error:
        logging.getLogger("features").warning("a copy of the store will not take this run for the latest: %s", error)


def _is_overruled(manifest: Manifest, others: list[Manifest], dataset: str) -> bool:
    """Return whether a manifest that was written later has other videos or labels, is a trial, or follows an edit."""
    (listing,) = find_listings(dataset, [manifest], others)
    versions = (other for other in others if other.time > manifest.time and name_of(other) == name_of(manifest))
    is_replaced = any(other.named != manifest.named or other.features != manifest.features for other in versions)
    has_later_trial = any(other.time > manifest.time and trials.is_trial(other, [manifest]) for other in others)
    return is_replaced or has_later_trial or bool(listing.change or listing.omission)
