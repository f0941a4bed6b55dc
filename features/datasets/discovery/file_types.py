"""Recognition of video files by suffix or by file signature."""

import os
import re
from pathlib import Path

COMMON_VIDEO_SUFFIXES = (
    *(".mp4", ".avi", ".mkv", ".mov", ".webm", ".m4v", ".mpg", ".mpeg", ".ts", ".mts", ".m2ts"),
    *(".wmv", ".flv", ".vob", ".3gp", ".ogv", ".mxf"),
)
VIDEO_SUFFIXES = (
    *COMMON_VIDEO_SUFFIXES,
    *(".asf", ".h264", ".264", ".h265", ".265", ".hevc", ".h263", ".mjpg", ".mjpeg", ".dav"),
)
# Non-video files, camera proxies, backups and incomplete downloads. Files of other types are sniffed.
NON_VIDEO_NAME = re.compile(
    r"\..*|.*\.(?:bmp|csv|docx?|exe|exr|flo|gif|gz|h5|hdf5|html?|ini|jpe?g|json|log|m|m4a|mat|md|mp3|npy|npz|onnx|pdf"
    r"|pickle|pkl|png|pth?|py|srt|svg|tar|tiff?|toml|tsv|txt|vtt|wav|webp|xlsx?|xml|ya?ml|zip|zst"
    r"|dng|hei[cf]|jp2|p[bgnp]m|raw|lrv|lrf|thm|bak|old|part|crdownload|tmp)|.*~",
    re.IGNORECASE | re.DOTALL,
)

SNIFF_BYTES = 4096
# File signatures of video formats. They identify a video under any name, without decoding it.
VIDEO_SIGNATURE = re.compile(
    # mp4, except for still images and audio; the first box may be a small one
    rb"....(?:moov|mdat|ftyp(?!hei|hev|mif|msf|avi|crx|M4A|M4B|M4P))|\0...(?:free|skip|wide|pnot)"
    rb"|\x1a\x45\xdf\xa3"  # Matroska, WebM
    rb"|\x30\x26\xb2\x75\x8e\x66\xcf\x11"  # ASF, WMV
    rb"|\xb7\xd8\x00\x20\x37\x49\xda\x11"  # WTV
    rb"|\x06\x0e\x2b\x34\x02\x05\x01\x01"  # MXF
    rb"|DHAV[\xf0\xf1\xfc\xfd]|DAHUA"  # Dahua: an audio, metadata or video frame; a recorder's header
    rb"|RIFF....AVI|FLV\x01|YUV4MPEG2 |DKIF|nut/multimedia container|\.RMF|\x1f\x07\x00|\x12\x00\x0a"
    rb"|OggS.*(?:theora|OVP80|BBCD\x00|\x01video)"
    # MPEG program and elementary streams; parameter sets, delimiters and slices of H.264 and HEVC
    rb"|\0{2,8}\x01(?:[\xb0\xb3\xba\xbb\xe0-\xef]|[\x06\x07\x09\x21\x25\x27\x41\x45\x47\x61\x65\x67]|[\x40-\x4e]\x01)",
    re.DOTALL,
)
# MPEG transport stream packets start with the sync byte "G" and have one of three lengths. The first may be cut.
MPEG_TS_PACKETS = re.compile(rb"G(?=(?:.{187}G){4}|(?:.{191}G){4}|(?:.{203}G){4})", re.DOTALL)


def has_video_signature(path: Path) -> bool:
    """Return whether a file starts with the signature of a supported video format; False if unreadable."""
    try:
        with path.open("rb", buffering=0) as file:
            return is_video_signature(file.read(SNIFF_BYTES))
    except OSError:
        return False


def is_video_signature(head: bytes) -> bool:
    """Return whether these leading bytes match a video signature."""
    return VIDEO_SIGNATURE.match(head) is not None or (b"\0" in head and MPEG_TS_PACKETS.search(head) is not None)


def is_video_name(name: str) -> bool:
    """Return whether a file name has a video suffix. Hidden files such as `._a.avi` do not count."""
    return name.lower().endswith(VIDEO_SUFFIXES) and not name.startswith(".")


def is_video(path: Path) -> bool:
    """Return whether a file is a video, by its suffix or, if the suffix is unknown, by its signature."""
    if is_video_name(path.name) or NON_VIDEO_NAME.fullmatch(path.name):
        return is_video_name(path.name)
    return os.path.isfile(path) and has_video_signature(path)  # noqa: PTH113 - Path.is_file may raise PermissionError


def without_suffix(file: str) -> str:
    """Strip the suffix from the name or path of a video file. `lobby.2024` has no suffix."""
    stem, dot, suffix = file.rpartition(".")
    is_suffix = (suffix.isalnum() and not suffix.isdigit()) or f".{suffix}" in VIDEO_SUFFIXES
    return stem if dot and is_suffix else file
