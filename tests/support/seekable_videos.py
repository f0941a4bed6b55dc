"""Small videos in many containers, GOP structures and frame rates, and random damage for them."""

import random
from collections.abc import Callable
from itertools import accumulate
from pathlib import Path

from tests.video.numbered import copy_stream, write_video

FRAMES = 50
Writer = Callable[[Path], Path]


def encoded(codec: str = "libx264", params: str = "", **settings: object) -> Writer:
    options = {
        "libx264": {"preset": "veryfast", "x264-params": f"scenecut=0:b-adapt=0:{params}"},
        "libx265": {"preset": "ultrafast", "x265-params": f"log-level=none:pools=none:keyint=10:{params}"},
        "libvpx-vp9": {"deadline": "realtime", "cpu-used": "8"},
    }.get(codec)
    return lambda path: write_video(path, FRAMES, codec, options=options, **settings)  # type: ignore[arg-type]


def remuxed(write: Writer, **settings: float) -> Writer:
    return lambda path: copy_stream(write(path.with_stem("whole")), path, **settings)  # type: ignore[arg-type]


def joined(first: Writer, second: Writer) -> Writer:
    def write(path: Path) -> Path:
        path.write_bytes(first(path.with_stem("one")).read_bytes() + second(path.with_stem("two")).read_bytes())
        return path

    return write


VARIABLE_RATE = list(accumulate(random.Random(0).choices([20, 40, 40, 130], k=FRAMES)))
OPEN_GOP = encoded(params="open-gop=1", bframes=3)
SEEKABLE = {
    "h264.mp4": encoded(bframes=2),
    "h264.mkv": encoded(bframes=2),
    "h264.ts": encoded(bframes=2),
    "h264.flv": encoded(),
    "b_frames.avi": encoded(bframes=2),
    "open_gop.mp4": OPEN_GOP,
    "open_gop.ts": OPEN_GOP,
    "variable_rate.mp4": encoded(bframes=2, stamps=VARIABLE_RATE),
    "variable_rate.mkv": encoded(stamps=VARIABLE_RATE),
    "rotated.mov": encoded(rotation=90),
    "ten_bits.mp4": encoded(pixels="yuv420p10le"),
    "intra_refresh.mp4": encoded(params="intra-refresh=1"),
    "edit_list.mp4": remuxed(encoded(bframes=2), shift_seconds=-0.2),
    "cut_start.ts": remuxed(encoded(), first_packet=4),
    "h265_open_gop.mp4": encoded("libx265", "open-gop=1:bframes=3", bframes=3),
    "h265.ts": encoded("libx265", "open-gop=0"),
    "vp9.webm": encoded("libvpx-vp9"),
    "mpeg4.avi": encoded("mpeg4", bframes=2),
    "mjpeg.avi": encoded("mjpeg", pixels="yuvj420p"),
    "wmv2.wmv": encoded("wmv2"),
}
OTHERS = {
    "mpeg2.mpg": encoded("mpeg2video", bframes=2),
    "raw.h264": encoded(bframes=2),
    "restarted_clock.ts": joined(encoded(), encoded(params="cabac=0")),
}
VIDEOS = SEEKABLE | OTHERS


def damage(data: bytes, rng: random.Random) -> bytes:
    """Flip a bit, zero some bytes, drop some transport packets' worth of bytes, or truncate."""
    at = rng.randrange(len(data) // 8, len(data) - 1)
    aligned = at - at % 188
    return rng.choice(
        [
            data[:at] + bytes([data[at] ^ 1 << rng.randrange(8)]) + data[at + 1 :],
            data[:at] + bytes(40) + data[at + 40 :],
            data[:aligned] + data[aligned + 376 :],
            data[:at],
        ]
    )
