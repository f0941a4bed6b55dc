"""`features view` draws a model's predictions."""

import cv2
import numpy as np
import pytest

from features.cli import main
from features.report.media.overlays import HIGHLIGHT_COLOUR
from tests.report.scored import HEIGHT, WIDTH, make_scored


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    return make_scored(tmp_path_factory.mktemp("alarms"))


def view(place, *words):
    return main(["view", "square/walk", "--store", str(place / "store"), *map(str, words)])


@pytest.mark.parametrize(("frame", "alarm"), [(5, False), (30, True)])
def test_the_first_model_that_scored_the_video_is_shown(place, tmp_path, frame, alarm):
    out = tmp_path / "out.png"
    assert view(place, "--source", place / "walk.mp4", "--out", out, "--frames", f"{frame}:{frame + 1}") == 0
    image = cv2.imread(str(out))[..., ::-1]
    assert image.shape[0] > 5 * HEIGHT and image.shape[1] == 5 * WIDTH
    assert (image[5 * HEIGHT + 2, 2].tolist() == list(HIGHLIGHT_COLOUR)) == alarm
    beside = image[5 * 50, 5 * frame - 4 : 5 * frame + 5]
    assert (beside == HIGHLIGHT_COLOUR).all(axis=1).any() == alarm


def test_a_clip_is_named_after_its_video(place, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert view(place, "--source", place / "walk.mp4", "--frames", ":3") == 0
    assert capsys.readouterr().out == "square-walk-alarms.mp4\n"


@pytest.mark.parametrize(
    ("model", "message"), [("early", "do not include video"), ("lte", "no scores 'square/lte'"), ("late", "")]
)
def test_a_model_can_be_named(place, tmp_path, capsys, model, message):
    words = ["--model", model, "--source", place / "walk.mp4", "--frames", "0:1", "--out", tmp_path / "out.png"]
    assert view(place, *words) == (2 if message else 0)
    assert message in capsys.readouterr().err


def test_features_can_be_shown_without_a_model(place, tmp_path):
    out = tmp_path / "out.png"
    words = ["--kind", "overlay", "--source", place / "walk.mp4", "--frames", "0:1", "--out", out]
    assert view(place, *words) == 0
    assert np.shape(cv2.imread(str(out))) == (HEIGHT, 2 * WIDTH, 3)
