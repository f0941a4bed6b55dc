"""The catalog of pretrained weights, and its use in errors about missing files."""

import re
from pathlib import Path

import pytest
import yaml

from features.errors import WeightsError
from features.extract.flow.raft import DEFAULT_WEIGHTS
from features.extract.pretrained import catalog
from features.extract.pretrained.catalog import HUB_MODELS, load_catalog
from features.extract.pretrained.weights import find_weights


def test_every_entry_has_a_source() -> None:
    for name, entry in load_catalog().items():
        assert entry.url.startswith("https://") or re.fullmatch(r"[\w-]+==[\d.]+", entry.package), name
        assert "/" not in name
        assert re.fullmatch("|[0-9a-f]{8}|[0-9a-f]{64}", entry.sha256), name
        assert re.fullmatch("|[0-9a-f]{40}", entry.git_blob), name


def test_hash_in_a_file_name_matches_the_digest() -> None:
    named = {name: match[1] for name in load_catalog() if (match := re.search(r"-([0-9a-f]{8})\.pth$", name))}
    assert len(named) > 20
    assert all(load_catalog()[name].sha256.startswith(digits) for name, digits in named.items())


def test_no_duplicate_entries() -> None:
    text = Path(catalog.__file__).with_suffix(".yaml").read_text(encoding="utf-8")
    names = [entry[0].value for entry in yaml.compose(text).value]
    assert len(set(names)) == len(names)


@pytest.mark.parametrize("name", [*DEFAULT_WEIGHTS.values(), "yolox_nano.onnx"])
def test_preset_weights_are_in_the_catalog(name: str) -> None:
    assert load_catalog()[name].size and load_catalog()[name].licence


def test_missing_file_error_includes_the_download_command() -> None:
    expected = (
        r"weights 'onnx/yolox_nano\.onnx' \(3\.7 MB, Apache-2\.0, from https://github\.com/.*/yolox_nano\.onnx\) "
        r"not found in there; run features weights get onnx/yolox_nano\.onnx --weights there$"
    )
    with pytest.raises(WeightsError, match=expected):
        find_weights("onnx/yolox_nano.onnx", [Path("there")])


def test_description_includes_archive_member_and_note() -> None:
    description = str(load_catalog()["raft-sintel.pth"])
    assert re.search(r"from models/raft-sintel\.pth in https://.*/models\.zip; the archive is 79 MB", description)


def test_manual_lists_only_catalog_files_and_all_measured_ones(project: Path) -> None:
    pages = [project / "docs/guides/weights.md"]
    pages += [project / f"docs/features/{name}.md" for name in ("flow", "boxes", "poses", "clips")]
    texts = [page.read_text(encoding="utf-8") for page in pages]
    named = {name for text in texts for name in re.findall(r"[\w-]+\.(?:onnx|pth\.tar|pth|pt|pkl)\b", text)}
    own = {"yolox_x.pth", "mine.pth", "my_i3d.pt", "best.pt", "model.onnx", "yolo11n-pose.onnx", "yolo11n-pose.pt"}
    assert named - load_catalog().keys() == own | {"best.onnx"}
    measured = {name for name, entry in (HUB_MODELS | dict(load_catalog())).items() if "measured" in entry.source}
    limitations = (project / "docs/reference/limitations.md").read_text(encoding="utf-8")
    table = limitations.partition("| state |")[2].partition("\n\n")[0]
    assert set(re.findall(r"`([\w/-]+\.\w+|[\w-]+/[\w-]+)`", table)) == measured
