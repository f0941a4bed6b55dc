"""Cropping and normalisation of clips on the network's device, with the same bits as on the host.

Ten crops of 16 frames are 96 MB of float32, but they are cut from 4 MB of uint8. So the region that a clip's crops
cover is copied to the device and normalised once, even if the crops belong to several batches.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from features.extract.clips.preprocessing.clip_indices import ClipIndices
from features.extract.clips.preprocessing.streams import InputStream
from features.extract.clips.preprocessing.transforms import Crop
from features.extract.runtime.packed import PackedBatch, normalise

if TYPE_CHECKING:
    from torch import Tensor


class CropPlan(NamedTuple):
    """How one crop is made: the host cuts `region` from the images, and the device cuts `crop` from that."""

    region: Crop
    crop: Crop


class ClipRegion(NamedTuple):
    """A region of all frames of one clip: the unit that is copied to the device."""

    clip: int
    region: Crop


def plan_crops(crops: Sequence[Crop], width: int, flip_on_device: bool) -> list[CropPlan]:
    """Split each crop of images of this width into the host's part and the device's part.

    Crops share their bounding box, unless that has more pixels than the crops themselves. Without `flip_on_device`,
    mirrored crops share a second, mirrored region.
    """
    if flip_on_device:
        return _share_region(crops, _bounding_box([_unmirrored(crop, width) for crop in crops]), width)
    plans: dict[Crop, CropPlan] = {}
    for mirrored in {crop.mirrored for crop in crops}:
        group = [crop for crop in crops if crop.mirrored == mirrored]
        plans |= zip(group, _share_region(group, _bounding_box(group), width), strict=True)
    return [plans[crop] for crop in crops]


def _share_region(crops: Sequence[Crop], region: Crop, width: int) -> list[CropPlan]:
    """Plan to cut all crops from one region on the device, unless separate crops have fewer pixels."""
    if region.height * region.width >= sum(crop.height * crop.width for crop in crops):
        return [CropPlan(crop, Crop(0, 0, crop.height, crop.width)) for crop in crops]
    return [CropPlan(region, _relative(crop, region, width)) for crop in crops]


def _unmirrored(crop: Crop, width: int) -> Crop:
    """Return the rectangle that a crop covers in the original image."""
    return Crop(crop.top, width - crop.right, crop.bottom, width - crop.left) if crop.mirrored else crop


def _bounding_box(crops: Sequence[Crop]) -> Crop:
    """Return the smallest region that contains crops of the same orientation."""
    top, left = min(crop.top for crop in crops), min(crop.left for crop in crops)
    bottom, right = max(crop.bottom for crop in crops), max(crop.right for crop in crops)
    return Crop(top, left, bottom, right, crops[0].mirrored)


def _relative(crop: Crop, region: Crop, width: int) -> Crop:
    """Express a crop of the image as a crop of a region that contains it."""
    flipped = crop.mirrored != region.mirrored
    top, left = crop.top - region.top, crop.left - (width - region.right if flipped else region.left)
    return Crop(top, left, top + crop.height, left + crop.width, flipped)


@dataclass
class _DeviceRegion:
    """A normalised region on the device, float32 (channels, length, height, width)."""

    values: "Tensor"

    @cached_property
    def flipped(self) -> "Tensor":
        return self.values.flip(-1)

    def cut(self, crop: Crop) -> "Tensor":
        """Return a crop of this region, mirrored if the crop requires it."""
        return (self.flipped if crop.mirrored else self.values)[..., crop.top : crop.bottom, crop.left : crop.right]


class ClipPacker:
    """Builds the `PackedBatch`es of one stream of one video. They must be expanded in order, each once.

    A batch may use the last region of the previous one, which stays on the device. `pack` may run in another thread
    than the expansion, since they share no mutable state.
    """

    def __init__(self, stream: InputStream, cuts: ClipIndices) -> None:
        self._stream, self._cuts = stream, cuts
        self._last_packed: ClipRegion | None = None
        self._on_device: dict[ClipRegion, _DeviceRegion] = {}

    @cached_property
    def _crop_plans(self) -> list[CropPlan]:
        return plan_crops(self._stream.crops, self._stream.image_width, self._stream.flips_plainly)

    def pack(self, rows: Sequence[tuple[int, int]]) -> PackedBatch:
        """Pack the batch of these (clip, crop) rows, whose frames the stream must hold."""
        cutouts = [
            (ClipRegion(clip, self._crop_plans[crop].region), self._crop_plans[crop].crop) for clip, crop in rows
        ]
        regions = list(dict.fromkeys(region for region, _ in cutouts))
        new = [region for region in regions if region != self._last_packed]
        self._last_packed = cutouts[-1][0]
        region, crop = self._crop_plans[0]
        leading = (self._stream.channels, self._cuts.length(rows[0][0]))
        pixels = np.empty((len(new), *leading, region.height, region.width), self._stream.pixel_dtype)
        for (clip, region), out in zip(new, pixels, strict=True):
            self._stream.pixels(self._cuts.frames(clip), region, out)
        return PackedBatch(
            pixels, partial(self._expand_to_crops, new, cutouts), (len(rows), *leading, crop.height, crop.width)
        )

    def _expand_to_crops(
        self, new: list[ClipRegion], cutouts: list[tuple[ClipRegion, Crop]], pixels: "Tensor"
    ) -> "Tensor":
        """Normalise the uploaded regions and cut the batch's crops from them on the device."""
        import torch

        values = normalise(pixels, *self._stream.normalisation)
        if len(self._crop_plans) == 1:  # each region is its clip's only crop
            return values
        regions = self._on_device | {name: _DeviceRegion(region) for name, region in zip(new, values, strict=True)}
        last, _ = cutouts[-1]
        self._on_device = {last: regions[last]}
        return torch.stack([regions[name].cut(crop) for name, crop in cutouts])
