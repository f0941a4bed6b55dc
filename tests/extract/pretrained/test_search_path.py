"""A relative path to weights means what it means in a shell, for every kind of weights."""

from pathlib import Path

import pytest

from features.config.trained.loading import relocate_weights
from features.config.trained.programs import OwnPrograms
from features.errors import FeaturesError, MissingWeights
from features.extract.adapters import openmmlab
from features.extract.adapters.huggingface import find_model
from features.extract.poses.alphapose import PROGRAM, _find_checkout, _find_in_checkout
from features.extract.pretrained.missing import offline_instructions
from features.extract.pretrained.own_weights import find_own_weights
from features.extract.pretrained.weights import find_weights, placeholder_weights

FOLDERS = [Path("weights")]
# The name, the file that must be inside it if it is a folder, and its look-up.
LOOKUPS = [
    ("best.pth", "", lambda name: find_weights(name, FOLDERS).path),
    ("runs/best.pth", "", lambda name: find_own_weights(name, FOLDERS).path),
    ("model", "part.bin", lambda name: find_own_weights(name, FOLDERS).path),
    ("tuned", "config.json", lambda name: find_model(name, FOLDERS)),
    ("net.py", "", lambda name: openmmlab.find_config(name, "mmdet", FOLDERS).path),
    ("AlphaPose", PROGRAM, lambda name: _find_checkout(name, FOLDERS)),
]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "project/weights").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(openmmlab, "package_folder", lambda package: tmp_path / package)


def write(*paths):
    for path in map(Path, paths):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"origin = '{path}'\n")


@pytest.mark.parametrize(("name", "inside", "find"), LOOKUPS)
@pytest.mark.parametrize(
    ("prefix", "copies", "expected"),
    [
        ("./", [".", "weights"], "."),
        ("./", ["weights"], "weights"),
        ("../", ["..", "."], ".."),
        ("", [".", "weights"], "weights"),
        ("", ["."], "."),
    ],
)
def test_search_order(name, inside, find, prefix, copies, expected):
    write(*(Path(folder, name, inside) for folder in copies))
    assert find(prefix + name).resolve() == Path(expected, name).resolve()


def test_the_optional_subfolder_precedes_the_current_folder():
    write("a.tar", "weights/stgnf/a.tar")
    assert find_weights("a.tar", FOLDERS).path == Path("weights/stgnf/a.tar").absolute()


def test_a_missing_file_is_asked_for_where_it_was_named():
    assert str(Path("best.pth").absolute()) in offline_instructions([placeholder_weights("./best.pth")], FOLDERS)


def test_a_trained_model_still_finds_its_file_behind_a_newer_one():
    write("weights/best.pth")
    recorded = find_weights("./best.pth", FOLDERS).model_dump()
    write("best.pth")
    assert relocate_weights(recorded, FOLDERS)["path"] == Path("weights/best.pth").absolute()


def test_alphapose_reads_only_the_files_of_its_checkout():
    write("osnet.pth")
    with pytest.raises(MissingWeights):
        _find_in_checkout("./osnet.pth", Path("AlphaPose"))


@pytest.mark.parametrize("name", ["store/net.py", "./store/net.py"])
def test_a_store_cannot_name_a_program_in_the_current_folder(name):
    write(name)
    programs = OwnPrograms(list, [Path("empty"), *FOLDERS], Path.cwd())
    with pytest.raises(FeaturesError, match="only a config"):
        programs._find_config(name, "mmdet")

    write("weights/store/net.py")
    assert programs._find_config(name, "mmdet").path == Path("weights/store/net.py").absolute()
