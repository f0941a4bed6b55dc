"""What an error offers in place of a name that a store does not have."""

from collections.abc import Iterable

from features.registry import nearest


def suggest_names(name: str, available: Iterable[str]) -> str:
    """Format the end of an unknown-name message: the closest match and the first eight available names."""
    names = list(available)
    shown = ", ".join(names[:8]) + (", ..." if len(names) > 8 else "")
    return f"{nearest(name, names)}; available: {shown or 'none'}"
