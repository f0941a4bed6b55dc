"""Validated types that the options of several features share."""

from typing import Annotated

from pydantic import AfterValidator


def _require_odd(value: int) -> int:
    if value % 2 == 0:
        raise ValueError("expected an odd number")
    return value


OddInt = Annotated[int, AfterValidator(_require_odd)]  # the size of a kernel that has a centre
