"""The videos that a model's `fit` or `score` gets, rebuilt from a store for a notebook or a debugger."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, get_args

import numpy as np

from features.config.files.own_configs import configs_of_manifest, for_listing_videos
from features.config.stages import ModelStage, Stages, unfreeze_recipe
from features.datasets.base import Annotation, Video
from features.datasets.splits import VALIDATION
from features.errors import ConfigError, FeaturesError, NotStored, StoreError
from features.models.bags import sort_by_digest
from features.models.base import Features, FrameTruth, Supervision
from features.models.user_model.model import open_listed
from features.models.user_model.recipe import UserClassRecipe
from features.pipeline.planning.run_loader import build_run, open_dataset
from features.pipeline.state.dataset.selection import is_training_example, suits_supervision
from features.pipeline.state.dataset.sources import lookup_videos, scan_cache_for
from features.pipeline.state.run import Run
from features.pipeline.state.training.lazy_inputs import open_stored_feature, with_absolute_paths
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.model_inputs import open_features
from features.pipeline.state.training.validation_videos import as_validation_video
from features.store.layout import kind_of
from features.store.lookup.catalogue import Catalogue
from features.store.lookup.video_metadata import DatasetMetadata, VideoMetadata
from features.store.manifest import Manifest
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.user_code.references import is_reference
from features.validation import require_known


@dataclass(frozen=True)
class _Reader:
    """What a model may see. `reads` maps a kind to its variant; it is None if there is no model to say."""

    manifest: Manifest
    supervision: Supervision
    reads: Mapping[str, str] | None


def stored_inputs(
    library: Catalogue, dataset: str, split: str, model: str | None, supervision: str | None
) -> list[Features]:
    """See `Library.inputs`."""
    require_known("inputs", [split], ("train", VALIDATION, "test"), "split")
    require_known("inputs", filter(None, [supervision]), filter(None, get_args(Supervision)), "supervision")
    dataset = library.called(dataset)
    reader = _reader(library, dataset, model, supervision, labelled=split == "train")
    manifest = reader.manifest
    listing = next(each for each in library.listings.of(dataset) if each.manifest is manifest)
    metadata = listing.metadata()
    library.listings.warn_of_omission(listing)
    videos = _training_videos(metadata.videos, reader) if split == "train" else metadata.split("test")
    if split == VALIDATION:
        videos = _validation_videos(metadata.split(VALIDATION), videos, manifest, dataset, model)
    names = reader.reads or {name: name for name in manifest.features[dataset] if name == kind_of(name)}
    library.selection.require_own_run([manifest])
    store = with_absolute_paths(library.store, Path.cwd()) if isinstance(library.store, Store) else library.store
    inputs = [
        _open_video(store, manifest, dataset, video, split, names)
        for video in videos
        if not any(_has_failed(library, dataset, video, reader, name) for name in names.values())
    ]
    return sort_by_digest(_with_labels(inputs, split, metadata, reader, library))


def _open_video(
    store: Store | RemoteStore,
    manifest: Manifest,
    dataset: str,
    video: VideoMetadata,
    split: str,
    names: Mapping[str, str],
) -> Features:
    """Open a stored video without labels. `names` maps each kind that it offers to its variant."""
    keys = {kind: key for kind, name in names.items() if (key := manifest.key(dataset, video.id, name))}
    return Features(
        manifest.datasets[dataset][video.id],
        video.frames,
        video.height,
        video.width,
        split,
        partial(open_listed, partial(open_stored_feature, store, keys), tuple(names)),  # type: ignore[arg-type]
        id=video.id,
        clock=partial(np.array, video.seconds),
        _footage_clock=partial(np.array, video._footage_seconds),
    )


def _with_labels(
    inputs: list[Features], split: str, metadata: DatasetMetadata, reader: _Reader, library: Catalogue
) -> list[Features]:
    """Add the labels that a model gets in this split."""
    if split == VALIDATION:
        return [_with_stored_labels(video, metadata[video.id]) for video in inputs]
    if split != "train" or not reader.supervision:
        return inputs
    if reader.supervision == "videos":
        return [replace(video, annotation=_annotation(metadata[video.id])) for video in inputs]
    return _with_frame_labels(inputs, reader, library)


def _validation_videos(
    added: list[VideoMetadata], scored: list[VideoMetadata], manifest: Manifest, dataset: str, model: str | None
) -> list[VideoMetadata]:
    """Select the labelled videos that a run has `added`, or else the `scored` ones, if it took them."""
    entry, frozen = manifest.asked.get("dataset"), manifest.frozen.get("models", {})
    models = [each for label, each in frozen.items() if model in (None, label) and _is_class(each)]
    is_scored = isinstance(entry, Mapping) and entry.get("scored") == VALIDATION
    is_required = any(unfreeze_recipe(each)._validation == "required" for each in models)
    if not is_required:  # as in `ModelData.rows_for_validation`
        test = {manifest.datasets[dataset][video.id] for video in scored}
        added = [video for video in added if manifest.datasets[dataset][video.id] not in test]
    if not (added or is_scored or is_required):
        raise NotStored(
            f"no validation videos of {dataset} are stored; add the parameter 'validation' to fit, and run the config"
        )
    return [video for video in added or scored if video.category or video.labels is not None]


def _with_stored_labels(video: Features, stored: VideoMetadata) -> Features:
    labels = Annotation(stored.category).labels(video.frames) if stored.labels is None else stored.labels.copy()
    return as_validation_video(video, stored.category, FrameTruth(labels))


def _reader(library: Catalogue, dataset: str, model: str | None, supervision: Any, labelled: bool) -> _Reader:
    """Combine the inputs of the models in question. Raises ConfigError if they differ."""
    manifest, recipes = _find_models(_candidate_manifests(library, dataset, labelled), dataset, model)
    if not recipes:
        return _Reader(manifest, supervision or "", None)

    levels: set[Any] = {supervision or ""}
    if labelled and supervision is None:
        levels = {recipe.taught for recipe in recipes.values()}

    reads = {(kind, manifest.feature(label, kind)) for label, recipe in recipes.items() for kind in recipe.reads}
    variants = dict(sorted(reads))
    if len(levels) > 1 or len(variants) < len(reads):
        raise ConfigError(f"the models of {dataset} get different inputs; pass model=, one of: {', '.join(recipes)}")
    return _Reader(manifest, levels.pop(), variants)


def _candidate_manifests(library: Catalogue, dataset: str, for_training: bool) -> Sequence[Manifest]:
    """Return a dataset's manifests, newest first. For training, prefer those that trained their own models."""
    manifests = _without_provisional(library, dataset)
    if for_training:
        return [each for each in manifests if not each.frozen.get("learned")] or manifests
    return manifests


def _without_provisional(library: Catalogue, dataset: str) -> list[Manifest]:
    """List a dataset's manifests. One that lacked the weights of a feature gives way to one with the same settings."""

    def is_final(run: Manifest) -> bool:
        columns = run.features[dataset].items()
        return not any(library.selection.is_provisional(run, name, keys.values()) for name, keys in columns)

    def settings(run: Manifest) -> tuple[Any, ...]:
        return run.asked, *run.frozen.get("models", ())

    runs = library.listings.manifests(dataset)
    final = [settings(run) for run in runs if is_final(run)]
    return [run for run in runs if is_final(run) or settings(run) not in final]


def _find_models(manifests: Sequence[Manifest], dataset: str, model: str | None) -> tuple[Manifest, dict[str, Any]]:
    """Return the first manifest with the named model, or else with the user's classes, and their recipes by label.

    If none has such a model, that is the first manifest, without recipes.
    """
    known = [label for each in manifests for label in each.frozen.get("models", {})]
    require_known(dataset, filter(None, [model]), known, "model")

    for manifest in manifests:
        frozen = manifest.frozen.get("models", {})
        labels = [label for label in frozen if label == model or (model is None and _is_class(frozen[label]))]
        if labels:
            return manifest, {label: unfreeze_recipe(frozen[label]) for label in labels}
    return manifests[0], {}


def _is_class(frozen: Mapping[str, Any]) -> bool:
    return is_reference((frozen["parameters"].get("model") or frozen)["backend"])  # it may be wrapped in folds


def _annotation(video: VideoMetadata) -> Annotation | None:
    return Annotation(video.category) if video.category else None


def _training_videos(videos: Sequence[VideoMetadata], reader: _Reader) -> list[VideoMetadata]:
    """Select as `ModelData.training_rows` does. For `pixels`, the dataset narrows the selection down later."""
    listed = [
        (each, Video(each.id, Path(), "train" if each.split == "train" else "test", annotation=_annotation(each)))
        for each in videos
    ]
    if reader.supervision == "pixels":
        return [each for each in videos if each.split == "train"]
    if reader.manifest.place and all(each.split == "test" for each in videos):  # a labelled folder without a split
        return [each for each, video in listed if is_training_example(video, not reader.supervision)]
    everyone = "person_labels" in (reader.reads or ())  # they tell the normal people of an anomalous video
    return [
        each
        for each, video in listed
        if each.split == "train" and (everyone or suits_supervision(video, reader.supervision))
    ]


def _has_failed(library: Catalogue, dataset: str, video: VideoMetadata, reader: _Reader, name: str) -> bool:
    """Return whether a run leaves a video out for lack of a feature. Raises NotStored if that is still to compute."""
    manifest, store = reader.manifest, library.store
    keys = {each: manifest.key(dataset, video.id, each) for each in manifest.features[dataset]}
    if (key := keys.get(name)) and store.has(kind_of(name), key):
        return False
    if any(key and store.failure(kind_of(each), key) for each, key in keys.items()):  # it may be that of an input
        return True
    if reader.reads is None:  # the caller may never open it
        return False
    raise NotStored(f"{name} of {dataset}/{video.id} has not been computed; run the config first")


def _with_frame_labels(inputs: Sequence[Features], reader: _Reader, library: Catalogue) -> list[Features]:
    """Add the labels for `frames` or `pixels`. A store has neither annotations nor masks, so the dataset is opened."""
    run = _open_run(reader, library, [video.id for video in inputs])
    recipe = UserClassRecipe.model_validate({"code": {}, "inputs": (), "supervision": reader.supervision})
    data = ModelData(run, ModelStage("", recipe))
    labelled = []
    for row, video in enumerate(inputs):
        if suits_supervision(run.videos[row], reader.supervision):
            truth = open_features(data, row, taught=True).truth if reader.supervision == "pixels" else None
            labelled.append(replace(video, annotation=data.annotation(row), truth=truth))
    return labelled


def _open_run(reader: _Reader, library: Catalogue, names: Sequence[str]) -> Run:
    """Open a run that has these videos of a manifest, and no feature but the frames."""
    manifest, store, reason = reader.manifest, library.store, "its config is unknown"
    if not isinstance(store, Store):
        raise StoreError(f"supervision {reader.supervision!r} needs the dataset and a local store; run features pull")
    (sources,) = manifest.datasets.values()
    stages = Stages({"frames": unfreeze_recipe(manifest.frozen["features"][0])}, ())
    for config in configs_of_manifest(manifest):
        try:
            config = for_listing_videos(config, manifest).model_copy(update={"features": manifest.asked["features"]})
            dataset = open_dataset(config)
            by_id = {video.id: video for video in dataset.videos()}
            listed = [by_id[name] for name in names]
            if reader.supervision == "pixels":
                listed = [replace(video, truth=dataset.truth_digest(video.id)) for video in listed]
            videos = lookup_videos(scan_cache_for(config, store), listed, ())
            videos = replace(videos, digests=[sources[name] for name in names])
            return build_run(config, "", dataset, stages, store, videos)
        except (FeaturesError, KeyError) as error:
            reason = f"no video {error}" if isinstance(error, KeyError) else error._problem
    raise NotStored(f"supervision {reader.supervision!r} needs the dataset's labels ({reason}); run its config again")
