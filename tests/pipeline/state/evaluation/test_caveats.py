"""Results on estimated lengths, and of a model from an incomplete training set."""

import json
from pathlib import Path

import numpy as np
import pytest
from sklearn.metrics import roc_auc_score

from features.config.schema import read_config
from features.pipeline.planning.planner import make_plan
from tests.support.lab import Lab, do_all
from tests.support.runs_output import runs, table
from tests.support.segment_dataset import CHANNEL, CLIPS, write_segments

pytestmark = pytest.mark.integration
CONFIG = {"dataset": "shanghaitech-weak", "features": CLIPS, "models": ["idea.py:Channel"], "report": "table"}
CONSTANT, MIDDLE = "everything abnormal", "middle of the video"
FLAT = """
import numpy as np

class Flat:
    reads = ("poses",)

    def score(self, state, video):
        return np.arange(video.frames) % 2.0
"""


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_segments(tmp_path / "videos")
    Path("idea.py").write_text(CHANNEL)
    return Lab(tmp_path)


@pytest.mark.parametrize(
    ("estimated", "scored", "baselines"),
    [
        ("train", "validation", {CONSTANT}),
        ("test", "test", {CONSTANT, MIDDLE}),
        ("train", "test", {CONSTANT, MIDDLE, "frame number", "video length", "minus video length"}),
    ],
)
def test_no_baseline_uses_an_estimated_length(lab, capsys, estimated, scored, baselines):
    lists = json.loads((file := lab.videos / "weak_split.json").read_text())
    file.write_text(json.dumps(lists | {estimated: [{"name": video["name"]} for video in lists[estimated]]}))
    lab.run(**CONFIG | {"dataset": {"name": "shanghaitech-weak", "scored": scored}})
    assert {name for name, row in table(capsys).items() if row["role"] == "baseline"} == baselines
    assert ("no baseline uses" in Path("work/summary.txt").read_text("utf-8")) == ("video length" not in baselines)


def test_a_model_keeps_its_missing_training_videos_on_another_dataset(lab, capsys):
    Path("config.yaml").write_text(json.dumps(CONFIG))
    lab.run(**CONFIG)
    write_segments(lab.folder / "other", videos=6, seed=1)
    other = {"dataset": {"name": "shanghaitech-weak", "as": "other"}, "root": lab.folder / "other", "report": "table"}
    do_all(make_plan(read_config({**other, "learned": "config.yaml"}), cores=1, named="other.yaml"))
    assert "8 of 238 training videos" in runs(capsys, "other", "--csv")


@pytest.mark.parametrize(("options", "kept"), [({}, True), ({"counts": "spread"}, False)])
def test_clips_with_a_stride_keep_the_frame_number(lab, capsys, options, kept):
    lists = json.loads((file := lab.videos / "weak_split.json").read_text())
    file.write_text(json.dumps(lists | {"test": [{"name": video["name"]} for video in lists["test"]]}))
    lab.run(**CONFIG | {"features": {"clips": {"backend": "import", "length": 16, "stride": 16, **options}}})
    baselines = table(capsys)
    assert ("frame number" in baselines) == kept and "video length" not in baselines


def test_poses_with_frame_labels_keep_the_baselines_on_position(lab, capsys):
    labels = np.repeat([0, 1, 0], [10, 8, 2])
    person = {f"{frame:04d}": {"keypoints": [50.0 + frame, 60.0, 1.0] * 17, "scores": 3.0} for frame in range(24)}
    (lab.videos / "pose/test").mkdir(parents=True)
    (lab.videos / "pose/test/C021_A20_alphapose_tracked_person.json").write_text(json.dumps({"1": person}))
    np.save(lab.videos / "C021_A20.npy", labels)  # they end before the poses
    poses = {"poses": {"backend": "import", "provenance": "stgnf"}, "tracks": "import"}
    Path("idea.py").write_text(FLAT)
    lab.run(dataset={"name": "aihub", "size": "640x480"}, features=poses, models=["idea.py:Flat"], report="table")
    assert "video length" not in table(capsys)
    assert float(table(capsys)["frame number"]["micro_auc"]) == pytest.approx(roc_auc_score(labels, np.arange(20)))
    auc = 100 * roc_auc_score(labels, 1 - abs(np.arange(20) / 24 - 0.5))
    assert f"a baseline is better: {MIDDLE}, {auc:.1f} %" in Path("work/summary.txt").read_text("utf-8")
