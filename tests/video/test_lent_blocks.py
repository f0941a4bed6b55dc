"""A long read lends blocks of shared memory. Whatever the caller keeps must never be overwritten."""

import os
from pathlib import Path

import numpy as np
import psutil
import pytest

from features.video import reading
from features.video.decoding.buffers import LentSlots
from features.video.index import VideoIndex
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.video.numbered import numbers_of, write_video

pytestmark = pytest.mark.integration

FRAMES = 60


@pytest.fixture(scope="module")
def video(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, VideoIndex]:
    path = write_video(tmp_path_factory.mktemp("videos") / "a.mp4", FRAMES, bframes=3)
    return path, make_index(path)


@pytest.fixture(autouse=True)
def every_read_is_long(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "MIN_LENDING_BYTES", 0)


def is_lent(block: np.ndarray) -> bool:
    return not block.base.flags.owndata


@pytest.mark.parametrize("rows", [1, 7, 20, 100])
def test_a_plain_loop_copies_only_the_last_two_blocks_and_keeps_its_decoder(video: tuple, rows: int) -> None:
    make_index(video[0])
    decoders, numbers, lent = psutil.Process().children(), [], []
    for block in read_blocks(*video, Sampling(), rows):
        numbers += numbers_of([block])
        lent.append(is_lent(block))
    assert numbers == list(range(FRAMES))
    assert all(lent[:-2]) and not any(lent[-2:])
    assert psutil.Process().children() == decoders


@pytest.mark.parametrize("seed", range(4))
def test_kept_views_survive_this_read_and_the_next(video: tuple, seed: int) -> None:
    rng, kept = np.random.default_rng(seed), {}
    for number, block in enumerate(read_blocks(*video, Sampling(), 2)):
        assert numbers_of([block]) == [2 * number, 2 * number + 1]
        kept = {frame: view for frame, view in kept.items() if rng.random() < 0.6 or frame == 2 * seed + 1}
        kept[2 * number + 1] = block[1:]
        block[0] = 0
        assert numbers_of(kept.values()) == list(kept)
    assert numbers_of(read_blocks(*video, Sampling("every", every=3), 5)) == list(range(0, FRAMES, 3))
    assert numbers_of(kept.values()) == list(kept)


def test_a_slot_that_a_forked_process_inherits_is_never_reused() -> None:
    slots, ring = LentSlots(), np.zeros((2, 4), np.uint8)
    inherited = slots.lend(0, ring[0])
    if not (child := os.fork()):
        os._exit(0)
    os.waitpid(child, 0)
    later = slots.lend(1, ring[1])
    assert slots.take_back() == []
    del inherited, later
    assert slots.take_back() == [1] and len(slots) == 1
