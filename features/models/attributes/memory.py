"""The AI-VAD memory bank: sampling normal objects and reading their attributes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from features.models.attributes.recipe import AttributesRecipe
from features.models.base import Features
from features.store.artifact import Artifact

PART_SECONDS = 60.0
MIN_PARTS = 4
MOTION = 1  # a value of the `origin` column of a boxes table


@dataclass(frozen=True)
class ObjectAttributes:
    """Objects of one or more videos, with their attributes.

    frames  int64 (n,): the frame of each object
    boxes   float32 (n, 7): rows of the boxes table
    values  attribute -> float32 (n, d), with a row of NaN where the attribute is missing
    """

    frames: np.ndarray
    boxes: np.ndarray
    values: Mapping[str, np.ndarray]


@dataclass(frozen=True)
class HoldoutGroups:
    """Assigns objects to leave-one-out groups. Objects of one video are too similar to serve as mutual references.

    Each video is one group. A single video is split into parts, so that it can be scored against itself.

    sources  SHA-256 of each video in the memory bank
    part     frames per part; 0 if videos are not split
    first    first frame of the first part
    """

    sources: tuple[str, ...]
    part: int = 0
    first: int = 0

    @classmethod
    def of(cls, videos: Sequence[Features]) -> HoldoutGroups:
        """Make one group per video with objects. A single video is split between its first and last object.

        There are at least 4 parts, each at most one minute long.
        """
        spans: dict[str, tuple[int, int, float]] = {}
        for video in videos:
            with video.open("objects") as objects:
                occupied = np.flatnonzero(np.diff(objects.table("boxes").frame_offsets)).tolist()
                if occupied:
                    spans[video.source] = occupied[0], occupied[-1], objects.meta["statistics"]["frames_per_second"]
        if len(spans) != 1:
            return cls(tuple(spans))
        first, last, fps = next(iter(spans.values()))
        part = min(round(PART_SECONDS * fps), -(-(last + 1 - first) // MIN_PARTS))
        return cls(tuple(spans), max(1, part), first)

    def __call__(self, source: str, frames: np.ndarray) -> np.ndarray:
        """Return the group of a video's objects in `frames` (n,), int64 (n,); -1 if the video is not in the bank."""
        if source not in self.sources:
            return np.full(len(frames), -1)
        return (frames - self.first) // self.part if self.part else np.full(len(frames), self.sources.index(source))


def read_attributes(objects: Artifact, recipe: AttributesRecipe, rows: np.ndarray) -> ObjectAttributes:
    """Read the objects at the increasing indices `rows`, int64 (n,), from one video."""
    table = objects.table("boxes")
    boxes = table.values[rows]
    # A video without objects has no appearance array.
    values = {name: np.asarray(objects[name][rows]) for name in recipe.use if name in objects.names and len(rows)}
    if "velocity" in values:
        rate = float(objects.meta["statistics"]["frames_per_second"])
        values["velocity"] = convert_velocities(values["velocity"], boxes, rate, recipe)
    return ObjectAttributes(table.frame_numbers()[rows], boxes, values)


def convert_velocities(velocity: np.ndarray, boxes: np.ndarray, rate: float, recipe: AttributesRecipe) -> np.ndarray:
    """Convert velocity histograms (n, 8) in pixels per frame to the recipe's bins and unit, float32 (n, directions).

    boxes  (n, 7): rows of the boxes table
    rate   frames per second
    """
    binned = velocity.reshape(len(velocity), recipe.directions, -1).sum(axis=2)
    if recipe.speed == "pixels":
        return np.asarray(binned)
    heights = np.maximum(boxes[:, 3] - boxes[:, 1], 1)
    if recipe.speed in ("heights", "scene"):  # the model converts `scene` further, once it knows the scene
        return np.asarray(binned * np.float32(rate) / heights[:, None])
    # As in the reference code, boxes that come from motion, not from the detector, count as people.
    person = np.isin(boxes[:, 5], np.asarray(recipe.person_label)) | (boxes[:, 6] == MOTION)
    return np.asarray(binned / np.where(person, heights, 1)[:, None])


def sample_bank_rows(videos: Sequence[Features], recipe: AttributesRecipe) -> list[np.ndarray]:
    """Select each video's objects for the memory bank: all, or those of random frames up to `recipe.memory`."""
    offsets = []
    for video in videos:
        with video.open("objects") as objects:
            offsets.append(np.asarray(objects.table("boxes").frame_offsets))
    counts = np.concatenate([np.diff(each) for each in offsets])
    kept = np.ones(len(counts), bool)
    if recipe.memory is not None and counts.sum() > recipe.memory:
        order = np.random.default_rng(recipe.seed).permutation(len(counts))
        kept[order] = np.cumsum(counts[order]) <= recipe.memory
    frames = np.split(kept, np.cumsum([len(each) - 1 for each in offsets])[:-1])
    return [
        np.flatnonzero(np.repeat(frame_mask, np.diff(each))) for frame_mask, each in zip(frames, offsets, strict=True)
    ]


@dataclass(frozen=True)
class MemoryBank:
    """The memory bank of one attribute.

    values  float32 (m, d)
    groups  int64 (m,): the leave-one-out group of each object
    """

    values: np.ndarray
    groups: np.ndarray
