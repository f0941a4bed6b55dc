"""The ID that a video's path gives it."""

import os
import unicodedata

from features.datasets.discovery.file_types import without_suffix


def video_id_of(path: str, with_suffix: bool) -> str:
    """Convert a relative path to a video ID in Unicode NFC, escaping undecodable bytes."""
    name = path if with_suffix else without_suffix(path)
    # Invalid Unicode is escaped byte by byte, so that an ID can always be printed and stored.
    return (
        name if name.isascii() else unicodedata.normalize("NFC", os.fsencode(name).decode("utf-8", "backslashreplace"))
    )
