"""A reader for checkpoints from before torch 1.6, such as RAFT's and FlowNet2's. No code from the file runs.

torch 2.16 reads this format only by running its code. The file has three pickles of a header, one of the content, and
one with the keys of the storages. Each storage follows in that order, as its length in 8 bytes and then its values.
"""

import pickle
from collections import OrderedDict
from collections.abc import Mapping
from io import BufferedReader
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from features.extract.pretrained.torch_check import LEGACY_HEADER_PICKLES, STUBS, GlobalUse, PickleStub, python3_name
from features.extract.pretrained.torchscript import STORAGE_DTYPES, rebuild_tensor

_MAGIC_NUMBER = 0x1950A86A20F9469CFC6C


def _unwrap_parameter(tensor: Tensor, *_: Any) -> Tensor:
    return tensor


_GLOBALS: dict[str, Any] = {
    "collections.OrderedDict": OrderedDict,
    "torch._utils._rebuild_tensor": rebuild_tensor,
    "torch._utils._rebuild_tensor_v2": rebuild_tensor,
    "torch._utils._rebuild_parameter": _unwrap_parameter,
    "torch.nn.parameter.Parameter": _unwrap_parameter,
    **{f"{module}.{name}": dtype for module in ("torch", "torch.cuda") for name, dtype in STORAGE_DTYPES.items()},
}


def read_legacy_checkpoint(path: Path, uses: Mapping[str, GlobalUse]) -> Any:
    """Return a file's tensors and plain containers on the CPU, with stubs for the other classes that it `uses`.

    A damaged file can raise any error.
    """
    with path.open("rb") as file:
        if _Unpickler(file, uses).load() != _MAGIC_NUMBER:
            raise ValueError("it is not a torch file")
        for _ in range(LEGACY_HEADER_PICKLES - 1):
            _Unpickler(file, uses).load()

        reader = _Unpickler(file, uses, max_bytes=path.stat().st_size)
        content = reader.load()
        keys = _Unpickler(file, uses).load()
        if sorted(keys) != sorted(reader.storages):
            raise ValueError("it lacks the values of a tensor")

        for key in keys:
            _fill_storage(reader.storages[key], file)
    return content


def _fill_storage(storage: Tensor, file: BufferedReader) -> None:
    length = int.from_bytes(file.read(8), "little")
    if length != len(storage) or file.readinto(storage.view(torch.uint8).numpy().data) != storage.nbytes:
        raise ValueError("the values of a tensor are incomplete")


class _Unpickler(pickle.Unpickler):
    """Reads one pickle. Its tensors are views of `storages`, which are still empty, and hold at most `max_bytes`."""

    def __init__(self, file: BufferedReader, uses: Mapping[str, GlobalUse], max_bytes: int = 0) -> None:
        super().__init__(file, encoding="latin1")
        self.storages: dict[str, Tensor] = {}
        self._globals = {name: STUBS[use] for name, use in uses.items()} | _GLOBALS
        self._bytes_left = max_bytes

    def find_class(self, module: str, name: str) -> Any:
        """Resolve the globals that rebuild tensors; any other becomes a stub."""
        return self._globals.get(".".join(python3_name(module, name)), PickleStub)

    def persistent_load(self, pid: Any) -> Any:
        """Return a storage, or the stub of a saved network's class."""
        kind, *fields = pid
        return self._find_storage(*fields) if kind == "storage" else fields[0]

    def _find_storage(self, dtype: torch.dtype, key: str, _device: str, length: int, view: Any) -> Tensor:
        if key not in self.storages:
            self._bytes_left -= length * dtype.itemsize
            if self._bytes_left < 0:
                raise ValueError("its tensors are larger than the file")
            self.storages[key] = torch.empty(length, dtype=dtype, device="cpu")

        _, start, count = view or (key, 0, length)  # until torch 0.4, a storage could be a part of another
        return self.storages[key][start : start + count]
