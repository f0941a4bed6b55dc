"""A workaround for importing torchvision when its C++ extension cannot be loaded.

torchvision's default Linux wheel is a CUDA build. With a CPU build of torch its extension does not load, and `import
torchvision` fails with "operator torchvision::nms does not exist", because it registers meta kernels for two operators
that only the extension defines. Declaring their schemas first is enough: models and transforms need no compiled
operator. If the extension loads, nothing is declared, since the declarations would conflict.
"""

import importlib
import importlib.util
from functools import cache
from pathlib import Path
from types import ModuleType

import torch

from features.errors import PackageMissing
from features.installation import pipeline_install_command


@cache
def import_torchvision(module: str = "torchvision") -> ModuleType:
    """Import `torchvision` or a submodule (`torchvision.models`), even if its extension cannot be loaded.

    Compiled operators (`torchvision.ops.nms`) still fail without the extension.

    Raises PackageMissing if torchvision is not installed.
    """
    spec = importlib.util.find_spec("torchvision")
    if spec is None or spec.origin is None:
        raise PackageMissing(f"torchvision is not installed; {pipeline_install_command()}")
    if not extension_loads(Path(spec.origin).parent):
        _declare_operators()
    return importlib.import_module(module)


@cache
def extension_loads(folder: Path) -> bool:
    """Return whether the C++ extension in torchvision's directory loads into the installed torch.

    `torch.cuda.is_available()` is not a substitute for trying: a CPU build of torchvision loads without a GPU.
    """
    libraries = [*folder.glob("_C*.so"), *folder.glob("_C*.pyd")]
    try:
        for library in libraries:
            torch.ops.load_library(str(library))  # type: ignore[no-untyped-call]
    except OSError:
        return False
    return bool(libraries)


@cache
def _declare_operators() -> torch.library.Library:
    """Declare the operators that torchvision 0.28 expects in its _meta_registrations.py, once.

    The declarations last as long as the returned library object.
    """
    library = torch.library.Library("torchvision", "FRAGMENT")  # type: ignore[no-untyped-call]
    for name in ("nms", "qnms"):
        schema = f"{name}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
        library.define(schema)  # type: ignore[no-untyped-call]
    return library
