"""OpenCV has TV-L1 where its contrib modules are there."""

import cv2
import pytest

from features.errors import PackageMissing
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

CONTEXT = Context("folder", (), {"frames": FramesRecipe()})


def test_without_the_contributed_modules_a_plan_says_what_to_install(monkeypatch):
    monkeypatch.delattr(cv2, "optflow", raising=False)
    with pytest.raises(PackageMissing, match=r"needs OpenCV's contrib modules; pip install opencv-contrib-python-"):
        FlowRecipe.resolve("tvl1", CONTEXT)
