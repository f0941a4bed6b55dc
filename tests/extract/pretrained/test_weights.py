"""Weights files are found by name, identified by digest, and loaded without running their code."""

import hashlib
import os
import pickle
import time
import zipfile
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from features import installation
from features.errors import ConfigError, MissingWeights, WeightsError
from features.extract.pretrained.weights import find_weights, load_state_dict, weights_path
from features.extract.runtime.devices import configure_machine, inference
from features.extract.runtime.networks import NumpyRunner
from features.utils.files import hashing
from tests.support.pickles import nested, opcodes


def test_first_folder_with_the_file_wins(tmp_path):
    for folder in ("a", "b"):
        (tmp_path / folder).mkdir()
    (tmp_path / "b" / "net.pth").write_bytes(b"b")
    folders = [tmp_path / "a", tmp_path / "b"]
    weights = find_weights("net.pth", folders)
    assert (weights.name, weights.sha256) == ("net.pth", hashlib.sha256(b"b").hexdigest())
    assert weights_path(weights) == tmp_path / "b" / "net.pth"
    (tmp_path / "a" / "net.pth").write_bytes(b"a")
    assert weights_path(find_weights("net.pth", folders)) == tmp_path / "a" / "net.pth"


def test_changed_file_is_rehashed(tmp_path):
    path = tmp_path / "net.pth"
    path.write_bytes(b"one")
    before = find_weights("net.pth", [tmp_path])
    path.write_bytes(b"other")
    assert find_weights("net.pth", [tmp_path]) != before
    with pytest.raises(WeightsError, match="have changed since the plan was made"):
        weights_path(before)


def test_digest_does_not_depend_on_mtime(tmp_path):
    path = tmp_path / "net.pth"
    path.write_bytes(b"one")
    before = find_weights("net.pth", [tmp_path])
    os.utime(path, (0, 0))
    assert find_weights("net.pth", [tmp_path]) == before


def test_falls_back_to_the_installation_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", tmp_path / "installed")
    for folder in ("installed", "config"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "net.pth").write_bytes(b"one")
    weights = find_weights("net.pth", [tmp_path / "config"])
    assert weights_path(weights) == tmp_path / "config" / "net.pth"
    (tmp_path / "config" / "net.pth").unlink()
    assert find_weights("net.pth", [tmp_path / "config"]).sha256 == weights.sha256
    assert weights_path(weights) == tmp_path / "installed" / "net.pth", (
        "a model that has learned finds its weights again"
    )


def test_missing_file_error_lists_the_searched_folders(tmp_path):
    with pytest.raises(MissingWeights, match=r"not found in .*x, .*y; put them there") as caught:
        find_weights("net.pth", [tmp_path / "x", tmp_path / "y"])
    assert caught.value.name == "net.pth"


@pytest.mark.parametrize("name", [None, 3, "", ["net.pth"]])
def test_invalid_name_is_a_config_error(tmp_path, name):
    with pytest.raises(ConfigError, match="expected a file name; set one, or remove 'weights'"):
        find_weights(name, [tmp_path])


def save_weights(folder, content):
    torch.save(content, folder / "net.pth")
    return find_weights("net.pth", [folder])


@pytest.mark.parametrize(
    "content",
    [{"a.weight": torch.ones(2)}, {"module.a.weight": torch.ones(2)}, {"state_dict": {"a.weight": torch.ones(2)}}],
    ids=["plain", "of several GPUs", "wrapped"],
)
def test_state_dict_keys_are_unwrapped(tmp_path, content):
    assert list(load_state_dict(save_weights(tmp_path, content))) == ["a.weight"]


class Malicious:
    def __reduce__(self):
        return os.mkdir, ("harm-was-done",)


def test_code_in_a_weights_file_is_not_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "net.pth").write_bytes(pickle.dumps(Malicious()))
    with pytest.raises(WeightsError, match="is not a torch file that can be read safely, or is damaged; get it again"):
        load_state_dict(find_weights("net.pth", [tmp_path]))
    with pytest.raises(
        WeightsError, match="contains objects other than tensors and settings, and was not loaded; export"
    ) as caught:
        load_state_dict(save_weights(tmp_path, {"a": Malicious()}))
    assert "weights_only" not in str(caught.value)
    assert not (tmp_path / "harm-was-done").exists()


@pytest.mark.parametrize("content", [b"", b"GIF89a", b"PK\x03\x04 no archive"])
def test_non_torch_file_is_rejected(tmp_path, content):
    (tmp_path / "net.pth").write_bytes(content)
    with pytest.raises(WeightsError, match="is not a torch file"):
        load_state_dict(find_weights("net.pth", [tmp_path]))


def test_file_without_tensors_is_rejected(tmp_path):
    with pytest.raises(WeightsError, match="contains no named tensors"):
        load_state_dict(save_weights(tmp_path, {"epoch": 3}))


@pytest.fixture
def threads():
    """Restore the thread count after the test."""
    before, variable = torch.get_num_threads(), os.environ.get("OMP_NUM_THREADS")
    yield
    torch.set_num_threads(before)
    os.environ["OMP_NUM_THREADS"] = variable or str(before)


def test_job_respects_its_thread_limit(threads):
    machine = configure_machine("cpu", 1)
    assert (machine.device, torch.get_num_threads(), os.environ["OMP_NUM_THREADS"]) == ("cpu", 1, "1")


@pytest.mark.parametrize(("device", "message"), [("tpu", "available: auto, cpu, cuda"), ("cuda:99", "finds .* GPUs")])
def test_unavailable_device_is_an_error(device, message):
    with pytest.raises(ConfigError, match=message):
        configure_machine(device, 1)


@pytest.mark.parametrize("asked", ["highest", "high"])  # NVIDIA's containers default to "high"
def test_networks_run_in_full_float32(asked):
    torch.set_float32_matmul_precision(asked)
    before = torch.backends.cudnn.allow_tf32
    try:
        with inference("cpu"):
            assert not torch.backends.cudnn.allow_tf32 and not torch.backends.cuda.matmul.allow_tf32
            assert torch.backends.cudnn.deterministic
        assert (torch.backends.cudnn.allow_tf32, torch.get_float32_matmul_precision()) == (before, asked)
    finally:
        torch.set_float32_matmul_precision("highest")


def test_half_precision_differs_only_slightly():
    layer = torch.nn.Linear(64, 8)
    inputs = np.random.default_rng(0).normal(size=(5, 64))
    full, half = (NumpyRunner(layer, "cpu", precision)(inputs) for precision in ("float32", "float16"))
    assert full.dtype == half.dtype == np.float32
    assert 1e-5 < np.abs(half - full).max() < 1e-2


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (nested(1, 200_000), r"net.pth crashes the parser \(SIGSEGV\)"),
        (
            opcodes("GLOBAL", b"torch\n" + b"x" * 100_000 + b"\n", "STOP"),
            "net.pth is not a valid torch file.*class name of 100,000",
        ),
    ],
    ids=["nested 200,000 deep", "a name without end"],
)
def test_file_that_would_crash_or_hang_torch_is_rejected(tmp_path, content, reason):
    torch.save({"a": torch.ones(2)}, tmp_path / "whole.pth")
    with zipfile.ZipFile(tmp_path / "whole.pth") as intact, zipfile.ZipFile(tmp_path / "net.pth", "w") as crafted:
        for name in intact.namelist():
            crafted.writestr(name, content if name.endswith("data.pkl") else intact.read(name))
    with pytest.raises(WeightsError, match=reason):
        load_state_dict(find_weights("net.pth", [tmp_path]))


@pytest.mark.parametrize("age", [0, 60])
def test_weights_that_are_overwritten_with_equal_size_and_time_get_a_new_digest(tmp_path, monkeypatch, age):
    monkeypatch.setattr(hashing, "time", SimpleNamespace(time=lambda: time.time() + age, monotonic=time.monotonic))
    for content in (b"one", b"two"):
        time.sleep(0.02 if age else 0)  # a tick of the file system's clock
        (tmp_path / "net.pt").write_bytes(content)
        os.utime(tmp_path / "net.pt", (1000, 1000))
        assert find_weights("net.pt", [tmp_path]).sha256 == hashlib.sha256(content).hexdigest()
