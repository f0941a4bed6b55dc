"""Learning and scoring of `attributes`: from `objects` to a memory, and to scores with reasons."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.models.attributes.recipe import AttributesRecipe
from features.models.attributes.scorer import Groups, Judge, Known, Mixture, Objects, Scale, drawn, highest, read
from features.models.base import Features, Model
from features.models.events import alarm_threshold, steady
from features.models.scores import ScoresWriter
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.formatting import count as count_of

Say = Callable[[str], None]

REASONS = {
    "velocity": ("too fast", "too slow", "unusual direction"),
    "posture": ("unusual posture",),
    "look": ("unfamiliar thing",),
}
NEEDS = {"velocity": "flow, or tracks of poses", "posture": "poses", "look": "a network (`look` below objects)"}
USUAL = (5, 95)  # percentiles of normal speeds; beyond them an unusual velocity is called too slow or too fast
BLOCK = 4096  # objects that are judged at a time
# The alarm threshold is made from so many hours of normal videos, or more if it allows less than one alarm an hour.
JUDGED_HOURS = 1.0
PARTS = ("weights", "means", "covariances")


class Attributes(Model[AttributesRecipe]):
    """Remembers the objects of normal videos. Without normal videos it judges each test video by all others."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the memory, attribute by attribute, the mixture of velocities, and the scales.

        Raises DatasetError where nothing is known of the objects of two videos, or of two parts of one.
        """
        # By digest: a model must not depend on what its videos are called, since its key does not.
        chosen = sorted(videos, key=lambda video: video.source)
        groups = Groups.of(chosen)
        objects = list(_remembered(chosen, self.recipe))
        shape = _shape(objects)
        known = {name: _known(name, chosen, objects, groups, shape) for name in self.recipe.use}
        known = {name: found for name, found in known.items() if len(np.unique(found.groups)) > 1}
        if not known:
            where = count_of(len(videos), "video")
            raise DatasetError(f"attributes: too little is known of the objects in {where} to learn from; add videos")
        judge = Judge.of(self.recipe, known)
        _write(out, judge)
        transductive = any(video.split == "test" for video in chosen)
        count = sum(len(part.frames) for part in objects)
        progress(f"{count} objects of {len(videos)} videos are remembered")
        facts = {
            "posture_shape": shape,
            "usual_speeds": _usual_speeds(known),
            "scales": {name: [scale.low, scale.high] for name, scale in judge.scales.items()},
            "groups": {"sources": list(groups.sources), "part": groups.part, "first": groups.first},
            "remarks": list(_remarks(known, groups, transductive)),
        }
        threshold = {} if transductive else {"threshold": _threshold(judge, chosen, groups, facts)}
        out.note(objects=count, videos=len(videos), **facts, **threshold)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's objects, with a reason for each, and its frames.

        A frame scores the sum of the highest velocity, posture and look in it; the three may be of three objects.
        """
        facts = model.meta["statistics"]
        judge = _read_judge(model, self.recipe)
        groups = Groups(tuple(facts["groups"]["sources"]), facts["groups"]["part"], facts["groups"]["first"])
        scores = ScoresWriter(out, reasons=[reason for name in judge.known for reason in REASONS[name]])
        for number, video in enumerate(videos, start=1):
            frames, boxes, parts, reasons = _scored(judge, video, groups, facts)
            total = np.nansum([*parts.values(), np.zeros(len(frames))], axis=0)
            table = np.column_stack([frames, boxes, total])
            scores.video(video.source, frame_scores(judge, parts, frames, video.frames), table, reasons=reasons)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        scores.close()
        out.note(**{name: facts[name] for name in ("remarks", "threshold") if name in facts})


def frame_scores(judge: Judge, parts: Mapping[str, np.ndarray], frames: np.ndarray, count: int) -> np.ndarray:
    """float64 (count,): for each frame the sum of the highest score of each attribute.

    parts   attribute -> scaled scores (n,), NaN where it is not known
    frames  int64 (n,): the frame of each object
    """
    highests = [highest(scores, frames, count, judge.without[name]) for name, scores in parts.items()]
    return np.asarray(np.sum(highests, axis=0))


def _remembered(videos: Sequence[Features], recipe: AttributesRecipe) -> Iterator[Objects]:
    """The remembered objects of each video."""
    for video, rows in zip(videos, drawn(videos, recipe), strict=True):
        with video.open("objects") as objects:
            yield read(objects, recipe, rows)


def _shape(objects: Sequence[Objects]) -> float:
    """Mean width of the boxes of persons, divided by their mean height; 1 without persons."""
    persons = [part.boxes[~np.isnan(part.values["posture"][:, 0])] for part in objects if "posture" in part.values]
    boxes = np.concatenate([np.empty((0, 7)), *persons])
    if not len(boxes):
        return 1.0
    width, height = (boxes[:, 2:4] - boxes[:, :2]).mean(axis=0).tolist()
    return float(width / height)


def _values(objects: Objects, name: str, shape: float) -> np.ndarray:
    """float32 (n, d): an attribute as it is judged. A body has the width of a usual box, and a height of 1."""
    if name not in objects.values:
        return np.full((len(objects.frames), 1), np.nan, np.float32)
    values = objects.values[name]
    return values * np.tile(np.array([shape, 1], np.float32), values.shape[1] // 2) if name == "posture" else values


def _known(name: str, videos: Sequence[Features], objects: Sequence[Objects], groups: Groups, shape: float) -> Known:
    """What is known of an attribute of the remembered objects."""
    values, of = [], [np.empty(0, np.int64)]
    for video, part in zip(videos, objects, strict=True):
        found = _values(part, name, shape)
        there = ~np.isnan(found[:, 0])
        if there.any():
            values.append(found[there])
            of.append(groups(video.source, part.frames[there]))
    return Known(np.concatenate(values) if values else np.empty((0, 1), np.float32), np.concatenate(of))


def _scored(
    judge: Judge, video: Features, groups: Groups, facts: Mapping[str, Any]
) -> tuple[np.ndarray, np.ndarray, dict[str, np.ndarray], np.ndarray]:
    """The objects of a video: frames (n,), boxes (n, 4), attribute -> scaled scores (n,), and reasons (n, reasons).

    What is remembered of the video itself does not judge it.
    """
    with video.open("objects") as artifact:
        every = artifact.table("boxes")
        frames, boxes = every.frame_numbers(), every.values[:, :4]
        own = groups(video.source, frames)
        parts = {name: np.full(len(frames), np.nan) for name in judge.known}
        reasons = np.zeros((len(frames), sum(len(REASONS[name]) for name in judge.known)), np.float32)
        for group in np.unique(own).tolist():
            fair = judge if group < 0 else judge.leaving_out(group)
            rows = np.flatnonzero(own == group)
            for some in np.split(rows, range(BLOCK, len(rows), BLOCK)):
                objects = read(artifact, judge.recipe, some)
                columns = []
                for name in judge.known:
                    values = _values(objects, name, facts["posture_shape"])
                    parts[name][some] = fair.scaled(name, fair.raw(name, values))
                    columns.append(_reasons(name, values, parts[name][some], facts["usual_speeds"]))
                reasons[some] = np.concatenate(columns, axis=1)
    return frames, boxes, parts, reasons


def _reasons(name: str, values: np.ndarray, scores: np.ndarray, usual: Sequence[float]) -> np.ndarray:
    """float32 (n, reasons of the attribute): the score stands under the reason that holds, 0 under the others."""
    which = np.zeros(len(scores), np.int64)
    if name == "velocity":
        speed = values.sum(axis=1)
        which = np.select([speed > usual[1], speed < usual[0]], [0, 1], 2)
    return np.asarray(np.nan_to_num(scores)[:, None] * (which[:, None] == np.arange(len(REASONS[name]))), np.float32)


def _usual_speeds(known: Mapping[str, Known]) -> list[float]:
    """Between these two, a speed is usual. Without directions it can only be too high or too low."""
    if "velocity" not in known:
        return [0.0, 0.0]
    velocities = known["velocity"].values
    return [
        float(speed) for speed in np.percentile(velocities.sum(axis=1), USUAL if velocities.shape[1] > 1 else (50, 50))
    ]


def _threshold(judge: Judge, videos: Sequence[Features], groups: Groups, facts: Mapping[str, Any]) -> dict[str, float]:
    """The alarm threshold, from normal videos; what is remembered of a video does not judge it.

    Large data sets give an hour or more of videos, not all.
    """
    per_hour = judge.recipe.false_alarms
    normal: list[np.ndarray] = []
    rates: list[float] = []
    hours = 0.0
    for video in videos:
        if hours >= max(JUDGED_HOURS, 1 / per_hour):
            break
        frames, _, parts, _ = _scored(judge, video, groups, facts)
        with video.open("objects") as objects:
            rates.append(float(objects.meta["statistics"]["frames_per_second"]))
        normal.append(steady(frame_scores(judge, parts, frames, video.frames), rates[-1]))
        hours += video.frames / rates[-1] / 3600
    value = alarm_threshold(normal, rates, per_hour)
    quantile = float((np.concatenate(normal) <= value).mean())
    return {"value": value, "quantile": quantile, "per_hour": per_hour, "hours": hours}


def _remarks(known: Mapping[str, Known], groups: Groups, transductive: bool) -> Iterator[str]:
    """What a reader of the scores must know."""
    for name, reasons in REASONS.items():
        if name not in known:
            said = " or ".join(map(repr, reasons))
            needed = f"{NEEDS[name]}, and {name} in `use`"
            yield f"cannot say {said}: it knows no {name} of normal objects; that takes {needed}"
    if groups.part:
        yield f"there is one video to learn from: it was cut into parts of {groups.part} frames, which judge each other"
    elif transductive:
        yield "there are no normal videos: each video is judged by all others, so what is common in them is normal"


def _write(out: ArtifactWriter, judge: Judge) -> None:
    arrays: dict[str, np.ndarray] = {}
    for name, known in judge.known.items():
        arrays |= {name: known.values, f"{name}_groups": known.groups}
    if judge.mixture is not None:
        arrays |= {f"mixture_{part}": getattr(judge.mixture, part) for part in PARTS}
    for name, values in arrays.items():
        out.add(ArraySpec(name, values.dtype.name, values.shape[1:], min(len(values), BLOCK)))
        out.append(name, values)


def _read_judge(model: Artifact, recipe: AttributesRecipe) -> Judge:
    """The judge that `_write` wrote."""
    scales = {name: Scale(*pair) for name, pair in model.meta["statistics"]["scales"].items()}
    known = {name: Known(model[name][:], model[f"{name}_groups"][:]) for name in recipe.use if name in scales}
    mixture = Mixture(*(model[f"mixture_{part}"][:] for part in PARTS)) if "velocity" in known else None
    return Judge(recipe, known, scales, mixture)
