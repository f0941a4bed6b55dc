"""Compilation of the kernels with numba.

There is no `fastmath`, so results do not depend on the CPU's vector width, and no disk cache, which would need a
writable folder. Indices are checked only with NUMBA_BOUNDSCHECK=1. Constants must be float32, since a Python float
would turn the arithmetic around it into float64.
"""

from collections.abc import Callable
from typing import Any, cast

import numpy as np
from llvmlite import ir
from numba import njit, types
from numba.extending import intrinsic, register_jitable

Float4 = tuple[np.float32, np.float32, np.float32, np.float32]

ZERO, HALF, ONE = np.float32(0), np.float32(0.5), np.float32(1)
# Python's error model tests each divisor for zero, which keeps loops from being vectorised.
OPTIONS = {"error_model": "numpy", "no_cfunc_wrapper": True}


def kernel[FunctionT: Callable[..., Any]](function: FunctionT) -> FunctionT:
    """Compile a function at its first call. It releases the GIL, so threads scale if calls are few and long."""
    return cast(FunctionT, njit(nogil=True, **OPTIONS)(function))


def inlined[FunctionT: Callable[..., Any]](function: FunctionT) -> FunctionT:
    """Compile a function into the kernels that call it."""
    return cast(FunctionT, register_jitable(forceinline=True, **OPTIONS)(function))


@inlined
def clip(value: np.float32, low: np.float32, high: np.float32) -> np.float32:
    """Limit a value to a range. Even NaN gives `low`, so the result is safe as an index."""
    value = value if value > low else low
    return value if value < high else high


def _add_scaled(typing_context: Any, total: Any, weight: Any, values: Any) -> Any:
    """Define `total + weight * values` on four floats as vector instructions. Numba itself vectorises only loops."""
    float4 = types.UniTuple(types.float32, 4)
    lanes = [ir.IntType(32)(lane) for lane in range(4)]

    def generate(context: Any, builder: Any, signature: Any, arguments: Any) -> Any:
        totals = weights = addends = ir.VectorType(ir.FloatType(), 4)(ir.Undefined)
        for index, lane in enumerate(lanes):
            totals = builder.insert_element(totals, builder.extract_value(arguments[0], index), lane)
            weights = builder.insert_element(weights, arguments[1], lane)
            addends = builder.insert_element(addends, builder.extract_value(arguments[2], index), lane)
        result = builder.fadd(totals, builder.fmul(weights, addends))
        return context.make_tuple(builder, float4, [builder.extract_element(result, lane) for lane in lanes])

    return float4(float4, types.float32, float4), generate


add_scaled: Callable[[Float4, np.float32, Float4], Float4] = intrinsic(_add_scaled)
