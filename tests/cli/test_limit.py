"""Runs on a few videos: `limit`, and a sample's folder. `test_edited_projects` has both in generated sequences."""

import json
import re
import shutil
import time
from pathlib import Path

import cv2
import numpy as np
import pytest

import features
from features.config.schema import read_config
from features.pipeline.planning.planner import make_plan
from features.store.runs.names import run_name
from features.store.store import Store
from features.video.scan import open_scan_cache
from tests.datasets.formats.box_files import frame_boxes, save_boxes
from tests.datasets.posed_layouts import frame_masks, tracked
from tests.support.lab import do_all, write_video
from tests.support.typed_commands import read_files, write_videos
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration

FILE = "--config-file idea.yaml"
RUN = f"run --cores 1 {FILE}"
VIDEOS = [*(f"train/{name}" for name in "abc"), *(f"test/{name}" for name in "defgh")]
FIRST = ["train/a", "test/d", "test/f"]  # d and e are abnormal
MODEL = """import numpy as np


class Mean:
    reads = ("clips",)

    def __init__(self, needs=1):
        self.needs = needs

    def fit(self, videos):
        assert len(videos) >= self.needs
        return {"mean": np.mean([video.open("clips")["features"][:].mean() for video in videos])}

    def score(self, state, video):
        return np.abs(video.open("clips")["features"][:] - state["mean"]).sum((1, 2))
"""


def configure(name="idea.yaml", **changes):
    clips = {"backend": "idea.py:one", "length": 4}
    config = {"root": "v", "report": "table", "features": {"clips": clips}, "models": ["model.py:Mean"]}
    Path(name).write_text(json.dumps(config | changes))


@pytest.fixture(autouse=True)
def _project(typed):
    write_videos(*(f"v/{video}" for video in VIDEOS))
    Path("v/labels").mkdir()
    for name in "defgh":
        np.save(f"v/labels/{name}.npy", (np.arange(16) > 7) * int(name in "de"))
    Path("model.py").write_text(MODEL)
    configure()


def test_first_videos_alone_are_read_and_the_full_run_reuses_them(typed):
    (row,) = json.loads(typed(f"plan {FILE} --config limit=1 --json"))["features"]
    assert (row["videos"], row["to_do"]) == (3, 3)
    screen = typed(f"{RUN} --config limit=1")
    assert "limit=1 runs 3 of 8 videos" in screen
    assert features.open("store").videos("v") == FIRST
    scans = open_scan_cache(Store("store"))
    assert [video for video in VIDEOS if scans.digest(Path(f"v/{video}.mp4").absolute())] == FIRST

    formats = ("", "--json", "--csv", "--latex", "--latex --wide")
    for text in (screen, Path("work/summary.txt").read_text(), *(typed(f"runs {each}") for each in formats)):
        assert "2 of 5 test videos" in text and "1 of 3 training videos" in text

    keys = [features.open("store").key("v", video, "clips") for video in FIRST]
    assert re.search(r"5 computed in .*, 3 reused", typed(RUN))
    assert [features.open("store").key("v", video, "clips") for video in FIRST] == keys
    assert sorted(bool(row["caveats"]) for row in json.loads(typed("runs --json"))) == [False, True]


@pytest.mark.parametrize("usual", ["", "root=v"])
def test_an_override_changes_nothing_that_the_config_gives(typed, usual):
    def read():
        library, folder = features.open("store"), f"out{len([*Path().glob('out*')])}"
        typed(f"export scores --out {folder}/latest")
        typed(f"export clips {FILE} --format plain --out {folder}/named")
        return (
            list(library.dataset("v")),
            library.named_key("v/mean", "scores"),
            features.open("store", config="idea.yaml").named_key("v/mean", "model"),
            [read_files(f"{folder}/{each}") for each in ("latest", "named")],
            typed(f"runs {FILE} --config none --latex"),
            json.loads(typed("gc --changed --days 0 --json"))["kinds"],
        )

    configure(dataset="folder", root=None if usual else "v")
    typed(f"{RUN} --config {usual}")
    before = read()
    result = features.run("idea.yaml", cores=1, limit=1, **({"root": "v"} if usual else {}))
    assert {row["videos"] for row in result.rows} == {2}
    typed("ls")  # takes what `features.run` has printed
    assert read() == before

    assert features.open("store", config="idea.yaml root=v limit=1").videos("v") == FIRST
    for number, words in enumerate(("scores", "labels")):
        typed(f"export {words} {FILE} --config limit=1 {usual} --out few{number}")
    assert sorted(read_files("few0")) == ["d_scores.csv", "f_scores.csv"]
    assert sorted(file.stem for file in Path("few1").rglob("*.npy")) == ["d", "f"]
    configure("cross.yaml", learned="idea.yaml", work="cross", features={}, models=[])
    assert "training videos" not in typed("run --cores 1 --config-file cross.yaml")


@pytest.mark.parametrize("command", ["features", "snakemake"])
def test_a_trial_is_listed_last_with_baselines_of_its_own(typed, command):
    def wide_cells():
        lines = typed(f"runs {FILE} --latex --wide").splitlines()
        return [re.sub(r"\\textsuperscript{.*?}| \\\\", "", line).split(" & ") for line in lines if "ex}" in line[:20]]

    typed(RUN)
    (own,), cells, table = json.loads(typed(f"runs {FILE} --json")), wide_cells(), typed(f"runs {FILE} --csv")
    if command == "features":
        typed(f"{RUN} --config limit=1")
    else:
        config = read_config(json.loads(Path("idea.yaml").read_text()) | {"limit": 1})
        do_all(make_plan(config, 1, run_name(["idea.yaml"], {"limit": 1})))

    first, trial = json.loads(typed(f"runs {FILE} --json"))
    assert first == own and json.loads(typed(f"runs {FILE} --config none --json")) == [own]
    assert trial["overrides"] == "limit=1" and "labels with 8 abnormal frames (limit=1)" in trial["caveats"]
    assert len(cells) == 2 and wide_cells() == cells
    assert all(map(str.startswith, typed(f"runs {FILE} --csv").splitlines(), table.splitlines(), strict=False))


def test_advice_after_a_trial_leads_to_the_full_run(typed):
    configure("cross.yaml", learned="idea.yaml", work="cross", features={}, models=[])
    typed(f"{RUN} --config limit=1")
    assert "to train them on all videos, run idea.yaml without 'limit'" in typed("plan --config-file cross.yaml")
    typed(RUN)
    assert "limit" not in typed("plan --config-file cross.yaml")

    typed(f"{RUN} --config limit=2")
    configure("other.yaml", work="other", models=[{"name": "model.py:Mean", "needs": 2}])
    plan = typed("plan --config-file other.yaml")
    assert "stored for idea.yaml, but" in plan and "limit" not in plan


def test_limit_in_a_file_does_not_shorten_the_list_of_another_config(typed):
    typed(RUN)
    configure("few.yaml", limit=1, features={"boxes": "motion"}, models=[], work="few")
    typed("run --cores 1 --config-file few.yaml")
    library = features.open("store")
    assert library.videos("v") == list(library.dataset("v")) == list(library.dataset("v", ["clips"])) == VIDEOS
    assert list(library.dataset("v", ["boxes"])) == features.open("store", config="few.yaml").videos("v") == FIRST


def test_the_default_detector_keeps_its_model_and_its_config(typed):
    command = "run v/test --normal v/train --name lobby --cores 1 --config report=table"
    typed(command)
    config, model = (
        Path("work/lobby/config.yaml").read_text(),
        features.open("store").named_key("lobby/unusual", "model"),
    )
    assert "limit=1 runs 2 of 8 videos" in typed(f"{command} limit=1")
    assert Path("work/lobby/config.yaml").read_text() == config
    assert features.open("store").named_key("lobby/unusual", "model") == model


def test_boxes_of_a_shared_file_keep_their_offsets(typed):
    for split, frames in (("train", 48), ("test", 80)):
        save_boxes(Path(f"vec/bboxes_{split}.npy"), [frame_boxes(1, moving=0, seed=seed) for seed in range(frames)])
    configure(features={"boxes": "import"}, published={"boxes": "vec"}, models=[])
    typed(f"{RUN} --config limit=1")
    with features.open("store").read("v", "test/f", "boxes") as boxes:
        expected = frame_boxes(1, moving=0, seed=32).astype(np.float32)
        np.testing.assert_array_equal(boxes.table("boxes").frame(0)[:, :4], expected)
    assert re.search(r"5 computed in .*, 3 reused", typed(RUN))


def test_a_benchmark_without_videos_is_limited_too(typed):
    tracked(Path("campus/pose/train"), {f"01_00{number}": range(number, 30) for number in (1, 2, 3)})
    tracked(Path("campus/pose/test"), {f"01_001{number}": range(number, 30) for number in (4, 5)})
    frame_masks(Path("campus/gt/test_frame_mask"), {f"01_001{number}": [0] * 20 + [1] * 10 for number in (4, 5)})
    configure(dataset="shanghaitech", root="campus", features={"poses": "import"}, models=[])
    assert "1 of 107 test videos" in typed(f"{RUN} --config limit=1")
    assert features.open("store").videos("shanghaitech") == ["training/01_001", "testing/01_0014"]
    assert re.search(r"3 computed in .*, 2 reused", typed(RUN))


def test_a_model_with_too_few_videos_names_the_limit(typed, caplog):
    configure(
        features={"maps": {"backend": "timm", "model": "resnet18", "weights": "random"}},
        models=[{"name": "gru", "folds": 4}],
    )
    error = typed(f"{RUN} --config limit=1", status=2)
    assert "folds is 4" in error and "limit=1 runs 3 of 8 videos; if that is too few, raise 'limit'" in error

    configure(models=["arnet"])
    error = typed(f"{RUN} --config limit=1", status=2)
    assert "model 'arnet' needs" in error and "limit" not in error

    configure(models=[{"name": "model.py:Mean", "needs": 2}])
    with pytest.raises(features.errors.UserCodeError):
        features.run("idea.yaml", cores=1, limit=1)
    assert "mean could not be trained; limit=1 runs 3 of 8 videos, so if it needs more, raise 'limit'" in caplog.text


@pytest.mark.parametrize("value", ["0", "-1", "1.5", "true", "few"])
def test_an_invalid_limit_is_rejected(typed, value):
    assert "config key 'limit'" in typed(f"plan {FILE} --config limit={value}", status=2)


@pytest.mark.parametrize("selection", ["", FILE])
def test_a_trial_leaves_a_papers_tables_and_figures(typed, selection):
    def tables():
        return [typed(f"runs {selection} {each}") for each in ("--latex", "--latex --wide", "--latex --metric eer")]

    typed(RUN)
    before = tables()
    typed(f"runs {selection} --figures before")
    typed(f"{RUN} --config limit=1")
    assert tables() == before
    assert "limit=1" in typed(f"runs {selection} --figures after")  # in the plain list
    assert len([*Path("after").rglob("*")]) == len([*Path("before").rglob("*")]) > 0
    assert "2 of 5 test videos" in typed(f"runs {FILE} --config limit=1 --latex --wide")


def test_lines_that_name_a_run_name_the_limit_in_its_file(typed):
    configure(limit=1)
    typed(RUN)
    configure("cross.yaml", learned="idea.yaml", work="cross", features={}, models=[])
    for command in ("export scores --out out", "plan --config-file cross.yaml", "view v/test/d --out d.mp4"):
        assert "of idea.yaml with limit=1" in typed(command)
    assert "trained on idea.yaml with limit=1" in typed("score v/test/e.mp4 --model idea.yaml --cores 1")


def test_view_names_its_model_only_if_there_is_a_choice(typed):
    view = "view v/test/d --out d.mp4"
    typed(RUN)
    assert "showing" not in typed(view)

    Path("second.py").write_text(MODEL.replace("Mean", "Second"))
    configure(models=["model.py:Mean", "second.py:Second"])
    typed(RUN)
    assert "showing the model mean of idea.yaml; choose" in typed(view)
    assert "showing" not in typed(f"{view} --model second")


def test_a_root_that_the_file_always_gets_selects_no_trial(typed):
    configure("config.yaml", dataset="folder", root=None)
    configure("other.yaml", features={"boxes": "motion"}, models=[], work="other")
    typed("run --cores 1 --config-file other.yaml")
    for overrides in ("root=v", "root=v dataset.as=second dataset.labels=none", "root=v limit=1"):
        typed(f"run --cores 1 --config-file config.yaml --config {overrides}")

    typed("show v/test/d/boxes --config root=v")
    typed("show v/test/d/boxes --config root=v limit=1", status=2)


@pytest.mark.parametrize("is_in_file", [True, False])
def test_a_feature_that_only_a_trial_has_can_be_reached(typed, is_in_file):
    typed(RUN)
    if is_in_file:
        configure(features={"clips": {"backend": "idea.py:one", "length": 4}, "boxes": "motion"})
    typed(f"{RUN} --config limit=1" if is_in_file else f"{RUN} --config limit=1 boxes=motion")
    for command in (
        "show v/test/d/boxes",
        "view v/test/d --kind boxes --out d.mp4",
        "export boxes --out a",
        "export boxes v --out b",
        "export boxes v/test/d --out c",
        f"export boxes {FILE} --out d",
    ):
        error = typed(command, status=1 if command.startswith("export boxes v") else 2)
        assert "a trial has it" in error, command
        typed(f"{command} {re.search('a trial has it: pass (.*) .in Python', error)[1]}")

    with pytest.raises(features.errors.NotStored) as raised:
        features.open("store").read("v", "test/d", "boxes")
    features.open("store", config=re.search("config='(.*)'", str(raised.value))[1]).read("v", "test/d", "boxes").close()


def test_a_trial_is_no_all_clear_and_deletes_no_alarm_clip(typed):
    def events():
        return json.loads(Path("work/lobby/events.json").read_text())

    for name, frames, speed in (("normal/a", 250, 1), ("normal/b", 50, 1), ("lobby/d", 51, 1)):
        write_video(Path(f"{name}.mp4"), frames, speed=speed)
    command = "run lobby --normal normal --cores 1"
    typed(f"{command} --config limit=1")
    assert (events()["status"], events()["complete"]) == ("clear", True)  # it has checked the only video

    write_video(Path("lobby/e.mp4"), 51, speed=6)
    screen = typed(f"{command} --config limit=1")
    assert (events()["status"], events()["complete"]) == ("incomplete", False)
    for text in (screen, events()["headline"], Path("work/lobby/report.html").read_text()):
        assert "With limit=1, 1 of 2 videos went unchecked." in text and "No alarms" not in text

    typed(command)
    full = events()
    clips = read_files("work/lobby/alarm-clips")
    assert full["alarms"] == len(clips) == 1
    for report in ("page", "table"):
        typed(f"{command} --config limit=1 report={report}")
        assert read_files("work/lobby/alarm-clips") == clips
    assert " 0 computed" in typed(command) and events() == full


def row_sizes(typed):
    return sorted(row["videos"] for row in json.loads(typed("runs --json")))


def move_videos(*lost):
    shutil.copytree("v", "new/v", ignore=shutil.ignore_patterns(*(f"{name}.*" for name in lost)))
    shutil.rmtree("v")


@pytest.mark.parametrize("is_in_file", [True, False])
@pytest.mark.parametrize(
    ("lost", "rows", "notice"),
    [
        ("h", [4], "replaces the config's earlier run on a folder that is gone: v"),
        ("gh", [3, 5], "v is gone, but its run on 10 videos keeps its results, beside this run on a folder of 8"),
    ],
)
def test_a_folder_has_moved_only_with_nine_tenths_of_its_videos(typed, is_in_file, lost, rows, notice):
    write_videos("v/train/x", "v/train/y", speed=3)
    typed(RUN)
    move_videos(*lost)
    configure(root="new/v" if is_in_file else "v")
    command = RUN if is_in_file else f"{RUN} --config root=new/v"
    assert notice in " ".join(typed(command).split())
    assert "gone" not in typed(command.replace("run --cores 1", "plan"))

    assert bool(json.loads(typed("gc --changed --days 0 --delete --json"))["kinds"]) == (len(rows) == 1)
    assert row_sizes(typed) == rows
    if len(rows) == 2:
        typed(f"export clips {FILE} --config root=v --format plain --out out")
        assert len(read_files("out")) == 10


def test_videos_that_limit_leaves_out_count_for_a_move(typed):
    typed(RUN)
    move_videos()
    configure(limit=1)
    assert "replaces" in typed(f"plan {FILE} --config root=new/v")


@pytest.mark.parametrize(("command", "work"), [("run {} --cores 1 --config report=table", "work/v"), (RUN, "work")])
def test_a_sample_keeps_the_full_run_whose_folder_can_return(typed, command, work):
    def run_on(folder):
        configure(root=folder)
        return typed(command.format(folder))

    run_on("v")
    clip = Path(work, "alarm-clips/test_e_0m00s.mp4")
    clip.parent.mkdir()
    clip.touch()
    shutil.copytree("v", "unplugged")
    move_videos(*"bceg")
    assert "v is gone, but" in run_on("new/v") and clip.exists()
    assert not json.loads(typed("gc --changed --days 0 --delete --json"))["kinds"]
    assert row_sizes(typed) == [3, 5]

    Path("unplugged").rename("v")
    assert " 0 computed" in run_on("v") and not clip.exists()
    assert not json.loads(typed("gc --changed --days 0 --delete --json"))["kinds"]
    assert row_sizes(typed) == [3, 5] and features.open("store").videos("v") == VIDEOS


def test_a_move_also_replaces_the_version_that_a_sample_had_set_apart(typed):
    def run_on(folder):
        configure(root=folder)
        typed(RUN)

    shutil.copytree("v", "few/v", ignore=shutil.ignore_patterns("[bceg].*"))
    run_on("v")
    Path("v").rename("unplugged")
    run_on("few/v")
    Path("unplugged").rename("v")
    for file in ("v/test/h.mp4", "v/labels/h.npy"):
        Path(file).unlink()
    run_on("v")
    assert row_sizes(typed) == [3, 4]

    move_videos()
    run_on("new/v")
    assert row_sizes(typed) == [3, 4]
    assert not keeps_clip(typed, "new/v")


def keeps_clip(typed, root, overrides=""):
    clip = Path("work/alarm-clips/test_e_0m00s.mp4")
    clip.parent.mkdir(exist_ok=True)
    clip.touch()
    Path("work/summary.txt").unlink()  # a run with nothing to do would keep any clip
    typed(f"{RUN} --config root={root} {overrides}")
    assert Path("work/summary.txt").exists()
    return clip.exists()


@pytest.mark.parametrize("sample", ["new/v", "few"])
def test_a_sample_keeps_the_clips_of_videos_that_cannot_be_read(typed, sample):
    typed(RUN)
    shutil.copytree("v", sample, ignore=shutil.ignore_patterns("[bceg].*"))
    assert not keeps_clip(typed, sample)  # the full command can cut it again

    video = Path("v/test/e.mp4")
    video.write_bytes(b"")
    assert keeps_clip(typed, sample)
    video.unlink()
    assert keeps_clip(typed, sample)
    video.symlink_to("disk/e.mp4")
    assert keeps_clip(typed, sample)

    shutil.rmtree("v")
    Path("v").mkdir()
    assert keeps_clip(typed, sample)
    cv2.imwrite("v/mask.png", np.zeros((8, 8), np.uint8))
    assert keeps_clip(typed, sample)
    assert not json.loads(typed("gc --changed --days 0 --delete --json"))["kinds"]


def test_videos_in_linked_folders_can_be_read(typed):
    shutil.copytree("v", "new/v", ignore=shutil.ignore_patterns("[bceg].*"))
    for split in ("train", "test"):
        Path("v", split).symlink_to(Path("v", split).rename(split).absolute())
    typed(RUN)
    assert not keeps_clip(typed, "new/v")


@pytest.mark.parametrize("overrides", ["protocols=raw", "models.mean.needs=0", "store=[mine,store]"])
def test_a_sample_with_other_overrides_keeps_the_clips_too(typed, overrides):
    typed(RUN)
    move_videos(*"bceg")
    assert keeps_clip(typed, "new/v", overrides)


def test_videos_deleted_from_the_folder_lose_their_clips_despite_an_older_trial(typed):
    typed(f"{RUN} --config protocols=raw")
    for name in "eg":
        Path(f"v/test/{name}.mp4").unlink()
        Path(f"v/labels/{name}.npy").unlink()
    assert not keeps_clip(typed, "v")


@pytest.mark.parametrize("limit", [None, 1])
def test_separate_normal_footage_does_not_make_a_sample_a_move(typed, limit):
    for number in range(20):
        write_video(Path(f"normal/{number}.mp4"), 16, seed=100 + number)
    dataset = {"name": "folder", "normal": "normal", "labels": "none"}
    configure(dataset=dataset, root="v/test")
    typed(RUN)
    move_videos("e")

    configure(dataset=dataset, root="v/test", limit=limit)
    notice = " ".join(typed(f"plan {FILE} --config root=new/v/test").split())
    assert "its run on 5 videos keeps its results, beside this run on a folder of 4" in notice
    assert keeps_clip(typed, "new/v/test")
    assert not json.loads(typed("gc --changed --days 0 --delete --json"))["kinds"]


def test_only_a_sample_keeps_the_clips_of_a_folder_that_is_gone(typed):
    typed(RUN)
    Path("v").rename("unplugged")
    for split, frames in (("train", 20), ("test", 24)):
        write_video(Path(f"unrelated/{split}/a.mp4"), frames)
    assert not keeps_clip(typed, "unrelated")
    assert not keeps_clip(typed, "unplugged")


@pytest.mark.parametrize("first", ["", "--config root=v"])
def test_days_of_grace_count_from_the_replacement(typed, monkeypatch, first):
    def go_to(day):
        monkeypatch.setattr(time, "time", lambda: clock() + day * 86400)

    clock = time.time
    configure(dataset="folder", root=None if first else "v")
    typed(f"{RUN} {first}")
    move_videos()
    go_to(30)
    configure(dataset="folder", root=None if first else "v", models=[{"name": "model.py:Mean", "needs": 2}])
    typed(f"{RUN} --config root=new/v")
    go_to(43)
    assert not json.loads(typed("gc --changed --json"))["kinds"]
    go_to(45)
    assert json.loads(typed("gc --changed --json"))["kinds"]


def test_the_usual_run_says_that_it_replaces_one_on_a_deleted_copy(typed):
    typed(RUN)
    typed(f"{RUN} --config root={shutil.copytree('v', 'copy/v')}")
    shutil.rmtree("copy")
    assert "a folder that is gone: copy/v" in typed(RUN)
    assert row_sizes(typed) == [5]


def test_several_folders_that_are_gone_are_named_once(typed):
    configure(dataset="folder", root=None)
    write_videos(*(f"yard/{video}" for video in VIDEOS), speed=5)  # another camera, with the same names
    shutil.copytree("v/labels", "yard/labels")
    for folder in (shutil.copytree("v", "old/v"), "yard", shutil.copytree("v", "kept/v")):
        typed(f"{RUN} --config root={folder}")
    shutil.rmtree("old")
    shutil.rmtree("yard")

    screen = " ".join(typed(f"{RUN} --config root=v").split())
    assert "a folder that is gone: yard, old/v" in screen and "if it has the same videos" not in screen
    assert "gone" not in typed(f"plan {FILE} --config root=v")
    assert sorted(row["dataset"] for row in json.loads(typed("runs --json"))) == ["v", "v", "yard"]
