"""The modes of libraries that change results, such as torch's autocast. Each piece of the user's code has its own.

`compute`, `watch` and `verify` call several functions in one process. They stay in the caller's thread, so that a
debugger, signal handlers and Ctrl-C work as in a script.
"""

import sys
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, partial
from importlib import import_module
from typing import Any, NamedTuple

import numpy as np

from features.user_code.object_graph.nodes import loaded_torch
from features.utils.process import start_method


class Mode(NamedTuple):
    """How to read and set a mode, and its value in a new process."""

    read: Callable[[], Any]
    write: Callable[[Any], object]
    default: Any


class Modes:
    """The modes of one script. They start as in a new process, and its changes last from one call to the next.

    inherit  start with the caller's instead, for a function that is part of the calling script
    """

    def __init__(self, device: str, inherit: bool = False) -> None:
        self._on_gpu = device.startswith("cuda")
        self._values = self._read() if inherit else {}
        self._inference = inherit and _in_inference_mode()

    @contextmanager
    def active(self) -> Iterator[None]:
        """Use them in the block, and restore the caller's afterwards."""
        with ExitStack() as stack:
            stack.callback(self._write, self._read())
            if torch := loaded_torch():  # this mode has no setter, and changes the others
                stack.enter_context(torch.inference_mode(self._inference))
            self._write(self._values)
            try:
                yield
            finally:
                self._values = self._read()
                self._inference = _in_inference_mode()

    def _read(self) -> dict[str, Any]:
        return {name: mode.read() for name, mode in _modes(loaded_torch(), self._on_gpu).items()}

    def _write(self, values: Mapping[str, Any]) -> None:
        for name, mode in _modes(loaded_torch(), self._on_gpu).items():
            if mode.read() != (value := values.get(name, mode.default)):
                mode.write(value)


def _in_inference_mode() -> bool:
    return bool(loaded_torch() and loaded_torch().is_inference_mode_enabled())


@cache
def _modes(torch: Any, on_gpu: bool) -> dict[str, Mode]:
    """List the modes in the order in which they must be set. On a GPU, `fresh_precision` controls the precision."""
    errors = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
    modes = {
        "errors": Mode(np.geterr, lambda value: np.seterr(**value), errors),
        "default start method": _attribute(start_method.CONTEXT, "_default_context", start_method.DEFAULT),
        "chosen start method": _attribute(start_method.CONTEXT, "_actual_context", None),
    }
    if torch:
        modes |= _general_modes(torch) | _autocast_modes(torch)
    if torch and not on_gpu:
        modes |= _precision_modes(torch)
    return modes


def _general_modes(torch: Any) -> dict[str, Mode]:
    return {
        "gradients": Mode(torch.is_grad_enabled, torch.set_grad_enabled, True),
        "tensor type": Mode(torch._C._get_default_device, _set_tensor_type, "cpu"),
        "dtype": Mode(torch.get_default_dtype, torch.set_default_dtype, torch.float32),
        "deterministic": Mode(torch.get_deterministic_debug_mode, torch.set_deterministic_debug_mode, 0),
        "denormals": Mode(lambda: sys.float_info.min / 2 == 0, torch.set_flush_denormal, False),
        "mkldnn": _attribute(torch.backends.mkldnn, "enabled", True),
        # `set_default_device` keeps its state in these three places.
        "function modes": Mode(torch.overrides._get_current_function_mode_stack, _set_function_modes, []),
        "device context": _attribute(torch._GLOBAL_DEVICE_CONTEXT, "device_context", None),
        "device": _attribute(import_module("torch.utils._device"), "CURRENT_DEVICE", None),
    }


def _autocast_modes(torch: Any) -> dict[str, Mode]:
    modes = {"autocast depth": Mode(_autocast_depth, _set_autocast_depth, 0)}
    for kind, dtype in {"cpu": torch.bfloat16, "cuda": torch.float16}.items():
        enabled = partial(torch.is_autocast_enabled, kind), partial(torch.set_autocast_enabled, kind)
        target = partial(torch.get_autocast_dtype, kind), partial(torch.set_autocast_dtype, kind)
        modes |= {f"{kind} autocast": Mode(*enabled, False), f"{kind} autocast dtype": Mode(*target, dtype)}
    return modes


def _precision_modes(torch: Any) -> dict[str, Mode]:
    backends, mkldnn = torch.backends, torch.backends.mkldnn
    owners = (backends, mkldnn, mkldnn.matmul, mkldnn.conv, mkldnn.rnn, backends.cuda.matmul)
    return {
        "matmul": Mode(_matmul_precision, torch.set_float32_matmul_precision, "highest"),
        **{f"precision {number}": _attribute(owner, "fp32_precision", "none") for number, owner in enumerate(owners)},
    }


def _attribute(owner: Any, name: str, default: Any) -> Mode:
    return Mode(partial(getattr, owner, name, default), partial(setattr, owner, name), default)


def _matmul_precision() -> str:
    with suppress(RuntimeError):  # the getter fails if only `fp32_precision` was set
        return str(loaded_torch().get_float32_matmul_precision())
    return "highest"


def _set_tensor_type(device: str) -> None:
    with warnings.catch_warnings(action="ignore"):  # it is deprecated, but published code calls it
        loaded_torch().set_default_tensor_type("torch.FloatTensor" if device == "cpu" else "torch.cuda.FloatTensor")


def _set_function_modes(modes: list[Any]) -> None:
    overrides = loaded_torch().overrides
    for _ in overrides._get_current_function_mode_stack():
        overrides._pop_mode()
    for mode in modes:
        overrides._push_mode(mode)


def _autocast_depth() -> int:
    """Return the number of open autocast blocks. While there is one, torch keeps its casts of weights."""
    loaded_torch().autocast_increment_nesting()
    return int(loaded_torch().autocast_decrement_nesting())


def _set_autocast_depth(depth: int) -> None:
    torch = loaded_torch()
    step = torch.autocast_increment_nesting if depth > _autocast_depth() else torch.autocast_decrement_nesting
    while _autocast_depth() != depth:
        step()
    torch.clear_autocast_cache()
