"""Running out of memory is never reported as damage, and oversized frames are rejected before decoding."""

import os
import signal
import struct
import sys
import zlib
from pathlib import Path

import av
import numpy as np
import pytest

from features.errors import SourceError, Transient
from features.extract.pretrained import torch_check
from features.utils.readers.subprocess_reader import read_in_subprocess
from features.video.decoder import DecoderLimits, stop_idle_decoders
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the limit")
@pytest.mark.parametrize("step", [60, pytest.param(5, marks=pytest.mark.slow)])
def test_memory_limit_gives_the_right_frames_or_a_memory_error(tmp_path: Path, step: int) -> None:
    with av.open(str(tmp_path / "4k.mp4"), "w") as container:
        stream = container.add_stream("libx264", 25, {"preset": "ultrafast", "refs": "3"}, width=3840, height=2160)
        for _ in range(4):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.zeros((3240, 3840), np.uint8), "yuv420p")))
        container.mux(stream.encode(None))
    video, outcomes = tmp_path / "4k.mp4", set()
    index = make_index(video)
    for megabytes in [*range(70, 260, step), 1000]:
        limits = DecoderLimits(memory=megabytes << 20)
        try:
            assert make_index(video, limits) == index
            assert sum(map(len, read_blocks(video, index, Sampling(max_side=64), 4, limits=limits))) == 4
            outcomes.add("read")
        except Transient as error:
            assert "memory" in str(error).removeprefix(str(video)), megabytes
            outcomes.add("memory")
        stop_idle_decoders()
    assert outcomes == {"read", "memory"}


def killed(path: Path) -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def aborted_by_allocator(path: Path) -> None:
    os.write(2, b"OpenBLAS error: Memory allocation still failed after 10 retries, giving up.\n")
    os._exit(1)


def library_not_mapped(path: Path) -> None:
    raise ImportError("libscipy_openblas.so: failed to map segment from shared object")


@pytest.mark.parametrize("read", [killed, aborted_by_allocator])
def test_reader_killed_for_memory_does_not_blame_the_file(read: object) -> None:
    with pytest.raises(Transient, match="lack of memory") as failure:
        read_in_subprocess(read, Path(__file__))
    assert "copy it again" not in str(failure.value)


def test_library_that_cannot_be_mapped_is_not_a_missing_package() -> None:
    with pytest.raises(MemoryError):
        read_in_subprocess(library_not_mapped, Path(__file__))


def test_the_checkpoint_check_does_not_hide_a_lack_of_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(torch_check._Unpickler, "load", lambda self: bytes(1 << 62))
    with pytest.raises(MemoryError):
        torch_check.check_torch_file(Path(__file__))


def test_an_oversized_video_is_rejected_and_the_next_one_is_read(tmp_path: Path) -> None:
    (tmp_path / "huge.y4m").write_bytes(b"YUV4MPEG2 W16000 H16000 F25:1 Ip A1:1 C420jpeg\nFRAME\n")
    with pytest.raises(SourceError, match="16000x16000 pixels exceed the limit of 134 megapixels") as failure:
        make_index(tmp_path / "huge.y4m")
    assert not isinstance(failure.value, Transient)
    assert make_index(write_video(tmp_path / "next.mp4", 2)).frames == 2


@pytest.mark.parametrize("side", [12000, 16000])
def test_an_oversized_image_is_rejected(tmp_path: Path, side: int) -> None:
    chunks = [b"IHDR" + struct.pack(">IIBBBBB", side, side, 8, 2, 0, 0, 0), b"IDAT", b"IEND"]
    body = b"".join(
        struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) for chunk in chunks
    )
    (tmp_path / "001.png").write_bytes(b"\x89PNG\r\n\x1a\n" + body)
    with pytest.raises(SourceError, match="the limit of 134 megapixels"):
        make_index(tmp_path)
