"""A second project reuses the features of a first one, in a dry run and in Python."""

import pickle
import shutil
from contextlib import chdir
from pathlib import Path

import pytest

import features
from features.errors import NotStored, StoreError
from features.torch import Windows
from tests.support.lab import Lab, planned, write_video

CONFIG = {"features": {"flow": "dis"}, "models": []}
STORES = ["store", "../first/store"]


@pytest.fixture(scope="module")
def projects(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Both projects name their dataset `videos`, but the second has a different name for the video."""
    top = tmp_path_factory.mktemp("projects")
    write_video(top / "videos/clip.mp4", 6)
    write_video(top / "second/videos/renamed.mp4", 6)
    (top / "first").mkdir()
    with chdir(top / "first"):
        Lab(top / "first").run(root="../videos", **CONFIG)
    with chdir(top / "second"):
        Lab(top / "second").run(store=STORES, **CONFIG)
    return top


@pytest.fixture
def second(projects: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(projects / "second")
    return projects / "second"


@pytest.mark.parametrize("store", ["store", STORES, tuple(map(Path, STORES))])
def test_reused_features_are_read(second: Path, store: str) -> None:
    library = features.open(store)
    assert library.read("videos", "renamed", "flow")["flow"].shape[0] == 5
    assert str(pickle.loads(pickle.dumps(library.store))) == str(library.store)
    assert Windows(store, "videos", ["flow"], length=3)[1]["flow"].shape[:2] == (3, 2)


def test_outside_the_project_the_other_stores_names_stay_hidden(projects: Path) -> None:
    library = features.open(projects / "second/store")
    assert library.videos("videos") == ["renamed"] and library.read("videos", "renamed", "flow").kind == "flow"


@pytest.mark.parametrize("file", ["config.yaml", "work/videos/config.yaml"])
def test_without_a_record_the_config_names_the_stores(
    projects: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str
) -> None:
    monkeypatch.chdir(tmp_path)
    shutil.copytree(projects / "second/store", "store", ignore=shutil.ignore_patterns("others"))
    with pytest.raises(NotStored):
        features.open("store").read("videos", "renamed", "flow")
    Path(file).parent.mkdir(parents=True, exist_ok=True)
    Path(file).write_text(f"store: [store, gone, {projects}/first/store]")
    assert features.open("store", project=projects / "second").read("videos", "renamed", "flow").kind == "flow"


@pytest.mark.parametrize("stores", [[], None, ["store", 3], ["store", "memory://store"], ["store", "gone"]])
def test_wrong_lists_of_stores(second: Path, stores: list[str]) -> None:
    with pytest.raises(StoreError):
        features.open(stores)


@pytest.mark.parametrize("root", ["{top}/videos", "{top}/second/../videos", "link", "link/../videos", "linked files"])
def test_a_dry_run_sees_reuse_however_the_path_is_spelled(
    projects: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, root: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("link").symlink_to(projects / "videos")
    Path("linked files").mkdir()
    Path("linked files/other name.mp4").symlink_to(projects / "videos/clip.mp4")
    plan = Lab(tmp_path).plan(root=root.format(top=projects), store=["store", projects / "first/store"], **CONFIG)
    assert planned(plan).keys() <= {"evaluate"}
