"""A commit publishes a file atomically and never overwrites another."""

import contextlib
import errno
import os
import time
from pathlib import Path

import pytest

from features.errors import NoSpace, StoreError
from features.store.commit import Disk, new_file, replacing_file, sweep_temporary_files, temporary_name
from tests.store.engine.mocks import FailingDisk

COMMIT_CALLS = ["make_folder", "create", "write", "sync", "close", "link", "unlink", "sync_folder"]


def names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def test_commit_makes_its_calls_in_a_crash_safe_order(tmp_path: Path) -> None:
    disk = FailingDisk()
    with new_file(disk, tmp_path / "ab" / "final") as file:
        file.write(b"content")
    assert disk.calls == COMMIT_CALLS


def test_file_appears_only_after_the_block(tmp_path: Path) -> None:
    final = tmp_path / "final"
    with new_file(Disk(), final) as file:
        file.write(b"content")
        assert not final.exists()
    assert final.read_bytes() == b"content"
    assert names(tmp_path) == ["final"]


def test_an_exception_in_the_block_leaves_nothing(tmp_path: Path) -> None:
    with pytest.raises(KeyError), new_file(Disk(), tmp_path / "final") as file:
        file.write(b"content")
        raise KeyError("of the caller")
    assert names(tmp_path) == []


def test_first_of_two_writers_wins(tmp_path: Path) -> None:
    final = tmp_path / "final"
    with new_file(Disk(), final) as slow:
        slow.write(b"second")
        with new_file(Disk(), final) as quick:
            quick.write(b"first")
        inode = final.stat().st_ino
    assert (final.read_bytes(), final.stat().st_ino) == (b"first", inode)
    assert names(tmp_path) == ["final"]


class NoLinks(Disk):
    def link(self, old: Path, new: Path) -> None:
        raise OSError(errno.ENOTSUP, "no links here")


@pytest.mark.parametrize("before, after", [(None, b"mine"), (b"theirs", b"theirs")])
def test_without_hard_links_the_file_is_renamed_unless_it_exists(
    tmp_path: Path, before: bytes | None, after: bytes
) -> None:
    if before:
        (tmp_path / "final").write_bytes(before)
    with new_file(NoLinks(), tmp_path / "final") as file:
        file.write(b"mine")
    assert (tmp_path / "final").read_bytes() == after
    assert names(tmp_path) == ["final"]


class LostReply(Disk):
    def link(self, old: Path, new: Path) -> None:
        os.link(old, new)
        raise OSError(errno.EIO, "the server made the link, but its answer was lost")


def test_link_with_a_lost_reply_counts_as_successful(tmp_path: Path) -> None:
    with new_file(LostReply(), tmp_path / "final") as file:
        file.write(b"content")
    assert (tmp_path / "final").read_bytes() == b"content"
    assert names(tmp_path) == ["final"]


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT])
@pytest.mark.parametrize("call", ["write", "sync", "close"])
def test_full_disk_reports_bytes_written_and_a_remedy(tmp_path: Path, number: int, call: str) -> None:
    disk = FailingDisk(COMMIT_CALLS.index(call), OSError(number, os.strerror(number)))
    with (
        pytest.raises(NoSpace, match=r"after \d+ bytes of final.*free up disk space"),
        new_file(disk, tmp_path / "final") as file,
    ):
        file.write(b"content")
    assert names(tmp_path) == []


def test_read_only_disk_is_reported(tmp_path: Path) -> None:
    disk = FailingDisk(COMMIT_CALLS.index("create"), OSError(errno.EROFS, os.strerror(errno.EROFS)))
    with pytest.raises(StoreError, match="read-only"), new_file(disk, tmp_path / "final"):
        raise AssertionError("no file, no block")


class ShortWrites(Disk):
    def write(self, handle: int, data: memoryview) -> int:
        return super().write(handle, data[:3])


def test_short_writes_are_continued(tmp_path: Path) -> None:
    with new_file(ShortWrites(), tmp_path / "final") as file:
        assert file.write(b"0123456789") == 10
    assert (tmp_path / "final").read_bytes() == b"0123456789"


def test_failure_swallowed_by_a_library_still_aborts_the_commit(tmp_path: Path) -> None:
    disk = FailingDisk(COMMIT_CALLS.index("write"), OSError(errno.ENOSPC, "full"))
    with pytest.raises(NoSpace), new_file(disk, tmp_path / "final") as file:
        with contextlib.suppress(OSError):
            file.write(b"lost")
        file.write(b"dropped, for the file is known to be bad")
    assert names(tmp_path) == []


@pytest.mark.parametrize("call", range(8))
def test_a_replaced_file_is_the_old_or_the_new_one(tmp_path: Path, call: int) -> None:
    final = tmp_path / "root.json"
    final.write_bytes(b"old")
    disk = FailingDisk(call, OSError(errno.EIO, "bad disk"))
    try:
        with replacing_file(disk, final) as file:
            file.write(b"new")
    except StoreError:
        pass
    assert final.read_bytes() in (b"old", b"new")


def aged(path: Path, seconds: float) -> Path:
    path.write_bytes(b"half")
    os.utime(path, (time.time() - seconds, time.time() - seconds))
    return path


def test_sweeping_removes_old_temporary_files_of_dead_writers_only(tmp_path: Path) -> None:
    mine = aged(tmp_path / temporary_name("a"), 100_000)
    dead = aged(tmp_path / temporary_name("b").replace(f".{os.getpid()}.", ".999999999."), 100_000)
    recent = aged(tmp_path / temporary_name("c").replace(f".{os.getpid()}.", ".999999999."), 1_000)
    elsewhere = aged(tmp_path / ".d.another-host.1.aabbcc.tmp", 100_000)
    artifact = aged(tmp_path / "artifact.zarr.zip", 100_000)
    assert set(sweep_temporary_files(Disk(), tmp_path)) == {dead, elsewhere}
    assert set(tmp_path.iterdir()) == {mine, recent, artifact}
