"""TorchScript archives: parameters are read without running any code."""

import zipfile
from pathlib import Path

import pytest
import torch

from features.errors import WeightsError
from features.extract.pretrained.weights import find_weights, load_state_dict
from tests.support.torchscript_files import write_program


def replace_member(path: Path, name: str, content: bytes) -> None:
    """Replace one file of an archive."""
    with zipfile.ZipFile(path) as archive:
        files = {entry: archive.read(entry) for entry in archive.namelist()}
    (target,) = [entry for entry in files if entry.endswith(name)]
    with zipfile.ZipFile(path, "w") as archive:
        for entry, data in {**files, target: content}.items():
            archive.writestr(entry, data)


def test_parameters_match_the_network(tmp_path: Path) -> None:
    expected = write_program(tmp_path / "n.pt").state_dict()
    loaded = load_state_dict(find_weights("n.pt", [tmp_path]))
    assert loaded.keys() == expected.keys()
    assert all(torch.equal(loaded[name], value) for name, value in expected.items())
    assert loaded["proj"].dtype == torch.float16


def test_embedded_code_is_not_run(tmp_path: Path) -> None:
    write_program(tmp_path / "n.pt")
    replace_member(tmp_path / "n.pt", "/data.pkl", f"cos\nsystem\n(S'touch {tmp_path}/ran'\ntR.".encode())
    with pytest.raises(
        WeightsError, match=r"n\.pt is not a valid TorchScript file of a network.*os\.system is not allowed"
    ):
        load_state_dict(find_weights("n.pt", [tmp_path]))
    assert not (tmp_path / "ran").exists()


def test_truncated_tensor_data_is_reported(tmp_path: Path) -> None:
    write_program(tmp_path / "n.pt")
    replace_member(tmp_path / "n.pt", "/data/1", b"\0\0")
    with pytest.raises(WeightsError, match=r"n\.pt is not a valid TorchScript file of a network, or is damaged"):
        load_state_dict(find_weights("n.pt", [tmp_path]))
