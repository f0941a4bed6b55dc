"""An entry's `resize`: a rule or a size replaces the default geometry, but a filter alone changes only the filter."""

from collections.abc import Mapping
from typing import Any


def sets_geometry(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry's `resize` states more than a filter."""
    resize = entry.get("resize", {})
    return not (isinstance(resize, Mapping) and resize.keys() <= {"filter"})


def override_view(defaults: Mapping[str, Any], entry: Mapping[str, Any]) -> dict[str, Any]:
    """Override default parameters with an entry's, keeping the default rule and size if it states only a filter."""
    merged = {**defaults, **entry}
    if defaults.get("resize") and not sets_geometry(entry):
        merged["resize"] = {**defaults["resize"], **entry.get("resize", {})}
    return merged
