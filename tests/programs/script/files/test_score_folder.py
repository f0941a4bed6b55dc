"""`score` and `export outputs` get a training's folder as it was left, and a store chooses nothing that runs."""

import io
import json
import os
import shutil
import tarfile
import time
from pathlib import Path

import numpy as np
import pytest

from features.config.stages import ScoresRecipe
from features.errors import StoreError, UserCodeError
from features.exchange.file_archive import ARCHIVE, extract_files, list_tree, store_files
from features.extract.frames.recipe import FramesRecipe
from features.programs.script.files.score_folder import restore_training
from features.store.arrays.specs import ArraySpec
from features.store.store import Store
from tests.programs.script.files import trees
from tests.support.commands import commands
from tests.support.mock_trainer import commit_all

KEY = "0" * 64
RECIPE = ScoresRecipe(model=FramesRecipe.resolve("native"))  # any will do


class Training:
    """A training's folder, with a copy of the user's code."""

    def __init__(self, top):
        self.top = top
        self.code = top / "job/code"
        self.out = top / "job/out"
        self.store = Store(top / "store", create=True)
        trees.write_tracked(top / "own")
        (top / "own/main.py").write_text("mine")
        shutil.copytree(top / "own", self.code)
        self.out.mkdir()

    def save(self):
        with self.store.create("model", KEY, recipe=RECIPE, inputs={}) as out:
            return store_files(self.code.parent, list_tree(self.code.parent), out)

    def restore(self, score_code=(), program="python"):
        with self.store.open("model", KEY) as model:
            restore_training(model, self.top / "test", self.top / "own", score_code, program)
        return [self.top / "test/code", self.top / "test/out"]


@pytest.fixture
def training(tmp_path):
    return Training(tmp_path)


@pytest.mark.parametrize("seed", range(40))
def test_on_a_random_tree_the_second_command_sees_what_the_first_would(training, seed):
    roots = [training.code, training.out]
    trees.grow(roots, seed)
    seen = trees.observe(roots)
    assert training.save() == []
    shutil.rmtree(training.code.parent)
    assert trees.observe(training.restore()) == seen


# The first command sees its folders at its end, and the second at its start. The one-command form is the reference.
SCRIPT = """
import csv, json, pathlib, sys
import numpy as np
sys.dont_write_bytecode = True
import trees
step, seed, data, out = sys.argv[1], int(sys.argv[2]), *map(pathlib.Path, sys.argv[3:])
roots = [pathlib.Path.cwd(), out]
if step == "train":
    trees.grow(roots, seed)
pathlib.Path({notes!r}, f"{{step}}-{{seed}}.json").write_text(json.dumps(trees.observe(roots)))
if step == "test":
    trees.grow([out], seed + 100)
    rows = csv.DictReader((data / "test.csv").read_text().splitlines())
    np.savez(out / "scores.npz", **{{row["video"]: np.arange(int(row["frames"])) for row in rows}})
    pathlib.Path({notes!r}, f"end-{{seed}}.json").write_text(json.dumps(trees.observe(roots)))
"""


@pytest.mark.integration
def test_random_trees_pass_through_the_jobs_and_the_export(project, capsys):
    trees.write_tracked(code := Path("method"))
    shutil.copy(trees.__file__, code)
    (code / "main.py").write_text(SCRIPT.format(notes=str(project.folder)))
    commit_all(code)
    both = {"command": "python main.py train {seed} {data} {out}", "score": "python main.py test {seed} {data} {out}"}
    project.run(models=[{"name": "script", "code": "method", "seeds": [0, 1, 2], **both}])

    features = commands(capsys)
    for options in ([], [], ["--replace"]):  # a new folder, and then an existing one
        status, _, error = features("export", "outputs", "--out", "outputs", *options)
        assert status == 0, error
        for seed in range(3):
            trained, tested, ended = (
                json.loads(Path(f"{step}-{seed}.json").read_text()) for step in ("train", "test", "end")
            )
            assert tested == trained
            exported = trees.observe([Path(f"outputs/method {seed}", name) for name in ("code", "out")])
            assert ended.items() <= exported.items() and exported.keys() <= ended.keys() | trained.keys()
        for path in trees.list_paths([Path("outputs")]):
            if path.is_symlink() or (path.is_dir() and not any(path.iterdir())):
                path.unlink() if path.is_symlink() else path.rmdir()

    (taken := Path("outputs/method 0/out/scores.npz")).unlink()
    taken.symlink_to(Path("embed.py").absolute())
    assert "pass --replace" in features("export", "outputs", "--out", "outputs")[2] and taken.is_symlink()


def test_the_order_of_creation_comes_back(training):
    names = ["epoch_9", "epoch_10", "run", "epoch_11", "best"]
    for name in names:
        (training.out / name).mkdir() if name == "run" else (training.out / name).touch()
        time.sleep(0.012)
    training.save()
    _, out = training.restore()
    for get_time in (os.path.getctime, os.path.getmtime):
        assert [path.name for path in sorted(sorted(out.iterdir()), key=get_time)] == names


def test_what_leads_elsewhere_is_left_out_and_reported(training):
    (training.out / "weights").symlink_to(training.top / "own/words.txt")
    (training.out / "data").symlink_to("../data")
    (training.out / "loop").symlink_to("loop")
    os.mkfifo(training.out / "pipe")
    (training.out / "__pycache__").mkdir()
    assert [path.name for path in training.save()] == ["data", "loop", "pipe", "weights"]
    assert not [*training.restore()[1].iterdir()]


def test_programs_come_only_from_the_users_folder(training, caplog):
    (training.top / "own/lib").mkdir()
    for name in ("lib/net.py", "run", "prompts.txt", "best.pt"):
        (training.top / "own" / name).write_text("mine")
    (training.out / "package").mkdir()
    for path in (
        training.out / "package/__init__.py",
        *(training.code / name for name in ("new.py", "run", "best.pt")),
    ):
        path.write_text("stored")
    (training.code / "numpy").symlink_to("../out/package")
    (training.code / "lib").symlink_to("../out/package")
    training.save()

    code, out = training.restore(score_code=["lib/net.py", "run", "prompts.txt", "best.pt"], program="./run")
    files = {str(path.relative_to(code)): path.read_text() for path in trees.list_paths([code]) if path.is_file()}
    mine = dict.fromkeys(["main.py", "lib/net.py", "run", "prompts.txt"], "mine")
    assert files == {name: name for name in trees.TRACKED} | mine | {"best.pt": "stored"}
    assert not (code / "numpy").exists() and "the link numpy" in caplog.text
    assert [path.name for path in (out / "package").iterdir()] == ["__init__.py"]


def test_a_rewritten_program_is_rejected(training):
    (training.code / "main.py").write_text("fitted")
    training.save()
    with pytest.raises(UserCodeError, match=r"rewritten the program main\.py.*as data in \{out\}"):
        training.restore()


def test_a_deleted_program_stays_deleted(training):
    (training.code / "main.py").unlink()
    training.save()
    code, _ = training.restore()
    assert not (code / "main.py").exists()


@pytest.mark.parametrize("link", [os.symlink, os.link])
def test_scores_are_read_through_a_link(training, link):
    (training.out / "result").write_text("values")
    link(training.out / "result", training.out / "scores.csv")
    training.save()
    with training.store.open("model", KEY) as model:
        extract_files(model, training.top / "read", "out/scores")
    assert (training.top / "read/out/scores.csv").read_text() == "values"


def member(name, kind=tarfile.REGTYPE, target=""):
    info = tarfile.TarInfo(name)
    info.type = kind
    info.linkname = target
    return info


@pytest.mark.parametrize(
    "members",
    [
        [member("../escaped")],
        [member("bin/python")],
        [member("out/../own/main.py")],
        [member("out", tarfile.SYMTYPE, "code")],
        [member("out/link", tarfile.SYMTYPE, "../bin"), member("out/link/python")],
        [member("out/link", tarfile.SYMTYPE, "../../own")],
        [member("out/link", tarfile.LNKTYPE, "../own/main.py")],
        [member("out/pipe", tarfile.FIFOTYPE)],
    ],
)
def test_an_archive_that_leaves_its_folders_is_rejected(training, members):
    with tarfile.open(fileobj=(file := io.BytesIO()), mode="w") as tar:
        for each in members:
            tar.addfile(each)
    with training.store.create("model", KEY, recipe=RECIPE, inputs={}) as out:
        out.add(ArraySpec(ARCHIVE, "uint8", (), 1024))
        out.append(ARCHIVE, np.frombuffer(file.getvalue(), np.uint8))
    with pytest.raises(StoreError, match="has invalid files"):
        training.restore()
    assert not trees.list_paths([training.top / "test"])[1:]
