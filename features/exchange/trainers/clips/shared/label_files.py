"""Label files that several trainers of clip features read."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import Split
from features.datasets.files import dumps_for_numpy1
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.utils.files.atomic import atomic_write

NORMAL_CLASS = "Normal"


def anomaly_categories(export: ClipExport) -> set[str]:
    """Return the classes of the abnormal videos in all splits."""
    return {video.annotation.category for video in export.videos if video.annotation.abnormal}


def labels_as_float32(video: ClipVideo) -> np.ndarray:
    """Return the frame labels (frames,) of a video that is known to have them."""
    assert video.labels is not None
    return video.labels.astype(np.float32)


def padded_labels(video: ClipVideo) -> np.ndarray:
    """Return a video's labels, padded to cover a last clip that extends past its end, as its scores do."""
    labels = labels_as_float32(video)
    missing = CLIP_FRAMES * video.rows - len(labels) if video.aligned else 0
    return np.pad(labels, (0, max(0, missing)), "edge")


def write_splits(export: ClipExport) -> list[str]:
    """Write `train_split.txt` and `test_split.txt`, with one video per line, and return a summary of each."""
    splits: tuple[Split, Split] = ("train", "test")
    return [export.write(f"{split}_split.txt", [video.name for video in export.of_split(split)]) for split in splits]


def write_annotation(export: ClipExport, name: str, frames: Mapping[str, int], separator: str = "  ") -> str:
    """Write the test annotation in UCF-Crime's format, and return a summary line or the reason for skipping it.

    Each line has the name, the class and two 1-based, inclusive intervals; -1 marks a missing one. MIST's lines end
    with the frame count (fjchange/MIST_VAD @d720cab).
    """
    lines = []
    for video in export.of_split("test"):
        if video.annotation.abnormal and video.annotation.runs is None:
            return f"no {name}: the abnormal frames of {video.name} are not annotated"
        runs = video.annotation.runs or ()
        if len(runs) > 2:
            return f"no {name}: {video.name} has {len(runs)} abnormal intervals, but UCF-Crime's format allows two"
        numbers = [number for begin, after in runs for number in (begin + 1, after)]
        cells = [f"{video.name}.mp4", video.class_name, *numbers, *[-1] * (4 - len(numbers))]
        lines.append(separator.join(map(str, [*cells, frames[video.name]] if frames else cells)))
    return export.write(name, lines)


def write_pickle(path: Path, content: Mapping[str, Any]) -> None:
    """Write a dict of arrays and numbers as the pickle that AR-Net and LAD2000 load."""
    with atomic_write(path) as partial:
        partial.write_bytes(dumps_for_numpy1(dict(content)))


def require_labels(need: str, videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if any of the videos has unknown frame labels. The message starts with `need`."""
    unknown = [video.name for video in videos if not video.known]
    if unknown:
        raise ConfigError(f"{need}, but they are unknown for {len(unknown)}, e.g. {unknown[0]}; choose another trainer")
