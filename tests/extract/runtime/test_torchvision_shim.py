"""torchvision can be used whether its C++ extension loads or not."""

import subprocess
import sys

import pytest

from features.errors import PackageMissing
from features.extract.runtime import torchvision_shim
from features.extract.runtime.torchvision_shim import extension_loads, import_torchvision

pytestmark = pytest.mark.integration


def test_networks_can_be_built():
    assert hasattr(import_torchvision("torchvision.models.optical_flow"), "raft_large")


@pytest.mark.slow
def test_imports_in_a_fresh_process_with_warnings_as_errors():
    code = "from features.extract.runtime.torchvision_shim import import_torchvision as load; print(load().__name__)"
    result = subprocess.run([sys.executable, "-W", "error", "-c", code], capture_output=True, text=True)
    assert result.stdout.strip() == "torchvision", result.stderr


def test_missing_or_invalid_extension_does_not_load(tmp_path):
    assert not extension_loads(tmp_path / "without")
    (tmp_path / "_C.so").write_bytes(b"no library")
    assert not extension_loads(tmp_path)


def test_missing_torchvision_gives_an_install_hint(monkeypatch):
    monkeypatch.setattr(torchvision_shim.importlib.util, "find_spec", lambda name: None)
    with pytest.raises(PackageMissing, match="pip install"):
        import_torchvision.__wrapped__("torchvision.ops")  # an earlier test may have filled the cache
