"""A source is hashed and decoded once, and again only when it may have changed."""

import hashlib
import json
import os
import shutil
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.errors import SourceError
from features.video.index import VideoIndex
from features.video.reading import make_index
from features.video.scan import ScanCache
from features.video.scan_cache import scan_log
from features.video.scan_cache import signature as video_signature
from features.video.scan_cache.signature import signature_of
from features.video.source import source_digest
from tests.video.numbered import numbered, write_video

LATER = 10_000_000_000
SECONDS = tuple(number / 25 for number in range(300))
INDEX = VideoIndex("ab" * 32, "pyav", 300, 240, 320, 0, SECONDS, (0, 12), time_base=(1, 25))


@pytest.fixture
def video(tmp_path: Path) -> Path:
    """A small video."""
    return write_video(tmp_path / "videos.mp4", 5)


def sources(folder: Path, count: int) -> list[Path]:
    """Write dummy source files that are never decoded."""
    paths = [folder / f"{number}.mp4" for number in range(count)]
    for path in paths:
        path.write_bytes(path.name.encode())
    return paths


def add_index(cache: ScanCache, path: Path, **changes: object) -> VideoIndex:
    """Add an index for a file, timestamped a few seconds in the future."""
    index = replace(INDEX, digest=source_digest(path), **changes)
    cache.add(path, index, time.time_ns() + LATER)
    return index


def test_index_is_available_to_the_next_process(tmp_path: Path, video: Path) -> None:
    index = ScanCache(tmp_path / "sources").make_index(video)
    cache = ScanCache(tmp_path / "sources")
    scan = cache.lookup([video, tmp_path / "missing.mp4"])
    assert scan.known.tolist() == [True, False]
    assert list(scan.digests) == [source_digest(video), ""]
    assert (scan.frames.tolist(), scan.heights.tolist(), scan.widths.tolist()) == ([5, 0], [96, 0], [320, 0])
    assert cache.index(video) == index
    assert cache.index(tmp_path / "missing.mp4") is None


def test_index_is_immediately_available_to_its_own_process(tmp_path: Path, video: Path) -> None:
    cache = ScanCache(tmp_path / "sources")
    assert cache.index(video) is None
    assert cache.make_index(video) == cache.index(video)
    assert cache.lookup([video]).known.all()


def test_undecodable_source_is_cached_with_its_reason(tmp_path: Path) -> None:
    broken = tmp_path / "broken.mp4"
    broken.write_bytes(b"no video")
    cache = ScanCache(tmp_path / "sources")
    with pytest.raises(SourceError, match="not a video") as error:
        cache.make_index(broken)
    for each in (cache, ScanCache(tmp_path / "sources")):
        scan = each.lookup([broken])
        assert (scan.known.tolist(), list(scan.digests)) == ([True], [source_digest(broken)])
        assert list(scan.problems) == [str(error.value)] == [each.problem(broken)]
        assert each.unusable() == {source_digest(broken)}
        assert each.index(broken) is None


def test_a_later_success_replaces_a_failure(tmp_path: Path) -> None:
    (path,) = sources(tmp_path, 1)
    cache = ScanCache(tmp_path / "sources")
    cache.add_problem(path, "the decoder died", time.time_ns() + LATER)
    index = add_index(ScanCache(tmp_path / "sources"), path)
    fresh = ScanCache(tmp_path / "sources")
    assert (fresh.problem(path), fresh.index(path)) == ("", index)


def test_source_that_was_usable_at_any_path_is_not_unusable(tmp_path: Path, video: Path) -> None:
    cache = ScanCache(tmp_path / "sources")
    assert cache.unusable() == set()
    cache.add_problem(video, "the disk was gone")
    cache.make_index(Path(shutil.copy(video, tmp_path / "copy.mp4")))
    assert cache.unusable() == set()


def test_missing_source_is_not_cached(tmp_path: Path) -> None:
    cache = ScanCache(tmp_path / "sources")
    with pytest.raises(SourceError, match="no such file"):
        cache.make_index(tmp_path / "missing.mp4")
    assert not cache.lookup([tmp_path / "missing.mp4"]).known.any()


@pytest.mark.parametrize("change", ["bytes", "touch", "replace", "move"])
def test_file_metadata_change_invalidates_the_entry(tmp_path: Path, change: str) -> None:
    (path,) = sources(tmp_path, 1)
    cache = ScanCache(tmp_path / "sources")
    add_index(cache, path)
    assert cache.lookup([path]).known.all()
    if change == "bytes":
        path.write_bytes(b"another")
    elif change == "touch":
        os.utime(path, ns=(1, 1))
    elif change == "replace":
        data = path.read_bytes()
        path.unlink()
        path.write_bytes(data)
    else:
        path = path.rename(tmp_path / "elsewhere.mp4")
    assert not cache.lookup([path]).known.any()


def test_content_change_invalidates_the_index(tmp_path: Path) -> None:
    (path,) = sources(tmp_path, 1)
    add_index(ScanCache(tmp_path / "sources"), path)
    path.write_bytes(b"another")
    assert ScanCache(tmp_path / "sources").index(path) is None


def test_cached_content_at_a_new_path_is_hashed_but_not_decoded(tmp_path: Path) -> None:
    (path,) = sources(tmp_path, 1)
    index = add_index(ScanCache(tmp_path / "sources"), path)
    other = path.rename(tmp_path / "elsewhere.mp4")
    other.chmod(0o640)
    cache = ScanCache(tmp_path / "sources")
    assert cache.index(other) == index
    assert cache.lookup([other]).known.all()


def test_change_inside_an_image_folder_invalidates_the_entry(tmp_path: Path) -> None:
    folder = tmp_path / "clip"
    folder.mkdir()
    for number in range(3):
        Image.fromarray(numbered(number)).save(folder / f"{number}.png")
    cache = ScanCache(tmp_path / "sources")
    cache.make_index(folder)
    (folder / "Thumbs.db").write_bytes(b"litter")
    assert cache.lookup([folder]).known.all()
    Image.fromarray(numbered(9)).save(folder / "1.png")
    assert not cache.lookup([folder]).known.any()


def test_recently_modified_file_is_rehashed_and_then_trusted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (path,) = sources(tmp_path, 1)
    ScanCache(tmp_path / "sources").add(path, replace(INDEX, digest=source_digest(path)))
    hashed = count_hashes(monkeypatch)
    assert ScanCache(tmp_path / "sources").lookup([path]).known.all()
    assert len(hashed) == 1
    now = time.time_ns()
    monkeypatch.setattr(time, "time_ns", lambda: now + LATER)
    for _ in range(2):
        assert ScanCache(tmp_path / "sources").lookup([path]).known.all()
        assert ScanCache(tmp_path / "sources").index(path) is not None
    assert len(hashed) == 2


def test_recently_modified_file_with_different_bytes_is_unknown(tmp_path: Path) -> None:
    (path,) = sources(tmp_path, 1)
    ScanCache(tmp_path / "sources").add(path, replace(INDEX, digest="cd" * 32))
    assert not ScanCache(tmp_path / "sources").lookup([path]).known.any()
    assert ScanCache(tmp_path / "sources").index(path) is None


def test_recheck_rehashes_a_fraction_of_the_sources(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    paths = sources(tmp_path, 50)
    cache = ScanCache(tmp_path / "sources")
    for path in paths:
        add_index(cache, path)
    cache.add(paths[0], replace(INDEX, digest="cd" * 32), time.time_ns() + LATER)
    hashed = count_hashes(monkeypatch)
    assert cache.lookup(paths).known.all()
    assert hashed == []
    assert cache.lookup(paths, recheck=0.1).known.sum() >= 49
    assert len(hashed) == 5
    assert cache.lookup(paths, recheck=1.0).known.tolist() == [False] + [True] * 49


def count_hashes(monkeypatch: pytest.MonkeyPatch) -> list[Path]:
    """Return a list that records every source hashed from now on."""
    hashed: list[Path] = []

    def counted(path: Path) -> str:
        hashed.append(path)
        return source_digest(path)

    monkeypatch.setattr("features.video.scan.source_digest", counted)
    return hashed


def test_truncated_and_malformed_lines_are_skipped(tmp_path: Path) -> None:
    one, other = sources(tmp_path, 2)
    cache = ScanCache(tmp_path / "sources")
    add_index(cache, one)
    add_index(cache, other)
    (segment,) = (tmp_path / "sources").glob("*.jsonl")
    segment.write_bytes(b"\xff{]\n[]\n7\n" + segment.read_bytes()[:-20])
    segment.with_name("other.jsonl").symlink_to(tmp_path / "gone")
    assert ScanCache(tmp_path / "sources").lookup([one, other]).known.tolist() == [True, False]


@pytest.mark.parametrize(
    "harm", ["none", "snapshot cut", "snapshot gone", "line after it", "segment gone", "half a copy"]
)
def test_snapshot_is_derived_from_the_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, harm: str) -> None:
    monkeypatch.setattr(scan_log, "COMPACT_BYTES", 1000)
    paths = sources(tmp_path, 20)
    folder = tmp_path / "sources"
    for part in (paths[:10], paths[10:]):
        cache = ScanCache(folder)
        for path in part:
            add_index(cache, path, frames=int(path.stem) + 1)
    known = ScanCache(folder).lookup(paths)
    snapshot = folder / "snapshot.npz"
    assert snapshot.exists() and known.known.all()
    if harm == "snapshot cut":
        snapshot.write_bytes(snapshot.read_bytes()[:500])
    elif harm == "snapshot gone":
        snapshot.unlink()
    elif harm == "line after it":
        add_index(ScanCache(folder), paths[3], frames=77)
    elif harm == "segment gone":
        min(folder.glob("*.jsonl")).unlink()
    elif harm == "half a copy":  # with timestamps preserved, as by `rsync -a`, but interrupted within a segment
        folder = Path(shutil.copytree(folder, tmp_path / "copy"))
        segment = min(folder.glob("*.jsonl"))
        times = segment.stat()
        segment.write_bytes(b"".join(segment.read_bytes().splitlines(keepends=True)[:5]) + b'{"signature": "')
        os.utime(segment, ns=(times.st_atime_ns, times.st_mtime_ns))
    scan = ScanCache(folder).lookup(paths)
    expected = np.arange(1, 21)
    if harm == "line after it":
        expected[3] = 77
    assert scan.known.sum() == {"segment gone": 10, "half a copy": 15}.get(harm, 20)
    np.testing.assert_array_equal(scan.frames[scan.known], expected[scan.known])


def test_source_that_changes_while_being_read_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (path,) = sources(tmp_path, 1)

    def slow(path: Path, limits: object) -> VideoIndex:
        path.write_bytes(b"still being copied")
        return INDEX

    monkeypatch.setattr("features.video.scan.make_index", slow)
    cache = ScanCache(tmp_path / "sources")
    with pytest.raises(SourceError, match="changed while it was being read"):
        cache.make_index(path)
    assert not cache.lookup([path]).known.any()


def test_slow_file_server_is_queried_concurrently(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    paths = [*sources(tmp_path, 300), tmp_path / "gone"]
    signatures, exists = video_signature.signatures_of(paths)
    monkeypatch.setattr(video_signature, "SLOW_SECONDS", 0.0)
    again = video_signature.signatures_of(paths)
    np.testing.assert_array_equal(again[0], signatures)
    assert again[1].tolist() == exists.tolist() == [True] * 300 + [False]


def test_lookup_of_an_empty_list(tmp_path: Path) -> None:
    assert list(ScanCache(tmp_path / "sources").lookup([]).digests) == []


def legacy_signature(path: Path) -> str:
    """Return a file's signature as versions up to 968d828 computed it, including the device number."""
    stat = path.stat()
    fields = f"{path}\0{stat.st_size} {stat.st_mtime_ns} {stat.st_ctime_ns} {stat.st_ino} {stat.st_dev}"
    return hashlib.blake2b(fields.encode(), digest_size=16).hexdigest()


def test_sources_scanned_by_an_older_version_are_not_read_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    paths = sources(tmp_path, 3)
    for path in paths[:2]:
        add_index(ScanCache(tmp_path / "sources"), path)
    for segment in (tmp_path / "sources").glob("*.jsonl"):
        line = json.loads(segment.read_text())
        (path,) = (path for path in paths if source_digest(path) == line["digest"])
        segment.write_text(json.dumps({**line, "signature": legacy_signature(path)}) + "\n")
    monkeypatch.setattr("features.video.scan.source_digest", fail_if_read)
    cache = ScanCache(tmp_path / "sources")
    assert cache.index(paths[0]) is not None
    assert cache.lookup(paths).known.tolist() == [True, True, False]
    # From then on the current signature identifies it, even if the device number changes.
    monkeypatch.setattr(video_signature, "_hash", partial(without_device, video_signature._hash))
    assert ScanCache(tmp_path / "sources").lookup(paths).known.tolist() == [True, True, False]


def fail_if_read(path: Path) -> str:
    raise AssertionError(f"{path} was read")


def without_device(signed: Callable[..., bytes], name: str, stat: os.stat_result, edition: str) -> bytes:
    return bytes(16) if edition else signed(name, stat, edition)


CASES = Path(__file__).parents[2] / "golden" / "cases" / "videos"


def add_legacy_entry(folder: Path, path: Path, **wrong: object) -> None:
    """Add a line to the scan cache as version 3f63f9d wrote it, including its errors."""
    index = replace(make_index(path), digest=source_digest(path), correction="", mirrored=False).to_json()
    signature = signature_of(path, "release")
    assert signature is not None
    line = {"signature": signature.value.hex(), "digest": index["digest"], "time": 1.0, "settled": True}
    folder.mkdir(exist_ok=True)
    with (folder / "release-1-0.jsonl").open("a") as file:
        file.write(json.dumps({**line, "index": {**index, **wrong}}) + "\n")


def test_only_sources_an_older_version_may_have_misread_are_read_again(tmp_path: Path) -> None:
    names = ["plain.mp4", "rot90.mp4", "vfr.mkv", "bframes.avi", "mirror.mp4", "preview_first.mp4", "preview_first.mkv"]
    paths = [Path(shutil.copy(CASES / name, tmp_path)) for name in names]
    for path in paths:
        clock = "frame rate" if path.suffix == ".avi" else "timestamps"
        add_legacy_entry(tmp_path / "sources", path, clock=clock, rotation=0)
    cache = ScanCache(tmp_path / "sources")
    assert cache.lookup(paths).known.tolist() == [True] * 3 + [False] * 4
    for path in paths[3:]:
        assert cache.former(path) and cache.index(path) is None
        assert cache.make_index(path).correction
    scan = ScanCache(tmp_path / "sources").lookup(paths)
    assert scan.known.all() and scan.rates.tolist() == [25, 25, 0, 25, 25, 25, 25]


@pytest.mark.parametrize("types, known", [(["png"], True), (["png", "jpg"], False)])
def test_older_folder_entry_is_valid_only_if_all_images_are_frames(
    tmp_path: Path, types: list[str], known: bool
) -> None:
    folder = tmp_path / "clip"
    folder.mkdir()
    for number in range(3):
        for suffix in types:
            Image.fromarray(numbered(number)).save(folder / f"{number}.{suffix}")
    add_legacy_entry(tmp_path / "sources", folder, frames=3 * len(types))
    assert ScanCache(tmp_path / "sources").lookup([folder]).known.tolist() == [known]


@pytest.mark.parametrize("settled", [True, False])
def test_entry_for_an_unnormalised_path_is_adopted(tmp_path: Path, settled: bool) -> None:
    (path,) = sources(tmp_path, 1)
    (tmp_path / "sources").mkdir()
    spelled = tmp_path / "sources" / ".." / path.relative_to(tmp_path)
    signature = signature_of(spelled, "spelled")
    assert signature is not None and signature != signature_of(spelled) == signature_of(path, "spelled")
    line = {"signature": signature.value.hex(), "digest": source_digest(path), "time": 1.0, "settled": settled}
    (tmp_path / "sources/earlier.jsonl").write_text(json.dumps(line) + "\n")
    cache = ScanCache(tmp_path / "sources")
    assert cache.digest(spelled) == cache.lookup([spelled]).digests[0] == line["digest"]
    assert cache.lookup([path]).known[0] or not settled


def test_single_and_batched_signatures_agree(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a/b").mkdir(parents=True)
    (tmp_path / "a/b/1.png").write_bytes(b"image")
    (tmp_path / "link").symlink_to("a/b")
    (tmp_path / "loop").symlink_to("loop")
    monkeypatch.chdir(tmp_path / "a/b")
    paths = [*map(Path, (".", "../b", "../../link", "../../link/../b")), tmp_path / "link"]
    signature = signature_of(tmp_path / "a/b")
    assert signature is not None and {signature_of(path) for path in paths} == {signature}
    signatures, exists = video_signature.signatures_of([*paths, tmp_path / "loop", tmp_path / "loop/x"])
    assert (signatures[:-2] == video_signature.unpack_signatures(signature.value)).all() and not exists[-2:].any()


def test_lookup_by_digest_tells_apart_digests_with_one_prefix_and_follows_a_refresh(tmp_path: Path) -> None:
    cache, paths = ScanCache(tmp_path / "sources"), sources(tmp_path, 3)
    digests = [f"{'ff' * 31}{number:02x}" for number in (2, 0, 1)]
    for count, (path, digest) in enumerate(zip(paths, digests, strict=True), 1):
        assert cache.index_by_digest(digest) is None
        cache.add(path, replace(INDEX, digest=digest, width=count), time.time_ns() + LATER)
        cache.lookup(paths)
        assert [cache.index_by_digest(each).width for each in digests[:count]] == [1, 2, 3][:count]


def test_the_signature_of_an_absolute_path_needs_no_working_folder(tmp_path, monkeypatch):
    (tmp_path / "a.mp4").write_bytes(b"video")
    monkeypatch.chdir(tmp_path)
    expected = signature_of(Path("a.mp4"))
    (tmp_path / "gone").mkdir()
    monkeypatch.chdir("gone")
    (tmp_path / "gone").rmdir()
    assert expected and signature_of(tmp_path / "a.mp4") == expected
