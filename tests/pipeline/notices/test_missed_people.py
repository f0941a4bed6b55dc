"""A run says when its boxes lack many people: before training, in the summary and in the report."""

import shutil

import cv2
import pytest

from features import registry
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.planning.inspection import inspect_run
from features.store.store import Store
from tests.extract.boxes.blobs import crowd, draw
from tests.support.lab import computed
from tests.support.segments import contents

pytestmark = pytest.mark.integration

WARNING = "about 75% of the people in video test/a have no box"


@pytest.fixture(autouse=True)
def _wide_view(lab, monkeypatch):
    monkeypatch.setitem(registry.BUILTIN["boxes"], "blobs", "tests.extract.boxes.blobs:BlobRecipe")
    shutil.rmtree(lab.videos)
    (folder := lab.videos / "test" / "a").mkdir(parents=True)
    for number in range(40):
        cv2.imwrite(str(folder / f"{number:03}.png"), draw([*crowd(3, 20, number), (200, 100, 215, 140)]))


def run(lab, models=(), tile=None, **changes):
    features = {"boxes": {"backend": "blobs", "tile": tile}, "cubes": "lbrspr"}
    return lab.run(features=features, models=list(models), **changes)


def test_reused_boxes_are_reported_before_training_until_tiles_are_set(lab, caplog):
    caplog.set_level("INFO", "features")
    run(lab)
    assert WARNING in (lab.folder / "work/summary.txt").read_text()
    caplog.clear()
    assert "boxes" not in computed(run(lab, [{"name": "lbrspr", "epochs": 1, "batch": 8}]))
    assert caplog.text.index(WARNING) < caplog.text.index("epoch 1")
    assert WARNING in (page := (lab.folder / "work/report.html").read_text()) and "tile: 160" in page
    caplog.clear()
    run(lab, tile=160)
    assert "Missed people" not in caplog.text + (lab.folder / "work/report.html").read_text()


@pytest.mark.parametrize("tile", [None, 300])
def test_segments_give_the_statistic_of_a_single_pass(lab, tile):
    run(lab, tile=tile)
    run(lab, tile=tile, store=lab.folder / "segments", segment_frames=16)
    whole, joined = contents(Store("store")), contents(Store("segments"))
    assert joined == whole and any(each["statistics"].get("people_probe") for each in whole.values())


def test_the_plan_counts_the_probe(lab):
    planned = inspect_run(lab.config(features={"boxes": {"backend": "blobs"}}, models=[]))
    one_pass, forecast = (
        planned.stages.feature("boxes").estimated_seconds(240, 400),
        Forecast(planned, MeasuredRates([])),
    )
    probe = forecast.modelled("boxes") / one_pass - forecast.frames("boxes")
    assert probe[0] == pytest.approx(6 * 6, abs=1)  # six frames of six tiles
