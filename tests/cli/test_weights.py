"""`features weights`: listing, downloading and verifying pretrained weights."""

import json
import shlex
from pathlib import Path

import pytest

from features.cli import main
from features.errors import MissingWeights
from features.extract.pretrained import downloads
from features.extract.pretrained.catalog import CatalogEntry
from features.extract.pretrained.weights import find_weights


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty working folder. The mock download writes the file's name as its content."""

    def get(name: str, folder: Path, progress: downloads.DownloadProgress) -> Path:
        folder.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)
        return folder / name

    monkeypatch.setattr(downloads, "download_catalog_file", get)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_catalog_is_listed_with_size_and_licence(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["weights", "ls", "Raft-Small"]) == 0
    head, line = capsys.readouterr().out.splitlines()
    assert head.split() == ["file", "size", "licence", "from"]
    assert line.split()[:4] == ["raft-small.pth", "4.0", "MB", "BSD-3-Clause"]


def test_all_weights_of_a_config_are_downloaded(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (here / "config.yaml").write_text("features: {flow: raft, boxes: {detector: onnx/yolox_nano.onnx}, clips: rtfm}")
    assert main(["weights", "get", "--for", "config.yaml", "--json"]) == 0
    got = json.loads(capsys.readouterr().out)
    names = ["raft_large_C_T_SKHT_V2-ff5fadd5.pth", "onnx/yolox_nano.onnx", "i3d_r50_nl_kinetics.pth"]
    assert got[:2] == [f"weights/{name}" for name in names[:2]] and len(got) == 3
    assert main(["weights", "get", "--for", "config.yaml"]) == 0
    assert capsys.readouterr().out == "all weights are present\n"
    (here / "config.yaml").write_text("names: rtmdet_nano.onnx")
    assert main(["weights", "get", "--for", "config.yaml"]) == 0
    assert capsys.readouterr().out == "weights/rtmdet_nano.onnx\n"


@pytest.mark.parametrize("folder", ["weights", "my weights"])
def test_command_suggested_by_the_error_fixes_it(here: Path, folder: str) -> None:
    for name in ("onnx/yolox_nano.onnx", str(here / "elsewhere" / "raft-small.pth")):
        with pytest.raises(MissingWeights) as refused:
            find_weights(name, [Path(folder), Path("others")])
        advice = str(refused.value).split("; run features ")[1]
        assert main(shlex.split(advice)) == 0
        assert find_weights(name, [Path(folder), Path("others")]).path


def test_modified_file_is_detected(
    here: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (here / "weights").mkdir()
    for name in ("right.pt", "wrong.pt"):
        (here / "weights" / name).write_text("numbers")
    digest = "8c2ea0b7e4e2d6d2a8e1ac9b5f2e8c9c"
    known = {"wrong.pt": CatalogEntry(url="https://x", sha256=digest)}
    monkeypatch.setattr(downloads, "load_catalog", lambda: known)
    assert main(["weights", "check"]) == 1
    lines = capsys.readouterr().out.splitlines()
    assert lines[1].split() == ["right.pt", "unknown", "no", "digest", "is", "known"]
    assert f"expected {digest[:16]}..." in lines[2]


def test_get_requires_a_name(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["weights", "get"]) == 2
    assert "no weights specified" in capsys.readouterr().err
