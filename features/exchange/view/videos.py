"""Videos of a store: their files, their artifacts, and what a model says of them."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass

import numpy as np

from features.config.schema import Config
from features.datasets.base import Video
from features.datasets.people import People
from features.errors import ConfigError, NotStored
from features.evaluate.scores import Scores
from features.extract.poses.table import IDS, read_people
from features.pipeline.run_loader import open_dataset
from features.pipeline.sources import index_of as scanned_index
from features.pipeline.sources import recorded_index
from features.report.predictions import Facts, Verdict, classes_in
from features.report.previews import Footage
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.library import Library
from features.video.index import Index
from features.video.reading import make_index
from features.video.sampling import Sampling, sampled_frames
from features.video.scan import scan_cache
from features.video.source import source_digest


def listed_video(config: Config, dataset: str, video: str) -> Video | None:
    """A video as the config's data set lists it; None if the data set has another name, or no such video."""
    listing = open_dataset(config)
    # Earlier versions called each folder of own videos `folder`.
    if dataset not in (config.called(listing.name), config.given_name or listing.name):
        return None
    return next((known for known in listing.videos() if known.id == video), None)


def known_index(library: Library, video: Video) -> Index | None:
    """The index of a video, if the store's scan cache has it."""
    return scanned_index(scan_cache(library.store), video)


def stored_index(library: Library, dataset: str, video: Video) -> Index | None:
    """Return the index with which the store's features of a video were computed, if the scan cache has it."""
    source = library.source(dataset, video.id)
    return scan_cache(library.store).index_by_digest(source) if source and video.recording is None else None


def index_of(library: Library, video: Video) -> Index:
    """The index of a video: from the scan cache, or else by reading the video.

    Raises SourceError if it cannot be read.
    """
    if known := known_index(library, video):
        return known
    if video.recording is not None:
        return recorded_index(source_digest(video.path), video.recording)
    return make_index(video.path)


@dataclass(frozen=True)
class KnownVideo:
    """A video and what a store knows of it.

    opened  kind -> artifact, for all features that the store holds
    """

    footage: Footage
    facts: Facts
    opened: Mapping[str, Artifact]


def open_video(
    library: Library, dataset: str, video: str, scores: str | None, source: Callable[[], Video], stack: ExitStack
) -> KnownVideo:
    """A video with its features, in the variants that a model saw, and with what it says. `stack` closes the artifacts.

    scores  the name of the model's scores in the store, `DATASET/MODEL`; None if no model is asked
    source  finds the video file

    Raises NotStored if the store has no such scores, or none of this video.
    """
    model = (scores or "")[len(dataset) + 1 :]
    roots = [root for root in library.roots_of(dataset) if scores in root.named.get("scores", {})]
    kinds = dict.fromkeys(map(kind_of, library.kinds(dataset)))
    names = {kind: roots[0].feature(model, kind) if roots else kind for kind in kinds}
    keys = {kind: library.key(dataset, video, name) for kind, name in names.items()}
    opened = {
        kind: stack.enter_context(library.store.open(kind, key))
        for kind, key in keys.items()
        if key and library.store.has(kind, key)
    }
    said = Scores(stack.enter_context(library.read_named(scores, "scores"))) if scores else None
    footage = footage_of(library, dataset, video, opened, source)
    verdict = read_verdict(said, footage.index.digest, model, footage.fps) if said else None
    return KnownVideo(footage, read_facts(opened, footage, verdict), opened)


def scorers(library: Library, dataset: str, video: str) -> list[str]:
    """The models that scored a video, by their names in the store, `DATASET/MODEL`."""
    source = library.source(dataset, video)
    named = {name: library.named_key(name, "scores") for name in _names(library, dataset)}
    found = []
    for name, key in named.items():
        if key and library.store.has("scores", key):
            with library.store.open("scores", key) as artifact:
                found += [name] if source in Scores(artifact).sources else []
    return found


def scorer(library: Library, dataset: str, video: str, model: str | None) -> str:
    """The name of a model's scores in the store; `model` None means the first model that scored the video.

    Raises ConfigError if there are several models, and none has scored it.
    """
    if model:
        return f"{dataset}/{model}"
    if found := scorers(library, dataset, video):
        return found[0]
    named = _names(library, dataset)
    if len(named) > 1:
        listed = ", ".join(name[len(dataset) + 1 :] for name in named)
        raise ConfigError(f"{video} was scored by none of several models ({listed}); say --model NAME to learn why")
    return named[0] if named else dataset


def _names(library: Library, dataset: str) -> list[str]:
    """The names of a dataset's scores: those of the newest config first, each config's in its own order."""
    names = dict.fromkeys(name for root in library.roots for name in root.named.get("scores", ()))
    return [name for name in names if name.startswith(f"{dataset}/")]


def footage_of(
    library: Library, dataset: str, video: str, opened: Mapping[str, Artifact], source: Callable[[], Video]
) -> Footage:
    """The frames that the `opened` artifacts of a video were computed from. `source` finds the video file.

    Raises ConfigError if the file is not the video that the store knows, NotStored if nothing is opened.
    """
    shown = source()
    index = index_of(library, shown)
    if index.as_stored().digest == library.source(dataset, video):
        index = index.as_stored()
    if index.digest != library.source(dataset, video):
        raise ConfigError(f"{shown.path} is not the video {dataset}/{video} that the store knows; name that one")
    recipes = (artifact.meta["recipe"]["parameters"] for artifact in opened.values())
    frames = next((recipe["frames"]["parameters"] for recipe in recipes if "frames" in recipe), None)
    if frames is None:
        raise NotStored(f"the store holds no feature of {dataset}/{video}; run the pipeline again")
    sampling = Sampling(**{name: frames[name] for name in ("policy", "every", "fps", "max_side")})
    return Footage(shown.path, index, sampling)


def read_facts(opened: Mapping[str, Artifact], footage: Footage, verdict: Verdict | None = None) -> Facts:
    """What the boxes, poses and tracks of a video say, and a model's verdict."""
    boxes, poses = opened.get("boxes"), opened.get("poses")
    of_boxes, of_poses = _tracks(opened, boxes), _tracks(opened, poses)
    return Facts(
        np.asarray(footage.index.seconds)[sampled_frames(footage.index, footage.sampling)],
        boxes.table("boxes") if boxes else None,
        np.asarray(of_boxes[IDS][:]) if of_boxes else None,
        read_people(poses, of_poses) if poses else People.nobody(),
        verdict,
        classes_in(boxes) if boxes else None,
        footage.source_numbers if footage.index.clock == "none" else None,
    )


def _tracks(opened: Mapping[str, Artifact], table: Artifact | None) -> Artifact | None:
    """The tracks, if they are those of this table of boxes or poses."""
    tracks = opened.get("tracks")
    return tracks if tracks and table and tracks.meta["inputs"].get(table.kind) == table.key else None


def read_verdict(scores: Scores, source: str, model: str, fps: float) -> Verdict:
    """What a model says of a video with the sha256 `source` and `fps` scored frames per second.

    Raises NotStored if it did not score the video.
    """
    return Verdict(
        model,
        fps,
        scores.frames(source),
        scores.threshold.value if scores.threshold else None,
        scores.objects(source),
        scores.ids(source) if scores.identified else None,
        scores.object_reasons(source) if scores.reasons else None,
        scores.reasons,
        scores.measures(source),
    )
