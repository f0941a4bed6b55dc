"""A config's manifest in the store: the names of its videos and the keys of its artifacts."""

import hashlib
from dataclasses import replace
from itertools import compress
from pathlib import Path

import numpy as np

from features.config.data_digest import data_digest, has_read_data_of
from features.config.stages import Stages
from features.config.trained.footage import describe_clock
from features.errors import ConfigError, StoreError
from features.pipeline.state.dataset.samples import has_returned, set_apart_from_sample
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.store.digest import digest
from features.store.lookup.manifest_cache import read_current
from features.store.manifest import Manifest, new_manifest, project_id, project_of
from features.store.retention.kept import keep_if_superseded
from features.store.runs.identity import parse_name
from features.store.runs.times import RecordedTimes, latest_first, run_time
from features.store.store import Store
from features.utils.files.local_paths import relative_if_inside


def write_manifest(run: Run, evaluation: str, facts: str | None = None) -> None:
    """Write the manifest of a run's config, leaving those of other configs untouched.

    `facts` is the video metadata from `ground_truth.video_metadata_json`; None keeps it as stored.
    """
    manifest = build_manifest(run, evaluation)
    previous = stored_manifest(run)
    if facts is not None:
        manifest = replace(manifest, facts={run.called: facts or "{}"})
    elif previous:
        manifest = replace(manifest, facts=previous.facts, facts_digest=previous.facts_digest)
    else:
        manifest = replace(manifest, facts={run.called: "{}"}, facts_digest="")
    if previous and not _is_later(run.store, previous, manifest) and (apart := set_apart_from_sample(previous, run)):
        replace_manifest(run.store, read_current(run.store, apart.name), apart)
        previous = None
    replace_manifest(run.store, previous, manifest)


def replace_manifest(store: Store, former: Manifest | None, manifest: Manifest) -> None:
    """Replace a config's manifest.

    If the config changed since the last run, the previous manifest is kept under another name, so that its artifacts
    stay protected and can still be opened by recipe. If the previous one is of a later plan, as when two runs overlap,
    it stays current, and the new one is kept in that way.
    """
    if former and _is_later(store, former, manifest):
        _add_earlier_version(store, former, manifest)
        return

    if former:
        keep_if_superseded(store, former, manifest)
    store.write_manifest(manifest.name, manifest)


def last_planned(store: Store, manifest: Manifest) -> float:
    """Return when a stored run was last planned, even if that plan had nothing to do."""
    return run_time(RecordedTimes(store.path).add_to(manifest, manifest.name))


def _is_later(store: Store, stored: Manifest, manifest: Manifest) -> bool:
    return last_planned(store, stored) > manifest.time


def _add_earlier_version(store: Store, later: Manifest, manifest: Manifest) -> None:
    """Store the manifest of a run that a later plan has overtaken."""
    completed = replace(later, named={**later.named, "evaluation": manifest.named.get("evaluation", {})})
    lacks_evaluation = not later.named.get("evaluation") and completed.named != later.named
    if lacks_evaluation and _has_same_results(completed, manifest):
        # The later run may have been cancelled, since this one does its work.
        store.write_manifest(later.name, completed)
    else:
        keep_if_superseded(store, manifest, later)


def _has_same_results(first: Manifest, second: Manifest) -> bool:
    return all(
        getattr(first, name) == getattr(second, name) for name in ("recipes", "datasets", "named", "facts_digest")
    )


def build_manifest(run: Run, evaluation: str) -> Manifest:
    """Build the manifest of a run's config with its current recipes."""
    manifest = new_manifest(
        Path.cwd(),
        datasets={run.called: _source_digests(run)},
        features={run.called: _feature_keys(run)},
        named=_named_keys(run, evaluation),
        place=run.config.own_folder,
        recipes=recipes_digest(run.stages),
        frozen=run.stages.frozen(),
    )
    has_recordings = any(video.recording for video in run.videos.listed)
    imported = vars(run.dataset._config_facts.clip_import) if has_recordings else None
    file_read = parse_name(run.named).file
    folder = run.config.find_root()
    return replace(
        manifest,
        time=run.planned,
        file_digests=run.file_digests,
        asked=run.config.asked,
        facts_digest=run.metadata_digest,
        config=run.identity.file,
        overrides=run.identity.overrides,
        videos=run.identity.videos,
        generated="" if file_read == run.identity.file else file_read,
        # Every key counts: one that changes no result can at worst keep a manifest longer.
        config_digest=hashlib.sha256(ascii(run.config).encode()).hexdigest(),
        data_digest=data_digest(run.config, imported),
        folder=relative_if_inside(Path.cwd(), folder) if folder else "",
        replaces=run.replaces,
        clock=_clock(run),
        partial=bool(run.left_out.total),  # so that no release takes its list for the dataset's
    )


def _clock(run: Run) -> str:
    """Return `Manifest.clock`. One video tells, since a model of `motion` takes no mix of both kinds."""
    indexed = np.flatnonzero(run.videos.usable & (run.videos.frames > 0))
    learns_speeds = any("motion" in stage.reads and not stage.learned for stage in run.stages.models)
    return describe_clock(run.index(int(indexed[0]))) if learns_speeds and indexed.size else ""


def recipes_digest(stages: Stages) -> str:
    """Compute the digest of all recipes that a config requests."""
    recipes = [*stages.features.values(), *(stage.recipe for stage in stages.models)]
    return digest("recipes", [recipe.digest for recipe in recipes])


def stored_manifest(run: Run) -> Manifest | None:
    """Read the stored manifest of a run's config; None if it is missing or unreadable."""
    try:
        return run.manifests.read_current(run.store, run.manifest_name)
    except StoreError:
        return None


def last_manifest(run: Run) -> Manifest | None:
    """Return the manifest of a run's last version. For a new trial, return the last one in its work folder."""
    if stored := stored_manifest(run):
        return stored
    runs = latest_first(run.manifests.read_runs(_project_files(run.store)).values())
    names = {run.named, run.identity.config}
    return next(
        (each for each in runs if run.called in each.datasets and names & {each.file_read, each.identity.config}), None
    )


def _project_files(store: Store) -> dict[str, Store]:
    project = project_id(Path.cwd())
    return {name: store for name in store.manifest_names() if project_of(name) == project}


def runs_of_same_file(run: Run, store: Store, all_spellings: bool = False) -> list[Manifest]:
    """Read the project's runs that have a run's config file, with any overrides. The latest is first.

    `all_spellings` adds the manifests that a later one stands for, such as one with a `root` that repeats the file's.
    """
    files = _project_files(store)
    runs = run.manifests.read_candidates(files) if all_spellings else run.manifests.read_runs(files)
    return latest_first(each for each in runs.values() if each.config == run.identity.file)


def replaced_manifests(run: Run) -> list[Manifest]:
    """Return what a run turns into earlier versions: its own manifest, and that of its config on the same videos."""

    def is_version(manifest: Manifest) -> bool:
        if manifest.identity.config != run.identity.config or run.called not in manifest.datasets:
            return False
        return manifest.name in run.replaces or has_read_data_of(manifest, run.config)

    previous = next(filter(is_version, runs_of_same_file(run, run.store)), None)
    return [manifest for manifest in (stored_manifest(run), previous) if manifest]


def is_manifest_current(former: Manifest | None, now: Manifest) -> bool:
    """Return whether the stored manifest is up to date. One from an older version without `facts_digest` is not.

    Frozen recipes are compared by name only, since they also hold weight paths, which are resolved again when a model
    is reused.
    """
    return (
        former is not None
        and former.facts.keys() == former.datasets.keys()
        and former.facts_digest == now.facts_digest
        and (former.data_digest, former.replaces) == (now.data_digest, now.replaces)
        and former.clock == now.clock
        and _has_current_digests(former, now)
        and former.generated in ("", now.generated)
        and former.frozen.keys() == now.frozen.keys()
        and (
            (former.datasets, former.features, former.named, former.place, former.recipes, former.asked)
            == (now.datasets, now.features, now.named, now.place, now.recipes, now.asked)
        )
    )


def _has_current_digests(former: Manifest, now: Manifest) -> bool:
    """A dry run may have none. A manifest without any stays as it is, unless its rows' caveats depend on them."""
    stored, current = former.file_digests, now.file_digests
    if current is None:
        return True
    if stored is None:
        return not (current.follows_edit or current.training)
    return stored == current._replace(follows_edit=stored.follows_edit or current.follows_edit)


def check_name_available(run: Run, former: Manifest | None) -> None:
    """Raise ConfigError if a video folder would take the dataset name of another, unless the config sets that name.

    A previous folder that no longer exists gives up its name.
    """
    if former is None or run.config.given_name or former.place == run.config.own_folder:
        return
    if not former.place or (Path(former.place).is_dir() and not has_returned(run)):
        raise ConfigError(
            f"the name {run.called!r} is taken by {former.place or 'a public dataset'}; give this dataset "
            "another name in the config: dataset: {name: " + run.config.dataset_name + ", as: NAME}"
        )


def _source_digests(run: Run) -> dict[str, str]:
    """Map each video ID to its content digest, omitting videos that have none."""
    return {video.id: source for video, source in zip(run.videos, run.videos.digests, strict=True) if source}


def _feature_keys(run: Run) -> dict[str, dict[str, str]]:
    """Return the artifact keys by feature name and source digest, unless they are neither needed nor stored.

    A video has no key if it or one of its precomputed files could not be hashed.
    """
    sources = run.videos.digests
    listed = {name: (needed | run.present[name]).tolist() for name, needed in run.needed.items()}
    usable = set(compress(sources, run.videos.usable))
    # A rejected copy of a usable video has other precomputed files, whose keys must not replace that video's.
    rows = [row for row, problem in enumerate(run.videos.problems) if not (problem and sources[row] in usable)]
    return {
        name: {sources[row]: keys[row] for row in rows if keys[row] and listed[name][row]}
        for name, keys in run.keys.items()
    }


def _named_keys(run: Run, evaluation: str) -> dict[str, dict[str, str]]:
    """Return the keys of the dataset-level artifacts, such as models and scores, by kind and name."""
    return {
        "model": {f"{run.called}/{stage.label}": ModelData(run, stage).model_key for stage in run.stages.models},
        "scores": {f"{run.called}/{stage.label}": ModelData(run, stage).scores_key for stage in run.stages.models},
        "evaluation": {run.called: evaluation} if evaluation else {},
    }
