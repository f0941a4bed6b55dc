"""The option `precision`, what it means on each device, and overrides of torch's process-wide precision settings.

torch has two sets of TF32 settings: `fp32_precision` for each operation, and older flags whose getters raise if the two
disagree. A caller may have used either, and a network may read either, so both are set.
"""

import logging
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Annotated, Any, Literal

from pydantic import BaseModel

from features.recipe import omitted_at_default
from features.utils.process.system import CPU_INFO

CUDNN_FLAGS = {"enabled": True, "benchmark": False, "deterministic": True}
HALF_PRECISIONS = ("float16", "bfloat16")
# The settings are process-wide, so one thread at a time runs a network.
INFERENCE_LOCK = threading.RLock()


@dataclass(frozen=True)
class AutoOnGpu:
    """Marks the option `precision` of a built-in network, and says what its default `auto` means on a GPU."""

    precision: str


# `auto` is in no key, so one artifact serves every device. See also `features.store.lookup.stored_precision`.
_NOT_IN_KEY = omitted_at_default("auto")
# Precision of matrix multiplications and convolutions. Passed to `inference`, `auto` allows TF32.
Precision = Literal["auto", "float32", "tf32", "float16", "bfloat16"]
# The types of the option: for networks without autocast, with it, and whose float16 is known to be close to float32.
Float32Precision = Annotated[Literal["auto", "float32", "tf32"], _NOT_IN_KEY, AutoOnGpu("tf32")]
AutocastPrecision = Annotated[Precision, _NOT_IN_KEY, AutoOnGpu("tf32")]
Float16Precision = Annotated[Precision, _NOT_IN_KEY, AutoOnGpu("float16")]
OnnxPrecision = Annotated[Literal["auto", "float32", "tf32"], _NOT_IN_KEY, AutoOnGpu("float32")]
TrainingPrecision = Annotated[Literal["auto", "float32", "tf32", "bfloat16"], _NOT_IN_KEY, AutoOnGpu("tf32")]


def precision_on(device: str, recipe: BaseModel) -> Any:
    """Return the precision in which a recipe's network computes on a device; None unless it is a built-in network."""
    field = type(recipe).model_fields.get("precision")
    meanings = [each.precision for each in field.metadata if isinstance(each, AutoOnGpu)] if field else []
    if not meanings:
        return None

    chosen = vars(recipe)["precision"]
    if not device.startswith("cuda"):
        return chosen if chosen in HALF_PRECISIONS else "float32"
    return meanings[0] if chosen == "auto" else chosen


def recorded_precision(device: str, recipes: Iterable[BaseModel]) -> str:
    """Return what an artifact records of its built-in networks: `float16`, `float32+tf32`, or "" without any."""
    return "+".join(sorted({precision_on(device, recipe) for recipe in recipes} - {None}))


def in_float32[RecipeT: BaseModel](recipe: RecipeT) -> RecipeT:
    """Replace `precision: auto` by `float32`, for values that are compared with others' and never stored."""
    is_auto = precision_on("cpu", recipe) and vars(recipe)["precision"] == "auto"
    return recipe.model_copy(update={"precision": "float32"}) if is_auto else recipe


def cpu_has_bfloat16() -> bool:
    """Return whether this CPU is known to multiply bfloat16 in hardware. It does not import torch, so plans can ask."""
    try:
        return not {"amx_bf16", "avx512_bf16"}.isdisjoint(CPU_INFO.read_text().split())
    except OSError:
        return False


@cache
def warn_of_emulated_bfloat16(device_type: str) -> None:
    """Warn, once per process, if bfloat16 is about to run on a CPU without hardware support."""
    if device_type == "cpu" and not cpu_has_bfloat16():
        logging.getLogger(__name__).warning(
            "precision: bfloat16 can be many times slower on this CPU, which has neither AMX nor AVX-512 BF16; "
            "set precision: float32"
        )


@contextmanager
def ieee_float32(allow_tf32: bool = False) -> Iterator[None]:
    """Compute float32 operations in full precision and with deterministic cuDNN kernels. Not thread-safe.

    `allow_tf32` exempts a GPU. The CPU keeps its full precision.
    """
    import torch

    backends: Any = torch.backends
    cudnn, mkldnn = backends.cudnn, backends.mkldnn
    on_gpu, on_cpu = [backends.cuda.matmul, cudnn.conv, cudnn.rnn], [mkldnn.matmul, mkldnn.conv, mkldnn.rnn]
    operations = [*on_gpu, *on_cpu]
    precisions = [operation.fp32_precision for operation in operations]
    flags = {name: getattr(cudnn, name) for name in CUDNN_FLAGS}
    matmul = _read_older_flag(torch.get_float32_matmul_precision, "highest")
    for operation in operations:
        operation.fp32_precision = "ieee"
    flags["allow_tf32"] = _read_older_flag(lambda: cudnn.allow_tf32, True)  # only True disagrees with "ieee"
    try:
        _apply(cudnn, CUDNN_FLAGS | {"allow_tf32": allow_tf32}, "high" if allow_tf32 else "highest")
        for operation in on_gpu:  # the older setters overwrite these
            operation.fp32_precision = "tf32" if allow_tf32 else "ieee"
        for operation in on_cpu:
            operation.fp32_precision = "ieee"
        yield
    finally:
        _apply(cudnn, flags, matmul)
        for operation, precision in zip(operations, precisions, strict=True):
            operation.fp32_precision = "none"  # an inherited value must follow later changes of its parent
            if operation.fp32_precision != precision:
                operation.fp32_precision = precision


def _apply(cudnn: Any, flags: dict[str, bool], matmul: str) -> None:
    """Set cuDNN's flags and the overall precision of matrix products."""
    import torch

    for name, value in flags.items():
        setattr(cudnn, name, value)
    torch.set_float32_matmul_precision(matmul)


def _read_older_flag[ValueT](getter: Callable[[], ValueT], if_mixed: ValueT) -> ValueT:
    """Return a flag's value, or `if_mixed` if torch rejects the getter because `fp32_precision` disagrees."""
    try:
        return getter()
    except RuntimeError:
        return if_mixed
