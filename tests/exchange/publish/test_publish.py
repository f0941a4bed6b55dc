"""A published set is complete, documented, anonymous, and can be pulled into an empty store."""

import csv
import hashlib
import json
import shutil
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
import yaml

import features
from features.cli import main
from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import NotStored
from features.exchange.publish.card import PublicationMetadata
from features.exchange.publish.publisher import publish
from features.store.digest import file_digest
from features.store.store import Store
from tests.support.damage import flip
from tests.support.lab import Lab

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def published(template: Lab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("published") / "set"
    command = ["publish", str(folder), "videos/flow", "videos/boxes", "--title", "Walkers", "--licence", "CC0-1.0"]
    command += ["--creator", "The lab", "--url", "https://a.example/walkers"]
    assert main([*command, "--store", str(template.folder / "store")]) == 0
    return folder


def test_the_table_names_every_video_and_file(published: Path) -> None:
    with (published / "videos.csv").open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    assert [row["split"] for row in rows] == ["train", "train", "test", "test"]
    assert {row["frames"] for row in rows} == {"14"} and rows[0]["fps"] == "25.0"
    assert all((published / row[kind]).is_file() for row in rows for kind in ("flow", "boxes"))
    assert "cubes" not in rows[0]
    card = (published / "README.md").read_text(encoding="utf-8")
    assert card.startswith("---\nlicense: cc0-1.0\n") and "# Walkers" in card and "| `flow` | 4 |" in card


@pytest.mark.parametrize("others", [[], ["videos/flow"]])
def test_the_feature_frames_leaves_the_number_of_frames_in_the_table(tmp_path, monkeypatch, others) -> None:
    monkeypatch.chdir(tmp_path)
    Lab(tmp_path).film().run(features={"frames": "lossless", "flow": "dis"}, models=[])
    folder = tmp_path / "set"
    assert main(["publish", str(folder), "videos/frames", *others]) == 0
    with (folder / "videos.csv").open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    assert [row["frames"] for row in rows] == ["14"] * 4
    assert all(".frames." in row["frames_file"] and (folder / row["frames_file"]).is_file() for row in rows)
    assert "| `frames` | 4 |" in (folder / "README.md").read_text(encoding="utf-8")


def test_every_file_has_its_checksum(published: Path) -> None:
    listed = dict(reversed(line.split("  ")) for line in (published / "SHA256SUMS").read_text().splitlines())
    present = {str(path.relative_to(published)) for path in published.rglob("*") if path.is_file()}
    assert present == {*listed, "SHA256SUMS"}
    for name, digest in listed.items():
        assert hashlib.sha256((published / name).read_bytes()).hexdigest() == digest


def test_later_publications_extend_the_checksums(template: Lab, tmp_path: Path) -> None:
    for name in ("videos/flow", "videos/boxes"):
        assert main(["publish", str(tmp_path / "set"), name, "--store", str(template.folder / "store")]) == 0
    listed = (tmp_path / "set" / "SHA256SUMS").read_text()
    assert listed.count(".flow.") == listed.count(".boxes.") == 4


def test_owner_and_local_paths_are_removed(published: Path, template: Lab) -> None:
    texts = [
        path.read_text(encoding="utf-8") for path in published.rglob("*") if path.suffix in (".json", ".md", ".csv")
    ]
    assert len(texts) >= 4
    assert not any(str(template.folder) in text for text in texts)
    assert {root.owner for root in features.open(published).roots} == {""}


def test_set_can_be_pulled_into_an_empty_store(
    published: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path / "elsewhere")
    assert main(["pull", str(published), "videos", "--store", "mine"]) == 0
    assert main(["verify", "--store", "mine"]) == 0
    library = features.open("mine", project="all")
    assert len(library.dataset("videos")) == 4
    assert library.read("videos", "test/läufer", "flow")["flow"].shape == (13, 2, 72, 96)


def test_published_config_gives_the_same_keys(published: Path, template: Lab) -> None:
    text = (published / "config.yaml").read_text(encoding="utf-8")
    assert text in (published / "README.md").read_text(encoding="utf-8")
    values = yaml.safe_load(text)
    assert values == {"dataset": "folder", "root": "VIDEOS", "features": {"flow": "dis", "boxes": "motion"}}
    stages = resolve(read_config({**values, "root": template.videos}), "folder")
    library = features.open(published, project="all")
    for video in library.videos("videos"):
        keys = video_keys(stages, library.source("videos", video) or "", {})
        assert keys == {kind: library.key("videos", video, kind) for kind in ("flow", "boxes")}


def test_missing_artifacts_are_counted(template: Lab, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copytree(template.folder / "store", tmp_path / "store")
    next((tmp_path / "store").glob("objects/*/*.flow.*")).unlink()
    assert main(["publish", str(tmp_path / "set"), "videos/flow", "--store", str(tmp_path / "store")]) == 1
    assert "3 artifacts in" in (out := capsys.readouterr().out) and "1 not found in" in out


def test_partial_dataset_names_no_other_videos(template: Lab, tmp_path: Path) -> None:
    command = ["publish", str(tmp_path / "set"), "videos/test/läufer/flow", "--store", str(template.folder / "store")]
    assert main(command) == 0
    assert features.open(tmp_path / "set").videos("videos") == ["test/läufer"]
    texts = [path.read_text(encoding="utf-8") for path in (tmp_path / "set").rglob("*.json")]
    assert not any("walk" in text for text in texts)


def test_publishing_into_a_working_store_is_rejected(template: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    store = str(template.folder / "store")
    assert main(["publish", store, "videos/flow", "--store", store]) == 2
    assert "is a working store; publish to a separate folder" in capsys.readouterr().err


def test_match_lists_recipes_and_differences_from_user_config(
    published: Path, template: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["match", str(published)]) == 0
    out = capsys.readouterr().out
    assert "videos/flow, 4 videos: dis, version 1: pairing forward" in out and "in a config: boxes: motion" in out
    assert out.count("checked 2 artifacts: keys and values match") == 2 and "config.yaml" not in out
    features = {"flow": {"backend": "dis", "quality": "fast"}, "boxes": "motion"}
    mine = {"dataset": "folder", "root": str(template.videos), "features": features}
    Path("config.yaml").write_text(yaml.safe_dump(mine), encoding="utf-8")
    assert main(["match", str(published), "--json"]) == 0
    flow, boxes = json.loads(capsys.readouterr().out)["features"]
    assert flow["yours"] == [{"path": "parameters.quality", "kin": "fast", "this": "medium"}] and boxes["yours"] == []


def test_damaged_artifact_prevents_card_and_manifest(
    template: Lab, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shutil.copytree(template.folder / "store", tmp_path / "store")
    store = Store(tmp_path / "store")
    key = features.open(store.path, project="all").key("videos", "test/läufer", "flow") or ""
    path = flip(store, key, 0.3)
    command = ["publish", str(tmp_path / "set"), "videos/flow", "--store", str(store.path)]
    assert main(command) == 1
    assert str(path) in capsys.readouterr().out
    assert not (tmp_path / "set" / "README.md").exists() and not features.open(tmp_path / "set").roots
    shutil.copy(template.folder / "store" / path.relative_to(store.path), path)
    assert main(command) == 0
    assert "4 artifacts" in capsys.readouterr().out and (tmp_path / "set" / "README.md").exists()


def croissant_records(place: str) -> list[dict[str, Any]]:
    """Return the Croissant records, asserting that `mlcroissant` reports no errors or warnings."""
    reference = pytest.importorskip("mlcroissant", reason="the reference library is not installed")
    loaded = reference.Dataset(place)
    assert (loaded.metadata.ctx.issues.errors, loaded.metadata.ctx.issues.warnings) == (set(), set())
    return list(loaded.records("videos"))


@pytest.fixture
def served(published: Path) -> Iterator[str]:
    """The URL of the published folder on a local web server."""
    handler = partial(SimpleHTTPRequestHandler, directory=str(published))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_croissant_gives_the_records_from_a_folder_and_from_the_web(published: Path, served: str) -> None:
    loaded = croissant_records(str(published / "croissant.json"))
    assert loaded == croissant_records(f"{served}/croissant.json")
    assert [record["videos/video"] for record in loaded] == features.open(published).videos("videos")
    assert all((published / record["videos/flow"]).is_file() for record in loaded)


def test_croissant_has_required_fields(published: Path) -> None:
    metadata = json.loads((published / "croissant.json").read_text(encoding="utf-8"))
    assert metadata["conformsTo"].endswith("croissant/1.1")
    assert metadata["license"] == "https://spdx.org/licenses/CC0-1.0.html"
    assert metadata["creator"]["name"] == "The lab" and metadata["url"] == "https://a.example/walkers"
    table, artifacts = metadata["distribution"]
    assert table["contentUrl"] == "https://a.example/walkers/videos.csv"
    assert table["sha256"] == file_digest(published / "videos.csv") and "sha256" not in artifacts
    present = {path for pattern in artifacts["includes"] for path in published.glob(pattern)}
    assert present == {path for path in published.glob("objects/*/*") if path.is_file()}


def test_unknown_name_leaves_no_folder(template: Lab, tmp_path: Path) -> None:
    with pytest.raises(NotStored, match="lobby: no video features are stored under this name"):
        publish(
            features.open(template.folder / "store"),
            ["lobby"],
            tmp_path / "new",
            PublicationMetadata("x"),
            lambda done: None,
        )
    assert not (tmp_path / "new").exists()
