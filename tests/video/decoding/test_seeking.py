"""Seeking returns the same frames as sequential reading, whatever the container, GOP structure, rate or damage."""

import json
import logging
import random
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pytest

from features.errors import SourceError
from features.video.decoder import DecoderLimits
from features.video.index import VideoIndex
from features.video.reading import make_index, read_blocks, read_frames_at, read_window
from features.video.sampling import Sampling
from features.video.scan import ScanCache
from tests.support.marks import with_slow
from tests.support.seekable_videos import FRAMES, SEEKABLE, VIDEOS, damage, encoded
from tests.video.numbered import numbers_of

pytestmark = pytest.mark.integration

FALLBACK = "reading from the start"
Log = pytest.LogCaptureFixture


def read_all(path: Path, index: VideoIndex, sampling: Sampling | None = None) -> np.ndarray:
    return np.concatenate(list(read_blocks(path, index, sampling or Sampling(), 16)))


def assert_random_reads_match(path: Path, index: VideoIndex, rng: random.Random, reads: int, threads: int = 1) -> None:
    expected, limits = read_all(path, index), DecoderLimits(threads=threads)
    for _ in range(reads):
        start = rng.randrange(index.frames)
        stop = start + rng.randint(1, 20)
        blocks = list(read_blocks(path, index, Sampling(), 7, limits=limits, start=start, stop=stop))
        assert np.array_equal(np.concatenate(blocks), expected[start:stop]), (path.name, start, stop)
    numbers = np.sort([*rng.choices(range(index.frames), k=4), index.frames - 1])
    frames = list(read_frames_at(path, index, numbers, expected.shape[1:3], quick=False, limits=limits))
    assert np.array_equal(frames, expected[numbers]), (path.name, numbers)


def assert_damaged_copies_match(path: Path, rng: random.Random, copies: int) -> None:
    intact = path.read_bytes()
    for copy in range(copies):
        damaged = path.with_stem(f"{path.stem}_{copy}")
        damaged.write_bytes(damage(intact, rng))
        try:
            index = make_index(damaged)
        except SourceError:
            continue
        assert not (index.seekable and (index.problem or index.damaged or index.missing))
        assert_random_reads_match(damaged, index, rng, 3)


@pytest.mark.parametrize("name", VIDEOS)
def test_seeking_equals_sequential_reading(name: str, tmp_path: Path, caplog: Log) -> None:
    caplog.set_level(logging.INFO, "features")
    path, rng = VIDEOS[name](tmp_path / name), random.Random(name)
    index = make_index(path)
    for threads in (1, 3):
        assert_random_reads_match(path, index, rng, 3, threads)
    if name in SEEKABLE:
        assert index.seekable and FALLBACK not in caplog.text
    assert_damaged_copies_match(path, rng, 1)


@pytest.mark.slow
@pytest.mark.parametrize("name", VIDEOS)
def test_seeking_equals_sequential_reading_in_many_damaged_files(name: str, tmp_path: Path) -> None:
    assert_damaged_copies_match(VIDEOS[name](tmp_path / name), random.Random(f"damaged {name}"), 20)


@pytest.fixture(scope="module")
def video(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return encoded(bframes=2)(tmp_path_factory.mktemp("seeking") / "a.mp4")


@pytest.mark.parametrize("sampling", [Sampling("every", 3), Sampling("fps", fps=40), Sampling(max_side=100)])
def test_ranges_count_sampled_frames(video: Path, sampling: Sampling) -> None:
    index = make_index(video)
    parts = [
        read_blocks(video, index, sampling, 4, start=start, stop=stop) for start, stop in ((0, 9), (9, 9), (9, None))
    ]
    assert np.array_equal(np.concatenate([block for part in parts for block in part]), read_all(video, index, sampling))


def test_frames_before_the_keyframe_are_not_decoded(video: Path, tmp_path: Path) -> None:
    data, wiped = video.read_bytes(), tmp_path / "wiped.mp4"
    wiped.write_bytes(data[: len(data) // 4] + bytes(len(data) // 4) + data[len(data) // 4 * 2 :])
    assert numbers_of(read_blocks(wiped, make_index(video), Sampling(), 8, start=45)) == list(range(45, FRAMES))


@pytest.mark.parametrize("field", ["frame", "stamp", "checksums"])
def test_a_wrong_seek_point_is_detected(video: Path, field: str, caplog: Log) -> None:
    caplog.set_level(logging.INFO, "features")
    index = make_index(video)
    assert index.seek
    if field == "checksums":
        table = replace(index.seek, checksums=index.seek.checksums_of(0, 33) + index.seek.checksums_of(32, 49))
    else:
        points = [point._replace(**{field: getattr(point, field) + (point.frame == 30)}) for point in index.seek.points]
        table = replace(index.seek, points=tuple(points))
    index = replace(index, seek=table)
    assert numbers_of([read_window(video, index, np.array([12, 35, 48]), (96, 320))]) == [12, 35, 48]
    assert FALLBACK in caplog.text


def test_the_scan_cache_keeps_the_table_outside_the_index(video: Path, tmp_path: Path) -> None:
    index = ScanCache(tmp_path).make_index(video)
    cached = ScanCache(tmp_path).index(video)
    assert cached and index.seek and cached.seek == index.seek
    line = json.loads(next(tmp_path.glob("*.jsonl")).read_text().splitlines()[0])
    old = VideoIndex.from_json(line["index"])
    assert not old.seekable and numbers_of(read_blocks(video, old, Sampling(), 8, start=47)) == [47, 48, 49]


@pytest.mark.skipif(not find_spec("decord"), reason="decord has wheels for Linux on x86-64 only")
@pytest.mark.parametrize(
    "name",
    with_slow(
        ["h264.mp4", "open_gop.mp4", "b_frames.avi", "edit_list.mp4", "h264.ts"], "open_gop.mp4", "edit_list.mp4"
    ),
)
def test_decord_never_returns_a_wrong_window(name: str, tmp_path: Path, caplog: Log) -> None:
    path = VIDEOS[name](tmp_path / name)
    index = make_index(path)
    expected = read_all(path, index)
    for start in random.Random(name).sample(range(index.frames - 8), 4):
        numbers = np.arange(start, start + 8)
        window = read_window(path, index, numbers, (96, 320), reader="decord", checksum_cache=tmp_path)
        assert np.array_equal(window, expected[numbers])
    assert name != "h264.mp4" or "decord failed" not in caplog.text


def test_a_block_is_not_overwritten_while_a_view_of_it_is_kept(video: Path) -> None:
    blocks = read_blocks(video, make_index(video), Sampling(), 2)
    kept = [block[1] for number, block in enumerate(blocks) if number % 3 == 0]
    assert numbers_of([np.stack(kept)]) == list(range(1, FRAMES, 6))
