"""Look-up of a stored video's source file, artifacts and model predictions."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass

import numpy as np

from features.config.schema import Config
from features.datasets.base import Video
from features.datasets.people import People
from features.errors import ConfigError, NotStored
from features.evaluate.events.ranking import is_mostly_at_maximum
from features.evaluate.scores import Scores
from features.exchange.export.frames import load_video_index
from features.extract.poses.table import IDS, read_people
from features.models.events import median_smooth
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.training.validation_videos import listed_with_validation
from features.report.media.footage import Footage
from features.report.media.predictions import VideoInfo, VideoPredictions, custom_classes
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.library import Library
from features.video.index import VideoIndex
from features.video.raw_streams.readings import reading_with_digest
from features.video.sampling import Sampling
from features.video.scan import open_scan_cache


def find_listed_video(config: Config, dataset: str, video: str) -> Video | None:
    """Find a video in the config's dataset. Return None if the dataset name differs or the video is not listed."""
    return listed_videos(config, dataset).get(video)


def listed_videos(config: Config, dataset: str) -> dict[str, Video]:
    """Return ID -> video of a config, with its validation videos; empty if its dataset has another name."""
    listing = open_dataset(config)
    # Earlier releases named every folder dataset `folder`.
    if dataset not in (config.called(listing.name), config.given_name or listing.name):
        return {}
    return {video.id: video for video in listed_with_validation(config, listing)}


def load_index(library: Library, video: Video) -> VideoIndex:
    """Return a video's index from the scan cache, or else by reading the video.

    Raises SourceError if the video cannot be read.
    """
    return load_video_index(open_scan_cache(library.store), video, source=None)


@dataclass(frozen=True)
class StoredVideo:
    """A video with its stored features and predictions.

    opened  kind -> artifact, for every stored feature
    """

    footage: Footage
    facts: VideoInfo
    opened: Mapping[str, Artifact]


def open_video(
    library: Library, dataset: str, video: str, scores: str | None, source: Callable[[], Video], stack: ExitStack
) -> StoredVideo:
    """Open a video with a model's predictions and the feature variants that the model used.

    scores  the name of the model's scores in the store, `DATASET/MODEL`; None for no predictions
    source  locates the video file
    stack   closes the artifacts

    Raises NotStored if these scores are not stored or do not cover the video.
    """
    model = (scores or "")[len(dataset) + 1 :]
    scores_key = library.named_key(scores, "scores") if scores else None
    roots = library.listings.manifests(dataset)
    manifests = [manifest for manifest in roots if (scores, scores_key) in manifest.named.get("scores", {}).items()]
    own = manifests[0].features.get(dataset, {}) if manifests else {}
    kinds = dict.fromkeys(map(kind_of, [*own, *library.kinds(dataset)]))
    names = {kind: manifests[0].feature(model, kind) if manifests else kind for kind in kinds}
    keys = {kind: (manifests[0] if name in own else library).key(dataset, video, name) for kind, name in names.items()}
    opened = {
        kind: stack.enter_context(library.store.open(kind, key))
        for kind, key in keys.items()
        if key and library.store.has(kind, key)
    }
    opened = of_same_frames(opened)
    model_scores = Scores(stack.enter_context(library.read_named(scores, "scores"))) if scores else None
    footage = open_footage(library, dataset, video, opened, source)
    predictions = read_predictions(model_scores, footage.index.digest, model, footage.fps) if model_scores else None
    return StoredVideo(footage, read_annotations(opened, footage, predictions), opened)


def of_same_frames(opened: Mapping[str, Artifact]) -> dict[str, Artifact]:
    """Keep the artifacts with the frames of the first. Those of another config may have another rate or size."""
    samplings = {kind: _sampling_of(artifact) for kind, artifact in opened.items()}
    first = next(filter(None, samplings.values()), None)
    return {kind: artifact for kind, artifact in opened.items() if samplings[kind] in (first, None)}


def _sampling_of(artifact: Artifact) -> Sampling | None:
    """Return how the frames of an artifact were sampled, if its recipe says so."""
    recipe = artifact.meta["recipe"]
    frames = recipe if artifact.kind == "frames" else recipe["parameters"].get("frames")
    return Sampling.from_parameters(frames["parameters"]) if frames else None


def scoring_models(library: Library, dataset: str, video: str) -> list[str]:
    """Return the models that scored a video, as `DATASET/MODEL`."""
    source = library.source(dataset, video)
    keys = {name: library.named_key(name, "scores") for name in _score_names(library, dataset)}
    models = []
    for name, key in keys.items():
        if key and library.store.has("scores", key):
            with library.store.open("scores", key) as artifact:
                if source in Scores(artifact).sources:
                    models.append(name)
    return models


def select_scores(library: Library, dataset: str, video: str, model: str | None) -> str:
    """Return the name of a model's scores in the store. With `model` None, use the first that scored the video.

    Raises ConfigError if there are several models and none has scored it.
    """
    if model:
        return f"{dataset}/{model}"
    if models := scoring_models(library, dataset, video):
        return models[0]
    names = _score_names(library, dataset)
    if len(names) > 1:
        listed = ", ".join(name[len(dataset) + 1 :] for name in names)
        raise ConfigError(f"none of the models ({listed}) has scored {video}; pass --model NAME to see why")
    return names[0] if names else dataset


def _score_names(library: Library, dataset: str) -> list[str]:
    """Return the names of a dataset's scores, newest config first, and in config order within each."""
    runs = library.selection.deciding
    names = dict.fromkeys(name for manifest in runs for name in manifest.named.get("scores", ()))
    return [name for name in names if name.startswith(f"{dataset}/")]


def open_footage(
    library: Library, dataset: str, video: str, opened: Mapping[str, Artifact], source: Callable[[], Video]
) -> Footage:
    """Return the frames from which a video's `opened` artifacts were computed. `source` locates the video file.

    Raises ConfigError if the file differs from the stored video, and NotStored if its frame sampling is unknown.
    """
    source_video = source()
    index = reading_with_digest(source_video.path, load_index(library, source_video), library.source(dataset, video))
    if index is None:
        raise ConfigError(
            f"{source_video.path} differs from the video stored as {dataset}/{video}; pass the original file"
        )
    index = open_scan_cache(library.store).with_start(source_video.path, index)
    sampling = next(filter(None, map(_sampling_of, opened.values())), None) or _planned_sampling(
        library, dataset, video
    )
    return Footage(source_video.path, index, sampling)


def _planned_sampling(library: Library, dataset: str, video: str) -> Sampling:
    """Return the frame sampling of a dataset's newest config, for a video without features to draw."""
    for recipe in library.roots_of(dataset)[0].frozen.get("features", ()):
        if recipe["kind"] == "frames":
            return Sampling.from_parameters(recipe["parameters"])
    raise NotStored(f"the store has no features for {dataset}/{video}; run the pipeline again")


def read_annotations(
    opened: Mapping[str, Artifact], footage: Footage, verdict: VideoPredictions | None = None
) -> VideoInfo:
    """Collect a video's boxes, poses, tracks and predictions for drawing."""
    boxes, poses = opened.get("boxes"), opened.get("poses")
    box_tracks, pose_tracks = _matching_tracks(opened, boxes), _matching_tracks(opened, poses)
    return VideoInfo(
        footage.player_times,
        boxes.table("boxes") if boxes else None,
        np.asarray(box_tracks[IDS][:]) if box_tracks else None,
        read_people(poses, pose_tracks) if poses else People.nobody(),
        verdict,
        custom_classes(boxes) if boxes else None,
        footage.source_numbers if footage.index.clock == "none" else None,
    )


def _matching_tracks(opened: Mapping[str, Artifact], table: Artifact | None) -> Artifact | None:
    """Return the tracks artifact if it was computed from this table of boxes or poses."""
    tracks = opened.get("tracks")
    return tracks if tracks and table and tracks.meta["inputs"].get(table.kind) == table.key else None


def read_predictions(scores: Scores, source: str, model: str, fps: float) -> VideoPredictions:
    """Read a model's predictions for the video with sha256 `source`, scored at `fps` frames per second.

    Raises NotStored if the model did not score the video.
    """
    return VideoPredictions(
        model,
        fps,
        scores.frames(source),
        scores.threshold.value if scores.threshold else None,
        scores.objects(source),
        scores.ids(source) if scores.identified else None,
        scores.object_reasons(source) if scores.reasons else None,
        scores.reasons,
        scores.measures(source),
        scores.outages(source),
        _level=scores._level if is_mostly_at_maximum(median_smooth(scores.frames(source), fps)) else np.inf,
    )
