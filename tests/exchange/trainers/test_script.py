"""The script of an export, on a small repository."""

import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import yaml

from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.score_order import write_score_order
from features.exchange.trainers.script import plan_scripts
from features.exchange.trainers.script_files import install_scripts, stage_scripts
from features.exchange.trainers.steps import (
    NO_OPTIONS,
    Copy,
    FixedSeed,
    Link,
    Obstacle,
    Option,
    Remark,
    Replace,
    Repository,
    Run,
    Scores,
)
from tests.exchange.trainers.exports import printed_steps, training_videos
from tests.support.mock_trainer import commit_all, start

SAVE = Run("Train", """python -c 'import numpy as np; np.save("scores.npy", np.arange(5))'""")
URL = "https://github.com/lab/net-code"
ODD = ["a\ntouch made; $(touch made) `touch made` & \\1 'b' *", "'$(touch made)'", "'a' & b!", "'a' & b", "é\\"]


@pytest.fixture
def out(tmp_path):
    """An export with a checkout, and the order of two videos."""
    (folder := tmp_path / "it's $(an) export" / "net-code" / "data").mkdir(parents=True)
    (folder / "labels").write_text("theirs")
    (folder.parent / "main.sh").write_bytes(b'echo 63 63 "$2" $(cat data/labels train.list) seed 7\n')
    commit_all(folder.parent)
    write_score_order(folder.parents[1] / "test.csv", [("007", 3), ("file", 4)])
    return folder.parents[1]


def write(steps, out):
    scripts = plan_scripts([Repository("Net", "lab/net-code", "start", iter)], steps, out, NO_OPTIONS)
    return install_scripts(stage_scripts(scripts, out))


def run(steps, out):
    write(steps, out)
    return start(out / "run-net-code.sh")


def test_the_script_runs_the_repository_and_names_the_scores(out):
    (out / "data").mkdir()
    (out / "data/labels").write_text("ours ")
    (out / "my.list").write_text("listed")
    steps = [
        Copy({out / "my.list": "train.list"}),
        Link(out / "data", "data", displaces=True),
        Replace("It assumes 63 videos", "main.sh", {"63": "2"}),
        Option("--name", "$(a) b"),
        Run("Train", "sh main.sh"),
        SAVE,
        Scores("scores.npy", out / "test.csv", first=1),
    ]
    assert "2 2 $(a) b ours listed seed 7\n" in run(steps, out).stdout
    expected = {"007": [np.nan, 0, 1], "file": [np.nan, 2, 3, 4]}
    np.testing.assert_equal(dict(np.load(out / "net-code.npz")), expected)


def test_a_folder_of_scores_is_collected(out):
    assert not run([SAVE, Run("Test", "mkdir s && mv scores.npy s/hall.npy"), Scores("s/")], out).returncode
    assert list(np.load(out / "net-code.npz")) == ["hall"]


@pytest.mark.parametrize("odd", ODD)
def test_names_stay_text(odd, out):
    done = run([Remark(odd), Replace(odd, "data/labels", {"heir": odd})], out)
    assert (out / "net-code.1/data/labels").read_text() == f"t{odd}s"
    assert f"Note: {odd}\n" in done.stdout
    assert not [*out.rglob("made")]


def test_an_edit_keeps_the_other_bytes(out):
    content = b"\xff\xe4 np.int\r\n\xe4\n\n"
    (out / "old.py").write_bytes(content)
    write([Copy({out / "old.py": "old.py"}), Replace("NumPy has dropped it", "old.py", {"np.int": "int"})], out)
    subprocess.run([out / "run-net-code.sh"], env=os.environ | {"LC_ALL": "C.UTF-8"}, check=True)
    assert (out / "net-code.1/old.py").read_bytes() == content.replace(b"np.", b"")


def test_workers_share_the_dataset_even_if_one_program_imports_another(out):
    (out / "test.py").write_text("if __name__ == '__main__':\r\n    pass\r\n")
    (out / "train.py").write_text(
        "import multiprocessing, test\n"
        "def load():\n"
        "    print('the worker sees', dataset)\n"
        "if __name__=='__main__':\n"
        "    dataset = 'all poses'\n"
        "    multiprocessing.Process(target=load).start()\n"
    )
    steps = [Copy({out / name: name for name in ("train.py", "test.py")}), Run("Train", "python train.py")]
    assert "the worker sees all poses" in run(steps, out).stdout


def test_the_checkout_is_not_changed_and_its_edits_are_not_used(out):
    (out / "net-code/main.sh").write_text("echo edited by hand")
    done = run([Replace("It assumes 63 videos", "main.sh", {"63": "2"}), Run("Train", "sh main.sh")], out)
    assert "2 2" in done.stdout
    assert (out / "net-code/main.sh").read_text() == "echo edited by hand"


def test_jobs_that_start_at_once_share_one_clone_and_get_their_own_seeds(out, tmp_path):
    """Each job runs a copy of the edited script, as under sbatch."""
    remote = (out / "net-code").rename(tmp_path / "remote")
    notes = write([FixedSeed("main.sh", "seed ", 7), Run("Train", "sh main.sh")], out)
    assert "change seed=7 in the script to seed=$number" in notes[-1]
    script = out / "run-net-code.sh"
    script.write_text(script.read_text().replace(URL, str(remote)).replace("seed=7", "seed=$number"))
    copy = shutil.copy(script, tmp_path / "queued")
    with ThreadPoolExecutor() as pool:
        outputs = [done.stdout for done in pool.map(start, [copy] * 3)]
    assert sorted(output.split()[-1] for output in outputs) == ["1", "2", "3"]
    assert sorted(path.name for path in out.glob("net-code*")) == ["net-code", *(f"net-code.{n}" for n in "123")]


@pytest.mark.parametrize("is_folder", [True, False])
def test_without_the_code_no_copy_is_made(is_folder, out, tmp_path):
    shutil.rmtree(out / "net-code/.git" if is_folder else out / "net-code")
    write([SAVE], out)
    script = out / "run-net-code.sh"
    script.write_text(script.read_text().replace(f"git clone {URL}", f"git clone {tmp_path / 'absent'}"))
    done = start(script)
    assert done.returncode and f"must be a clone of {URL} with the commit start" in done.stderr
    assert [path.name for path in out.glob("net-code*")] == ["net-code"] * is_folder


def test_a_trainer_that_catches_ctrl_c_publishes_no_scores(out):
    caught = Run("Train", """sh -c 'trap "" INT; kill -INT $PPID'""")
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job would pass on "ignore"
    try:
        assert run([SAVE, caught, Scores("scores.npy", out / "test.csv", 1)], out).returncode
    finally:
        signal.signal(signal.SIGINT, previous)
    assert not (out / "net-code.npz").exists()


def test_arguments_are_rejected(out):
    write([SAVE], out)
    done = start(out / "run-net-code.sh", "--epochs", "1")
    assert done.returncode and "takes no arguments" in done.stderr


def test_scores_that_cannot_be_copied_are_an_error(out):
    steps = [SAVE, Run("Block the copy", "mkdir -p latest.npz/scores.npz"), Scores("scores.npy", out / "test.csv", 1)]
    assert run(steps, out).returncode
    assert not (out / "net-code.npz").exists()


def test_only_a_script_that_differs_is_kept(out):
    script = out / "run-net-code.sh"
    write([SAVE], out)
    write([SAVE], out)
    assert sorted(path.name for path in out.glob("*run-*")) == [script.name]
    script.write_text(edited := script.read_text() + "# mine\n")
    assert write([SAVE], out)[0].startswith(f"the earlier {script.name} differs, and is now {script}.1;")
    assert (out / "run-net-code.sh.1").read_text() == edited != script.read_text()


@pytest.mark.parametrize(
    ("step", "first", "message"),
    [
        (Replace("It assumes 810 videos", "main.sh", {"810": "2"}), 1, "main.sh has no: 810"),
        (Run("Test", "echo crash >&2; false"), 1, "crash"),
        (Run("End before a test", "rm scores.npy"), 1, "It has saved no scores"),
        (Remark("The order has other lengths."), 0, "has 5 scores, but order.csv needs 7"),
    ],
)
def test_a_failure_keeps_the_earlier_training_and_scores(step, first, message, out):
    run([SAVE, Scores("scores.npy", out / "test.csv", first=1)], out)
    before = (out / "net-code.npz").read_bytes()
    failed = run([SAVE, step, Scores("scores.npy", out / "test.csv", first)], out)
    assert failed.returncode and message in failed.stderr
    assert (out / "net-code.npz").read_bytes() == (out / "net-code.1/scores.npz").read_bytes() == before


def test_a_later_export_stops_the_earlier_script_even_with_an_obstacle(out):
    def steps():
        yield Obstacle("it has no test videos")
        raise AssertionError("later steps may rely on what the obstacle found missing")

    write([SAVE], out)
    assert "Net cannot run on this export: it has no test videos" in run(steps(), out).stderr
    assert "This script is from an earlier export" in start(out / "run-net-code.sh.1").stderr


def test_the_model_entry_is_yaml_for_any_folder(tmp_path):
    out = tmp_path / 'a: b, {c} #"d"\\é'
    (entry,) = yaml.safe_load(write([Scores("scores")], out)[-1])
    assert entry == {"name": "import", "label": "Net", "file": str(out / "net-code.npz")}


@pytest.mark.parametrize("layout", sorted({*TRAINERS} - {"lagovad"}))  # which has only a test list
def test_a_trainer_without_abnormal_training_videos_says_why_it_cannot_run(layout, tmp_path):
    text = printed_steps(layout, tmp_path, training_videos(abnormal=0, normal=2), channels=512)
    assert (
        "cannot run on this export: it trains on abnormal and normal videos, but the training split has 0 and 2" in text
    )
    assert "To run" not in text
