"""Images that are named by a printed float are read in the order of their times."""

import random

import pytest
from PIL import Image

from features.datasets.folder.dataset import Folder
from features.video.decoding.probe import probe_source
from features.video.image_folders import frame_names
from features.video.image_folders.frame_names import find_video_prefixes, select_frames
from features.video.scan import ScanCache
from tests.datasets import layouts


def shuffled(names):
    return random.Random(0).sample(names, len(names))


@pytest.mark.parametrize("pattern", ["{}.jpg", "cam2_{}s.png", "shot{}.jpg", "10.0.0.20_{}.jpg", "{:.15g}.jpg"])
@pytest.mark.parametrize("start", [0, 8.5, 1700000000.25])
def test_frames_at_a_constant_rate_are_in_order(pattern, start):
    for fps, count in ((4, 9), (8, 30), (12.5, 30), (25, 8), (25, 60), (30, 45)):
        names = [pattern.format(round(start + number / fps, 4)) for number in range(count)]
        listing = select_frames(shuffled(names))
        assert (listing.names, [*listing.missing], [*listing.others], [*listing.series]) == (names, [], [], [])


def test_readings_of_a_clock_are_in_order():
    for seed in range(60):
        rng = random.Random(seed)
        start = 1.7e9 + rng.random()
        step = rng.choice([0.04, 0.1, 0.3])
        digits = rng.choice([2, 3, 7])
        names = [f"{round(start + step * (number + rng.random() / 2), digits)}.jpg" for number in range(5 + seed)]
        assert select_frames(shuffled(names)).names == names


def test_tenths_of_one_second_are_no_counter():
    names = [f"{number / 10}.png" for number in range(5, 15)]
    assert select_frames(names).names == names


def test_other_images_are_still_skipped():
    names = [f"{number / 25}.png" for number in range(60)]
    others = ["cover.png", "0.2 (1).png", "0.4_mask.png", "Screenshot 10.20.30.png"]
    listing = select_frames(shuffled(names + others))
    assert listing.names == names and set(listing.others) == set(others)
    assert not find_video_prefixes(names)


@pytest.mark.parametrize("pattern", ["take1.{}.png", "1700000000.{}.png", "1.{:02}.png", "v1.5_{}.png"])
@pytest.mark.parametrize("numbers", [range(1, 25), range(1, 140, 2), range(3, 28, 3), [7, 8, 9, 11, 12]])
def test_counters_keep_their_order(pattern, numbers):
    names = [pattern.format(number) for number in numbers]
    listing = select_frames(shuffled(names))
    assert listing.names == names and not listing.moved


def test_seconds_are_not_separate_videos(tmp_path):
    layouts.files(tmp_path, *(f"a/frame{number / 25}.png" for number in range(75)))
    assert [video.id for video in Folder(tmp_path, tmp_path / ".work").videos()] == ["a"]


@pytest.mark.parametrize("times, misread", [
    ([0.12, 0.16, 0.2, 0.24, 0.28], True),
    ([0.16, 0.18, 0.2, 0.22, 0.24], True),  # as integers, frames 4 to 14 are missing
    ([0.12, 0.14, 0.16, 0.18], False),
    ([1.04, 2.2, 3.36, 4.52], False),
])  # fmt: skip
def test_only_misread_folders_lose_their_index_and_digest(tmp_path, monkeypatch, times, misread):
    folder = tmp_path / "video"
    folder.mkdir()
    for number, time in enumerate(times):
        Image.new("L", (16, 16), number).save(folder / f"{time}.png")
    with monkeypatch.context() as earlier_version:
        earlier_version.setattr(frame_names, "pad_decimals", lambda names: {})
        earlier = probe_source(folder, lambda: None)
        ScanCache(tmp_path / "sources").add(folder, earlier, moment=2**62)  # settled, so it is not hashed again

    scans = ScanCache(tmp_path / "sources")
    assert scans.lookup([folder]).known[0] != misread
    assert scans.index(folder) == (None if misread else earlier)
    assert (probe_source(folder, lambda: None).digest != earlier.digest) == misread
