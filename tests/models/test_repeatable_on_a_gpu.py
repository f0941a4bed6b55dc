"""Trainings on a real GPU are repeatable."""

import os

import pytest
import torch

from features.extract.feature import Machine
from features.registry import names
from tests.compare_devices import DEVICE_VARIABLE
from tests.models.gpu_models import LEFT_OUT
from tests.models.gpu_models import videos as videos
from tests.models.lbrspr.conftest import video as video_with_cubes  # noqa: F401
from tests.models.repeatable import OPTIONS, RepeatableTraining
from tests.models.stgnf.conftest import video as video_with_poses  # noqa: F401


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no CUDA device")
class TestOnCuda(RepeatableTraining):
    machine = Machine(os.environ.get(DEVICE_VARIABLE, "cuda:0"))


def test_every_model_that_trains_on_a_gpu_is_covered():
    assert names("model").keys() - LEFT_OUT - {"sentences"} == OPTIONS.keys()
