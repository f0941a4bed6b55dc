"""Per-frame labels and scores, stored in an `evaluation` artifact for plotting."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from features.evaluate.evaluation import System
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

LABELS, CURVES, VIDEO_OFFSETS = "labels", "curves", "video_offsets"
_CHUNK_FRAMES = 4096
_BLOCK_SCORES = 1 << 20  # read at a time


@dataclass(frozen=True)
class ScoreCurves:
    """One video's labels, int8 (frames,) or None if all are unknown, and system -> scores, float32 (frames,)."""

    frames: int
    labels: np.ndarray | None
    scores: dict[str, np.ndarray]


def write_curves(
    out: ArtifactWriter, systems: Sequence[System], labels: Mapping[str, np.ndarray | None], frames: Mapping[str, int]
) -> None:
    """Write `labels`, int8 (frames,), and `curves`, float32 (frames, systems), with all videos concatenated.

    A system's curve is NaN for the videos that it did not score. Curves are float64 if float32 would flatten one.
    """
    dtype = "float64" if any(map(_needs_float64, systems)) else "float32"
    out.add(ArraySpec(LABELS, "int8", (), _CHUNK_FRAMES, ("frame",)))
    if systems:
        names = tuple(system.name for system in systems)
        # Each edit of a model writes all curves again. Level 5 takes four times as long, and saves a few per cent.
        out.add(ArraySpec(CURVES, dtype, (len(systems),), _CHUNK_FRAMES, ("frame", "system"), columns=names, level=2))
    out.add(ArraySpec(VIDEO_OFFSETS, "int64", (), 4096, ("video",)))
    for video, count in frames.items():
        video_labels = labels[video]
        out.append(
            LABELS, np.full(count, UNKNOWN_LABEL, np.int8) if video_labels is None else video_labels.astype(np.int8)
        )
        if systems:
            curves = np.stack([system.scores.get(video, np.full(count, np.nan)) for system in systems], axis=1)
            out.append(CURVES, curves.astype(dtype))
    out.append(VIDEO_OFFSETS, np.cumsum([0, *frames.values()], dtype=np.int64))


def _needs_float64(system: System) -> bool:
    distinct = [np.unique(scores) for scores in system.scores.values() if scores.dtype == np.float64]
    return 2 * sum(len(np.unique(each.astype(np.float32))) for each in distinct) < sum(map(len, distinct))


def read_curves(evaluation: Artifact, systems: Sequence[str]) -> dict[str, ScoreCurves]:
    """Read the labels and the scores of `systems`, by video ID."""
    offsets, labels = np.asarray(evaluation[VIDEO_OFFSETS][:]), np.asarray(evaluation[LABELS][:])
    curves = _read_columns(evaluation, systems) if systems else {}
    by_video = {}
    for row, video in enumerate(evaluation.meta["names"]):
        part = slice(int(offsets[row]), int(offsets[row + 1]))
        video_labels = None if (labels[part] == UNKNOWN_LABEL).all() else labels[part]
        scores = {name: curve[part] for name, curve in curves.items()}
        by_video[video] = ScoreCurves(part.stop - part.start, video_labels, scores)
    return by_video


def _read_columns(evaluation: Artifact, systems: Sequence[str]) -> dict[str, np.ndarray]:
    """Read the scores (frames,) of these systems in blocks, because those of all systems may take gigabytes."""
    stored = evaluation[CURVES]
    names = evaluation.meta["statistics"]["systems"]
    columns = [names.index(name) for name in systems]
    curves = np.empty((len(columns), len(stored)), stored.dtype)
    step = _CHUNK_FRAMES * max(1, _BLOCK_SCORES // (_CHUNK_FRAMES * len(names)))
    for start in range(0, len(stored), step):
        block = slice(start, start + step)
        curves[:, block] = np.asarray(stored[block])[:, columns].T
    return dict(zip(systems, curves, strict=True))
