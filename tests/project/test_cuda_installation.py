"""The CUDA locks bring every shared library that a GPU job needs. No test here needs a GPU or its driver."""

import ctypes
import json
import os
import re
import shutil
import subprocess
import sys
from importlib.metadata import requires
from importlib.util import find_spec
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from features.extract.runtime.cuda_libraries import PROVIDER_FILE
from features.utils.packages import ONNXRUNTIME_WITH_CUDA, installed_version
from tests.support.paths import PROJECT

LINUX = {"sys_platform": "linux", "platform_machine": "x86_64"}
# What each locked onnxruntime-gpu requires for its extra `cuda`, from the metadata of its wheel.
CUDA_EXTRAS = {
    "1.26.0": [
        "nvidia-cuda-nvrtc-cu12~=12.0",
        "nvidia-cuda-runtime-cu12~=12.0",
        "nvidia-cufft-cu12~=11.0",
        "nvidia-curand-cu12~=10.0",
    ],
    "1.32.0": ["nvidia-cuda-nvrtc~=13.0", "nvidia-cuda-runtime~=13.0", "nvidia-cufft~=12.0", "nvidia-curand~=10.0"],
}
# The libraries of a CUDA toolkit and of cuDNN. Not libcuda, which is the driver's.
CUDA_LIBRARY = re.compile(r"lib(cu(?!da\.|dadebugger|rl)|nccl|nvrtc|nvJitLink|nvshmem)")

# Start as a GPU job does. Then load what torch and cuDNN would open only at the first computation.
LOAD_LIBRARIES = """
import ctypes, json, sys
from pathlib import Path
import torch
from onnxruntime.datasets import get_example
from features.extract.feature import Machine
from features.extract.runtime.onnx_session import open_session

def mapped():
    return sorted({line.split(maxsplit=5)[-1] for line in Path("/proc/self/maps").read_text().splitlines()})

open_session(get_example("mul_1.onnx"), "mul_1.onnx", Machine("cuda:0", required=False))
cudnn = next(Path(path) for path in mapped() if "/libcudnn.so" in path)
for library in [*sys.argv[1:], *cudnn.parent.glob("libcudnn_*.so.*")]:
    ctypes.CDLL(library)
print("\\n" + json.dumps(mapped()))
"""


def read_pins(lock: str) -> dict[str, str]:
    """Map each package that a lock installs on Linux to its version."""
    text = (PROJECT / f"requirements/{lock}.lock").read_text(encoding="utf-8")
    pins = map(Requirement, re.findall(r"^(\w.*) \\$", text, flags=re.MULTILINE))
    return {pin.name: str(pin.specifier)[2:] for pin in pins if not pin.marker or pin.marker.evaluate(LINUX)}


@pytest.mark.parametrize("lock", ["torch-cuda", "torch-cuda12"])
def test_the_lock_satisfies_the_extra_of_its_onnxruntime(lock: str) -> None:
    pins = read_pins(lock)
    release = pins["onnxruntime-gpu"]
    assert f"\n{ONNXRUNTIME_WITH_CUDA}=={release};" in (PROJECT / f"requirements/{lock}.in").read_text(encoding="utf-8")
    assert release in CUDA_EXTRAS, "copy the extra from the new wheel's metadata"
    for required in map(Requirement, CUDA_EXTRAS[release]):
        assert pins.get(required.name, "0") in required.specifier, required


def test_the_recorded_extra_is_that_of_the_installed_wheel() -> None:
    release = installed_version("onnxruntime-gpu")
    if release not in CUDA_EXTRAS:
        pytest.skip("needs a locked onnxruntime-gpu")
    declared = [line.partition(";")[0] for line in requires("onnxruntime-gpu") or () if line.endswith('== "cuda"')]
    assert declared == CUDA_EXTRAS[release]


def test_the_manual_installs_the_extras() -> None:
    manual = (PROJECT / "docs/guides/install.md").read_text(encoding="utf-8")
    assert f'pip install "{ONNXRUNTIME_WITH_CUDA}"' in manual
    assert f"=={read_pins('torch-cuda12')['onnxruntime-gpu']}" in manual


def package_folder(name: str) -> Path:
    return Path(find_spec(name).origin).parent


def write_mock_driver(folder: Path, users: list[Path]) -> None:
    """Write a libcuda that lets these libraries load, and reports that there is no device."""
    if not (shutil.which("nm") and shutil.which("cc")):
        pytest.skip("needs NVIDIA's driver, or a C compiler to mock it")
    symbols = subprocess.check_output(["nm", "-D", "--undefined-only", *users], text=True)
    functions = set(re.findall(r" (cu[A-Z]\w+)", symbols))
    source = "".join(f"int {name}(void) {{ return 100; }}\n" for name in functions)  # CUDA_ERROR_NO_DEVICE
    command = ["cc", "-shared", "-fPIC", "-Wl,-soname,libcuda.so.1", "-o", folder / "libcuda.so.1", "-xc", "-"]
    subprocess.run(command, input=source, text=True, check=True)


@pytest.fixture(scope="module")
def loaded(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """The files that a process has mapped after it has loaded all libraries of a GPU job."""
    provider = package_folder("onnxruntime") / PROVIDER_FILE
    torch_libraries = package_folder("torch") / "lib"
    if not (provider.is_file() and (torch_libraries / "libtorch_cuda.so").is_file()):
        pytest.skip("needs a CUDA build: make setup TORCH=cuda")
    libraries = sorted(torch_libraries.glob("*.so"))

    folder = tmp_path_factory.mktemp("driver")
    try:
        ctypes.CDLL("libcuda.so.1")
    except OSError:
        cudnn = torch_libraries.parents[1].glob("nvidia/cudnn/lib/*.so.*")
        write_mock_driver(folder, [provider, *libraries, *cudnn])

    search_path = os.pathsep.join(filter(None, [str(folder), os.environ.get("LD_LIBRARY_PATH")]))
    command = [sys.executable, "-c", LOAD_LIBRARIES, *libraries]
    environment = {**os.environ, "LD_LIBRARY_PATH": search_path}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "cannot load" not in done.stderr, done.stderr
    return [Path(path) for path in json.loads(done.stdout.splitlines()[-1])]


@pytest.mark.integration
def test_every_library_of_a_gpu_job_loads(loaded: list[Path]) -> None:
    expected = {Path(PROVIDER_FILE).name, "libtorch_cuda.so", "libtorch_cuda_linalg.so"}
    assert expected <= {path.name for path in loaded}


@pytest.mark.integration
def test_no_system_toolkit_hides_a_gap_in_the_lock(loaded: list[Path]) -> None:
    torch = installed_version("torch")
    if torch != read_pins("torch-cuda")["torch"] and not torch.endswith("+cu126"):
        pytest.skip("needs the locked torch")
    cuda = [path for path in loaded if CUDA_LIBRARY.match(path.name)]
    packages = package_folder("torch").parent.resolve()
    assert cuda and [path for path in cuda if not path.is_relative_to(packages)] == []
