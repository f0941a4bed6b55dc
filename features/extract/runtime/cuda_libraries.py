"""Loading of the CUDA libraries that onnxruntime's provider needs. It works without a GPU or its driver."""

import ctypes
import io
import re
import subprocess
from contextlib import redirect_stdout, suppress
from importlib import import_module
from pathlib import Path
from typing import Any

PROVIDER_FILE = "capi/libonnxruntime_providers_cuda.so"
# These come with the driver, which a login node lacks and pip cannot install.
DRIVER_LIBRARIES = ("libcuda.so", "libnvidia-")
# The provider for CUDA 13 does not link it, but opens it at the first convolution.
CUDNN = "libcudnn.so.9"


def load_cuda_libraries(onnxruntime: Any) -> list[str]:
    """Load the libraries of onnxruntime's CUDA provider. Return the names of the missing ones, except the driver's.

    Any source counts: torch, the packages beside onnxruntime, or a system toolkit. A CPU build misses none.
    """
    provider = Path(onnxruntime.__file__).parent / PROVIDER_FILE
    if not provider.is_file():
        return []

    # The first library of a name serves the whole process, and torch accepts fewer versions than onnxruntime.
    with suppress(ImportError, OSError, ValueError):  # it raises these if it lacks a library too
        import_module("torch")
    # It reports failures on stdout, where they would corrupt the output of --json.
    with redirect_stdout(io.StringIO()):
        onnxruntime.preload_dlls()

    needed = {CUDNN: False, **linked_libraries(provider)}
    off_path = [name for name, found in needed.items() if not found and not name.startswith(DRIVER_LIBRARIES)]
    return sorted(name for name in off_path if not _loads(name))


def linked_libraries(library: Path) -> dict[str, bool]:
    """Map each library that a file links to whether it is on the file's search path; empty without `ldd`.

    Loading the file would name only the first missing library, and a provider crashes unless onnxruntime loads it.
    """
    try:
        listing = subprocess.run(["ldd", library], capture_output=True, errors="replace", check=False).stdout
    except OSError:
        return {}
    return {name: path != "not found" for name, path in re.findall(r"^\s*(\S+) => (.*)$", listing, re.MULTILINE)}


def _loads(name: str) -> bool:
    try:
        ctypes.CDLL(name)
    except OSError:
        return False
    return True
