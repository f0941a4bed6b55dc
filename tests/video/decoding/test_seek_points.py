"""Frame checksums cover whole rows of pixels and no padding, in every pixel layout."""

from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest

from features.video.decoding.probe import probe_source
from features.video.decoding.seek_points import pixel_checksum
from features.video.decoding.seeking import LAST_VIDEO, SeekError, read_spans
from features.video.index import VideoIndex
from features.video.reading import seek_plan

WIDTH = 34
ROW_BYTES = {
    "yuv420p": (34, 17, 17),
    "yuv420p10le": (68, 34, 34),
    "yuva444p": (34, 34, 34, 34),
    "gbrp12le": (68, 68, 68),
    "nv12": (34, 34),
    "p010le": (68, 68),
    "gray16le": (68,),
    "yuyv422": (68,),
    "rgb24": (102,),
    "rgb565le": (68,),
    "bgr0": (136,),
    "pal8": (34,),
}


@pytest.mark.parametrize("pixel_format", ROW_BYTES)
def test_a_checksum_ends_with_the_last_pixel_of_a_row(pixel_format: str) -> None:
    frame = av.VideoFrame(WIDTH, 8, pixel_format)
    planes = [np.frombuffer(plane, np.uint8) for plane in frame.planes]
    for plane in planes:
        plane[:] = 0
    for plane, size, line in zip(planes, ROW_BYTES[pixel_format], frame.planes, strict=False):
        before = pixel_checksum(frame)
        plane[size : line.line_size] = 1
        assert pixel_checksum(frame) == before
        plane[size - 1] = 1
        assert pixel_checksum(frame) != before


def test_a_stored_table_with_checksums_of_half_rows_still_seeks(tmp_path: Path) -> None:
    path, rng = tmp_path / "deep.mp4", np.random.default_rng(0)
    with av.open(str(path), "w") as out:
        stream = out.add_stream("libx264", rate=25, options={"g": "4", "bf": "0"})
        stream.width, stream.height, stream.pix_fmt = 64, 48, "yuv420p10le"
        for pixels in rng.integers(0, 256, (12, 48, 64, 3), np.uint8):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(pixels, format="rgb24")))
        out.mux(stream.encode())
    with av.open(str(path)) as video:
        halves = b"".join(pixel_checksum(frame, full_rows=False) for frame in video.decode(video=0))
    index = probe_source(path, lambda: None)
    assert index.seek and index.seek.checksums != halves
    unmarked = replace(index, seek=replace(index.seek, checksums=halves))
    stored = unmarked.to_json()
    del stored["seek"]["full_rows"]

    def last_frame(index: VideoIndex) -> np.ndarray:
        (frame,) = read_spans(path, [11], seek_plan(index, np.array([11]), 12), lambda: None, 1, None)
        LAST_VIDEO.close()
        return frame

    assert np.array_equal(last_frame(VideoIndex.from_json(stored)), last_frame(VideoIndex.from_json(index.to_json())))
    with pytest.raises(SeekError, match="differs from the indexed one"):
        last_frame(unmarked)
