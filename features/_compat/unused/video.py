"""Released functions that read a source's header."""

from pathlib import Path

from features.video._decoding.probe import _probe_files
from features.video._image_folders import image_rate as _image_rate
from features.video.decoder import DecoderLimits, borrow_decoder
from features.video.header import VideoHeader
from features.video.reading import DEFAULT_LIMITS


def probe_header(path: Path) -> VideoHeader:
    """Read the header of a video, or the first image of a folder. Raises SourceError if it is neither."""
    return _image_rate.with_stated_rate(_probe_files(path), path)


def probe_stated_shape(path: Path) -> tuple[int, int, int]:
    """Return (frames, height, width) from a source's header, without decoding. The values may be wrong.

    Raises SourceError if it is neither a video nor a folder of images.
    """
    return probe_header(path)[:3]


def read_stated_shape(path: Path, limits: DecoderLimits = DEFAULT_LIMITS) -> tuple[int, int, int]:
    """Return (frames, height, width) from a source's header, without decoding. The values may be wrong.

    Raises the same errors as `make_index`.
    """
    with borrow_decoder(limits) as decoder:
        return decoder.stated(str(path.absolute()))
