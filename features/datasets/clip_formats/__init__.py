"""File formats of precomputed clip features, one module each, read and written as tables of rows."""

from collections.abc import Sequence
from pathlib import Path

from features.datasets.clip_formats.base import ClipFormat
from features.errors import SourceError
from features.registry import find, names


def clip_format(name: str) -> ClipFormat:
    """Look up a clip feature format by name.

    Args:
        name: A registered format, such as "rtfm" or "crop-files".

    Returns:
        The format, with methods to load and write files.

    Raises:
        ConfigError: The name is unknown. The message suggests the closest one.
    """
    instance: ClipFormat = find("clip-format", name)()
    return instance


def detect(paths: Sequence[Path]) -> ClipFormat:
    """Detect the format of a video's clip feature files from their names.

    Args:
        paths: The files of one video, such as `feature.npy`, `<video>__0.npy` or `<video>_C.txt`.

    Returns:
        The first registered format that matches.

    Raises:
        SourceError: The names match no format.
    """
    formats = [clip_format(name) for name in names("clip-format")]
    match = next((candidate for candidate in formats if candidate.fits(paths)), None)
    if match is None:
        expected = ", ".join(sorted({suffix for candidate in formats for suffix in candidate.suffixes}))
        raise SourceError(
            f"{paths[0]} is not in a known clip format (suffixes: {expected}); rename it, or set its format"
        )
    return match
