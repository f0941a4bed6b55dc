"""Reading blocks of frames: sampling, agreement between readers, frame counts and bounded memory."""

import hashlib
import json
import math
import select
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import psutil
import pytest

from features.errors import SourceError
from features.video import reading
from features.video.decoder import Decoder, DecoderLimits, borrow_decoder, stop_idle_decoders
from features.video.index import VideoIndex
from features.video.reading import RING_BYTES, make_index, read_blocks, ring_shape
from features.video.sampling import Sampling, frame_size, sampled_frames
from tests.video.numbered import number_of, numbers_of, write_video

pytestmark = pytest.mark.integration

MIB = 1 << 20


@pytest.fixture(scope="module")
def video(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """60 numbered frames at 25 per second, with B-frames."""
    return write_video(tmp_path_factory.mktemp("videos") / "a.mp4", 60, bframes=3)


@pytest.fixture(scope="module")
def index(video: Path) -> VideoIndex:
    """The index of `video`."""
    return make_index(video)


@pytest.mark.parametrize("rows", [1, 7, 16, 60, 1000])
def test_only_the_last_block_is_shorter(video: Path, index: VideoIndex, rows: int) -> None:
    blocks = list(read_blocks(video, index, Sampling(), rows))
    assert [len(block) for block in blocks[:-1]] == [min(rows, 60)] * (len(blocks) - 1)
    assert numbers_of(blocks) == list(range(60))
    assert all(block.dtype == np.uint8 and block.flags.c_contiguous for block in blocks)


@pytest.mark.parametrize(
    "sampling, numbers",
    [
        (Sampling("every", every=7), range(0, 60, 7)),
        (Sampling("fps", fps=5), range(0, 60, 5)),
        (Sampling("fps", fps=50), [number // 2 for number in range(119)]),
    ],
)
def test_sampled_frames_are_returned(video: Path, index: VideoIndex, sampling: Sampling, numbers: list[int]) -> None:
    assert sampled_frames(index, sampling).tolist() == list(numbers)
    assert numbers_of(read_blocks(video, index, sampling, 8)) == list(numbers)


def test_index_from_an_older_version_may_name_another_reader(video: Path, index: VideoIndex) -> None:
    assert numbers_of(read_blocks(video, replace(index, reader="decord"), Sampling(), 16)) == list(range(60))


def test_another_decoder_gives_the_same_pixels(video: Path, index: VideoIndex) -> None:
    decord = pytest.importorskip("decord", reason="decord has packages for x86-64 alone")
    other = decord.VideoReader(str(video), num_threads=1)
    ours = np.concatenate(list(read_blocks(video, index, Sampling(), 16)))
    np.testing.assert_array_equal(ours, other.get_batch(range(len(other))).asnumpy())


@pytest.mark.parametrize("name, options", [("gray.mkv", {"codec": "ffv1", "pixels": "gray"})])
def test_gray_is_the_luma_in_all_three_channels(tmp_path: Path, name: str, options: dict) -> None:
    video = write_video(tmp_path / name, 3, **options)
    with av.open(str(video)) as container:
        luma = [frame.to_ndarray(format="gray") for frame in container.decode(video=0)]
    (block,) = read_blocks(video, make_index(video), Sampling(), 8)
    np.testing.assert_array_equal(block, np.repeat(np.stack(luma)[..., None], 3, axis=3))


@pytest.mark.shared
@pytest.mark.parametrize("clip", ["Test003.mkv", "Train001.mkv"])
def test_ped2_decodes_to_its_luma(shared: Path, clip: str) -> None:
    folder = shared / "data" / "ucsdped2"
    manifest = json.dumps(json.loads((folder / "manifest_frames.json").read_text(encoding="utf-8")))
    index = make_index(folder / "clips" / clip)
    frames = np.concatenate(list(read_blocks(folder / "clips" / clip, index, Sampling(), 32)))
    assert (frames == frames[..., :1]).all()
    assert hashlib.sha256(np.ascontiguousarray(frames[..., 0])).hexdigest() in manifest


def test_scaled_frames_map_back_by_one_scale(video: Path, index: VideoIndex) -> None:
    sampling = Sampling(max_side=160)
    height, width, scale = frame_size(index, sampling)
    assert (height, width, scale) == (48, 160, 2.0)
    (small,) = read_blocks(video, index, sampling, 100)
    (whole,) = read_blocks(video, index, Sampling(), 100)
    means = whole.reshape(60, 48, 2, 160, 2, 3).mean(axis=(2, 4))
    assert np.abs(small - means).max() <= 0.5


@pytest.mark.parametrize("stated", [55, 65])
def test_frame_count_that_differs_from_the_index_is_rejected(video: Path, index: VideoIndex, stated: int) -> None:
    wrong = replace(index, frames=stated, seconds=tuple(number / 25 for number in range(stated)))
    with pytest.raises(SourceError, match=rf"frames, but the index has {stated}"):
        list(read_blocks(video, wrong, Sampling(), 16))


def test_frame_size_that_differs_from_the_index_is_rejected(tmp_path: Path, index: VideoIndex) -> None:
    other = write_video(tmp_path / "b.mp4", 60, size=(352, 96))
    with pytest.raises(SourceError, match="frame 0 is 352x96 pixels, but the index has 320x96"):
        list(read_blocks(other, index, Sampling(), 16))


def test_decoding_continues_while_a_block_is_in_use(
    video: Path, index: VideoIndex, monkeypatch: pytest.MonkeyPatch
) -> None:
    used = []

    @contextmanager
    def recording_borrow(limits: DecoderLimits) -> Iterator[Decoder]:
        with borrow_decoder(limits) as decoder:
            used.append(decoder)
            yield decoder

    monkeypatch.setattr(reading, "borrow_decoder", recording_borrow)
    blocks = read_blocks(video, index, Sampling(), 20)
    next(blocks)
    (decoder,) = used
    # The decoder reports the next slot as filled before the next block is requested.
    assert decoder._received or select.select([decoder._process.stdout], [], [], decoder._limits.silence)[0]
    assert numbers_of(blocks) == list(range(20, 60))


def test_two_videos_can_be_read_at_once(video: Path, index: VideoIndex) -> None:
    one, other = (read_blocks(video, index, Sampling(), 8) for _ in range(2))
    for first, second in zip(one, other, strict=True):
        np.testing.assert_array_equal(first, second)


def test_relative_path_is_resolved_against_the_current_directory(
    tmp_path: Path, video: Path, index: VideoIndex, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The decoder process was started in another directory, and is reused.
    assert numbers_of(read_blocks(video, index, Sampling(), 60)) == list(range(60))
    (tmp_path / "here.mp4").write_bytes(video.read_bytes())
    monkeypatch.chdir(tmp_path)
    assert make_index(Path("here.mp4")).digest == index.digest
    assert numbers_of(read_blocks(Path("here.mp4"), index, Sampling(), 60)) == list(range(60))


@pytest.mark.parametrize("rows, size", [(16, (240, 360)), (64, (1080, 1920)), (4, (2160, 3840)), (1, (4320, 7680))])
def test_ring_buffer_size_is_bounded(rows: int, size: tuple[int, int]) -> None:
    ring = ring_shape(rows, *size)
    assert ring[0] >= 2
    assert math.prod(ring) <= max(RING_BYTES, 2 * size[0] * size[1] * 3)


def long_video(path: Path, frames: int) -> Path:
    """Write a long video quickly by repeating the packets of a short one."""
    short = write_video(path.with_name("piece.mp4"), 250, size=(320, 96), gop=50)
    with av.open(str(short)) as old, av.open(str(path), "w") as new:
        stream = new.add_stream_from_template(old.streams.video[0])
        packets = [(bytes(packet), packet.is_keyframe) for packet in old.demux(video=0) if packet.size]
        step = round(1 / 25 / old.streams.video[0].time_base)
        for number in range(frames):
            packet = av.Packet(packets[number % 250][0])
            packet.is_keyframe = packets[number % 250][1]
            packet.pts = packet.dts = number * step
            packet.time_base = old.streams.video[0].time_base
            packet.stream = stream
            new.mux(packet)
    return path


@pytest.mark.parametrize("frames", [3000, pytest.param(100_000, marks=pytest.mark.slow)])
def test_memory_is_bounded_on_a_video_of_any_length(tmp_path: Path, frames: int) -> None:
    stop_idle_decoders()
    video = long_video(tmp_path / "long.mp4", frames)
    index = make_index(video)
    assert index.frames == frames
    this = psutil.Process()
    before, seen, children, parent = this.memory_info().rss, 0, 0, 0
    for block in read_blocks(video, index, Sampling(), 32):
        assert number_of(block[0]) == seen % 250
        seen += len(block)
        parent = max(parent, this.memory_info().rss - before)
        children = max(children, *(child.memory_info().rss for child in this.children()))
    assert seen == frames
    assert parent < 60 * MIB
    assert children < 350 * MIB
