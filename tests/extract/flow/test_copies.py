"""What the host copies while a video has its turn on the GPU, and what stays there between turns."""

import weakref
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend
from features.extract.flow.dis import DisRecipe
from features.extract.flow.flownet2_network import FlowNet2Backend
from features.extract.frames.recipe import FramesRecipe
from tests.extract.conformance import ArrayVideo
from tests.support.mock_gpu import Gpu

FRAMES = np.random.default_rng(0).integers(0, 255, (4, 6, 10, 3), np.uint8)


@pytest.mark.parametrize("frames", [FRAMES, FRAMES[::2, 1:, ::-1], FRAMES[:0]], ids=["whole", "view", "empty"])
@pytest.mark.parametrize(("colour", "channels"), [("rgb", [0, 1, 2]), ("bgr", [2, 1, 0])])
def test_flownet2s_encodings_need_no_further_copy(frames, colour, channels):
    encodings = FlowNet2Backend.encode(SimpleNamespace(colour=colour), frames)
    np.testing.assert_equal(encodings, list(frames[..., channels]))
    assert all(encoding.flags.c_contiguous for encoding in encodings)


class OneByOne(PairBackend):
    """Takes single frames, as RAFT takes large ones. It fails if the device holds over `capacity` encodings."""

    def __init__(self, batch, capacity, error="CUDA out of memory"):
        super().__init__(DisRecipe(frames=FramesRecipe()), Machine("meta", batch))
        self.capacity = capacity
        self.error = error
        self.on_device = weakref.WeakValueDictionary()

    def _block_length(self, height, width):
        return 1

    def encode(self, frames):
        return [torch.from_numpy(frames).to("meta")]

    def match(self, first, second):
        self.on_device.update({id(encoding): encoding for encoding in first + second})
        if len(self.on_device) > self.capacity:
            raise RuntimeError(self.error)
        return np.zeros((1, 2, 6, 10), np.float32)


def waiting_after_each_round(backend):
    with Gpu():
        streams = [backend.rows(ArrayVideo(FRAMES)) for _ in range(3)]
        return [len(backend.on_device) for _ in zip(*streams, strict=True)]


@pytest.mark.parametrize(("batch", "capacity", "waiting"), [(2, 4, 3), (1, 4, 0), (2, 3, 0)])
def test_encodings_stay_unless_the_batch_is_1_or_memory_runs_out(batch, capacity, waiting):
    backend = OneByOne(batch, capacity)
    assert waiting_after_each_round(backend) == [waiting] * 3
    assert not backend.on_device


@pytest.mark.parametrize(("capacity", "error"), [(1, "CUDA out of memory"), (3, "device-side assert triggered")])
def test_an_error_that_offloading_cannot_fix_is_raised(capacity, error):
    with pytest.raises(RuntimeError, match=error):
        waiting_after_each_round(OneByOne(2, capacity, error))
