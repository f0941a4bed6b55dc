"""Tells a model that has learned what else is normal. It does not learn again.

The new model has the arrays of the old one, and the key that a run with the same marks would give it. So the next run
finds it in the store.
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
    """A model that people can tell what is normal.

    name   the data set that it has learned from
    label  its own name
    root   what its config refers to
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
        """Its recipe, with all that is called normal. Raises ConfigError if the program has changed since."""
        found = unfrozen(self.root.frozen["models"][self.label])
        assert isinstance(found, UnusualRecipe)
        return found

    def camera(self, store: Store | RemoteStore, mark: Mark) -> str:
        """Before which camera a mark holds, to end a sentence; "" if the model knows no other."""
        with store.open("model", self.key) as model:
            cameras = [place["sources"] for place in model.meta["statistics"]["places"]]
        if not any(mark.camera in sources for sources in cameras):
            return "; in this video alone, since no normal video is of its camera"
        videos = (video for of_set in self.root.datasets.values() for video in of_set if of_set[video] == mark.camera)
        return f"; before the camera of {next(videos, mark.camera[:12])}" if len(cameras) > 1 else ""

    @property
    def file(self) -> Path:
        """The file of its config."""
        return Path(self.root.path, str(self.root.config))


def learned_model(library: Library, name: str) -> Learned:
    """The first model that has learned from a data set and can be told what is normal.

    Raises ConfigError if there is none, and as `learned_root`.
    """
    root = learned_root(library, name)
    models = root.frozen["models"]
    for label, recipe in models.items():
        if recipe["backend"] == MODEL:
            return Learned(name, label, root)
    raise ConfigError(
        f"nobody can tell the model {next(iter(models))} of {name} what is normal, only the model {MODEL}; "
        f"features run VIDEOS --name {name} learns with that one"
    )


def told(library: Library, name: str | None = None) -> list[Learned]:
    """All models that people can tell what is normal, or the one of a data set. Raises as `learned_model`."""
    if name is not None:
        return [learned_model(library, name)]
    found = []
    for each in learned_datasets(library):
        with suppress(ConfigError):
            found.append(learned_model(library, each))
    return found


def tell(store: Store, learned: Learned, marks: Sequence[Mark]) -> bool:
    """Let these marks, and no others, say what is called normal: in the store, and in the config's file.

    Returns False if the file is the user's own. Then it stays as it is.
    """
    parameters = {name: getattr(learned.recipe, name) for name in UnusualRecipe.model_fields}
    recipe = checked(UnusualRecipe, f"model {MODEL}", {**parameters, "normal": tuple(marks)})
    with store.open("model", learned.key) as model:
        key = _key(model, learned, recipe)
        if not store.has("model", key):
            _copy(store, model, key, recipe)
    ours = learned.file.is_file() and is_own(learned.file)
    if ours:
        values = with_paths(config_keys(learned.file))
        write_config(
            learned.file, {**values, "models": with_marks(values.get("models"), [mark.data() for mark in marks])}
        )
    replace_root(store, learned.root, _root(learned, recipe, key))
    return ours


def _key(model: Artifact, learned: Learned, recipe: UnusualRecipe) -> str:
    """The key of the same model by another recipe. Raises ConfigError if keys are made in another way by now."""
    inputs = list(_flat(model.meta["inputs"].values()))
    if artifact_key(learned.recipe.digest, inputs) != learned.key:
        raise ConfigError(f"{learned.name} was learned by another version of this program; run it once more")
    return artifact_key(recipe.digest, inputs)


def _flat(inputs: Any) -> Iterator[str]:
    for entry in inputs:
        yield from [entry] if isinstance(entry, str) else entry


def _copy(store: Store, model: Artifact, key: str, recipe: UnusualRecipe) -> None:
    known = {name: model.meta[name] for name in ("inputs", "names", "device")}
    with store.create("model", key, recipe=recipe, **known) as out:
        for name in model.names:
            out.add(model[name].spec)
            out.append(name, model.raw(name)[:])
        out.note(**{name: fact for name, fact in model.meta["statistics"].items() if name != "arrays"})


def _root(learned: Learned, recipe: UnusualRecipe, key: str) -> Root:
    """The root of the same config with the new model. Scores are those of the last run, until the next one."""
    root = learned.root
    frozen = {**root.frozen, "models": {**root.frozen["models"], learned.label: recipe.frozen()}}
    keys = {name: key if former == learned.key else former for name, former in root.named["model"].items()}
    known = recipes_digest(Stages.unfrozen(frozen))
    return replace(root, time=time.time(), frozen=frozen, named={**root.named, "model": keys}, recipes=known)


# Finds the moments of a video that a model has judged, from the store alone.


@dataclass(frozen=True)
class Judged:
    """A video that was judged by what was learned from the data set `learned`."""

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
    """Frames `first` to `last` of a video, in which it scores high; `alarm` is the score of an alarm."""

    first: int
    last: int
    alarm: float


def learned_from(library: Library) -> dict[str, str]:
    """Key of a model -> the data set that it has learned from."""
    found: dict[str, str] = {}
    for root in (root for root in [*library.earlier_roots, *library.roots] if not root.frozen.get("learned")):
        found |= _taught(root)
    return found


def _taught(root: Root) -> dict[str, str]:
    """Key of each model of a config -> the data set that its name begins with."""
    return {key: name.partition("/")[0] for name, key in root.named.get("model", {}).items()}


def judged_video(library: Library, name: str, learned: str | None) -> Judged:
    """The judged video of this name: its own, that of its file, or `DATASET/VIDEO`.

    learned  the data set that its model has learned from; None: any

    Raises ConfigError if there is none, or if there are several.
    """
    there = [each for each in _judged(library) if learned in (None, each.learned)]
    found = [each for each in there if name in (each.video, f"{each.dataset}/{each.video}")]
    found = found or [each for each in there if name.rpartition(".")[0] == each.video]
    if not found:
        known = list(dict.fromkeys(each.video for each in there))
        listed = ", ".join(known[:8]) + (", ..." if len(known) > 8 else "")
        raise ConfigError(f"no video {name!r} was judged{nearest(name, known)}; there are: {listed or 'none'}")
    if len({each.learned for each in found}) > 1:
        models = ", ".join(sorted({each.learned for each in found}))
        raise ConfigError(f"{name} was judged by what was learned from {models}; choose one: --model NAME")
    if len({each.source for each in found}) > 1:
        listed = ", ".join(f"{each.dataset}/{each.video}" for each in found)
        raise ConfigError(f"several videos are called {name}; choose one of: {listed}")
    return found[0]


def _judged(library: Library) -> Iterator[Judged]:
    """All videos that models have judged, those of the newest run first."""
    taught_by = learned_from(library)
    for root in library.roots:
        # Two data sets with the same normal videos have one model. What has learned itself is judged by its own.
        own = {} if root.frozen.get("learned") else _taught(root)
        learned = next((name for key, name in (own or taught_by).items() if key in _taught(root)), None)
        scored = _scored(library, root) if learned else ()
        for dataset, videos in root.datasets.items():
            yield from (Judged(str(learned), dataset, video, root) for video in videos if videos[video] in scored)


def _scored(library: Library, root: Root) -> Collection[str]:
    """sha256 of the videos that have scores. Normal videos have none."""
    for key in root.named.get("scores", {}).values():
        if library.store.has("scores", key):
            with library.store.open("scores", key) as scores:
                return frozenset(scores.meta["statistics"]["sources"])
    return ()


def source_frames(library: Library, judged: Judged) -> SourceFrames:
    """The frames of a scored video before sampling."""
    return SourceFrames.from_store(library, judged.video, judged.source)


def describe_mark(library: Library, learned: Learned, mark: Mark) -> str:
    """The video and the interval of a mark as the summary shows them: in frames for a folder of images."""
    if mark.until:
        with suppress(ConfigError):  # the video may have left the store
            describe = source_frames(library, judged_video(library, mark.name, learned.name)).describe
            return f"{mark.name}  {describe(mark.since)} to {describe(mark.until)}"
    return mark.moment


def features_of(library: Library, judged: Judged, label: str) -> tuple[VideoFacts, Features]:
    """What is known of a judged video, and its features for the model of this label."""
    facts = library.dataset(judged.dataset)[judged.video]

    def opened(kind: str) -> Artifact:
        return library.read(judged.dataset, judged.video, judged.root.feature(label, kind))

    size = (facts.frames, facts.height, facts.width)
    return facts, Features(judged.source, *size, "test", opened, id=judged.video, clock=lambda: facts.seconds)


def span_at(library: Library, judged: Judged, label: str, facts: VideoFacts, seconds: float) -> Span:
    """The alarm at a time of a video. If the model has no threshold, any moment that stands out counts.

    Raises ConfigError if the video is shorter, or if there is none. Then it names the alarms that there are.
    """
    end, clock = float(facts.seconds[-1]), source_frames(library, judged).describe
    if seconds > end + APART_SECONDS:
        raise ConfigError(f"{judged.video} ends at {clock(end)}; there is no {clock(seconds)}")
    with library.read_named(f"{judged.dataset}/{label}", "scores") as artifact:
        scores = Scores(artifact)
        spans = _spans(scores.frames(judged.source), facts.fps, scores.threshold.value if scores.threshold else None)
    times = [(float(facts.seconds[span.first]), float(facts.seconds[span.last])) for span in spans]
    for span, (start, stop) in zip(spans, times, strict=True):
        if start - APART_SECONDS <= seconds <= stop + APART_SECONDS:
            return span
    there = ", ".join(f"{clock(start)} to {clock(stop)}" for start, stop in sorted(times))
    raise ConfigError(
        f"{judged.video} has no alarm at {clock(seconds)}; {f'it has some: {there}' if there else 'it has none'}"
    )


def _spans(scores: np.ndarray, fps: float, threshold: float | None) -> list[Span]:
    """The moments that the page shows, the highest first, each with all of the alarm around it."""
    found = list(islice(moments(steady(scores, fps), fps), MOST))
    if threshold is None:
        return [Span(moment.first, moment.last, moment.score / 2) for moment in found]
    alarms = [alarm for alarm, over in Alarms(threshold, fps).add(scores, last=True) if over]
    spans = (
        Span(min(moment.first, alarm.first), max(moment.last, alarm.last), threshold)
        for moment in found
        for alarm in alarms
        if alarm.first <= moment.peak <= alarm.last
    )
    return list(dict.fromkeys(spans))


# What must count as normal, so that a moment that somebody points to is no alarm.


def mark_of_video(library: Library, video: str, seconds: float, name: str | None) -> tuple[Learned, Mark]:
    """What must count as normal, so that a video has no alarm at this time; and the model that must be told.

    name  the data set that the model has learned from; needed if several have judged the video

    Raises ConfigError if there is no such video, or no alarm at this time.
    """
    judged = judged_video(library, video, name)
    learned = learned_model(library, judged.learned)
    facts, features = features_of(library, judged, learned.label)
    span = span_at(library, judged, learned.label, facts, seconds)
    model = learned.recipe.load(machine_for("cpu", 1))
    around = round(APART_SECONDS * facts.fps)  # scores are smooth: they also depend on what was just before and after
    frames = slice(max(0, span.first - around), min(span.last + 1 + around, facts.frames))
    with library.store.open("model", learned.key) as artifact:
        mark = model.mark(artifact, features, frames, span.alarm)
    if mark is None:
        when = source_frames(library, judged).describe(seconds)
        raise ConfigError(
            f"{judged.video} has no unusual movement at {when} that was not called normal before; if an old "
            "result shows an alarm there, score it again (an unusual hour cannot be called normal)"
        )
    since, until = (float(facts.seconds[frame]) for frame in (span.first, span.last))
    return learned, mark.model_copy(update={"name": judged.video, "since": since, "until": until})


def mark_of_alarm(library: Library, file: Path, name: str | None) -> tuple[Learned, Mark]:
    """The same for an alarm of `features watch`, from the file beside its picture.

    Raises ConfigError if there is no such file, or if it is damaged.
    """
    if not file.is_file():
        advice = f"only the model {MODEL} writes it, in features watch"
        raise ConfigError(f"there is no {file}, which says what was seen in an alarm; {advice}")
    with reading(file, "file of an alarm", ConfigError, "name another alarm"):
        found = json.loads(file.read_text(encoding="utf-8"))
        mark = Mark(**{**found["normal"], "name": file.stem})
    return learned_model(library, name or found["model"]), mark
