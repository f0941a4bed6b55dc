"""A reader for the parameters of a TorchScript file, such as OpenAI's CLIP. Its code is never loaded or run.

The file is a ZIP archive: `data.pkl` holds the modules and their attributes, and `data/0`, `data/1`, ... hold the
tensor data. Only the few classes needed to rebuild tensors are allowed.
"""

import math
import pickle
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from features.utils.process.signal_errors import raise_if_from_handler

# The name of torch's storage class -> the type of its values.
STORAGE_DTYPES = {
    "BFloat16Storage": torch.bfloat16,
    "BoolStorage": torch.bool,
    "ByteStorage": torch.uint8,
    "CharStorage": torch.int8,
    "DoubleStorage": torch.float64,
    "FloatStorage": torch.float32,
    "HalfStorage": torch.float16,
    "IntStorage": torch.int32,
    "LongStorage": torch.int64,
    "ShortStorage": torch.int16,
}


def is_torchscript(path: Path) -> bool:
    """Return whether the file is a TorchScript archive, which contains code."""
    try:
        with zipfile.ZipFile(path) as archive:
            return any("/code/" in name for name in archive.namelist())
    except Exception as error:  # not an archive, or a damaged one: torch reports it
        raise_if_from_handler(error)
        return False


def read_parameters(path: Path) -> dict[str, Tensor]:
    """Return all parameters and buffers on the CPU, named as in the network's `state_dict`.

    Raises ValueError or pickle.UnpicklingError if the file contains anything else.
    """
    with zipfile.ZipFile(path) as archive:
        (name,) = [name for name in archive.namelist() if name.endswith("/data.pkl") and name.count("/") == 1]
        with archive.open(name) as file:
            root = _Unpickler(file, archive, name.removesuffix(".pkl")).load()
    if not isinstance(root, _Module):
        raise ValueError("it contains no network")
    return dict(_named_tensors(root, "", set()))


class _Module:
    """A stub for any module that keeps only its attributes."""

    def __init__(self) -> None:
        self.attributes: dict[str, Any] = {}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.attributes = dict(state)


def _named_tensors(module: _Module, prefix: str, seen: set[int]) -> Iterator[tuple[str, Tensor]]:
    """Yield (name, tensor) recursively. A repeated submodule is rejected, since it could form a cycle."""
    if id(module) in seen:
        raise ValueError(f"{prefix} occurs twice")
    seen.add(id(module))
    for name, value in module.attributes.items():
        if isinstance(value, Tensor):
            yield f"{prefix}{name}", value
        elif isinstance(value, _Module):
            yield from _named_tensors(value, f"{prefix}{name}.", seen)


def rebuild_tensor(storage: Tensor, offset: int, size: tuple[int, ...], stride: tuple[int, ...], *_: Any) -> Tensor:
    """Rebuild a tensor as a view of its storage. torch rejects views that are out of bounds."""
    if math.prod(size) > len(storage):
        raise ValueError(f"a tensor of shape {size} has only {len(storage)} values")
    return torch.as_strided(storage, size, stride, storage.storage_offset() + offset)


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: Any, archive: zipfile.ZipFile, folder: str) -> None:
        super().__init__(file)
        self._archive, self._folder = archive, folder

    def find_class(self, module: str, name: str) -> Any:
        """Resolve only the globals needed to rebuild tensors; scripted modules become stubs."""
        if module.startswith("__torch__"):
            return _Module
        if module == "torch" and name in STORAGE_DTYPES:
            return STORAGE_DTYPES[name]
        allowed = {("torch._utils", "_rebuild_tensor_v2"): rebuild_tensor, ("collections", "OrderedDict"): dict}
        if (module, name) not in allowed:
            raise pickle.UnpicklingError(f"{module}.{name} is not allowed in a weights file")
        return allowed[module, name]

    def persistent_load(self, pid: Any) -> Tensor:
        """Read a tensor's storage from the archive."""
        _, dtype, key, *_ = pid
        entry = self._archive.getinfo(f"{self._folder}/{key}")
        if entry.compress_type != zipfile.ZIP_STORED:
            raise ValueError("its tensor data is compressed")
        content = bytearray(self._archive.read(entry))
        return torch.frombuffer(content, dtype=dtype) if content else torch.empty(0, dtype=dtype, device="cpu")
