"""A copy of a benchmark at another frame rate is rejected, or gets a caveat if no list has its lengths."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.datasets.base import OfficialCounts
from features.datasets.benchmarks.msad import Msad
from features.datasets.benchmarks.ucf_crime import UcfCrime
from features.errors import DatasetError
from features.evaluate.caveats import NOT_AS_PUBLISHED
from tests.datasets.weak_layouts import features, lines
from tests.support.typed_commands import typed as typed
from tests.video.numbered import write_video

ABNORMAL, NORMAL = "Abuse028_x264", "Normal_Videos_003_x264"


def ucf_crime(root, stated):
    entries = [
        {"name": ABNORMAL, "intervals": [[61, 120]], "frames": stated},
        {"name": NORMAL, "intervals": [], "frames": stated},
    ]
    lines(root / "test_annotation.json", json.dumps(entries))
    return UcfCrime(root, root.parent / "work")


def msad(root):
    lines(root / "msad_train.txt", "MSAD_normal_street1")
    lines(root / "msad_test.txt", "Fire_2")
    lines(root / "anomaly_annotation.csv", "Fire_2,shop,240,61,120")
    return Msad(root, root.parent / "work")


def write_copy(frames, stated):
    """Write two test videos, a config, and the scores of a perfect detector on the original ones."""
    ucf_crime(Path("data"), stated)
    write_video(Path(f"data/{ABNORMAL}.mp4"), frames)
    write_video(Path(f"data/{NORMAL}.mp4"), frames, rate=30)
    numbers = np.arange(frames)
    np.savez("s.npz", **{ABNORMAL: ((numbers >= 60) & (numbers < 120)) + numbers / 1e4, NORMAL: numbers / 1e4})
    Path("my.yaml").write_text("dataset: ucf_crime\nroot: data\nreport: table\nmodels: [{name: import, file: s.npz}]\n")


@pytest.mark.parametrize(("frames", "fits"), [(239, True), (208, True), (272, True), (200, False), (288, False)])
def test_an_abnormal_video_must_have_about_its_listed_length(tmp_path, frames, fits):
    datasets = {ABNORMAL: ucf_crime(tmp_path / "ucf", 240), "Fire_2": msad(tmp_path / "msad")}
    for name, dataset in datasets.items():
        (dataset.folder / f"{name}.mp4").touch()
        if fits:
            dataset.check_frames({f"test/{name}": frames})
        else:
            with pytest.raises(DatasetError, match=f"{name} has {frames} frames, but its annotation counts 240; use"):
                dataset.check_frames({f"test/{name}": frames})


def test_other_lengths_that_move_no_label_are_accepted(tmp_path):
    dataset = ucf_crime(tmp_path / "ucf", 240)
    (dataset.folder / f"{ABNORMAL}.mp4").touch()
    dataset.check_frames({f"test/{NORMAL}": 100})
    dataset.check_frames({f"test/{ABNORMAL}": 139}, lambda _, count: count == 239)  # 100 frames are undecodable

    features(tmp_path / "msad/clips", {"Fire_2": 32})  # segments
    msad(tmp_path / "msad").check_frames({"test/Fire_2": 512})


@pytest.mark.integration
def test_a_run_stops_until_it_has_the_original_videos(typed):
    write_copy(200, stated=240)
    assert "has 200 frames, but its annotation counts 240" in typed("run --config-file my.yaml --cores 1", 2)

    write_copy(240, stated=240)
    typed("run --config-file my.yaml --cores 1")
    assert json.loads(typed("runs --json"))[0]["figures"]["micro_auc"] == 1


@pytest.mark.integration
def test_an_audit_compares_the_videos_that_it_counts(typed):
    msad(Path("data"))
    write_video(Path("data/Fire_2.mp4"), 200)
    np.savez("s.npz", Fire_2=np.arange(200.0))
    assert "has 200 frames, but its annotation counts 240" in typed("audit s.npz --dataset msad --root data", 2)


@pytest.mark.integration
@pytest.mark.parametrize(("frames", "differs"), [(240, False), (247, False), (200, True)])
def test_without_listed_lengths_the_totals_give_a_caveat(typed, monkeypatch, frames, differs):
    monkeypatch.setattr(UcfCrime, "published", OfficialCounts(10, 2, frames=480, abnormal=60))
    write_copy(frames, stated=-1)
    typed("run --config-file my.yaml --cores 1")
    assert (NOT_AS_PUBLISHED in json.loads(typed("runs --json"))[0]["caveats"]) == differs
