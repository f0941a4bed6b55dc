"""A video whose frame size or rotation changes is read whole, at the size of its first frame."""

import io
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest

from features.video.confirmation import make_provisional_index
from features.video.decoder import DecoderLimits
from features.video.index import corrected_digest, describe_defects
from features.video.raw_streams.readings import possible_digests, reading_with_digest
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from features.video.scan import ScanCache
from features.video.scan_cache import scan_log
from features.video.source import source_digest
from tests.video.numbered import numbered

pytestmark = pytest.mark.integration

SIZES = [(64, 48), (128, 72), (32, 32)]  # width, height
PART = 12  # frames of each size
CODECS = {"h264.ts": "libx264", "h264.mkv": "libx264", "h265.ts": "libx265", "vp8.webm": "vp8", "jpeg.avi": "mjpeg"}


def write_parts(path, codec="libx264", sizes=SIZES, gop=6):
    """Encode each size anew into one stream, as a browser does."""
    pixels = "yuvj420p" if codec == "mjpeg" else "yuv420p"
    with av.open(str(path), "w") as container:
        stream = container.add_mux_stream(av.Codec(codec, "w").canonical_name, 25, width=64, height=48)
        for part, (width, height) in enumerate(sizes):
            encoder = av.CodecContext.create(codec, "w")
            encoder.width, encoder.height = width, height
            encoder.pix_fmt = pixels
            encoder.time_base = Fraction(1, 25)
            encoder.gop_size = gop
            encoder.options = {"sc_threshold": "0"}
            encoder.max_b_frames = 0
            packets = []
            for number in range(part * PART, (part + 1) * PART):
                frame = av.VideoFrame.from_ndarray(numbered(number, width, height), "rgb24")
                frame.pts = number
                packets += encoder.encode(frame)
            for packet in [*packets, *encoder.encode()]:
                packet.stream = stream
                container.mux(packet)
    return path


def scaled_by_pyav(path):
    with av.open(str(path)) as container:
        options = {"width": 64, "height": 48, "format": "rgb24", "interpolation": "BICUBIC"}
        return np.stack([frame.to_ndarray(**options) for frame in container.decode(video=0)])


def read(path, index, **options):
    return np.concatenate(list(read_blocks(path, index, Sampling(), 8, **options)))


@pytest.mark.parametrize("name", CODECS)
def test_later_frames_are_scaled_to_the_first_size(tmp_path, name):
    path = write_parts(tmp_path / name, CODECS[name])
    index, expected = make_index(path), scaled_by_pyav(path)
    assert (index.frames, index.height, index.width, describe_defects(index)) == (3 * PART, 48, 64, "")
    assert index.seekable

    for threads in (1, 2):
        np.testing.assert_array_equal(read(path, index, limits=DecoderLimits(threads=threads)), expected)
    for start, stop in [(26, 36), (2, 5), (9, 15), (13, 26)]:
        np.testing.assert_array_equal(read(path, index, start=start, stop=stop), expected[start:stop])


def test_decord_gives_the_same_frames(tmp_path):
    pytest.importorskip("decord")
    path = write_parts(tmp_path / "a.mkv")
    for start in (0, 14):
        frames = read(path, make_index(path), reader="decord", start=start)
        np.testing.assert_array_equal(frames, scaled_by_pyav(path)[start:])


@pytest.mark.parametrize("name", ["h264.ts", "h264.mkv", "h265.ts"])
def test_packets_index_only_a_video_of_one_size(tmp_path, name):
    assert make_provisional_index(write_parts(tmp_path / name, CODECS[name]), tmp_path) is None
    path = write_parts(tmp_path / f"same-{name}", CODECS[name], SIZES[:1] * 2)
    assert make_provisional_index(path, tmp_path).digest == source_digest(path)


def test_a_turned_camera_stays_upright(tmp_path):
    """The second part is the first with a tag that turns it by 90 degrees, and the third has no tag again."""
    plain = write_parts(tmp_path / "plain.ts", sizes=SIZES[:1], gop=PART)
    data = io.BytesIO()
    for filters in ("null", "h264_metadata=display_orientation=insert:rotate=90", "null"):
        with av.open(str(plain)) as container:
            tagger = av.BitStreamFilterContext(filters, container.streams.video[0])
            data.writelines(bytes(tagged) for packet in container.demux(video=0) for tagged in tagger.filter(packet))
    path = tmp_path / "turned.h264"
    path.write_bytes(data.getvalue())

    with av.open(str(plain)) as container:
        options = {"width": 48, "height": 64, "format": "rgb24", "interpolation": "BICUBIC"}
        turned = [np.rot90(frame.to_ndarray(**options)) for frame in container.decode(video=0)]
    expected = np.concatenate([scaled_by_pyav(plain), turned, scaled_by_pyav(plain)])
    np.testing.assert_array_equal(read(path, make_index(path)), expected)
    np.testing.assert_array_equal(read(path, make_index(path), start=15), expected[15:])


def test_an_index_that_ends_at_the_change_is_replaced(tmp_path, monkeypatch):
    monkeypatch.setattr(scan_log, "COMPACT_BYTES", 0)
    path = write_parts(tmp_path / "a.mkv")
    content = source_digest(path)
    former = replace(
        make_index(write_parts(tmp_path / "start.mkv", sizes=SIZES[:1])),
        digest=content,
        problem=f"frame {PART} differs in size or orientation from the previous frames",
    )
    ScanCache(tmp_path / "sources").add(path, former)

    for _ in ("from the lines", "from the snapshot"):
        cache = ScanCache(tmp_path / "sources")
        assert not cache.lookup([path]).known[0] and cache.index(path) is None
    assert cache.make_index(path).digest in possible_digests(content) - {content, corrected_digest(content)}
    assert cache.lookup([path]).frames.tolist() == [3 * PART]

    # What a run stored under the former digest still finds its frames.
    stored = reading_with_digest(path, cache.index(path), content)
    assert stored == former
    np.testing.assert_array_equal(read(path, stored), scaled_by_pyav(path)[:PART])
