"""A released check of pose files."""

from pathlib import Path

from features.datasets._file_facts import FileFacts
from features.datasets.formats.corrections import _was_misread_cached


def was_misread(path: Path) -> bool:
    """Return whether a pose file has extra joints, another joint order or person category, or CVAT track IDs."""
    return _was_misread_cached(path, FileFacts(None))
