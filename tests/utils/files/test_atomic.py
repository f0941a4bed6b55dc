"""Writes are atomic, give group members the right permissions, and tolerate other files in the folder."""

import errno
import fcntl
import os
import re
import stat
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

from features.datasets.files import cached_array
from features.errors import ConfigError, Unwritable
from features.utils.files.atomic import (
    atomic_folder,
    atomic_write,
    file_lock,
    find_abandoned,
    is_alive,
    temporary_name,
    write_text,
)

DEAD = "999999999"  # no process has this PID
# Modules that may rename files: leases are moved aside, downloads resume, exports are moved into place once all are
# written, and a script's commit is checked out within a temporary folder.
OTHERS = {
    "utils/files/atomic.py",
    "store/leases.py",
    "extract/pretrained/downloads.py",
    "pipeline/commands/get_data/fetch.py",
    "exchange/export/output.py",
    "programs/script/files/checkout.py",
}


@pytest.fixture(params=[0o022, 0o077])
def umask(request: pytest.FixtureRequest) -> Iterator[int]:
    before = os.umask(request.param)
    yield request.param
    os.umask(before)


def names(folder: Path) -> set[str]:
    return {path.name for path in folder.iterdir()}


def temporary(name: str, writer: str) -> str:
    """Return the temporary file name that a process with PID `writer` would use."""
    return temporary_name(name).replace(f".{os.getpid()}.", f".{writer}.")


def permissions(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def write_stale(path: Path, days: float = 2) -> Path:
    """Write a partial file that was last modified `days` days ago."""
    path.write_bytes(b"half")
    os.utime(path, (0, time.time() - days * 86_400))
    return path


def test_concurrent_writers_do_not_interfere(tmp_path: Path) -> None:
    with atomic_write(tmp_path / "a") as first, atomic_write(tmp_path / "a") as second:
        first.write_text("first")
        second.write_text("second")
        assert not (tmp_path / "a").exists()
    assert (tmp_path / "a").read_text() == "first", "it was finished last"
    assert names(tmp_path) == {"a"}


def test_error_keeps_the_old_file(tmp_path: Path) -> None:
    write_text(tmp_path / "a", "old")
    with pytest.raises(ZeroDivisionError), atomic_write(tmp_path / "a") as partial:
        partial.write_text("new")
        raise ZeroDivisionError
    with pytest.raises(ZeroDivisionError), atomic_folder(tmp_path / "b") as folder:
        (folder / "c").touch()
        raise ZeroDivisionError
    assert names(tmp_path) == {"a"} and (tmp_path / "a").read_text() == "old"


def test_existing_folder_is_not_replaced(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="a already exists; "), atomic_folder(tmp_path / "a"):
        write_text(tmp_path / "a" / "theirs", "work of days")
    with pytest.raises(ConfigError, match="a already exists; "), atomic_folder(tmp_path / "a"):
        pass
    assert names(tmp_path) == {"a"} and names(tmp_path / "a") == {"theirs"}


def test_maximum_length_name_is_supported(tmp_path: Path) -> None:
    write_text(tmp_path / ("ü" * 127), "x")
    assert len(names(tmp_path)) == 1


def test_unwritable_path_gives_one_line_error(tmp_path: Path) -> None:
    (tmp_path / "a").touch()
    with pytest.raises(Unwritable, match=r"^cannot write .*/a/b \(Not a directory\); check the disk and your perm"):
        write_text(tmp_path / "a" / "b", "")
    with pytest.raises(FileNotFoundError, match="missing"), atomic_write(tmp_path / "b"):
        (tmp_path / "missing").read_bytes()


def test_files_get_default_permissions(tmp_path: Path, umask: int) -> None:
    write_text(tmp_path / "a", "")
    cached_array(tmp_path / "cache", [], lambda: np.zeros(1))
    (cached,) = (tmp_path / "cache").iterdir()
    assert permissions(tmp_path / "a") == permissions(cached) == 0o666 & ~umask


def test_a_group_can_read_the_files_of_its_folder(tmp_path: Path, umask: int) -> None:
    tmp_path.chmod(0o2770)
    write_text(tmp_path / "new" / "a", "")
    assert permissions(tmp_path / "new") & 0o2770 == 0o2770 and permissions(tmp_path / "new" / "a") & 0o440 == 0o440


def test_a_group_can_lock_the_files_of_its_folder(tmp_path: Path, umask: int) -> None:
    tmp_path.chmod(0o2770)
    with file_lock(tmp_path / "a"):
        assert permissions(tmp_path / ".a.lock") == 0o660


@pytest.mark.parametrize("number", [errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP])
def test_locking_works_without_flock_support(tmp_path: Path, number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    def unsupported_flock(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(fcntl, "flock", unsupported_flock)
    inside, holders = [0], []

    def work(_: int) -> None:
        with file_lock(tmp_path / "a"):
            inside[0] += 1
            time.sleep(0.02)
            holders.append(inside[0])
            inside[0] -= 1

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, range(6)))
    assert holders == [1] * 6 and names(tmp_path) == {".a.lock"}


def test_abandoned_temporary_files_are_removed_by_next_writer(tmp_path: Path) -> None:
    write_stale(tmp_path / temporary("old", DEAD))
    (tmp_path / temporary("old folder", DEAD)).mkdir()
    os.utime(next(tmp_path.glob(".old folder*")), (0, 0))
    stay = {
        write_stale(tmp_path / temporary("young", DEAD), days=0.5).name,
        write_stale(tmp_path / temporary("still written", str(os.getpid()))).name,
        *(write_stale(tmp_path / name).name for name in (".mine.tmp", "notes.tmp", ".a.b.c.d.tmp")),
    }
    write_text(tmp_path / "new", "")
    assert names(tmp_path) == {"new", *stay}


def test_a_folder_is_abandoned_only_if_all_in_it_is_old(tmp_path: Path) -> None:
    staged = tmp_path / ".export.other-host.1.0a.tmp" / "train" / "a.npy"
    staged.parent.mkdir(parents=True)
    staged.touch()
    for folder in staged.parents[:2]:
        os.utime(folder, (0, 0))
    assert find_abandoned(tmp_path) == []
    os.utime(staged, (0, 0))
    assert find_abandoned(tmp_path) == [staged.parents[1]]


@pytest.mark.parametrize("number", ["9" * 20, "9" * 100, "0"])
def test_temporary_file_with_invalid_pid_is_abandoned(tmp_path: Path, number: str) -> None:
    stray = write_stale(tmp_path / temporary("a", number))
    assert find_abandoned(tmp_path) == [stray]


@pytest.mark.parametrize("number", ["9" * 20, "9" * 5000, "0", "-1", "²", "", "x"])
def test_invalid_pid_is_not_alive(number: str) -> None:
    assert not is_alive(number) and is_alive(str(os.getpid()))


@pytest.mark.integration
def test_only_known_modules_rename_files(project: Path) -> None:
    """Atomic writes are implemented in one place. `x.replace(y)` with one argument renames a file."""
    package = project / "features"
    renaming = re.compile(r"\.replace\([^,()=]+\)|\bmkstemp\b")
    paths = {path for path in package.rglob("*.py") if renaming.search(path.read_text(encoding="utf-8"))}
    assert {path.relative_to(package).as_posix() for path in paths} == OTHERS


def test_a_lock_in_a_read_only_folder_fails_like_any_other_write(tmp_path):
    """Callers turn an OSError into one line. Root may write there anyway."""
    (folder := tmp_path / "work").mkdir(mode=0o555)
    with nullcontext() if os.geteuid() == 0 else pytest.raises(PermissionError), file_lock(folder / "run"):
        assert permissions(folder / ".run.lock") & 0o600 == 0o600
