"""Finding the libraries that onnxruntime's CUDA provider lacks, on a mock provider with mock libraries."""

import ctypes
import shutil
import subprocess
import sys
import uuid
from types import SimpleNamespace

import pytest

from features.cli import doctor
from features.errors import ConfigError
from features.extract.feature import Machine
from features.extract.runtime import cuda_libraries, devices, onnx_session
from features.extract.runtime.cuda_libraries import PROVIDER_FILE, load_cuda_libraries

pytestmark = pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and cc")
REMEDY = 'pip install "onnxruntime-gpu[cuda,cudnn]'


def compile_library(path, *options):
    path.parent.mkdir(exist_ok=True)
    command = ["cc", "-shared", f"-Wl,-soname,{path.name},--no-as-needed", "-o", path, *options, "-xc", "/dev/null"]
    subprocess.run(command, check=True)
    return path


@pytest.fixture
def libraries(tmp_path, monkeypatch):
    """Mocks of cuRAND and cuDNN, outside the search path. A process never forgets a library, so their names are new."""
    curand, cudnn = (compile_library(tmp_path / f"nvidia/lib{name}-{uuid.uuid4().hex}.so") for name in "ab")
    monkeypatch.setattr(cuda_libraries, "CUDNN", cudnn.name)
    return SimpleNamespace(curand=curand, cudnn=cudnn)


def mock_onnxruntime(folder, *link_options, preloaded=()):
    def preload_dlls():
        print("Failed to load something")
        for library in preloaded:
            ctypes.CDLL(library)

    driver = compile_library(folder / "driver/libcuda.so.1")
    compile_library(folder / PROVIDER_FILE, driver, *link_options)
    return SimpleNamespace(__file__=str(folder / "__init__.py"), preload_dlls=preload_dlls)


def test_all_missing_libraries_are_named_except_the_drivers(tmp_path, libraries, capsys):
    onnxruntime = mock_onnxruntime(tmp_path, libraries.curand)
    assert load_cuda_libraries(onnxruntime) == [libraries.curand.name, libraries.cudnn.name]
    assert capsys.readouterr() == ("", "")


def test_libraries_may_come_from_onnxruntime_and_from_torch(tmp_path, libraries, monkeypatch):
    monkeypatch.setattr(cuda_libraries, "import_module", lambda name: ctypes.CDLL(libraries.cudnn))
    assert load_cuda_libraries(mock_onnxruntime(tmp_path, libraries.curand, preloaded=[libraries.curand])) == []


def test_libraries_may_come_from_a_toolkit_that_only_the_provider_knows(tmp_path, libraries):
    toolkit = f"-Wl,-rpath,{libraries.curand.parent}"
    assert load_cuda_libraries(mock_onnxruntime(tmp_path, libraries.curand, libraries.cudnn, toolkit)) == []


def test_torch_loads_its_libraries_first(tmp_path, monkeypatch):
    order = []
    onnxruntime = mock_onnxruntime(tmp_path)
    onnxruntime.preload_dlls = lambda: order.append("onnxruntime")
    monkeypatch.setattr(cuda_libraries, "import_module", order.append)
    load_cuda_libraries(onnxruntime)
    assert order == ["torch", "onnxruntime"]


def test_libraries_load_without_torch_and_ldd(tmp_path, libraries, monkeypatch):
    onnxruntime = mock_onnxruntime(tmp_path, libraries.curand, preloaded=[libraries.curand, libraries.cudnn])
    monkeypatch.setitem(sys.modules, "torch", None)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert load_cuda_libraries(onnxruntime) == []


def test_a_cpu_build_misses_nothing(tmp_path):
    assert load_cuda_libraries(SimpleNamespace(__file__=str(tmp_path / "__init__.py"))) == []


@pytest.fixture
def missing(tmp_path, libraries, monkeypatch):
    """The name of a library that the installed onnxruntime now lacks."""
    mock = mock_onnxruntime(tmp_path, libraries.curand, preloaded=[libraries.cudnn])
    monkeypatch.setattr("onnxruntime.__file__", mock.__file__)
    monkeypatch.setattr("onnxruntime.preload_dlls", mock.preload_dlls)
    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: ["CUDAExecutionProvider"])
    return libraries.curand.name


def test_a_job_names_the_missing_library(missing, caplog):
    from onnxruntime.datasets import get_example

    path = get_example("mul_1.onnx")
    with pytest.raises(ConfigError) as raised:
        onnx_session.open_session(path, "net.onnx", Machine("cuda:0"))
    assert f"cannot load {missing} for net.onnx" in str(raised.value) and REMEDY in str(raised.value)

    session = onnx_session.open_session(path, "net.onnx", Machine("cuda:0", required=False))
    (warning,) = caplog.messages
    assert session.get_providers() == ["CPUExecutionProvider"] and missing in warning


def test_doctor_names_the_missing_library_on_a_login_node(missing, monkeypatch):
    monkeypatch.setattr(devices, "gpu_count", lambda: 0)
    check = doctor.check_onnxruntime()
    assert check.state == "broken" and f"cannot load {missing}," in check.says and REMEDY in check.says
