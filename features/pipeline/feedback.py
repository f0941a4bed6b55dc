"""User feedback: add false-positive marks to a trained model without retraining it.

The updated model has the arrays of the old one, and the key that a run with the same marks would compute, so the next
run finds it in the store.
"""

import json
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from features.config.defaults import MODEL, is_own, with_marks, write_config
from features.config.schema import config_keys, with_paths
from features.config.stages import Stages, learned_datasets, learned_root, unfrozen
from features.errors import ConfigError
from features.evaluate.alarms import Alarms
from features.evaluate.moments import MOST
from features.evaluate.scores import Scores
from features.extract.parameters import checked
from features.extract.runtime.devices import machine_for
from features.models.base import Features
from features.models.events import APART_SECONDS, moments, steady
from features.models.unusual.marks import Mark
from features.models.unusual.recipe import UnusualRecipe
from features.pipeline.manifest import recipes_digest, replace_root
from features.pipeline.source_frames import SourceFrames
from features.registry import nearest
from features.store.artifact import Artifact
from features.store.digest import artifact_key
from features.store.facts import VideoFacts
from features.store.library import Library
from features.store.manifest import Root
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.safe_read import reading


@dataclass(frozen=True)
class Learned:
    """A trained model that accepts feedback.

    name   the dataset that it was trained on
    label  the model's label
    root   the manifest of its config
    """

    name: str
    label: str
    root: Root

    @property
    def key(self) -> str:
        """The key of the model."""
        return next(key for name, key in self.root.named["model"].items() if name.partition("/")[2] == self.label)

    @property
    def recipe(self) -> UnusualRecipe:
        """The model's recipe, including its marks. Raises ConfigError if the code has changed since training."""
        recipe = unfrozen(self.root.frozen["models"][self.label])
        assert isinstance(recipe, UnusualRecipe)
        return recipe

    def camera(self, store: Store | RemoteStore, mark: Mark) -> str:
        """Describe which camera a mark applies to, as the end of a sentence; "" if the model has only one."""
        with store.open("model", self.key) as model:
            cameras = [scene["sources"] for scene in model.meta["statistics"]["places"]]
        if not any(mark.camera in sources for sources in cameras):
            return "; in this video only, since there is no normal footage from its camera"
        videos = (
            video
            for sources_by_video in self.root.datasets.values()
            for video in sources_by_video
            if sources_by_video[video] == mark.camera
        )
        return f"; for the camera of {next(videos, mark.camera[:12])}" if len(cameras) > 1 else ""

    @property
    def file(self) -> Path:
        """The path of its config file."""
        return Path(self.root.path, str(self.root.config))


def learned_model(library: Library, name: str) -> Learned:
    """Return the first model trained on a dataset that accepts feedback.

    Raises ConfigError if there is none, and the errors of `learned_root`.
    """
    manifest = learned_root(library, name)
    models = manifest.frozen["models"]
    for label, recipe in models.items():
        if recipe["backend"] == MODEL:
            return Learned(name, label, manifest)
    raise ConfigError(
        f"the model {next(iter(models))} of {name} does not accept feedback, only the model {MODEL} does; "
        f"train that one with features run VIDEOS --name {name}"
    )


def told(library: Library, name: str | None = None) -> list[Learned]:
    """Return all models that accept feedback, or that of one dataset. Raises like `learned_model`."""
    if name is not None:
        return [learned_model(library, name)]
    models = []
    for dataset in learned_datasets(library):
        with suppress(ConfigError):
            models.append(learned_model(library, dataset))
    return models


def tell(store: Store, learned: Learned, marks: Sequence[Mark]) -> bool:
    """Replace a model's marks with these, in the store and in its config file.

    Returns False if the config file is the user's own, in which case it is left unchanged.
    """
    parameters = {name: getattr(learned.recipe, name) for name in UnusualRecipe.model_fields}
    recipe = checked(UnusualRecipe, f"model {MODEL}", {**parameters, "normal": tuple(marks)})
    with store.open("model", learned.key) as model:
        key = _updated_key(model, learned, recipe)
        if not store.has("model", key):
            _copy_model(store, model, key, recipe)
    generated = learned.file.is_file() and is_own(learned.file)
    if generated:
        values = with_paths(config_keys(learned.file))
        write_config(
            learned.file, {**values, "models": with_marks(values.get("models"), [mark.data() for mark in marks])}
        )
    replace_root(store, learned.root, _updated_manifest(learned, recipe, key))
    return generated


def _updated_key(model: Artifact, learned: Learned, recipe: UnusualRecipe) -> str:
    """Compute the model's key under another recipe. Raises ConfigError if key derivation has changed since."""
    inputs = list(_flatten(model.meta["inputs"].values()))
    if artifact_key(learned.recipe.digest, inputs) != learned.key:
        raise ConfigError(f"{learned.name} was trained by another version of this program; run it again")
    return artifact_key(recipe.digest, inputs)


def _flatten(inputs: Any) -> Iterator[str]:
    for entry in inputs:
        yield from [entry] if isinstance(entry, str) else entry


def _copy_model(store: Store, model: Artifact, key: str, recipe: UnusualRecipe) -> None:
    provenance = {name: model.meta[name] for name in ("inputs", "names", "device")}
    with store.create("model", key, recipe=recipe, **provenance) as out:
        for name in model.names:
            out.add(model[name].spec)
            out.append(name, model.raw(name)[:])
        out.note(**{name: value for name, value in model.meta["statistics"].items() if name != "arrays"})


def _updated_manifest(learned: Learned, recipe: UnusualRecipe, key: str) -> Root:
    """Return the config's manifest with the new model. It keeps the last run's scores until the next run."""
    manifest = learned.root
    frozen = {**manifest.frozen, "models": {**manifest.frozen["models"], learned.label: recipe.frozen()}}
    keys = {name: key if old_key == learned.key else old_key for name, old_key in manifest.named["model"].items()}
    recipes = recipes_digest(Stages.unfrozen(frozen))
    return replace(manifest, time=time.time(), frozen=frozen, named={**manifest.named, "model": keys}, recipes=recipes)


@dataclass(frozen=True)
class Judged:
    """A video that was scored by the model trained on the dataset `learned`."""

    learned: str
    dataset: str
    video: str
    root: Root

    @property
    def source(self) -> str:
        """sha256 of the video."""
        return self.root.datasets[self.dataset][self.video]


@dataclass(frozen=True)
class Span:
    """The frames `first` to `last` of a high-scoring event. `alarm` is the score that triggers an alarm."""

    first: int
    last: int
    alarm: float


def learned_from(library: Library) -> dict[str, str]:
    """Return model key -> the dataset that it was trained on."""
    datasets: dict[str, str] = {}
    for manifest in (
        manifest for manifest in [*library.earlier_roots, *library.roots] if not manifest.frozen.get("learned")
    ):
        datasets |= _model_datasets(manifest)
    return datasets


def _model_datasets(root: Root) -> dict[str, str]:
    """Return model key -> dataset name, for the models of one manifest."""
    return {key: name.partition("/")[0] for name, key in root.named.get("model", {}).items()}


def judged_video(library: Library, name: str, learned: str | None) -> Judged:
    """Find a scored video by its ID, its file name, or `DATASET/VIDEO`.

    `learned` restricts the search to the model trained on that dataset. Raises ConfigError unless exactly one video
    matches.
    """
    candidates = [each for each in _scored_videos(library) if learned in (None, each.learned)]
    matches = [each for each in candidates if name in (each.video, f"{each.dataset}/{each.video}")]
    matches = matches or [each for each in candidates if name.rpartition(".")[0] == each.video]
    if not matches:
        available = list(dict.fromkeys(each.video for each in candidates))
        listed = ", ".join(available[:8]) + (", ..." if len(available) > 8 else "")
        raise ConfigError(f"no scored video is named {name!r}{nearest(name, available)}; available: {listed or 'none'}")
    if len({each.learned for each in matches}) > 1:
        models = ", ".join(sorted({each.learned for each in matches}))
        raise ConfigError(f"{name} was scored by the models trained on {models}; choose one with --model NAME")
    if len({each.source for each in matches}) > 1:
        listed = ", ".join(f"{each.dataset}/{each.video}" for each in matches)
        raise ConfigError(f"several videos are named {name}; choose one of: {listed}")
    return matches[0]


def _scored_videos(library: Library) -> Iterator[Judged]:
    """Yield all scored videos, those of the newest run first."""
    trained_on = learned_from(library)
    for manifest in library.roots:
        # Two datasets with the same normal videos share one model. A dataset that trained its own is attributed to
        # that.
        own = {} if manifest.frozen.get("learned") else _model_datasets(manifest)
        learned = next((name for key, name in (own or trained_on).items() if key in _model_datasets(manifest)), None)
        scored = _scored_sources(library, manifest) if learned else ()
        for dataset, videos in manifest.datasets.items():
            yield from (Judged(str(learned), dataset, video, manifest) for video in videos if videos[video] in scored)


def _scored_sources(library: Library, root: Root) -> Collection[str]:
    """Return the sha256 of the videos that have scores. Normal training videos have none."""
    for key in root.named.get("scores", {}).values():
        if library.store.has("scores", key):
            with library.store.open("scores", key) as scores:
                return frozenset(scores.meta["statistics"]["sources"])
    return ()


def source_frames(library: Library, judged: Judged) -> SourceFrames:
    """Look up the source frames of a scored video."""
    return SourceFrames.from_store(library, judged.video, judged.source)


def describe_mark(library: Library, learned: Learned, mark: Mark) -> str:
    """Format a mark's video and interval as the summary does: in frame numbers for a folder of images."""
    if mark.until:
        with suppress(ConfigError):  # the video may have left the store
            describe = source_frames(library, judged_video(library, mark.name, learned.name)).describe
            return f"{mark.name}  {describe(mark.since)} to {describe(mark.until)}"
    return mark.moment


def features_of(library: Library, judged: Judged, label: str) -> tuple[VideoFacts, Features]:
    """Return a scored video's metadata, and its features for the model with this label."""
    facts = library.dataset(judged.dataset)[judged.video]

    def open_feature(kind: str) -> Artifact:
        return library.read(judged.dataset, judged.video, judged.root.feature(label, kind))

    size = (facts.frames, facts.height, facts.width)
    return facts, Features(judged.source, *size, "test", open_feature, id=judged.video, clock=lambda: facts.seconds)


def span_at(library: Library, judged: Judged, label: str, facts: VideoFacts, seconds: float) -> Span:
    """Find the alarm at a time in a video. If the model has no threshold, any prominent event counts.

    Raises ConfigError if the video is shorter, or if there is no alarm at that time. The message then lists the video's
    alarms.
    """
    end, clock = float(facts.seconds[-1]), source_frames(library, judged).describe
    if seconds > end + APART_SECONDS:
        raise ConfigError(f"{judged.video} ends at {clock(end)}; there is no {clock(seconds)}")
    with library.read_named(f"{judged.dataset}/{label}", "scores") as artifact:
        scores = Scores(artifact)
        spans = _alarm_spans(
            scores.frames(judged.source), facts.fps, scores.threshold.value if scores.threshold else None
        )
    times = [(float(facts.seconds[span.first]), float(facts.seconds[span.last])) for span in spans]
    for span, (start, stop) in zip(spans, times, strict=True):
        if start - APART_SECONDS <= seconds <= stop + APART_SECONDS:
            return span
    listed = ", ".join(f"{clock(start)} to {clock(stop)}" for start, stop in sorted(times))
    raise ConfigError(
        f"{judged.video} has no alarm at {clock(seconds)}; {f'its alarms are {listed}' if listed else 'it has none'}"
    )


def _alarm_spans(scores: np.ndarray, fps: float, threshold: float | None) -> list[Span]:
    """Return the events that the report shows, highest first, each extended to the alarm around it."""
    events = list(islice(moments(steady(scores, fps), fps), MOST))
    if threshold is None:
        return [Span(event.first, event.last, event.score / 2) for event in events]
    alarms = [alarm for alarm, over in Alarms(threshold, fps).add(scores, last=True) if over]
    spans = (
        Span(min(event.first, alarm.first), max(event.last, alarm.last), threshold)
        for event in events
        for alarm in alarms
        if alarm.first <= event.peak <= alarm.last
    )
    return list(dict.fromkeys(spans))


def mark_of_video(library: Library, video: str, seconds: float, name: str | None) -> tuple[Learned, Mark]:
    """Build the mark that suppresses the alarm at a time in a video. Returns the model to update, and the mark.

    `name` is the model's training dataset, needed if several models scored the video. Raises ConfigError if there is no
    such video, or no alarm at that time.
    """
    scored = judged_video(library, video, name)
    learned = learned_model(library, scored.learned)
    facts, features = features_of(library, scored, learned.label)
    span = span_at(library, scored, learned.label, facts, seconds)
    model = learned.recipe.load(machine_for("cpu", 1))
    margin = round(APART_SECONDS * facts.fps)  # scores are smoothed, so they also depend on the neighbouring frames
    frames = slice(max(0, span.first - margin), min(span.last + 1 + margin, facts.frames))
    with library.store.open("model", learned.key) as artifact:
        mark = model.mark(artifact, features, frames, span.alarm)
    if mark is None:
        when = source_frames(library, scored).describe(seconds)
        raise ConfigError(
            f"{scored.video} has no unusual movement at {when} that is not already marked as normal; if an old "
            "result shows an alarm there, score the video again (an unusual time of day cannot be marked as normal)"
        )
    since, until = (float(facts.seconds[frame]) for frame in (span.first, span.last))
    return learned, mark.model_copy(update={"name": scored.video, "since": since, "until": until})


def mark_of_alarm(library: Library, file: Path, name: str | None) -> tuple[Learned, Mark]:
    """Read the model and the mark for an alarm of `features watch`, from the JSON file next to its image.

    Raises ConfigError if the file is missing or damaged.
    """
    if not file.is_file():
        advice = f"only the model {MODEL} writes it, in features watch"
        raise ConfigError(f"the alarm record {file} does not exist; {advice}")
    with reading(file, "alarm record", ConfigError, "choose another alarm"):
        record = json.loads(file.read_text(encoding="utf-8"))
        mark = Mark(**{**record["normal"], "name": file.stem})
    return learned_model(library, name or record["model"]), mark
