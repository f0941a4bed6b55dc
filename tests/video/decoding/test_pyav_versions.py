"""Every admitted version of PyAV decodes the same pixels, since no key covers it, and passes our errors on."""

import platform
from zlib import crc32

import av
import pytest

from features.video.decoding.probe import probe_source
from features.video.decoding.readers import read_pyav
from tests.support.paths import GOLDEN_DIR

# Recorded with PyAV 18.1.
CHECKSUMS = {
    "bad_packet.mp4": 1564901361,
    "bframes.avi": 1667440464,
    "clip.avi": 1648399376,
    "joined.ts": 1607789447,
    "rot90.mp4": 798713887,
    "vfr.mkv": 1004643706,
}


@pytest.mark.skipif(platform.machine() != "x86_64", reason="recorded with libswscale's code for x86-64")
@pytest.mark.parametrize("name", CHECKSUMS)
def test_frames_equal_the_recorded_ones(name):
    path = GOLDEN_DIR / "cases/videos" / name
    count = probe_source(path, lambda: None).frames
    checksums = [crc32(frame.tobytes()) for frame in read_pyav(path, range(count), count, False, lambda: None, 1)]
    assert crc32(repr(checksums).encode()) == CHECKSUMS[name]


def test_freeing_a_frame_keeps_a_pending_exception():
    """`list` frees its items while the error is pending. In 19.2, a frame's `opaque` turns that into a SystemError."""

    def frames():
        frame = av.VideoFrame(16, 16, "gray")
        frame.opaque = "packet"
        yield frame
        del frame
        raise LookupError

    with pytest.raises(LookupError):
        list(frames())
