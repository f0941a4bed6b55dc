"""The rate of image folders that `image-fps.txt` states: its spellings, its reach, and the caches."""

import errno
import hashlib
import os
import shutil
import time
from collections import Counter
from fractions import Fraction
from pathlib import Path

import pytest

from features.errors import SourceError, Transient
from features.video.image_folders.image_rate import RATE_FILE, inherit_rate, stated_rate
from features.video.reading import make_index, read_header
from features.video.scan import ScanCache
from features.video.scan_cache.signature import signature_of
from features.video.source import source_digest
from tests.datasets.layouts import images
from tests.video.numbered import write_video

SPELLINGS = {
    "10": ["10", " 10.0\r\n\r\n", "10 FPS", "10fps", "fps: 10", "frame_rate = 10", '"10"', "10/1,", "1.0e+01", "10 Hz"],
    "2997/100": ["29.97", "29,97", "# camera 2\n29.97  # not 30", "fps\n29.97", "29.97\xa0frames per second"],
    "30000/1001": ["30000/1001", "30000 / 1001", str(30000 / 1001)],
    "1/1000": [".001", "0,001"],
    "1000": ["1000"],
}
UNCLEAR = ["", "ten", "0", "-10", "1/0", "1001", "0.0009", "nan", "inf", "1,000", "10\n25", "1 0", "1_0", "10 s", "\0"]


@pytest.fixture
def clip(tmp_path):
    images(tmp_path / "data/test/clip", 4)
    return tmp_path / "data/test/clip"


def state(folder, rate):
    (folder / RATE_FILE).write_text(str(rate))


def add_settled(cache, path, index):
    """Cache an index so that only the signature can reveal a change."""
    cache.add(path, index, time.time_ns() + 10**10)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("rate", SPELLINGS)
def test_spellings_share_a_rate_and_its_hashes(clip, rate, encoding):
    hashes = set()
    for text in SPELLINGS[rate]:
        (clip / RATE_FILE).write_bytes(text.encode(encoding))
        assert stated_rate(clip).fps == Fraction(rate), text
        hashes.add((source_digest(clip), signature_of(clip)))
    assert len(hashes) == 1


@pytest.mark.parametrize("text", [*UNCLEAR, "1e999999999", pytest.param("10" + " " * 70_000 + "5", id="long")])
def test_an_unclear_file_is_named_and_not_skipped(clip, tmp_path, text):
    state(tmp_path, 10)
    state(clip.parent, text)
    with pytest.raises(SourceError, match=rf"^{clip.parent / RATE_FILE} .*such as 10, 29.97 or 30000/1001$"):
        source_digest(clip)


@pytest.mark.parametrize("make", [os.mkdir, os.mkfifo, lambda path: path.symlink_to("gone")])
def test_an_unreadable_file_is_not_absent(clip, make):
    make(clip.parent / RATE_FILE)
    assert signature_of(clip) is None
    with pytest.raises(SourceError, match=RATE_FILE):
        source_digest(clip)


@pytest.mark.parametrize("number", [errno.EIO, errno.EACCES, errno.ESTALE])
def test_a_failed_look_is_not_an_absent_file(clip, tmp_path, monkeypatch, number):
    cache = ScanCache(tmp_path / "cache")
    add_settled(cache, clip, make_index(clip))
    lstat = Path.lstat

    def fail(path):
        if path == tmp_path / RATE_FILE:
            raise OSError(number, os.strerror(number))
        return lstat(path)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "lstat", fail)
        assert not cache.lookup([clip]).known.any()
        with pytest.raises(Transient, match=f"cannot look for {tmp_path / RATE_FILE}"):
            source_digest(clip)
    assert cache.lookup([clip]).frames.tolist() == [4]


def test_the_nearest_file_on_the_real_path_counts(clip, tmp_path):
    state(tmp_path, 5)
    state(tmp_path / "data", 10)
    (tmp_path / "link").symlink_to(clip)
    assert stated_rate(tmp_path / "link") == (10, tmp_path / "data" / RATE_FILE)
    assert signature_of(tmp_path / "link") == signature_of(clip)


def test_a_tree_of_links_has_its_own_rate(clip, tmp_path):
    shutil.copytree(tmp_path / "data", tmp_path / "links", copy_function=os.symlink)  # as `cp -rs` does
    state(tmp_path / "links", 10)
    assert make_index(tmp_path / "links/test/clip").rate == 10
    assert make_index(clip).rate == 25


def test_frames_are_timed_by_their_numbers(clip):
    (clip / "003.tif").unlink()
    state(clip, "30000/1001")
    assert make_index(clip).seconds == (0, 1001 / 30000, 3003 / 30000)
    assert read_header(clip).fps == 30000 / 1001


def test_the_digest_is_as_documented(clip):
    lines = "".join(
        f"{file.name}\0{file.stat().st_size}\0{hashlib.sha256(file.read_bytes()).hexdigest()}\n"
        for file in sorted(clip.glob("0*.tif"))
    )
    assert source_digest(clip) == hashlib.sha256(f"folder\0{lines}".encode()).hexdigest()
    state(clip, 12.5)
    assert source_digest(clip) == hashlib.sha256(f"folder\0rate 25/2\0{lines}".encode()).hexdigest()


def test_videos_and_precomputed_files_ignore_it(tmp_path):
    paths = [write_video(tmp_path / "video.mp4", 3), tmp_path / "flow", tmp_path / "poses"]
    for name in ("flow/flow_x_00000.jpg", "poses/0001.csv"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()
    before = [(source_digest(path), signature_of(path)) for path in paths]
    state(tmp_path, "invalid")
    assert [(source_digest(path), signature_of(path)) for path in paths] == before


def test_the_cache_follows_the_file(clip, tmp_path):
    cache = ScanCache(tmp_path / "cache")
    plain = make_index(clip)
    add_settled(cache, clip, plain)
    for rate in (10, 12, 25):
        state(tmp_path, rate)
        assert cache.index(clip) is None
        assert not cache.lookup([clip]).known.any()
        add_settled(cache, clip, make_index(clip))
        assert cache.lookup([clip]).rates.tolist() == [rate]

    state(tmp_path, "ten")
    with pytest.raises(SourceError, match=RATE_FILE):
        cache.make_index(clip)
    (tmp_path / RATE_FILE).unlink()
    assert cache.index(clip) == plain
    assert not cache.unusable()


def test_an_index_is_not_cached_under_a_later_rate(clip, tmp_path):
    cache = ScanCache(tmp_path / "cache")
    for change in (lambda: state(clip, 25), lambda: state(clip, 10), (clip / RATE_FILE).unlink):
        index = make_index(clip)
        change()
        add_settled(cache, clip, index)
        assert cache.index(clip) is None


def test_a_lookup_looks_once_into_each_parent(clip, tmp_path, monkeypatch):
    cache = ScanCache(tmp_path / "cache")
    cache.make_index(clip)
    others = [shutil.copytree(clip, clip.with_name(name)) for name in "abc"]
    calls = []
    lstat = Path.lstat
    monkeypatch.setattr(Path, "lstat", lambda path: calls.append(path) or lstat(path))
    cache.lookup([clip, *others])
    assert Counter(path.parent for path in calls if path.name == RATE_FILE) == Counter(clip.parents)


def test_an_inherited_rate_follows_its_source(clip, tmp_path):
    target = tmp_path / "work/frames"
    target.mkdir(parents=True)
    inherit_rate(clip, target)
    assert not any(target.iterdir())

    state(tmp_path / "work", 5)
    inherit_rate(clip, target)
    assert stated_rate(target) is None
    written = signature_of(target / RATE_FILE)
    for rate in ("invalid", 10):
        state(clip.parent, rate)
        inherit_rate(clip, target)
    assert stated_rate(target) == (10, clip.parent / RATE_FILE)
    assert signature_of(target / RATE_FILE) == written

    shutil.copy(target / RATE_FILE, clip)
    with pytest.raises(SourceError, match="names a folder"):
        stated_rate(target)
