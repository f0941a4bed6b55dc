"""`publish` and `push` reveal only the requested names. Every private name contains a marker."""

import json
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

import features
from features.cli import main
from features.config.trained.loading import load_trained_stages
from features.store.artifact import read_artifact
from features.store.digest import file_digest
from features.store.store import Store
from tests.support.lab import Lab, write_video

pytestmark = pytest.mark.integration

MARKER = "PRIVATE"
FEATURES = {"frames": {"max_side": 640}, "motion": {"backend": "dis", "thumbnails": 32}}


@pytest.fixture(scope="module")
def workspace(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A store in which the dataset `lobby` shares every artifact with private datasets.

    Another project computed them first, from copies of the videos. A private file was scored with the model, and
    marked as normal.
    """
    mine, other = tmp_path_factory.mktemp(f"{MARKER}-mine"), tmp_path_factory.mktemp(f"{MARKER}-other")
    for seed, video in enumerate(["videos/a", "videos/b", f"{MARKER}-normal/n", f"{MARKER}-incident"]):
        write_video(mine / f"{video}.mp4", frames=6, seed=seed)
    for video, split in (("videos/a", "test"), ("videos/b", "test"), (f"{MARKER}-normal/n", "train")):
        (other / "videos" / split).mkdir(parents=True, exist_ok=True)
        shutil.copy(mine / f"{video}.mp4", other / "videos" / split / f"{MARKER}-{video[-1]}.mp4")
    mark = {"camera": "0" * 64, "speeds": [[0, 0, 1, 1, 1]], "name": f"{MARKER}-incident"}
    shared = {"store": mine / "store", "features": FEATURES, "models": [{"name": "unusual", "normal": [mark]}]}
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(other)
        Lab(other).run(dataset={"name": "folder", "as": f"{MARKER}-copy"}, **shared)
        patch.chdir(mine)
        Lab(mine).run(dataset={"name": "folder", "as": "lobby", "normal": f"{MARKER}-normal"}, **shared)
        scored = {"root": mine / f"{MARKER}-incident.mp4", "learned": "lobby", "features": {}, "models": []}
        Lab(mine).run("scored.yaml", dataset={"name": "folder", "as": f"{MARKER}-incident"}, **scored)
    return mine


def contents(folder: Path) -> Iterator[tuple[str, bytes]]:
    """Yield all content of a folder: file names, files, archive entries and compressed HDF5 metadata."""
    for path in filter(Path.is_file, folder.rglob("*")):
        name = str(path.relative_to(folder))
        yield name, name.encode() + path.read_bytes()
        if zipfile.is_zipfile(path):
            with zipfile.ZipFile(path) as archive:
                yield from ((f"{name}/{entry}", archive.read(entry)) for entry in archive.namelist())
        if path.suffix == ".h5":
            with read_artifact(path) as artifact:
                yield name, json.dumps(artifact.meta).encode()


def leaks(folder: Path, marker: str = MARKER) -> list[str]:
    return [name for name, data in contents(folder) if marker.encode() in data]


def run(workspace: Path, *words: object) -> None:
    assert main([*map(str, words), "--store", str(workspace / "store"), "--project", "all"]) == 0


def test_the_store_itself_has_private_names_in_its_artifacts(workspace: Path) -> None:
    library = features.open(workspace / "store", project="all")
    assert MARKER in library.read("lobby", "a", "motion").meta["names"][0]
    assert MARKER in library.read_named("lobby/unusual", "model").meta["names"][0]


@pytest.mark.parametrize("options", [[], ["--portable"]])
def test_published_dataset_leaks_no_other_names(workspace: Path, tmp_path: Path, options: list[str]) -> None:
    run(workspace, "publish", tmp_path / "set", "lobby", "lobby/motion", *options)
    assert leaks(tmp_path / "set") == []
    library = features.open(tmp_path / "set")
    assert library.datasets() == ["lobby"] and library.videos("lobby") == ["normal/n", "a", "b"]
    assert library.read("lobby", "a", "motion").meta["names"] == ["a"]
    assert library.read_named("lobby/unusual", "scores").meta["names"] == ["a", "b"]
    assert main(["verify", "--store", str(tmp_path / "set")]) == 0
    (config,) = (tmp_path / "set").glob("*.yaml")
    dataset = {"name": "folder", "as": "lobby", "normal": "NORMAL"}
    assert yaml.safe_load(config.read_text()) == {"dataset": dataset, "root": "VIDEOS", "features": FEATURES}


def test_publishing_names_the_features_with_images(
    workspace: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["publish", str(tmp_path / "set"), "lobby", "--store", str(workspace / "store")]) == 2
    assert "add: lobby/motion" in capsys.readouterr().err and not (tmp_path / "set").exists()
    run(workspace, "publish", tmp_path / "set", "lobby/motion")
    assert "images of the videos, and of anyone in them, are part of: motion" in capsys.readouterr().err


def test_a_scored_file_is_published_without_the_training_videos_of_its_model(workspace: Path, tmp_path: Path) -> None:
    run(workspace, "publish", tmp_path / "set", f"{MARKER}-incident", f"{MARKER}-incident/motion")
    assert leaks(tmp_path / "set", "lobby") == leaks(tmp_path / "set", f"{MARKER}-n") == []


@pytest.mark.parametrize("file_format", ["zarr", "hdf5"])
def test_one_video_is_published_without_the_name_of_its_copy(lab: Lab, tmp_path: Path, file_format: str) -> None:
    shutil.rmtree(lab.videos)
    write_video(lab.videos / f"{MARKER}.mp4", frames=4)
    shutil.copy(lab.videos / f"{MARKER}.mp4", lab.videos / "shown.mp4")
    lab.run(f"config.yaml only=[{MARKER}, shown]", features={"flow": "dis"}, models=[], format=file_format)
    run(lab.folder, "publish", tmp_path / "set", "videos/shown")
    assert leaks(tmp_path / "set") == []
    before, after = (features.open(tmp_path / name).read("videos", "shown", "flow") for name in ("store", "set"))
    assert before.meta["names"] == [MARKER] and after.meta == {**before.meta, "names": ["shown"]}
    assert main(["verify", "--store", str(tmp_path / "set")]) == 0


def test_a_remote_set_has_the_checksums_of_its_renamed_files_and_no_login(workspace: Path, tmp_path: Path) -> None:
    from fsspec import filesystem

    url = f"https://ann:{MARKER}@example.org/set"
    run(workspace, "publish", f"memory://{tmp_path.name}", "lobby", "lobby/motion", "--url", url)
    filesystem("memory").get(f"/{tmp_path.name}", str(tmp_path / "set"), recursive=True)
    assert leaks(tmp_path / "set") == []
    for line in (tmp_path / "set" / "SHA256SUMS").read_text().splitlines():
        assert file_digest(tmp_path / "set" / line[66:]) == line[:64]


def test_push_names_only_the_pushed_videos_and_adds_later_ones(workspace: Path, tmp_path: Path) -> None:
    run(workspace, "push", tmp_path, "lobby/a")
    assert features.open(tmp_path).videos("lobby") == list(features.open(tmp_path).dataset("lobby")) == ["a"]
    run(workspace, "push", tmp_path, "lobby/b")
    assert features.open(tmp_path).videos("lobby") == ["a", "b"]
    run(workspace, "push", tmp_path, "lobby")
    assert features.open(tmp_path).videos("lobby") == ["normal/n", "a", "b"]
    # A pushed manifest keeps its owner and folders, because the target is a working store.
    assert [
        name for part in ("incident", "copy", "a.", 'a"', 'n"') for name in leaks(tmp_path, f"{MARKER}-{part}")
    ] == []
    assert leaks(tmp_path / "objects") == []
    assert load_trained_stages(features.open(tmp_path), "lobby").models


def test_a_damaged_artifact_does_not_get_a_new_checksum(workspace: Path, tmp_path: Path) -> None:
    shutil.copytree(workspace / "store", tmp_path / "store")
    key = features.open(tmp_path / "store").key("lobby", "a", "motion") or ""
    path = Store(tmp_path / "store").find("motion", key)
    assert path is not None
    data = bytearray(path.read_bytes())
    data[60] ^= 1
    path.write_bytes(data)
    assert main(["publish", str(tmp_path / "set"), "lobby/a/motion", "--store", str(tmp_path / "store")]) == 1
    assert not Store(tmp_path / "set").has("motion", key)
