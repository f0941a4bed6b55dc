"""Removal of ignored regions from the blocks that the cues see. Stored features are not affected."""

from dataclasses import replace

import numpy as np

from features.datasets.people import People
from features.models.unusual.blocks import Block, Samples
from features.video.regions.ignored import resize_mask
from features.video.regions.stored import stored_mask


def without_regions(block: Block, regions: tuple[str, ...]) -> Block:
    """Return an aligned block in whose regions nothing moves, nobody is, and the image is black.

    The regions lie in the camera model's view, so they follow the scene if the camera shifts. A cue that compares
    samples must also skip the cells outside `Block.monitored`, since a blank is unlike any real picture.
    """
    if not regions:
        return block
    mask = stored_mask(regions, *block.shape)
    motion = block.motion
    return replace(
        block,
        ignored=mask,
        motion=None if motion is None else motion * ~resize_mask(mask, *motion.shape[2:]),
        people=None if block.people is None else _people_outside(block.people, mask),
        samples={name: _blank(samples, mask) for name, samples in block.samples.items()},
    )


def _blank(samples: Samples, mask: np.ndarray) -> Samples:
    values = samples.values.copy()
    values[:, resize_mask(mask, *values.shape[1:3])] = 0
    return Samples(samples.frames, values)


def _people_outside(people: People, mask: np.ndarray) -> People:
    """Drop the poses that have most of their joints in the mask."""
    height, width = mask.shape
    found = people.keypoints[..., 2] > 0
    x, y = np.moveaxis(np.clip(np.nan_to_num(people.keypoints[..., :2]), 0, (width - 1, height - 1)).astype(int), -1, 0)
    return people.only(2 * (mask[y, x] & found).sum(axis=1) <= found.sum(axis=1))
