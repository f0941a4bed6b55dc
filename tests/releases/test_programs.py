"""Programs that users wrote for earlier versions run unchanged: the examples, and the documentation's Python."""

import ast
import json
import os
import runpy
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, redirect_stdout, suppress
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import numpy as np
import pytest

import features as package
from features import registry
from features.cli import main
from features.config.defaults import SEARCH_MODELS
from features.config.resolve import resolve
from features.config.schema import load_config
from features.datasets.benchmarks.shanghaitech_weak import ShanghaiTechWeak
from features.datasets.benchmarks.trajectories import TrajectoryDataset
from features.errors import MissingWeights, NotStored
from features.pipeline._commands import launcher
from features.pipeline._state.receipts import write_receipt
from tests.datasets.weak_layouts import TEST, TRAIN
from tests.releases.samples import RELEASES, distinct_programs, install_sample, release_samples
from tests.support.hub_folders import saved
from tests.support.in_process import in_this_process
from tests.support.lab import Lab, computed, do, order, write_video
from tests.support.plugin_backends import install

pytestmark = pytest.mark.integration

# Four datasets, as the programs call them.
PLAZA: dict[str, Any] = {
    "dataset": {"name": "plaza", "clips": 1, "frames": 52, "size": [96, 72]},
    "root": None,
    "features": {
        "frames": "lossless",
        **{"flow": "dis", "boxes": "motion", "poses": "import", "tracks": "import", "objects": {"look": "off"}},
        "clips": {"preset": "mobilenet", "weights": "random", "side": 64},
        "cubes": "lbrspr",
    },
    "models": ["attributes"],
}
PED2: dict[str, Any] = {
    "dataset": {"name": "folder", "as": "ucsdped2"},
    "features": {"frames": "lossless", "flow": "dis", "boxes": "motion"},
    "models": [],
}
UCF: dict[str, Any] = {
    "dataset": {"name": "folder", "as": "ucf_crime"},
    "root": "ucf",
    "features": {"flow": "dis", "clips": PLAZA["features"]["clips"], "things": "siglip"},
    "models": [],
}
LOBBY: dict[str, Any] = {"root": "lobby", "features": {"flow": "dis", "motion": "dis"}, "models": []}
# The config of the page on own code, whose first block is `idea.py`.
IDEA: dict[str, Any] = {
    "dataset": PLAZA["dataset"],
    "store": "idea-store",
    "work": "idea-work",
    "features": {"clips": {"backend": "idea.py:embed", "length": 8, "resize": [72, 96]}},
    "models": ["idea.py:Distance"],
}
# External URLs, folders and the demo's model and config -> their replacements here.
REPLACEMENTS = {"https://example.org/store": "store", "/scratch/plain": "plain", "/my/videos": "lobby"}
REPLACEMENTS |= {"plaza/unusual": "plaza/attributes", 'config="config.yaml"': 'config="plaza.yaml"'}
REPLACEMENTS |= {'h5py.File(files["test/1"]["flow"]': 'h5py.File("<key>.flow.h5"'}  # the store here has Zarr files
# Pages that list outputs which no single model has. Their lines may raise this error, but no other.
LISTS = {"evaluation": NotStored, "reference-metrics": NotStored}


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory, project: Path) -> Iterator[Path]:
    """A folder with everything that the programs read."""
    folder = tmp_path_factory.mktemp("world")
    lab = Lab(folder)
    write_video(lab.videos / "Test" / "Test001.mp4")
    shutil.copy(lab.videos / "Test" / "Test001.mp4", folder / "clip.mp4")
    for suffix in ("flow.h5", "flow.zarr.zip"):
        shutil.copy(next((RELEASES / "3f63f9d" / "videos").rglob(f"*.{suffix}")), folder / f"<key>.{suffix}")
    (folder / "tests").symlink_to(project / "tests")
    write_video(folder / "ucf" / "test" / "Arrest001_x264.mp4", seed=3)
    write_video(folder / "lobby" / "walk.mp4", frames=20, seed=4)
    for small, name in zip(("yolos", "siglip"), SEARCH_MODELS, strict=True):
        (folder / "weights" / name).parent.mkdir(parents=True)
        saved(folder, small).rename(folder / "weights" / name)
    with chdir(folder):
        for named, asked in {"plaza.yaml": PLAZA, "ped2.yaml": PED2, "ucf.yaml": UCF, "lobby.yaml": LOBBY}.items():
            plan = lab.plan(named, **asked)
            for rule in order(plan)[:-1]:  # no program reads an evaluation
                for batch in plan.batches.get(rule, ()):
                    write_receipt(plan, do(plan, rule, batch.id))
        for kind in ("scores", "boxes", "tracks"):
            assert main(["export", kind, "plaza/test", "--out", kind]) == 0
        with Path("files.json").open("w", encoding="utf-8") as listing, redirect_stdout(listing):
            assert main(["ls", "plaza", "--json"]) == 0
        yield folder


@pytest.fixture
def known(world: Path) -> dict[str, Any]:
    """The variables that the pages assume to be defined."""
    import torch

    library = package.open("store")
    artifact = library.read_named("plaza/attributes", "scores")
    digest = library.source("plaza", "test/1")
    return {
        **{"features": package, "store": library, "library": library, "artifact": artifact, "digest": digest},
        **{"model": torch.nn.Linear(1, 1), "seen": 1, "lightning": SimpleNamespace(LightningModule=torch.nn.Module)},
    }


@pytest.mark.parametrize("page", release_samples("programs/docs/*.py"))
@pytest.mark.filterwarnings("ignore")  # warnings from other packages
def test_a_page_runs(page: Path, known: dict[str, Any], monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    text = page.read_text(encoding="utf-8")
    Path("last.pt").unlink(missing_ok=True)  # the page would resume from the checkpoint of another release's page
    if page.stem == "guides-own-code":
        Path("idea.py").write_text(text.partition("# %%")[0], encoding="utf-8")
        Path("idea.yaml").write_text(json.dumps(IDEA), encoding="utf-8")
        monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    if "from idea import Weak" in text:  # it imports one of its blocks, and needs labelled training videos
        exec(next(block for block in text.split("# %%") if "class Weak" in block), vars(idea := ModuleType("idea")))
        monkeypatch.setitem(sys.modules, "idea", idea)
        labelled = page.parents[2] / "labelled"  # later samples omit it
        sample = install_sample(labelled if labelled.exists() else RELEASES / "d23289df/labelled", tmp_path)
        text = text.replace('features.open("store")', f'features.open("{sample}/store")')
        text = text.replace('"plaza", "train"', '"videos", "train", "arnet"').replace(
            '"plaza", "test"', '"videos", "test", "arnet"'
        )
    if "from train import" in text:  # its first block is the repository's `train.py`
        exec(text.partition("# %%")[0], vars(repository := ModuleType("train")))
        monkeypatch.setitem(sys.modules, "train", repository)
        monkeypatch.setattr(sys, "path", list(sys.path))
        known["__file__"] = str(page)
    for there, here in REPLACEMENTS.items():
        text = text.replace(there, here)
    for statement in ast.parse(text).body:
        with suppress(*[LISTS[page.stem]] if page.stem in LISTS else []):
            exec(compile(ast.Module([statement], []), page, "exec"), known)
    if page.stem == "guides-own-code":
        assert not known["result"].failed and known["result"].rows


@pytest.mark.parametrize("file", release_samples("programs/config/*.yaml"))
def test_config_is_valid(file: Path, tmp_path: Path) -> None:
    config = load_config(file, store=tmp_path / "store", root=tmp_path)
    with suppress(MissingWeights):  # weights are resolved last, after all other validation
        assert resolve(config, config.dataset_name).features


def run(file: Path, monkeypatch: pytest.MonkeyPatch, *words: str, **known: Any) -> None:
    """Run a program as `python FILE WORDS` does."""
    monkeypatch.setattr(sys, "argv", [str(file), *words])
    runpy.run_path(str(file), known, run_name="__main__")


@pytest.mark.parametrize("examples", release_samples("programs/examples"))
def test_programs_that_read_a_store_run(
    examples: Path, world: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    run(examples / "read_features.py", monkeypatch, "store")
    output = capsys.readouterr().out
    assert (
        "plaza/train/1/flow: flow (51, 2, 72, 96) float32" in output and "ucsdped2/Test/Test001/boxes: boxes" in output
    )
    if (file := examples / "train_in_torch.py").exists():
        run(file, monkeypatch, "store", "plaza", "--epochs", "2")
        assert "epoch 2: loss" in capsys.readouterr().out


@pytest.mark.parametrize("examples", release_samples("programs/examples"))
def test_programs_that_write_datasets_run(
    examples: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    columns = {name: np.repeat([1, 2], 3) for name in ("video", "person")}
    np.savez(tmp_path / "training_01.npz", frame=np.tile(np.arange(3), 2), xy=np.ones((34, 6), np.float32), **columns)
    run(examples / "trajectories_from_npz.py", monkeypatch, str(tmp_path), str(tmp_path / "people"))
    assert [video.id for video in TrajectoryDataset(tmp_path / "people", tmp_path).videos()] == [
        "training/01_001",
        "training/01_002",
    ]
    (tmp_path / "weak_split.json").write_text(json.dumps({"train": TRAIN, "test": TEST}))
    np.savez(tmp_path / "test_frame_mask.npz", **{"01_0015": np.array([1, 0, 0, 1, 1], np.uint8)})
    for split, listed in (("train", TRAIN), ("test", TEST)):
        segments = {video["name"]: np.zeros((32, 4), np.float16) for video in listed}
        np.savez(tmp_path / f"features_32seg_{split}.npz", **segments)
    run(examples / "segments_from_npz.py", monkeypatch, "shanghaitech-weak", str(tmp_path), str(tmp_path / "clips"))
    assert len(ShanghaiTechWeak(tmp_path / "clips", tmp_path).videos()) == 4


PLUG_INS = {
    "features.dataset": {"listed": "listed:Listed"},
    "features.flow": {"farneback": "farneback:FarnebackRecipe"},
    "features.feature": {"speed": "speed:SpeedRecipe"},
    "features.model": {"usual": "usual:UsualRecipe"},
}


@pytest.mark.parametrize("examples", distinct_programs("programs/examples/extending"))
def test_plug_ins_run(examples: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for seed, name in enumerate(("walk", "run")):
        write_video(lab.videos / f"{name}.mp4", speed=1 + 3 * seed, seed=seed)
    (lab.videos / "videos.csv").write_text("path,split,frames,first,last\nwalk.mp4,train,14,,\nrun.mp4,test,14,3,9\n")
    monkeypatch.syspath_prepend(install(tmp_path / "installed", PLUG_INS))
    monkeypatch.syspath_prepend(examples)
    registry._plugin_entries.cache_clear()
    try:
        plan = lab.run(dataset="listed", features={"flow": "farneback", "speed": "percentile"}, models=["usual"])
    finally:
        registry._plugin_entries.cache_clear()
        for name in (path.stem for path in examples.glob("*.py")):
            sys.modules.pop(name, None)
    assert {"flow", "speed", "train", "score", "evaluate"} <= set(computed(plan))


@pytest.mark.parametrize("examples", distinct_programs("programs/examples/own_workflow"))
def test_a_workflow_that_uses_the_pipeline_is_planned_and_reads(
    examples: Path, world: Path, project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for entry in project.iterdir():  # the workflow refers to the Snakefile relative to the examples
        if entry.name != "examples" and not entry.name.startswith("."):
            (tmp_path / entry.name).symlink_to(entry)
    shutil.copytree(examples, tmp_path / "examples" / "own_workflow")
    command = [
        sys.executable,
        "-m",
        "snakemake",
        "-n",
        "--cores",
        "1",
        "--snakefile",
        "examples/own_workflow/Snakefile",
    ]
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    words = ["--config", f"videos={world / 'videos'}"]
    done = subprocess.run(
        [*command, *words], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "vad_flow_batch" in done.stdout and "speeds.csv" in done.stdout
    output = str(tmp_path / "speeds.csv")
    run(examples / "speeds.py", monkeypatch, snakemake=SimpleNamespace(output=[output]))
    table = Path(output).read_text()
    assert table.startswith("video,pixels per frame\n") and "\ntrain/1," in table
