"""Training and scoring of AI-VAD (`attributes`): from `objects` to a memory bank, and to scores with reasons."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.models.attributes.density import ScoreScaler, VelocityGmm, max_per_frame
from features.models.attributes.memory import (
    HoldoutGroups,
    MemoryBank,
    ObjectAttributes,
    read_attributes,
    sample_bank_rows,
)
from features.models.attributes.recipe import AttributesRecipe
from features.models.attributes.scene import HEIGHT_LINES, fit_height_lines, in_scene_heights, view_of
from features.models.attributes.scorer import AttributeScorer
from features.models.base import Features, Model, ProgressCallback
from features.models.events import alarm_threshold, median_smooth
from features.models.scores import ScoresWriter
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.text.formatting import format_count

REASONS = {
    "velocity": ("too fast", "too slow", "unusual direction"),
    "posture": ("unusual posture",),
    "look": ("unfamiliar thing",),
}
REQUIRED_FEATURES = {
    "velocity": "flow, or tracks of poses",
    "posture": "poses",
    "look": "a network (`look` under objects)",
}
NORMAL_SPEED_PERCENTILES = (5, 95)  # percentiles of normal speeds, beyond which the reason is "too slow" or "too fast"
BATCH_SIZE = 4096  # number of objects scored at a time
# Hours of normal video used to calibrate the alarm threshold; more if it allows less than one false alarm per hour.
CALIBRATION_HOURS = 1.0
GMM_ARRAYS = ("weights", "means", "covariances")


class Attributes(Model[AttributesRecipe]):
    """The AI-VAD model. Without normal videos, each test video is scored against all the others."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Write the memory bank of each attribute, the velocity GMM, the score scales and the alarm threshold.

        Raises DatasetError unless some attribute is available in at least two videos, or two parts of one video.
        """
        # Sort by digest, so that the model, like its key, does not depend on the video names.
        ordered = sorted(videos, key=lambda video: video.source)
        groups = HoldoutGroups.of(ordered)
        objects = list(_bank_objects(ordered, self.recipe))
        lines = fit_height_lines(ordered, objects) if self.recipe.speed == "scene" else {}
        objects = [in_scene_heights(part, video, lines) for part, video in zip(objects, ordered, strict=True)]
        aspect = _person_aspect_ratio(objects)
        banks = {name: _build_bank(name, ordered, objects, groups, aspect) for name in self.recipe.use}
        banks = {name: bank for name, bank in banks.items() if len(np.unique(bank.groups)) > 1}
        if not banks:
            num_videos = format_count(len(videos), "video")
            raise DatasetError(
                f"model 'attributes' found too few objects with attributes in {num_videos} to train on; add more videos"
            )
        scorer = AttributeScorer.of(self.recipe, banks)
        _write_scorer(out, scorer)
        transductive = any(video.split == "test" for video in ordered)
        count = sum(len(part.frames) for part in objects)
        progress(f"stored {format_count(count, 'object')} from {format_count(len(videos), 'video')} in the memory bank")
        statistics = {
            "posture_shape": aspect,
            "usual_speeds": _normal_speed_range(banks),
            "scales": {name: [scale.low, scale.high] for name, scale in scorer.scales.items()},
            "groups": {"sources": list(groups.sources), "part": groups.part, "first": groups.first},
            "remarks": list(_remarks(banks, groups, transductive)),
            **({HEIGHT_LINES: lines} if lines else {}),
        }
        threshold = {} if transductive else {"threshold": _calibrate_threshold(scorer, ordered, groups, statistics)}
        out.note(objects=count, videos=len(videos), **statistics, **threshold)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score the objects of each video, with reasons, and its frames.

        A frame's score is the sum of its maximum velocity, pose and appearance scores, which may come from different
        objects.
        """
        statistics = model.meta["statistics"]
        scorer = _read_scorer(model, self.recipe)
        groups = HoldoutGroups(
            tuple(statistics["groups"]["sources"]), statistics["groups"]["part"], statistics["groups"]["first"]
        )
        writer = ScoresWriter(out, reasons=[reason for name in scorer.known for reason in REASONS[name]])
        for number, video in enumerate(videos, start=1):
            frames, boxes, parts, reasons = _score_objects(scorer, video, groups, statistics)
            total = np.nansum([*parts.values(), np.zeros(len(frames))], axis=0)
            table = np.column_stack([frames, boxes, total])
            writer.video(video.source, frame_scores(scorer, parts, frames, video.frames), table, reasons=reasons)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        writer.close()
        out.note(**{name: statistics[name] for name in ("remarks", "threshold") if name in statistics})
        if (lines := statistics.get(HEIGHT_LINES)) and (unseen := sum(view_of(video) not in lines for video in videos)):
            remark = (
                f"the training objects do not show the camera and frame size of {format_count(unseen, 'video')}, so "
                "speeds there are in box heights; add normal footage of that view"
            )
            out.note(remarks=[*statistics["remarks"], remark])


def frame_scores(judge: AttributeScorer, parts: Mapping[str, np.ndarray], frames: np.ndarray, count: int) -> np.ndarray:
    """Sum the per-frame maxima of the attribute scores. Returns float64 (count,).

    parts   attribute -> scaled object scores (n,), NaN where the attribute is missing
    frames  int64 (n,): the frame of each object
    """
    maxima = [max_per_frame(scores, frames, count, judge.without[name]) for name, scores in parts.items()]
    return np.asarray(np.sum(maxima, axis=0))


def _bank_objects(videos: Sequence[Features], recipe: AttributesRecipe) -> Iterator[ObjectAttributes]:
    """Yield the objects that each video contributes to the memory bank."""
    for video, rows in zip(videos, sample_bank_rows(videos, recipe), strict=True):
        with video.open("objects") as objects:
            yield read_attributes(objects, recipe, rows)


def _person_aspect_ratio(objects: Sequence[ObjectAttributes]) -> float:
    """Return the mean width of the person boxes divided by their mean height, or 1 if there are no people."""
    persons = [part.boxes[~np.isnan(part.values["posture"][:, 0])] for part in objects if "posture" in part.values]
    boxes = np.concatenate([np.empty((0, 7)), *persons])
    if not len(boxes):
        return 1.0
    width, height = (boxes[:, 2:4] - boxes[:, :2]).mean(axis=0).tolist()
    return float(width / height)


def _attribute_values(objects: ObjectAttributes, name: str, aspect: float) -> np.ndarray:
    """Return one attribute as it is scored, float32 (n, d). Poses are scaled to height 1 and the mean aspect ratio."""
    if name not in objects.values:
        return np.full((len(objects.frames), 1), np.nan, np.float32)
    values = objects.values[name]
    return values * np.tile(np.array([aspect, 1], np.float32), values.shape[1] // 2) if name == "posture" else values


def _build_bank(
    name: str, videos: Sequence[Features], objects: Sequence[ObjectAttributes], groups: HoldoutGroups, aspect: float
) -> MemoryBank:
    """Build the memory bank of one attribute from the objects that have it."""
    values, group_ids = [], [np.empty(0, np.int64)]
    for video, part in zip(videos, objects, strict=True):
        rows = _attribute_values(part, name, aspect)
        valid = ~np.isnan(rows[:, 0])
        if valid.any():
            values.append(rows[valid])
            group_ids.append(groups(video.source, part.frames[valid]))
    return MemoryBank(np.concatenate(values) if values else np.empty((0, 1), np.float32), np.concatenate(group_ids))


def _score_objects(
    scorer: AttributeScorer, video: Features, groups: HoldoutGroups, statistics: Mapping[str, Any]
) -> tuple[np.ndarray, np.ndarray, dict[str, np.ndarray], np.ndarray]:
    """Score one video's objects, excluding that video (or part) from the memory bank.

    Returns frames (n,), boxes (n, 4), attribute -> scaled scores (n,), and reasons (n, reasons).
    """
    with video.open("objects") as artifact:
        table = artifact.table("boxes")
        frames, boxes = table.frame_numbers(), table.values[:, :4]
        group_ids = groups(video.source, frames)
        parts = {name: np.full(len(frames), np.nan) for name in scorer.known}
        reasons = np.zeros((len(frames), sum(len(REASONS[name]) for name in scorer.known)), np.float32)
        for group in np.unique(group_ids).tolist():
            held_out = scorer if group < 0 else scorer.leaving_out(group)
            rows = np.flatnonzero(group_ids == group)
            for batch in np.split(rows, range(BATCH_SIZE, len(rows), BATCH_SIZE)):
                objects = read_attributes(artifact, scorer.recipe, batch)
                objects = in_scene_heights(objects, video, statistics.get(HEIGHT_LINES, {}))
                columns = []
                for name in scorer.known:
                    values = _attribute_values(objects, name, statistics["posture_shape"])
                    parts[name][batch] = held_out.scaled(name, held_out.raw(name, values))
                    columns.append(_reasons(name, values, parts[name][batch], statistics["usual_speeds"]))
                reasons[batch] = np.concatenate(columns, axis=1)
    return frames, boxes, parts, reasons


def _reasons(name: str, values: np.ndarray, scores: np.ndarray, speed_range: Sequence[float]) -> np.ndarray:
    """Put each score in the column of the reason that applies, and 0 elsewhere. Returns float32 (n, reasons)."""
    column = np.zeros(len(scores), np.int64)
    if name == "velocity":
        speed = values.sum(axis=1)
        column = np.select([speed > speed_range[1], speed < speed_range[0]], [0, 1], 2)
    return np.asarray(np.nan_to_num(scores)[:, None] * (column[:, None] == np.arange(len(REASONS[name]))), np.float32)


def _normal_speed_range(banks: Mapping[str, MemoryBank]) -> list[float]:
    """Return the range of normal speeds. With one direction bin it is empty: an anomaly is too fast or too slow."""
    if "velocity" not in banks:
        return [0.0, 0.0]
    velocities = banks["velocity"].values
    return [
        float(speed)
        for speed in np.percentile(
            velocities.sum(axis=1), NORMAL_SPEED_PERCENTILES if velocities.shape[1] > 1 else (50, 50)
        )
    ]


def _calibrate_threshold(
    scorer: AttributeScorer, videos: Sequence[Features], groups: HoldoutGroups, statistics: Mapping[str, Any]
) -> dict[str, float]:
    """Calibrate the alarm threshold on normal videos, each scored with itself excluded from the memory bank.

    For large datasets, only the first hour or more of video is used.
    """
    per_hour = scorer.recipe.false_alarms
    normal: list[np.ndarray] = []
    rates: list[float] = []
    hours = 0.0
    for video in videos:
        if hours >= max(CALIBRATION_HOURS, 1 / per_hour):
            break
        frames, _, parts, _ = _score_objects(scorer, video, groups, statistics)
        with video.open("objects") as objects:
            rates.append(float(objects.meta["statistics"]["frames_per_second"]))
        normal.append(median_smooth(frame_scores(scorer, parts, frames, video.frames), rates[-1]))
        hours += video.frames / rates[-1] / 3600
    value = alarm_threshold(normal, rates, per_hour)
    quantile = float((np.concatenate(normal) <= value).mean())
    return {"value": value, "quantile": quantile, "per_hour": per_hour, "hours": hours}


def _remarks(banks: Mapping[str, MemoryBank], groups: HoldoutGroups, transductive: bool) -> Iterator[str]:
    """Yield the caveats that are shown with the scores."""
    for name, reasons in REASONS.items():
        if name not in banks:
            listed = " or ".join(map(repr, reasons))
            needed = f"{REQUIRED_FEATURES[name]}, and {name} in `use`"
            yield f"cannot detect {listed}: the training objects have no {name}; this needs {needed}"
    if groups.part:
        yield f"only one training video: it was split into parts of {groups.part} frames, each compared with the others"
    elif transductive:
        yield "no normal videos: each video is compared with all the others, so whatever is common counts as normal"


def _write_scorer(out: ArtifactWriter, scorer: AttributeScorer) -> None:
    arrays: dict[str, np.ndarray] = {}
    for name, bank in scorer.known.items():
        arrays |= {name: bank.values, f"{name}_groups": bank.groups}
    if scorer.mixture is not None:
        arrays |= {f"mixture_{part}": getattr(scorer.mixture, part) for part in GMM_ARRAYS}
    for name, values in arrays.items():
        out.add(ArraySpec(name, values.dtype.name, values.shape[1:], min(len(values), BATCH_SIZE)))
        out.append(name, values)


def _read_scorer(model: Artifact, recipe: AttributesRecipe) -> AttributeScorer:
    """Load the scorer from a model artifact."""
    scales = {name: ScoreScaler(*pair) for name, pair in model.meta["statistics"]["scales"].items()}
    banks = {name: MemoryBank(model[name][:], model[f"{name}_groups"][:]) for name in recipe.use if name in scales}
    mixture = VelocityGmm(*(model[f"mixture_{part}"][:] for part in GMM_ARRAYS)) if "velocity" in banks else None
    return AttributeScorer(recipe, banks, scales, mixture)
