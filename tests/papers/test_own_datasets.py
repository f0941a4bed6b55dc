"""The guide's command takes each paper's own dataset to its table, from the files that its error asks for.

The shipped configs run by name, through Snakemake. Only input sizes and schedules are reduced.
"""

import json
import re
from pathlib import Path

import numpy as np
import pytest
import requests
from scipy.ndimage import gaussian_filter1d
from sklearn.metrics import roc_auc_score

import features as api
from features.extract.boxes.detectors import DETECTORS
from features.extract.boxes.presets import YOLOV3
from tests.papers.downloads import LABELS, UBNORMAL
from tests.support.commands import commands

pytestmark = [
    pytest.mark.integration,
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore"),  # of mmdet and mmpose, which build the random weights in this process
]
WEIGHTS = Path("weights")
SMALL_DETECTOR = "boxes.detector.config=small.py"
LAD_LABELS = {"test/v_Fire_a_s001_c001": LABELS, "test/v_Fire_n_s001_c001": 0 * LABELS}


@pytest.fixture
def reproduce(follow_error, capsys, monkeypatch):
    """A function that supplies a config's data and weights, runs it, and returns what it printed."""
    from tests.papers.weights import write_weights  # imports every network, which would slow down collection

    monkeypatch.setattr(requests.Session, "send", lambda *_, **__: pytest.fail("no file is left to download"))
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    features = commands(capsys)

    def run(config, *settings):
        follow_error(config, *(setting for setting in settings if setting.startswith("dataset=")))
        words = ["--config-file", config, "--config", "device=cpu", *settings]
        for name in json.loads(features("plan", "--json", *words)[1])["missing_weights"]:
            write_weights(WEIGHTS, name)

        status, out, err = features("run", "--get-data", "--get-weights", "--cores", "1", *words)
        assert status == 0, out + err
        return out

    return run


def schedule(models, **options):
    return [f"models.{model}.{name}={value}" for model in models for name, value in options.items()]


def check_table(printed, dataset, models, labels, smooth=np.asarray):
    """Compare each model's printed AUC with scikit-learn's, on its stored scores and the labels that were written."""
    store = api.open("store")
    for model in models:
        with store.read_named(f"{dataset}/{model}", "scores") as artifact:
            scores = [api.Scores(artifact).frames(store.source(dataset, video)) for video in labels]
        scores = np.concatenate(scores, dtype=np.float64)
        assert np.ptp(scores) > 0, f"{model} gave every frame the same score"

        expected = 100 * roc_auc_score(np.concatenate(list(labels.values())), smooth(scores))
        (shown,) = re.findall(rf"^{model}  +([\d.]+)", printed, re.MULTILINE)
        assert float(shown) == pytest.approx(expected, abs=0.051), model
    assert Path(re.search(r"^Report: (.+)", printed, re.MULTILINE)[1]).is_file()


def smooth_like_lbrspr(scores):
    return np.convolve(scores, np.ones(10), "same") / 10


def smooth_like_stgnf(scores):
    for sigma in range(1, 7):
        scores = gaussian_filter1d(scores, sigma)
    return scores


def test_lbrspr_and_its_released_model_on_ped2(reproduce):
    from tests.papers.weights import write_small_detector

    write_small_detector(WEIGHTS / "small.py", YOLOV3)
    sizes = [SMALL_DETECTOR, "flow.size=[64, 64]"]
    models = ["partial", "partial-flow", "merge", "merge-flow"]
    labels = {f"Test/Test{number:03}": LABELS for number in range(1, 5)}

    printed = reproduce("lbrspr", *sizes, *schedule(models, epochs=2, warmup=1))
    check_table(printed, "ucsdped2", models, labels, smooth_like_lbrspr)

    printed = reproduce("lbrspr-released", *sizes)
    check_table(printed, "ucsdped2", ["released"], labels, smooth_like_lbrspr)


def test_stgnf_on_the_videos_of_njust(reproduce):
    from tests.papers.weights import write_small_detector

    write_small_detector(WEIGHTS / "small.py", DETECTORS["mmdet-yolox-x"])
    printed = reproduce("stgnf", "dataset=njust", SMALL_DETECTOR)
    check_table(printed, "njust", ["sound", "published"], {"test/1": LABELS}, smooth_like_stgnf)


@pytest.mark.parametrize(
    ("config", "dataset", "video", "models"),
    [
        ("njust", "njust", "test/1", ["sound", "published"]),
        ("shanghaitech-poses", "shanghaitech-hr", "testing/01_0014", ["sound", "published", "checkpoint"]),
        ("ubnormal-supervised", "ubnormal", f"test/{UBNORMAL['abnormal_test']}", ["sound", "published", "checkpoint"]),
    ],
)
def test_stgnf_on_released_poses(reproduce, config, dataset, video, models):
    check_table(reproduce(config), dataset, models, {video: LABELS})


def test_lad_and_arnet_on_the_videos_of_lad2000(reproduce):
    printed = reproduce("lad", "flow.size=[64, 48]", "models.lad.max_steps=2", "models.arnet.epochs=1")
    check_table(printed, "lad2000", ["lad", "lad-rgb", "lad-flow", "arnet", "arnet-rgb", "arnet-flow"], LAD_LABELS)


def test_lad_on_the_released_features_of_lad2000(reproduce):
    models = ["ordered 0", "ordered 1", "ordered 2", "published 0"]
    printed = reproduce("lad2000", *schedule(models, max_steps=2))
    check_table(printed, "lad2000", ["published 0"], LAD_LABELS)
    assert "ordered, 3 seeds" in printed
