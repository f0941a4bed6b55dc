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
    while len(sequences) < count:
        starts = torch.tensor([max(1, len(video.frames) - length + 1) for video in lessons])
        position = int(torch.randint(int(starts.sum()), ()))
        index = int(torch.searchsorted(starts.cumsum(0), position, right=True))
        video = lessons[index]
        lessons = [each for each in lessons if each.cells.shape[1:] == video.cells.shape[1:]]
        sequences.append(
            read_sequence(video, position - int(starts[:index].sum()), length, mirrored=bool(torch.rand(()) < 0.5))
        )
    return sequences


def read_sequence(lesson: LabelledMaps, start: int, length: int, mirrored: bool) -> TrainingSequence:
    """Read one sequence: maps, frame labels and cell labels. Short videos are zero-padded, with unknown labels."""
    rows = slice(start, start + length)
    maps = read_maps(lesson.maps, start, min(start + length, len(lesson.frames)))
    padding = length - len(maps)
    parts = ((maps, 0), (lesson.frames[rows], -1), (lesson.cells[rows], -1))
    maps, frames, cells = (
        np.pad(part, [(0, padding), *[(0, 0)] * (part.ndim - 1)], constant_values=value) for part, value in parts
    )
    return (maps[..., ::-1].copy(), frames, cells[..., ::-1].copy()) if mirrored else (maps, frames, cells)
