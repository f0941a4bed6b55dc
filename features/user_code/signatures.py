"""The parameters of a user's function or class."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Mapping
from typing import Any


def read_parameters(target: Callable[..., Any]) -> Mapping[str, inspect.Parameter]:
    """Return the parameters by name, also if an annotation names what only a type checker imports."""
    return inspect.signature(target, annotation_format=Format.FORWARDREF).parameters
