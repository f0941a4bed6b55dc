"""A script's code is fixed when a run starts, and its `score` command tests without training."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import yaml

from features.config.schema import open_store
from features.config.trained.loading import load_trained_stages
from features.config.trained.scripts import with_own_scripts
from features.errors import ConfigError, UserCodeError
from features.exchange.file_archive import ARCHIVE
from features.live.scorer import live_model
from features.pipeline.commands import launcher
from features.pipeline.dry_run.settings import model_differences
from features.pipeline.estimates.sizes import work_folder_bytes
from features.pipeline.planning.job_dependencies import Dependencies
from features.pipeline.planning.run_loader import open_run
from features.store.artifact import read_artifact
from features.store.inspection.verify import verify_artifact
from features.store.library import Library
from tests.programs.project import LOG, OWN
from tests.programs.test_training import frame_scores
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import do_all, planned
from tests.support.mock_trainer import commit_all
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

# The training leaves 10 + its seed in {out}, and 100 in a tracked file. A frame's score is their sum plus its number.
STEPS = """
import csv, pathlib
import numpy as np
step, data, out = sys.argv[1], *map(pathlib.Path, sys.argv[2:4])
rows = list(csv.DictReader((data / "test.csv").read_text().splitlines()))
files = [path for path in data.rglob("*") if path.suffix in (".npy", ".json", ".jpg")]
files = [path for path in files if path.parent.name not in ("labels", "test_frame_mask")]
log(step=step, tested=len(rows), files=len(files), has_planted=os.path.exists("planted.py"))
if step == "train":
    (out / "network.txt").write_text(str(10 + int(sys.argv[4])))
    (out / "scores.csv").write_text("stale")
    pathlib.Path("tracked.txt").write_text("100")
    pathlib.Path("planted.py").touch()
elif os.environ.get("FATE"):
    sys.exit("out of memory")
else:
    offset = int((out / "network.txt").read_text()) + int(open("tracked.txt").read())
    np.savez(out / "scores.npz", **{row["video"]: offset + np.arange(int(row["frames"])) for row in rows})
"""
ENTRY = {
    "name": "script",
    "code": "steps",
    "command": "python main.py train {data} {out} {seed}",
    "score": "./test {data} {out}",
    "seed": 3,
}
EXPECTED = 113 + np.arange(48)


@pytest.fixture
def code(project):
    (code := Path("steps")).mkdir()
    (code / "main.py").write_text(LOG.format(log=str(project.folder / "starts.jsonl")) + STEPS)
    (code / "tracked.txt").write_text("0")
    (code / "test").write_text('#!/bin/sh\nexec python main.py test "$@"\n')
    (code / "test").chmod(0o755)
    commit_all(code)
    return code


def steps(project):
    """Return each start's step, its test videos, and the files of features in its `{data}`."""
    starts = project.starts()
    assert not any(start["has_planted"] for start in starts)
    return [(start["step"], start["tested"], start["files"]) for start in starts]


def test_edits_reach_neither_waiting_seeds_nor_a_commit(project):
    entry = OWN | {"seeds": [0, 1]}
    plan = project.plan(models=[entry])
    main = Path(OWN["code"], "main.py")
    main.write_text(main.read_text().replace("value + ", "7 + "))
    do_all(plan)
    assert len(project.starts()) == 2

    frozen = entry | {"label": "v1", "commit": "start"}
    assert planned(project.run(models=[frozen, OWN]))["train"] == len(project.starts()) == 1
    np.testing.assert_array_equal(frame_scores(project, frozen, "test/fall"), np.arange(48))
    np.testing.assert_array_equal(frame_scores(project, OWN, "test/fall"), 7 + np.arange(48))


def test_a_commit_runs_after_its_folder_has_left_the_working_copy(project, code):
    shutil.copytree(code, "repository/old/steps", ignore=shutil.ignore_patterns(".git"))
    commit_all(Path("repository"))
    shutil.rmtree("repository/old")
    entry = ENTRY | {"code": "repository/old/steps", "commit": "start"}
    project.run(models=[entry])
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall"), EXPECTED)
    with pytest.raises(ConfigError, match="typo has no files at 'start'; correct 'code'"):
        project.plan(models=[entry | {"code": "repository/typo"}])


def test_messages_on_a_model_of_an_earlier_release_name_the_release(project, code):
    (stage,) = open_run(project.config(models=[ENTRY])).stages.models
    recipe = stage.recipe
    earlier = type(recipe)(**{**recipe._fields, "training_code": None})
    with pytest.raises(ConfigError, match=r"an earlier release has trained .* run my\.yaml again"):
        with_own_scripts({"models": {"steps": earlier.frozen()}}, {"steps": recipe}, "hall", "my.yaml")

    def reasons(before):
        return [each.as_edit() for each in model_differences(before.content(), recipe)]

    assert reasons(earlier) == ["an earlier release stored its files without their times"]
    assert reasons(type(recipe)(**{**earlier._fields, "score": "", "named_files": (recipe.code,)})) == [
        'score changed from "" to ./test {data} {out}',
        "what 'command' names by an absolute path changed",
    ]


def test_a_corrected_test_trains_nothing_and_its_files_are_exported_but_not_published(project, code, capsys):
    entry = ENTRY | {"score": "python evaluate.py test {data} {out}"}
    (code / "evaluate.py").write_text("import main, maps\nmaps.save(main.out")
    (code / "maps.py").write_text("def save(out): (out / 'attention.txt').write_text('first')")
    main = code / "main.py"
    main.write_text(main.read_text() + "if step == 'train': (out / 'copy').write_text(str(sorted(os.listdir())))")
    with pytest.raises(UserCodeError, match="SyntaxError"):
        project.run(models=[entry])
    (code / "evaluate.py").write_text("import main, maps\nmaps.save(main.out)")
    project.run(models=[entry])
    (code / "maps.py").write_text((code / "maps.py").read_text().replace("first", "private"))
    project.run(models=[entry])
    assert [step for step, *_ in steps(project)] == ["train", "test", "test"]

    features = commands(capsys)
    assert features("export", "outputs", "--out", "outputs")[0] == 0
    out = Path("outputs/steps/out")
    assert [(out / name).read_text() for name in ("attention.txt", "network.txt")] == ["private", "13"]
    assert (out / "copy").read_text() == str(["main.py", "planted.py", "tracked.txt"])
    assert all(
        (out.parent / "code" / name).read_text() == (code / name).read_text() for name in ("evaluate.py", "maps.py")
    )

    for options in ([], ["--portable"]):
        public = f"public{len(options)}"
        assert features("publish", public, "folder", *options)[0] == 0
        (file,) = Path(public).rglob("*.scores.*")
        assert verify_artifact(file) == []
        with read_artifact(file) as scores, Library("store").read_named("folder/steps", "scores") as own:
            assert {*own.names} - {*scores.names} == {ARCHIVE}
            np.testing.assert_array_equal(scores["scores"][:], own["scores"][:])


def test_a_training_that_computes_the_name_of_a_file_of_score_is_told_the_remedy(project, code):
    (code / "main.py").write_text("open('tracked' + '.' + 'txt')")
    with pytest.raises(UserCodeError, match=r"FileNotFoundError.*the training's copy lacks tracked\.txt"):
        project.run(models=[ENTRY | {"score": ENTRY["score"] + " tracked.txt"}])


def test_a_new_test_video_and_a_failed_test_train_nothing(project, code, monkeypatch):
    monkeypatch.setenv("FATE", "crash")
    with pytest.raises(UserCodeError, match="'score' ended with status 1: out of memory"):
        project.run(models=[ENTRY])
    assert steps(project) == [("train", 0, 2), ("test", 2, 2)]

    shutil.rmtree("work/exports")
    assert [*work_folder_bytes(open_run(project.config(models=[ENTRY])))] == ["scoring steps needs an export"]

    monkeypatch.delenv("FATE")
    write_video(project.videos / "test/new.mp4", range(9, 57), size=(64, 48), rate=30)
    plan = project.run(models=[ENTRY])
    assert steps(project) == [("test", 3, 3)]
    assert "export" in dict(Dependencies(plan).of("score", plan.batches["score"][0]))
    np.testing.assert_array_equal(frame_scores(project, ENTRY, "test/new"), EXPECTED)
    assert not [*Path("work/checkpoints").glob("*/")]
    assert planned(project.plan(models=[ENTRY])) == {}


@pytest.mark.parametrize(
    ("layout", "trained"),
    [("rtfm", 2), *(pytest.param(*each, marks=pytest.mark.slow) for each in [("stgnf", 1), ("xd", 2), ("vadclip", 2)])],
)
def test_each_command_gets_its_own_videos_in_a_layout(project, code, with_poses, layout, trained):
    entry = ENTRY | {"layout": layout, "test_labels": False}
    project.run(models=[entry], **with_poses)
    assert steps(project) == [("train", 0, trained), ("test", 2, 2)]
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall", **with_poses), EXPECTED)


def test_each_command_gets_its_own_folders_of_images(project, code):
    entry = ENTRY | {"layout": "frames", "test_labels": False}
    project.run(models=[entry], features={"frames": "jpeg"})
    assert steps(project) == [("train", 0, 48), ("test", 2, 96)]
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall", features={"frames": "jpeg"}), EXPECTED)


def test_only_the_training_gets_validation_videos_and_the_test_may_score_rows(project, code):
    (project.videos / "val/normal").mkdir(parents=True)
    write_video(project.videos / "val/normal/a.mp4", range(9, 57), size=(64, 48), rate=30)
    main = code / "main.py"
    main.write_text(main.read_text().replace('int(row["frames"])', "6"))
    entry = ENTRY | {"validation_videos": True}
    changes = {"features": {"clips": {"backend": "embed.py:embed", "length": 8, "stride": 8}}}
    project.run(models=[entry], **changes)
    assert steps(project) == [("train", 0, 3), ("test", 2, 2)]
    np.testing.assert_array_equal(frame_scores(project, entry, "test/fall", **changes), 113 + np.arange(48) // 8)


def test_other_datasets_are_scored_with_the_code_of_the_users_config(project, code, monkeypatch, capsys):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    features = commands(capsys)
    shutil.copytree("videos", "others")
    for number, path in enumerate(sorted(Path("others").rglob("*.mp4")), 20):
        write_video(path, range(number, number + 48), size=(64, 48), rate=30)

    def configure(name, root, entry):
        keys = {"dataset": {"as": name}, "root": root, "features": {"clips": "embed.py:embed"}, "models": [entry]}
        Path(f"{name}.yaml").write_text(yaml.safe_dump(keys | {"report": "table", "device": "cpu"}))

    configure("hall", "videos", ENTRY)
    configure("yard", "others", ENTRY)
    status, table, error = features("matrix", "hall.yaml", "yard.yaml")
    assert status == 0, error
    assert [step for step, *_ in steps(project)] == ["train", "test", "train", "test", "test", "test"]
    # Of the 80 normal frames, 16 have the same scores as the abnormal ones, and the others lower ones.
    assert [line.split()[:4] for line in table.splitlines()[1:3]] == [
        ["steps", name, "90.00", "90.00"] for name in ("hall", "yard")
    ]

    for config, has_names in (("hall.yaml", True), ("work/matrix/yard-by-hall/config.yaml", False)):
        out = Path(f"outputs-{has_names}")
        assert features("export", "outputs", "--config-file", config, "--out", str(out))[0] == 0
        assert (out / "steps/out/network.txt").exists() and (out / "steps/videos.csv").exists() == has_names

    library = Library(open_store(project.config()))
    with pytest.raises(ConfigError, match=r"code runs only if your own config names it.*--model hall\.yaml"):
        load_trained_stages(library, "hall")
    with pytest.raises(ConfigError, match="cannot score a live source"):
        live_model(load_trained_stages(library, "hall.yaml"))
    (code / "main.py").write_text("raise SystemExit('the next idea')")
    with pytest.raises(ConfigError, match="has changed since it was trained"):
        load_trained_stages(library, "hall.yaml")

    configure("hall", "videos", ENTRY | {"commit": "start"})
    write_video(Path("new.mp4"), range(40, 88), size=(64, 48), rate=30)
    status, _, error = features("score", "new.mp4", "--model", "hall.yaml")
    assert (status, steps(project)) == (0, [("test", 1, 1)]), error
