"""Cheap signs that a file may be a raw stream. Only the decoder knows for certain."""

import re
from pathlib import Path

H26X_SUFFIXES = (".h264", ".264", ".h265", ".265", ".hevc")
# Raw MJPEG is a series of images, which a camera's HTTP stream puts into MIME parts.
MJPEG_SUFFIXES = (".mjpg", ".mjpeg")
# How H.264, H.265 and AV1 begin. MJPEG is read only under its suffixes.
RAW_SIGNATURE = re.compile(rb"\0{2,8}\x01|\x12\x00\x0a")
SIGNATURE_BYTES = 16


def has_raw_signature(path: Path) -> bool:
    """Return whether a file begins like a raw stream; False if it is unreadable."""
    try:
        if not path.is_file():  # opening a pipe would block
            return False
        with path.open("rb", buffering=0) as file:
            return RAW_SIGNATURE.match(file.read(SIGNATURE_BYTES)) is not None
    except OSError:
        return False
