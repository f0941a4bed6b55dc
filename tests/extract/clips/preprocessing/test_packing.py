"""Clips that are cropped and normalised on the device have the same bits as those prepared on the host."""

from typing import Any, get_args

import cv2
import numpy as np
import pytest

from features.extract.clips.networks.base import with_shape_advice
from features.extract.clips.preprocessing.transforms import resize_image
from features.extract.clips.preprocessing.view import CropOrder, FlowView, ResizeFilter, View
from features.extract.runtime.networks import NumpyRunner
from features.extract.runtime.packed import PackedBatch, accepts_packed
from tests.extract.clips.packing import BASE, FLOW_VIEWS, assert_same_bits, batches, noise_video
from tests.extract.clips.tiny import VIEW, TinyRecipe
from tests.support.mock_gpu import gpu


def test_the_fastest_flow_stays_the_highest_level_of_a_grey_image():
    video = noise_video()
    video.upstream["flow"]["flow"][:] = 20
    flow = {"at": "source", "levels": "float"}
    (inputs, *_) = batches({"stream": "flow", "crops": "centre", "flow": flow}, video, 2, False)
    assert np.all(inputs == 1)
    assert FlowView(**flow).model_dump()["revision"] == 2 and "revision" not in FlowView(levels="float").model_dump()


@pytest.mark.parametrize("size", [1, 4, 25])
@pytest.mark.parametrize("crops", get_args(CropOrder))
def test_every_crop_order(crops: str, size: int) -> None:
    changes = {"crops": crops, "side": None if crops == "whole" else 16, "stream": "both", "flow": FLOW_VIEWS[0]}
    assert_same_bits(changes, noise_video(), size)


@pytest.mark.parametrize("flow", FLOW_VIEWS)
@pytest.mark.parametrize("name", get_args(ResizeFilter))
def test_every_filter_and_flow_view(name: str, flow: dict[str, Any]) -> None:
    resize = {"rule": "shorter", "size": 21, "filter": name}
    assert_same_bits({"resize": resize, "colour": "bgr", "stream": "both", "flow": flow}, noise_video(), 7)


@pytest.mark.parametrize("changes", [{"tail": "whole", "length": None, "stride": None}, {"shown": [0, 2]}])
def test_other_clip_lengths(changes: dict[str, Any]) -> None:
    assert_same_bits(changes, noise_video(), 4)


@pytest.mark.parametrize("name", get_args(ResizeFilter))
def test_bgr_equals_resizing_a_bgr_frame(name: str) -> None:
    video, resize = noise_video(), {"rule": "shorter", "size": 21, "filter": name}
    changes = {"resize": resize, "colour": "bgr", "crops": "whole", "side": None}
    expected = resize_image(video.pixels[0, :, :, ::-1].copy(), View.model_validate(BASE | changes).resize)
    assert np.array_equal(batches(changes, video, 1, True)[0].pixels[0, :, 0], expected.transpose(2, 0, 1))


def test_each_clip_is_sent_once_as_uint8() -> None:
    packed = batches({}, noise_video(), 4, True)
    clips = sum(batch.shape[0] for batch in packed) // 10
    assert {batch.pixels.dtype for batch in packed} == {np.dtype(np.uint8)}
    assert sum(batch.pixels.nbytes for batch in packed) == clips * 3 * 4 * 21 * 30


@pytest.mark.parametrize("crops", ["centre", "vadclip"])
def test_of_large_frames_only_the_crops_are_sent(crops: str) -> None:
    changes, video = {"resize": {"rule": "none"}, "crops": crops}, noise_video(60, 81)
    assert all(batch.pixels.shape == batch.shape for batch in batches(changes, video, 4, True))
    assert_same_bits(changes, video, 4)


def test_resizing_in_threads_gives_the_same_bits(monkeypatch: pytest.MonkeyPatch) -> None:
    results = []
    for threads in (1, 3):
        monkeypatch.setattr(cv2, "getNumThreads", lambda threads=threads: threads)
        results.append([batch.pixels.tobytes() for batch in batches({}, noise_video(), 4, True)])
    assert results[0] == results[1]


def test_a_gpu_crops_and_normalises() -> None:
    devices = []
    runner = NumpyRunner(lambda clips: devices.append(clips.device.type) or clips, "meta")
    with gpu():
        for batch in batches({"stream": "both", "flow": FLOW_VIEWS[2]}, noise_video(), 4, True)[:8]:
            assert runner(batch).shape == batch.shape
    assert set(devices) == {"meta"}


def test_torch_networks_get_packed_batches_and_others_get_arrays(extract, monkeypatch: pytest.MonkeyPatch) -> None:
    given = []

    class Recording(NumpyRunner):
        def __call__(self, clips: Any) -> np.ndarray:
            given.append(type(clips))
            return super().__call__(clips)

    runner, digests = Recording(lambda clips: clips.mean((2, 3, 4)), "cpu"), []
    for embed in (with_shape_advice(runner, ""), with_shape_advice(lambda clips: runner(clips), "")):
        monkeypatch.setattr(TinyRecipe, "networks", lambda self, device, embed=embed: {"rgb": embed})
        digests.append(extract(noise_video(), {"backend": "tiny", "weights": "random", **VIEW, **BASE}).meta["digest"])
        assert set(given) == {PackedBatch if accepts_packed(embed) else np.ndarray}
        given.clear()
    assert digests[0] == digests[1] and accepts_packed(runner)
