"""A broken video or an unreadable precomputed file fails alone, and `import` reports what it tried."""

import errno
import io
import json
import shutil
from pathlib import Path

import numpy as np
import pytest
import yaml

import features as package
from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
from tests.datasets.formats.box_files import save_boxes
from tests.support.lab import Lab, planned, write_video
from tests.support.one_folder import one_folder  # noqa: F401
from tests.support.workflow import snakemake

pytestmark = pytest.mark.integration

# In the order of a shared box file. Each video's features hold its length, which tells them apart.
FRAMES = {"train/a": 16, "train/c": 17, "train/d": 18, "test/b": 19, "test/e": 20, "test/f": 21}
ARRAYS = {"clips": "features", "poses": "poses", "boxes": "boxes", "flow": "flow"}
MODEL = """\
import numpy as np


class Count:
    reads = ("KIND",)

    def fit(self, videos):
        self.frames = sum(video.frames for video in videos)

    def score(self, video):
        return self.frames + np.arange(float(video.frames))
"""


def restore(video):
    write_video(Path(f"videos/{video}.mp4"), frames=FRAMES[video])


def cut(video):
    path = Path(f"videos/{video}.mp4")
    path.write_bytes(path.read_bytes()[:900])


def write_features(kind, path, frames):
    if kind == "clips":
        np.save(path, np.full((1, 8), frames, np.float32))
    elif kind == "poses":
        poses = [{"image_id": frame, "track_id": 1, "keypoints": [frames, 30, 1] * 17} for frame in range(frames)]
        path.with_suffix(".json").write_text(json.dumps(poses))
    elif kind == "flow":
        path.mkdir()
        for frame in range(frames):
            np.save(path / f"{frame:03}.npy", np.full((72, 96, 2), frames, np.float32))


def create_project(kind):
    Path("rows").mkdir()
    for video, frames in FRAMES.items():
        restore(video)
        write_features(kind, Path("rows", Path(video).name), frames)
    if kind == "boxes":
        for video, frames in FRAMES.items():  # they state the length of a broken video
            Path("videos/labels", video).parent.mkdir(parents=True, exist_ok=True)
            np.save(f"videos/labels/{video}.npy", np.zeros(frames))
        boxes = [np.float32([[frames, frame, 60, 60]]) for frames in FRAMES.values() for frame in range(frames)]
        save_boxes(Path("rows/bboxes.npy"), boxes)

    Path("idea.py").write_text(MODEL.replace("KIND", kind))
    recipe = {"backend": "import", "pairing": "lbrspr"} if kind == "flow" else "import"
    keys = {"features": {kind: recipe}, "published": {kind: "rows"}, "models": "idea.py:Count", "report": "table"}
    Path("config.yaml").write_text(yaml.safe_dump({"root": "videos", **keys}))
    return keys


def assert_imported(kind, failed):
    for video in FRAMES.keys() - failed:
        with package.open("store").read("videos", video, kind) as artifact:
            values = artifact[ARRAYS[kind]][:]
        assert all(FRAMES[video] in row for row in values.reshape(len(values), -1)), video
        if kind == "boxes":
            assert values[:, 1].tolist() == list(range(FRAMES[video]))


def assert_trained_and_scored(failed):
    used = {video: frames for video, frames in FRAMES.items() if video not in failed}
    trained = sum(frames for video, frames in used.items() if video.startswith("train"))
    with package.open("store").read_named("videos/count", "scores") as scores:
        assert (scores["scores"][:].min(), len(scores["scores"])) == (trained, sum(used.values()) - trained)


def assert_nothing_to_do():
    assert planned(make_plan(load_config(Path("config.yaml")), 1, "config.yaml")).keys() <= {"report"}


def import_failures(run, kind, options="", status=1):
    return json.loads(run(f"import {kind} rows --json {options}", status))["imported"][0]["failed"]


@pytest.mark.parametrize(("kind", "broken"), list(zip(ARRAYS, ["train/c", "test/e"] * 2, strict=True)))
def test_a_run_continues_beside_an_undecodable_video(run, kind, broken):
    create_project(kind)
    cut(broken)
    assert broken in run("run", status=1)
    assert_imported(kind, {broken})
    assert_trained_and_scored({broken})
    assert_nothing_to_do()
    assert "not indexed" not in run("plan")
    assert broken in run("run --config retry=failed", status=1)

    restore(broken)
    run("run")
    assert_imported(kind, set())
    assert_trained_and_scored(set())


@pytest.mark.parametrize("kind", ["clips", "poses", "boxes"])
def test_an_import_continues_beside_an_undecodable_video(run, kind):
    create_project(kind)
    cut("train/c")
    for options, is_remembered in (("", False), ("", True), ("--config retry=failed", False)):
        ((video, reason),) = import_failures(run, kind, options).items()
        assert (video, "remembered" in reason) == ("train/c", is_remembered)
        assert_imported(kind, {video})


def test_snakemake_continues_beside_an_undecodable_video(run, tmp_path):
    keys = create_project("boxes")
    cut("test/e")
    done = snakemake(Lab(tmp_path), "--cores", "1", asked=keys)
    assert done.returncode == 1 and "test/e" in done.stderr
    assert_imported("boxes", {"test/e"})
    assert_trained_and_scored({"test/e"})


@pytest.mark.parametrize("kind", ["clips", "poses", "flow"])
def test_an_unreadable_file_fails_its_video_for_one_run(run, kind):
    create_project(kind)
    real_open = io.open

    def open_file(path, *arguments, **options):
        if "rows/e" in str(path):
            raise PermissionError(errno.EACCES, "Permission denied", str(path))
        return real_open(path, *arguments, **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(io, "open", open_file)
        if kind != "flow":
            assert list(import_failures(run, kind)) == ["test/e"]
        assert "test/e" in run("run", status=1)
    assert_imported(kind, {"test/e"})
    assert_trained_and_scored({"test/e"})

    run("run")
    assert_imported(kind, set())


def test_a_file_that_fails_again_is_listed(run):
    create_project("clips")
    np.save("rows/e.npy", np.ones((30, 8), np.float32))
    for options, is_remembered in (("", False), ("", True), ("--config retry=failed", False)):
        ((video, reason),) = import_failures(run, "clips", options).items()
        assert (video, "remembered" in reason) == ("test/e", is_remembered)


def test_a_rejected_copy_of_a_video_does_not_hide_its_features(run):
    create_project("clips")
    shutil.copy("videos/test/e.mp4", "videos/test/f.mp4")
    assert "test/f" in run("run", status=1)
    assert_imported("clips", {"test/f"})


def test_broken_videos_need_a_stated_length(run):
    create_project("boxes")
    cut("train/c")
    cut("test/b")
    assert import_failures(run, "boxes").keys() == {"train/c", "test/b"}
    assert_imported("boxes", {"train/c", "test/b"})

    Path("videos/labels/test/b.npy").unlink()
    assert "without the length of test/b" in run("run", status=2)


def test_a_video_that_ends_early_shifts_no_boxes(run):
    create_project("boxes")
    Path("videos/train/c.mp4").unlink()
    Path("videos/labels/train/c.npy").unlink()
    assert "some of them are missing" in run("import boxes rows", status=2)

    path = Path("videos/train/c.avi")
    write_video(path, frames=FRAMES["train/c"])
    path.write_bytes(path.read_bytes()[: path.stat().st_size * 3 // 4])
    assert "only partly usable" in import_failures(run, "boxes")["train/c"]
    run("run", status=1)
    assert_imported("boxes", {"train/c"})
    assert_nothing_to_do()
