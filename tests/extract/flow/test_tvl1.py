"""TV-L1 requires OpenCV's contrib modules."""

import pytest

from features.errors import PackageMissing
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

CONTEXT = Context("folder", (), {"frames": FramesRecipe()})


@pytest.mark.parametrize("name", ["cv2.optflow", "cv2.optflow.DualTVL1OpticalFlow"])
def test_missing_contrib_modules_give_an_install_hint(monkeypatch, name):
    monkeypatch.delattr(name)
    with pytest.raises(PackageMissing, match=r"needs OpenCV's contrib modules; run pip install --force-reinstall "):
        FlowRecipe.resolve("tvl1", CONTEXT)
