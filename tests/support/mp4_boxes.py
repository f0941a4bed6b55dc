"""Builds minimal MP4 headers."""

import struct
from pathlib import Path

SINCE_1904 = 3_881_292_780  # seconds to 2026-12-28 08:53:00 UTC


def mp4(path: Path, created: int, seconds: int, open_for: int = 0, version: int = 0) -> Path:
    """Write an MP4 file that has a creation time but no frames."""
    times = struct.pack(">QQIQ" if version else ">IIII", created, created + open_for, 1000, 1000 * seconds)
    header = bytes([version, 0, 0, 0]) + times + bytes(80)
    inner = struct.pack(">I4s", 8 + len(header), b"mvhd") + header
    media = struct.pack(">I4sQ", 1, b"mdat", 16 + 999) + bytes(999)
    path.write_bytes(struct.pack(">I4s", 16, b"ftyp") + b"isom\0\0\0\0" + media
                     + struct.pack(">I4s", 8 + len(inner), b"moov") + inner)  # fmt: skip
    return path
