"""The variants of TV-L1: their keys, and the packages that they need."""

import subprocess
import sys
from pathlib import Path

import pytest

from features.errors import PackageMissing
from features.extract.feature import Machine
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

CONTEXT = Context("folder", (), {"frames": FramesRecipe()})


@pytest.mark.parametrize("name", ["cv2.optflow", "cv2.optflow.DualTVL1OpticalFlow"])
def test_missing_contrib_modules_give_an_install_hint(monkeypatch, name):
    monkeypatch.delattr(name)
    with pytest.raises(PackageMissing, match=r"needs OpenCV's contrib modules; run pip install --force-reinstall "):
        FlowRecipe.resolve("tvl1", CONTEXT)


def resolve(variant):
    return FlowRecipe.resolve({"backend": "tvl1", "variant": variant}, CONTEXT)


def test_only_the_fast_variants_change_the_key():
    assert "variant" not in resolve("opencv").content()["parameters"]
    assert resolve("opencv").digest == FlowRecipe.resolve("tvl1", CONTEXT).digest
    assert len({resolve(variant).digest for variant in ("opencv", "tsn", "denseflow")}) == 3


def test_a_fast_variant_needs_no_contrib_modules(monkeypatch):
    monkeypatch.delattr("cv2.optflow")
    assert resolve("tsn").variant == "tsn"


def test_missing_numba_is_reported_when_planning(monkeypatch):
    monkeypatch.setitem(sys.modules, "numba", None)
    resolve("opencv").load(Machine())
    with pytest.raises(PackageMissing, match="'tsn' needs numba, which is not installed; run pip install"):
        resolve("tsn")


def test_a_failed_import_is_reported_when_loading(monkeypatch):
    monkeypatch.setitem(sys.modules, "features.extract.flow.tvl1_kernels.pyramid", None)
    with pytest.raises(PackageMissing, match=r"needs numba, which does not load \(.+\); run pip install"):
        resolve("denseflow").load(Machine())


@pytest.mark.integration
def test_planning_does_not_import_numba():
    code = f"import sys, {__name__} as tests; tests.resolve('tsn'); assert 'numba' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], cwd=Path(__file__).parents[3], check=True)
