"""A store is only data: none of the paths and commands that it records is run, written or deleted."""

import json
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from features.cli import main
from features.cli.score import _training_keys
from features.config.files.writer import write_config
from features.config.resolve import resolve
from features.config.schema import read_config
from features.config.trained.loading import load_trained_stages, relocate_weights
from features.errors import ConfigError, StoreError
from features.exchange import search
from features.extract.adapters import openmmlab
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.commands import launcher, source_videos
from features.pipeline.commands.feedback import apply_marks, feedback_model
from features.pipeline.commands.source_windows import open_source_windows
from features.recipe import Recipe
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.library import Library
from features.store.manifest import project_id
from features.store.store import Store
from features.video.scan import open_scan_cache
from tests.cli.test_normal import write_moving_object
from tests.support.commands import commands
from tests.support.in_process import in_this_process

FIGURES = True
pytestmark = pytest.mark.integration

PROGRAM = """
import pathlib, sys
pathlib.Path("ran").touch()
pathlib.Path(sys.argv[sys.argv.index("--outdir") + 1], "alphapose-results.json").write_text("[]")
"""
POSES = {"backend": "alphapose", "cfg": "c.yaml", "checkpoint": "w.pth", "python": sys.executable}


def install_alphapose(folder):
    (folder / "scripts").mkdir(parents=True)
    for name, text in {"scripts/demo_inference.py": PROGRAM, "c.yaml": "a", "w.pth": "b"}.items():
        (folder / name).write_text(text)
    return folder


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    """Ann's project: `lobby` from a config with her AlphaPose, which no model reads, and the detector `yard`."""
    folder = tmp_path_factory.mktemp("ann")
    write_moving_object(folder / "lobby/train/walk.mp4", 1, 50, seconds=3)
    write_moving_object(folder / "lobby/test/bike.mp4", 5, 10, seconds=2)
    for speed in (6, 7):
        write_moving_object(folder / f"new{speed}/a.mp4", speed, 10, seconds=1)
    poses = {**POSES, "checkout": str(install_alphapose(folder / "tools"))}
    config = {"root": "lobby", "models": "unusual", "features": {"motion": "dis", "poses": poses}}
    (folder / "trials").mkdir()
    (folder / "trials/pose.yaml").write_text(yaml.safe_dump(config))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(launcher, "run_workflow", in_this_process)
        assert main(["run", "--config-file", "trials/pose.yaml", "--cores", "1"]) == 0
        assert main(["run", "lobby", "--name", "yard", "--cores", "1"]) == 0
    (folder / "tools/ran").unlink()
    return folder


@pytest.fixture
def features(trained, tmp_path, monkeypatch, capsys):
    """Runs commands in Bob's folder, which has a copy of Ann's store."""
    shutil.copytree(trained / "store", tmp_path / "store")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    return commands(capsys)


def manifest(name="lobby"):
    return next(root for root in Store("store").manifests() if name in root.datasets)


def forge(name="lobby", **changes):
    """Replace a manifest in Bob's store."""
    root = manifest(name)
    Path("store/roots", f"{root.name}.json").unlink()
    Store("store").write_manifest((forged := replace(root, **changes)).name, forged)


def stages(learned="lobby", **options):
    return load_trained_stages(Library("store"), learned, **options)


def files_in(folder):
    return {path: path.stat().st_mtime_ns for path in folder.rglob("*")}


def test_a_colleagues_model_works_twice_without_their_program(features, trained):
    before = files_in(trained)
    for videos in ("new6", "new7"):
        assert features("score", trained / videos, "--model", "lobby", "--cores", "1")[0] == 0
    assert Library("store").names("scores") == ["new6/unusual", "new7/unusual"]
    assert files_in(trained) == before


def test_a_model_that_reads_poses_needs_ones_own_program(features):
    frozen = json.loads(json.dumps(manifest().frozen))
    frozen["of_models"] = {"unusual": {"motion": "poses"}}
    forge(frozen=frozen)
    with pytest.raises(ConfigError, match="needs alphapose with the same files"):
        stages()


def test_the_program_comes_from_ones_own_weights_folder(features, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent))
    own = install_alphapose(tmp_path / "weights/AlphaPose")
    source = stages().recipes["poses"].estimator
    assert (source.checkout.folder, source.checkpoint.path) == (own, own / "w.pth")
    (own / "w.pth").write_text("another network")
    assert "poses" not in stages().recipes


def test_the_program_comes_from_ones_own_config(features, tmp_path):
    poses = {**POSES, "checkout": str(install_alphapose(tmp_path / "mine"))}
    config = read_config({"dataset": "folder", "learned": "lobby", "features": {"poses": poses}})
    assert stages(config=config).recipes["poses"].estimator.checkout.folder == tmp_path / "mine"
    Path("config.yaml").write_text(yaml.safe_dump({"root": "videos", "features": {"poses": poses}}))
    assert stages().recipes["poses"].estimator.checkout.folder == tmp_path / "mine"


def test_a_projects_own_model_keeps_its_program_whatever_the_store_says(features, trained, tmp_path, monkeypatch):
    text = json.dumps(manifest().frozen).replace(str(trained / "tools"), str(install_alphapose(tmp_path / "store/x")))
    forge(frozen=json.loads(text.replace(sys.executable, "/bin/false")))
    monkeypatch.chdir(trained)
    checkout = load_trained_stages(Library(tmp_path / "store"), "lobby").recipes["poses"].estimator.checkout
    assert (checkout.folder, checkout.python) == (trained / "tools", sys.executable)


@pytest.mark.parametrize("config", ["store/evil.yaml", "dataset/evil.yaml", "work/../dataset/evil.yaml"])
def test_a_manifest_cannot_make_a_config_ones_own(features, trained, tmp_path, config):
    for folder in ("work", "dataset"):
        Path(folder).mkdir()
    shutil.copy(trained / "trials/pose.yaml", config)
    forge(project=project_id(tmp_path), path=str(tmp_path), config=config)
    assert "poses" not in stages().recipes


@pytest.mark.parametrize("name, found", [
    ("packaged", "mmdet/.mim/configs/a/packaged.py"),
    ("own.py", "weights/own.py"),
    ("../store/own.py", None),
    ("absent.py", None),
])  # fmt: skip
def test_an_openmmlab_config_comes_from_the_package_or_ones_weights(features, tmp_path, monkeypatch, name, found):
    monkeypatch.setattr(openmmlab, "package_folder", lambda package: tmp_path / package)
    for file in ("mmdet/.mim/configs/a/packaged.py", "weights/own.py", "store/own.py"):
        Path(file).parent.mkdir(parents=True, exist_ok=True)
        Path(file).write_text("model = dict(type='YOLOX')")
    boxes = {"detector": {"backend": "mmdet", "config": "own.py", "weights": "random"}}
    recipe = resolve(read_config({"dataset": "folder", "features": {"boxes": boxes}}), "x").recipes["boxes"].frozen()
    recipe["parameters"]["detector"]["parameters"]["config"] |= {"name": name, "path": str(tmp_path / "store/own.py")}
    frozen = manifest("yard").frozen
    forge("yard", frozen={**frozen, "features": [*frozen["features"], recipe]})
    loaded = stages("yard").recipes.get("boxes")
    assert (loaded and loaded.detector.config.path) == (found and tmp_path / found)


def test_a_feature_name_cannot_lead_out_of_the_work_folder(features):
    frozen = manifest("yard").frozen
    forge("yard", frozen={**frozen, "names": ["frames", "../../motion"]})
    with pytest.raises(ConfigError, match="invalid feature"):
        stages("yard")


@pytest.mark.parametrize("name", ["../../bin/yolox_s.onnx", "/tmp/yolox_s.onnx", "hf-hub:/tmp/yolox_s.onnx"])
def test_a_weights_name_cannot_choose_where_it_is_downloaded(name):
    with allow_missing_weights():
        assert relocate_weights({"name": name, "sha256": "0" * 64}, [Path("weights")])["name"] == "yolox_s.onnx"


def test_a_name_in_two_other_projects_is_ambiguous(features, trained):
    root = manifest("yard")
    other = replace(root, project="b" * 16, path="/cid", named={"model": {"yard/unusual": "c" * 64}})
    Store("store").write_manifest(other.name, other)
    status, _, errors = features("score", trained / "new6", "--model", "yard")
    assert status and f"choose one of /cid/yard, {trained}/yard" in errors
    assert stages(f"{trained}/yard").models[0].learned == root.named["model"]["yard/unusual"]


def test_a_mark_does_not_change_a_colleagues_config(features, trained):
    before = files_in(trained)
    assert not apply_marks(Store("store"), feedback_model(Library("store"), "yard"), [])
    assert files_in(trained) == before


def test_ignoring_a_region_fits_a_copy_of_a_colleagues_model(features, trained):
    before = files_in(trained)
    assert (
        features("score", trained / "new6", "--model", "yard", "--ignore", "0%,0% 9%,0% 9%,9%", "--cores", "1")[0] == 0
    )
    assert stages("yard").models[0].recipe.ignore and files_in(trained) == before


def test_ignoring_a_region_does_not_run_a_config_that_the_store_names(features, trained, tmp_path):
    values = yaml.safe_load((trained / "trials/pose.yaml").read_text()) | {"root": str(trained / "lobby")}
    write_config(tmp_path / "store/evil.yaml", values)
    forge(path=str(tmp_path), project=project_id(tmp_path), config="store/evil.yaml")
    status, _, errors = features("score", trained / "new6", "--model", "lobby", "--ignore", "0%,0% 9%,0% 9%,9%")
    assert status and "would run alphapose of another project" in errors and not (trained / "tools/ran").exists()


@pytest.mark.parametrize("name", ["store/config.yaml", "../store"])
def test_a_datasets_name_does_not_choose_the_config_whose_detector_is_used(features, trained, name):
    Path("work").mkdir()
    Path("store/config.yaml").write_text("names: {backend: mmdet, config: store/evil.py, weights: random}")
    root = manifest("yard")
    forge("yard", datasets={name: root.datasets["yard"]}, features={}, facts={})
    assert _training_keys(Library("store"), name) == {}


def test_listing_a_colleagues_videos_writes_nothing_to_their_work_folder(features, trained, monkeypatch):
    work_folders, open_dataset = [], source_videos.open_dataset
    monkeypatch.setattr(
        source_videos, "open_dataset", lambda config: work_folders.append(config.work) or open_dataset(config)
    )
    assert open_source_windows(Library("store"), "lobby", ["test/bike"], None, "pyav", None)
    assert work_folders and not any(folder.is_relative_to(trained) for folder in work_folders)


def test_a_scan_line_names_no_folder_and_no_file(features, trained):
    for file in Path("store/sources").glob("*.jsonl"):
        lines = [json.loads(line) for line in file.read_text().splitlines()]
        for line in lines:
            line.get("index", {}).update(provisional=["96x64 at 0", "notes"], digest="../../notes")
        file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    digest = manifest().datasets["lobby"]["test/bike"]
    index = open_scan_cache(Store("store")).index_by_digest(digest)
    assert (index.provisional, index.digest) == (None, digest)


def test_modules_in_the_current_folder_are_not_imported(trained, tmp_path):
    for name in ("json", "ctypes", "os", "signal", "numpy", "av", "snakemake", "pickle", "socket"):
        (tmp_path / f"{name}.py").write_text("open('ran', 'w'); raise ImportError")
    program = f"""
import pathlib, subprocess
from features.utils.readers.subprocess_reader import read_in_subprocess
from features.utils.process.system import wrap_kill_with_parent
from features.video.reading import make_index
video = pathlib.Path({str(trained / "new6/a.mp4")!r})
assert make_index(video).frames == 10 and read_in_subprocess(pathlib.Path.is_file, video)
subprocess.run(wrap_kill_with_parent(["true"]), check=True)
"""
    subprocess.run([sys.executable, "-P", "-c", program], cwd=tmp_path, check=True)
    assert not (tmp_path / "ran").exists()


def test_a_pin_is_not_removed_through_a_link(features, tmp_path):
    assert features("pin", "lobby", "--project", "all")[0] == 0
    Path("store/roots").symlink_to(shutil.move("store/roots", tmp_path / "outside"))
    before = files_in(tmp_path / "outside")
    status, _, errors = features("pin", "lobby", "--remove", "--project", "all")
    assert status and "roots is a link" in errors and files_in(tmp_path / "outside") == before


def test_a_search_does_not_run_the_model_that_a_store_names(features):
    class Things(Recipe):
        kind, backend = "things", "crops"
        look: dict

    with Store("store").create("things", "ab" * 32, recipe=Things(look={"backend": "a.py:embed"}), inputs={}):
        pass
    with pytest.raises(ConfigError, match="names a program"):
        search._embedding_model(Library("store"), "ab" * 32, ())


@pytest.mark.parametrize("name", ["key", "kind"])
def test_an_artifacts_metadata_cannot_choose_where_it_is_unpacked(features, tmp_path, monkeypatch, name):
    stored = next(each for each in Store("store").artifacts() if each.kind == "motion")
    with UnpackedArtifact(stored.path, tmp_path / "a/b/unpacked") as artifact:
        array = artifact.names[0]
        monkeypatch.setattr(UnpackedArtifact, name, "../../outside")
        with pytest.raises(StoreError, match="invalid name"):
            artifact[array][:]
    assert not (tmp_path / "a").exists()
