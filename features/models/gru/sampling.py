"""Sampling of training sequences for the `gru` model."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import torch

from features.extract.maps.stored import read_maps
from features.store.artifact import Artifact


@dataclass(frozen=True)
class LabelledMaps:
    """A training video with its labels.

    maps    the open `maps` artifact
    frames  float32 (frames,): 1 anomalous, 0 normal, -1 unknown
    cells   float32 (frames, rows, columns): cell labels, with the same values
    """

    maps: Artifact
    frames: np.ndarray
    cells: np.ndarray


TrainingSequence = tuple[np.ndarray, np.ndarray, np.ndarray]


def sample_sequences(lessons: Sequence[LabelledMaps], length: int, count: int) -> list[TrainingSequence]:
    """Sample `count` training sequences with PyTorch's generator, flipping each with probability 0.5.

    Start frames are uniform over all videos. The first sample fixes the feature map size for the rest of the batch.
    """
    sequences: list[TrainingSequence] = []
    candidates = lessons
    for _ in range(count):
        video, start = _sample_start(candidates, length)
        mirrored = bool(torch.rand(()) < 0.5)
        sequences.append(read_sequence(video, start, length, mirrored))

        map_size = video.cells.shape[1:]
        candidates = [other for other in candidates if other.cells.shape[1:] == map_size]
    return sequences


def _sample_start(videos: Sequence[LabelledMaps], length: int) -> tuple[LabelledMaps, int]:
    """Sample a video and a start frame, uniformly over the possible starts of all videos."""
    start_counts = torch.tensor([max(1, len(video.frames) - length + 1) for video in videos])
    position = int(torch.randint(int(start_counts.sum()), ()))

    index = int(torch.searchsorted(start_counts.cumsum(0), position, right=True))
    earlier_starts = int(start_counts[:index].sum())
    return videos[index], position - earlier_starts


def read_sequence(lesson: LabelledMaps, start: int, length: int, mirrored: bool) -> TrainingSequence:
    """Read one sequence: maps, frame labels and cell labels. Short videos are zero-padded, with unknown labels."""
    stop = min(start + length, len(lesson.frames))
    maps = _pad_frames(read_maps(lesson.maps, start, stop), length, value=0)
    frames = _pad_frames(lesson.frames[start:stop], length, value=-1)
    cells = _pad_frames(lesson.cells[start:stop], length, value=-1)

    if mirrored:
        maps = maps[..., ::-1].copy()
        cells = cells[..., ::-1].copy()
    return maps, frames, cells


def _pad_frames(array: np.ndarray, length: int, value: int) -> np.ndarray:
    """Extend the first axis to `length` with `value`."""
    padded = np.full((length, *array.shape[1:]), value, array.dtype)
    padded[: len(array)] = array
    return padded
