"""Makes torchvision work if its C++ extension cannot be loaded.

The Linux wheel of torchvision on the package index is a CUDA build. With a CPU build of torch, its extension cannot be
loaded, and `import torchvision` fails with "operator torchvision::nms does not exist": it describes two operators that
only the extension defines. It is enough to declare their schemas first, because networks, transforms and image models
need no compiled operator. If the extension loads, nothing is declared, because the two declarations would conflict.
"""

import importlib
import importlib.util
from functools import cache
from pathlib import Path
from types import ModuleType

import torch

from features.errors import PackageMissing
from features.installation import install_pipeline


@cache
def torchvision(module: str = "torchvision") -> ModuleType:
    """Import `torchvision` or one of its modules (`torchvision.models`), also if its extension cannot be loaded.

    Compiled operators (`torchvision.ops.nms`) still need the extension, and raise an error without it.

    Raises PackageMissing if torchvision is not installed.
    """
    spec = importlib.util.find_spec("torchvision")
    if spec is None or spec.origin is None:
        raise PackageMissing(f"torchvision is not installed; {install_pipeline()}")
    if not extension_loads(Path(spec.origin).parent):
        _declare()
    return importlib.import_module(module)


@cache
def extension_loads(folder: Path) -> bool:
    """True if the C++ extension in torchvision's folder can be loaded into this torch.

    This tries it, because `torch.cuda.is_available()` does not tell: a CPU build of torchvision loads without a GPU.
    """
    libraries = [*folder.glob("_C*.so"), *folder.glob("_C*.pyd")]
    try:
        for library in libraries:
            torch.ops.load_library(str(library))  # type: ignore[no-untyped-call]
    except OSError:
        return False
    return bool(libraries)


@cache
def _declare() -> torch.library.Library:
    """Declare the operators that torchvision 0.28 describes without defining them (its _meta_registrations.py), once.

    They exist as long as the returned library.
    """
    library = torch.library.Library("torchvision", "FRAGMENT")  # type: ignore[no-untyped-call]
    for name in ("nms", "qnms"):
        schema = f"{name}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
        library.define(schema)  # type: ignore[no-untyped-call]
    return library
