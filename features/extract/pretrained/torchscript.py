"""Reads the parameters of a TorchScript file, such as OpenAI's CLIP. The program in the file is neither loaded nor run.

Such a file is a ZIP archive. `data.pkl` has the modules as objects with their attributes, `data/0`, `data/1`, ... have
the numbers. Only the few classes that tensors need are allowed; everything else is refused.
"""

import math
import pickle
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

# torch's classes of storage -> the type of their numbers.
_NUMBERS = {
    "HalfStorage": np.float16,
    "FloatStorage": np.float32,
    "DoubleStorage": np.float64,
    "LongStorage": np.int64,
    "IntStorage": np.int32,
    "BoolStorage": np.bool_,
}


def is_torchscript(path: Path) -> bool:
    """True if the file is a TorchScript archive. These contain code."""
    try:
        with zipfile.ZipFile(path) as archive:
            return any("/code/" in name for name in archive.namelist())
    except Exception:  # no archive, or a damaged one: torch reports it
        return False


def read_parameters(path: Path) -> dict[str, Tensor]:
    """All parameters and buffers by name, on the CPU, with the names of the network's `state_dict`.

    Raises ValueError or pickle.UnpicklingError if the file has anything else.
    """
    with zipfile.ZipFile(path) as archive:
        (name,) = [name for name in archive.namelist() if name.endswith("/data.pkl") and name.count("/") == 1]
        with archive.open(name) as file:
            whole = _Unpickler(file, archive, name.removesuffix(".pkl")).load()
    if not isinstance(whole, _Module):
        raise ValueError("it holds no network")
    return dict(_tensors(whole, "", set()))


class _Module:
    """Replaces any module. It has only the module's attributes."""

    def __init__(self) -> None:
        self.attributes: dict[str, Any] = {}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.attributes = dict(state)


def _tensors(module: _Module, before: str, seen: set[int]) -> Iterator[tuple[str, Tensor]]:
    """(name, tensor) of a module and its parts. Repeated parts are refused: there could be endlessly many."""
    if id(module) in seen:
        raise ValueError(f"{before} stands in it twice")
    seen.add(id(module))
    for name, value in module.attributes.items():
        if isinstance(value, Tensor):
            yield f"{before}{name}", value
        elif isinstance(value, _Module):
            yield from _tensors(value, f"{before}{name}.", seen)


def _tensor(storage: Tensor, offset: int, size: tuple[int, ...], stride: tuple[int, ...], *_: Any) -> Tensor:
    """A view of the stored numbers. torch refuses a view that goes beyond them."""
    if math.prod(size) > len(storage):
        raise ValueError(f"a tensor of {size} has only {len(storage)} numbers")
    return torch.as_strided(storage, size, stride, offset)


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: Any, archive: zipfile.ZipFile, folder: str) -> None:
        super().__init__(file)
        self._archive, self._folder = archive, folder

    def find_class(self, module: str, name: str) -> Any:
        if module.startswith("__torch__"):
            return _Module
        if module == "torch" and name in _NUMBERS:
            return _NUMBERS[name]
        known = {("torch._utils", "_rebuild_tensor_v2"): _tensor, ("collections", "OrderedDict"): dict}
        if (module, name) not in known:
            raise pickle.UnpicklingError(f"{module}.{name} is no part of a network")
        return known[module, name]

    def persistent_load(self, pid: Any) -> Tensor:
        _, kind, key, *_ = pid
        entry = self._archive.getinfo(f"{self._folder}/{key}")
        if entry.compress_type != zipfile.ZIP_STORED:
            raise ValueError("its numbers are compressed")
        return torch.from_numpy(np.frombuffer(bytearray(self._archive.read(entry)), kind))
