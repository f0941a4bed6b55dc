"""Once boxes or poses are stored, the forecast of whatever has a row for each is close to what a run then stores."""

from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest

from features.errors import NoSpace
from features.pipeline.estimates import sizes
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.estimates.steps import estimate_steps
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.run_loader import open_run
from tests.extract.conformance import panned
from tests.extract.poses.nets import heatmap_net
from tests.support.lab import Lab

pytestmark = pytest.mark.integration
FRAMES = 12
BOXES = {"boxes": {"backend": "import", "files": "boxes.npz"}}
POSES = {"poses": {"backend": "onnx", "weights": "poses.onnx", "origins": "imported"}}
DERIVED = {"flow": "dis", **POSES, "tracks": "bytetrack", "cubes": "lbrspr", "objects": {"look": "look.py:embed"}}
LOOK = """
import numpy as np

def embed(crops):
    return np.random.default_rng(int(crops[0].sum())).random((len(crops), 1280), np.float32)
"""
COUNTED = ("poses", "tracks", "cubes", "objects")


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.chdir(tmp_path)
    heatmap_net(tmp_path / "poses.onnx")
    (tmp_path / "look.py").write_text(LOOK)
    return Lab(tmp_path)


def write_scene(lab: Lab, boxes: dict[str, int], grey: bool = False) -> None:
    """Write a panning video for each name, with this many boxes spread over its frames."""
    random, arrays = np.random.default_rng(0), {}
    for number, (name, count) in enumerate(boxes.items()):
        (lab.videos / name).mkdir(parents=True, exist_ok=True)
        for frame, image in enumerate(panned(FRAMES, 96, 128, (1 + number, 1))):
            cv2.imwrite(str(lab.videos / name / f"{frame:03}.png"), image[..., 0] if grey else image)
        corners = random.uniform(0, 50, (count, 2))
        arrays[f"{name}_boxes"] = np.c_[corners, corners + random.uniform(20, 45, (count, 2))]
        arrays[f"{name}_offsets"] = np.linspace(0, count, FRAMES + 1).astype(int)
    np.savez(lab.folder / "boxes.npz", **arrays)


def settings(lab: Lab, features: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {"features": BOXES | features, "models": [], "weights": [lab.folder], "report": "table", **more}


def forecast(lab: Lab, config: dict[str, Any]) -> Forecast:
    return Forecast(inspect_run(lab.config(**config)), MeasuredRates([]))


def forecast_over_actual(lab: Lab, config: dict[str, Any], names: tuple[str, ...]) -> dict[str, float]:
    """Forecast the missing features, compute them, and compare their sizes. The forecast must not touch the store."""
    before = forecast(lab, config)
    files = sorted((lab.folder / "store").rglob("*"))
    expected = {name: before.stored_bytes(name) for name in names}
    assert sorted((lab.folder / "store").rglob("*")) == files
    lab.run(**config)
    run = open_run(lab.config(**config))
    keys = {name: np.array(run.keys[name])[before.wanted[name]] for name in names}
    return {name: expected[name] / sum(run.store.size(name, key) for key in keys[name]) for name in names}


@pytest.mark.parametrize("file_format", ["zarr", "hdf5"])
@pytest.mark.parametrize("boxes", [{"a": 240, "b": 120}, {"a": 3, "b": 0}], ids=["crowd", "nearly empty"])
def test_sizes_follow_the_stored_boxes(lab: Lab, file_format: str, boxes: dict[str, int]) -> None:
    write_scene(lab, boxes)
    lab.run(**settings(lab, {"flow": "dis"}, format=file_format))
    ratios = forecast_over_actual(lab, settings(lab, DERIVED, format=file_format), COUNTED)
    assert ratios == pytest.approx(dict.fromkeys(COUNTED, 1), abs=0.3)


@pytest.mark.parametrize("frames", [{}, {"frames": {"codec": "jpeg", "every": 2, "max_side": 64}}])
def test_cubes_of_grey_footage_are_smaller(lab: Lab, frames: dict[str, Any]) -> None:
    write_scene(lab, {"a": 120}, grey=True)
    lab.run(**settings(lab, frames))
    ratios = forecast_over_actual(lab, settings(lab, frames | {"cubes": "vec"}), ("cubes",))
    assert ratios["cubes"] == pytest.approx(1, abs=0.15)


def test_a_new_video_is_assumed_to_be_like_the_stored_ones(lab: Lab) -> None:
    write_scene(lab, {"a": 240, "b": 240})
    (lab.videos / "b").rename(lab.folder / "b")
    config = settings(lab, {**POSES, "cubes": "lbrspr"})
    lab.run(**config)
    (lab.folder / "b").rename(lab.videos / "b")
    names = ("boxes", "poses", "cubes")
    assert forecast_over_actual(lab, config, names) == pytest.approx(dict.fromkeys(names, 1), abs=0.3)


def test_damaged_boxes_leave_the_typical_estimate(lab: Lab) -> None:
    write_scene(lab, {"a": 240})
    lab.run(**settings(lab, {}))
    for path in (lab.folder / "store").rglob("*.boxes.*"):
        path.unlink()
        path.write_bytes(b"damaged")
    estimate = forecast(lab, settings(lab, {"cubes": "lbrspr"}))
    assert estimate.stored_bytes("cubes") == estimate.run.stages.feature("cubes").estimated_bytes(FRAMES, 96, 128)


def test_the_disk_space_check_counts_the_stored_boxes(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    write_scene(lab, {"a": 600})
    lab.run(**settings(lab, {}))
    run = open_run(lab.config(**settings(lab, {"cubes": "lbrspr"})))
    monkeypatch.setattr(sizes, "free_bytes", lambda _: 2 * run.stages.feature("cubes").estimated_bytes(FRAMES, 96, 128))
    with pytest.raises(NoSpace):
        sizes.check_disk_space(run)


def test_the_training_time_follows_the_stored_boxes(lab: Lab) -> None:
    seconds = []
    for count in (12, 240):
        write_scene(lab, {"a": count})
        lab.run(**settings(lab, {}))
        config = settings(lab, {"flow": "dis", "cubes": "lbrspr"}, models=[{"name": "lbrspr", "mode": "test"}])
        seconds.append(estimate_steps(forecast(lab, config)).training["lbrspr"])
    assert seconds[1] == pytest.approx(20 * seconds[0])
