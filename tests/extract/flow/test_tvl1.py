"""TV-L1 requires OpenCV's contrib modules."""

import cv2
import pytest

from features.errors import PackageMissing
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

CONTEXT = Context("folder", (), {"frames": FramesRecipe()})


def test_missing_contrib_modules_give_an_install_hint(monkeypatch):
    monkeypatch.delattr(cv2, "optflow", raising=False)
    with pytest.raises(PackageMissing, match=r"needs OpenCV's contrib modules; pip install opencv-contrib-python-"):
        FlowRecipe.resolve("tvl1", CONTEXT)
