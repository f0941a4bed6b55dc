"""Which videos a run's localisation metrics count, and what its tables and its page say about the others."""

import json
from pathlib import Path

import numpy as np
import pytest

from tests.support.commands import commands
from tests.support.lab import Lab, computed, write_video
from tests.support.pages import page_text

pytestmark = pytest.mark.integration

# Both models flag the top left corner of every frame.
IDEA = """
import numpy as np

def detect(frames):
    return [np.array([[0, 0, frame.shape[1] / 2, frame.shape[0] / 2, 1, 0]]) for frame in frames]

class Boxes:
    reads = ("boxes",)

    def score(self, video):
        return {"boxes": np.ones(video.frames)}

class Maps(Boxes):
    def score(self, video):
        return np.tile([[1.0, 0], [0, 0]], (video.frames, 1, 1))
"""
CONFIG = {
    "features": {"frames": {"max_side": 48}, "boxes": {"backend": "idea.py:detect"}},
    "models": ["idea.py:Boxes", "idea.py:Maps"],
}
MASKS = np.zeros((14, 60, 80), bool)  # neither the size of the source nor that of the frames
MASKS[:, :30, :40] = True
TABLES = [["--html", "runs.html"], ["--csv"], ["--json"], ["--latex"], ["--latex", "--wide"]]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text(IDEA)
    return Lab(tmp_path)


def add_videos(lab, labels):
    for seed, (video, values) in enumerate(labels.items()):
        write_video(lab.videos / f"test/{video}.mp4", seed=seed)
        if values is not None:
            (lab.videos / f"labels/test/{video}").parent.mkdir(parents=True, exist_ok=True)
            np.save(lab.videos / f"labels/test/{video}.npy", values)


@pytest.mark.parametrize(
    ("folder", "normal"), [("abnormal", None), ("theft", np.zeros(14, int)), ("theft", np.zeros_like(MASKS))]
)
def test_a_normal_video_has_empty_masks(project, capsys, folder, normal):
    add_videos(project, {f"{folder}/a": MASKS, "normal/b": normal})
    project.run(**CONFIG, report="table")
    runs = {run["model"]: run for run in json.loads(commands(capsys)("runs", "--json")[1])}
    # One threshold detects everything, at half a false positive per frame.
    assert [runs["boxes"]["figures"][name] for name in ("rbdc", "tbdc")] == [0.75, 0.75]
    for run in runs.values():
        assert (run["figures"]["pixel_auc"], run["figures"]["cell_ap"], run["caveats"]) == (0.5, 0.5, [])


def test_only_the_known_frames_of_a_normal_video_count(project, capsys):
    add_videos(project, {"theft/a": MASKS, "other/b": np.repeat([0, -1], [6, 8])})
    project.run(**CONFIG, report="table")
    runs = {run["model"]: run["figures"] for run in json.loads(commands(capsys)("runs", "--json")[1])}
    # Six of the 20 known frames have a false positive. The curve rises linearly to that rate.
    assert runs["boxes"]["rbdc"] == pytest.approx(1 - 6 / 20 / 2)
    assert runs["maps"]["cell_ap"] == pytest.approx(14 / 20)


def test_every_format_says_what_a_metric_leaves_out_or_chose(project, capsys):
    add_videos(project, {"theft/a": MASKS, "normal/b": None, "theft/c": np.ones(14, int)})
    project.run(**CONFIG)
    features = commands(capsys)

    def tables(metric):
        printed = [features("runs", "--metric", metric, *options)[1] for options in TABLES]
        return [*printed, Path("runs.html").read_text()]

    compared = [features("runs", "--compare", "boxes", "maps", "--html", "two.html")[1], Path("two.html").read_text()]
    for text in (*tables("rbdc"), *compared, page_text(project), Path("work/summary.txt").read_text()):
        assert "localisation on 2 of 3 videos" in text
    for text in (*tables("f1"), *compared, page_text(project)):
        assert "threshold chosen on the test labels" in text
    assert not any("threshold chosen" in text for text in tables("f1_elsewhere"))


def test_the_page_has_the_current_names_of_videos_that_are_not_evaluated(project):
    add_videos(project, {"theft/a": MASKS, "normal/b": None})
    write_video(project.videos / "train/normal/c.mp4", seed=8)
    write_video(project.videos / "train/theft/old-skipped.mp4", seed=9)
    (project.videos / "test/normal/old-broken.mp4").write_text("no video")
    config = {"features": {"motion": "dis"}, "models": ["unusual"]}
    project.run(**config)
    for file in list(project.videos.rglob("old-*")):
        assert file.stem in page_text(project)
        file.rename(file.with_name(file.name.replace("old", "new")))
    assert "evaluate" not in computed(project.run(**config))
    page = page_text(project)
    assert "could not be evaluated: test/normal/new-broken" in page and "new-skipped" in page
    assert "old-broken" not in page and "old-skipped" not in page
