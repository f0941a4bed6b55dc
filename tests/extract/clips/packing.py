"""The check that a packed batch of clips has the same bits as a plain one."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from features.extract.clips.preprocessing.batches import clip_batches
from features.extract.clips.preprocessing.clip_indices import split_into_clips
from features.extract.clips.preprocessing.view import View
from features.extract.runtime.networks import NumpyRunner
from tests.extract.clips.mock_video import MockVideo

BASE = {
    "length": 4,
    "stride": 3,
    "tail": "repeat",
    "resize": {"rule": "shorter", "size": 21, "filter": "pil-bilinear"},
    "crops": "torchvision",
    "side": 16,
    "mean": (123.675, 116.28, 103.53),
    "std": (58.395, 57.12, 57.375),
}
FLOW_VIEWS = [
    {"at": at, "levels": levels, "components": components, "bound": 3.0, "std": 57.3}
    for at, levels, components in [
        ("source", "rounded", "xy"),
        ("resized", "rounded", "xx"),
        ("resized", "float", "xy"),
    ]
]


def noise_video(height: int = 30, width: int = 43) -> MockVideo:
    rng = np.random.default_rng(0)
    video = MockVideo(rng.integers(0, 256, (11, height, width, 3), np.uint8))
    flow = rng.normal(0, 3, (10, 2, height, width)).astype(np.float32)
    flow[:, :, 3, 5] = np.nan
    video.upstream = {"flow": {"flow": flow}}
    return video


def batches(changes: Mapping[str, Any], video: MockVideo, size: int, packed: bool) -> list[Any]:
    """The inputs of all batches and streams."""
    view = View.model_validate(BASE | dict(changes))
    made = clip_batches(view, split_into_clips(view, video), video, size, view.streams if packed else ())
    return [inputs for batch in made for inputs in batch.inputs.values()]


def assert_same_bits(changes: Mapping[str, Any], video: MockVideo, size: int, device: str = "cpu") -> None:
    identity = NumpyRunner(lambda clips: clips, device)
    for expected, packed in zip(batches(changes, video, size, False), batches(changes, video, size, True), strict=True):
        actual = identity(packed)
        assert actual.shape == packed.shape == expected.shape and actual.flags.c_contiguous
        assert actual.tobytes() == expected.tobytes()
