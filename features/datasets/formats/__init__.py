"""Pose file formats, one module each. They are read into and written from `People`."""

from pathlib import Path

from features.datasets.formats.base import CONVERT_ADVICE, PoseFormat
from features.datasets.formats.json_files import read_head
from features.errors import SourceError
from features.registry import find, names
from features.utils.readers.safe_read import reading


def pose_format(name: str) -> PoseFormat:
    """Look up a pose format by name.

    Args:
        name: A registered format, such as "coco" or "alphapose".

    Returns:
        The format, with methods to load and write files.

    Raises:
        ConfigError: The name is unknown. The message suggests the closest one.
    """
    instance: PoseFormat = find("format", name)()
    return instance


def detect(path: Path) -> PoseFormat:
    """Detect the format of a pose file from its first few thousand characters.

    Args:
        path: A pose file, or a folder of trajectories.

    Returns:
        The first registered format that matches.

    Raises:
        SourceError: The file is missing or empty, or matches no format.
    """
    if not path.exists():
        raise SourceError(f"{path}: no such file or folder; check the path")
    formats = [pose_format(name) for name in names("format")]
    with reading(path, "pose file"):
        if path.is_file() and not read_head(path).strip():
            raise SourceError(f"{path} is empty; download it again (a video without people is {{}} or [])")
        match = next((candidate for candidate in formats if candidate.fits(path)), None)
    if match is None:
        expected = ", ".join(candidate.name for candidate in formats)
        raise SourceError(f"{path} is not in a known pose format ({expected}); {CONVERT_ADVICE}")
    return match
