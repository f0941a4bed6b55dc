"""The header of an H.264 stream tells whether it may have fields."""

import av
import numpy as np
import pytest

from features.video.decoding.field_coding import may_have_fields
from tests.support.field_coded import golomb, nal_unit


@pytest.mark.parametrize("suffix", [".mp4", ".ts"])
@pytest.mark.parametrize(
    ("pixels", "options", "expected"),
    [
        ("yuv420p", {"profile": "baseline"}, False),
        ("yuv420p", {}, False),
        ("yuv444p", {"x264-params": "cqm=jvt"}, False),
        ("yuv420p", {"profile": "main", "x264-params": "interlaced=1"}, True),
        ("yuv444p", {"x264-params": "fake-interlaced=1"}, True),
    ],
)
def test_it_agrees_with_the_encoders_settings(suffix, pixels, options, expected, tmp_path):
    with av.open(path := tmp_path / f"a{suffix}", "w") as file:
        stream = file.add_stream("libx264", 25, options, width=96, height=64, pix_fmt=pixels)
        for frame in [av.VideoFrame.from_ndarray(np.zeros((64, 96, 3), np.uint8)) for _ in range(25)] + [None]:
            file.mux(stream.encode(frame))
    with av.open(path) as file:
        assert may_have_fields(file.streams.video[0].codec_context.extradata) == expected


@pytest.mark.parametrize("frames_only", [0, 1])
def test_scaling_lists_and_cycles_are_skipped(frames_only):
    whole_list = "1" + golomb(*[3] * 16)
    short_list = "1" + golomb(3, 20)  # 8 + 2 - 10 ends it
    bits = f"{100:08b}{40:016b}" + golomb(0, 1, 0, 0) + "01" + whole_list + "00000" + short_list + "0"
    bits += golomb(4, 1) + "0" + golomb(5, 6, 2, 7, 8) + golomb(2) + "0" + golomb(119, 33)
    assert may_have_fields(nal_unit(0x67, f"{bits}{frames_only}{1 - frames_only}")) != frames_only


@pytest.mark.parametrize("header", [b"", b"\0\0\1\x67\x64\0"])
def test_a_missing_or_cut_header_rules_nothing_out(header):
    assert may_have_fields(header)
