"""Importing torchvision, whose C++ extension may not load. `features.utils.process.torchvision_hook` allows for
that.
"""

import importlib
import importlib.util
from functools import cache
from pathlib import Path
from types import ModuleType

import torch

from features.errors import PackageMissing
from features.installation import pipeline_install_command
from features.utils.process.signal_errors import raise_if_from_handler


@cache
def import_torchvision(module: str = "torchvision") -> ModuleType:
    """Import `torchvision` or a submodule (`torchvision.models`), even if its extension cannot be loaded.

    Compiled operators (`torchvision.ops.nms`) still fail without the extension.

    Raises PackageMissing if torchvision is not installed.
    """
    spec = importlib.util.find_spec("torchvision")
    if spec is None or spec.origin is None:
        raise PackageMissing(f"torchvision is not installed; {pipeline_install_command()}")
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
    except OSError as error:
        raise_if_from_handler(error)
        return False
    return bool(libraries)
