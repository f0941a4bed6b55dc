"""Files are written whole or not at all, with the rights that colleagues need, and whatever else lies in the folder."""

import errno
import fcntl
import os
import re
import stat
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest

from features.datasets.files import cached_array
from features.errors import ConfigError, Unwritable
from features.utils.atomic import (
    atomic_folder,
    atomic_write,
    file_lock,
    find_abandoned,
    is_alive,
    temporary_name,
    write_text,
)

DEAD = "999999999"  # no process has this number
# Leases are moved away, downloads go on where they ended, and exports get their places when all are made.
OTHERS = {"utils/atomic.py", "store/leases.py", "extract/pretrained/downloads.py", "exchange/export/output.py"}


@pytest.fixture(params=[0o022, 0o077])
def umask(request: pytest.FixtureRequest) -> Iterator[int]:
    before = os.umask(request.param)
    yield request.param
    os.umask(before)


def names(folder: Path) -> set[str]:
    return {path.name for path in folder.iterdir()}


def temporary(name: str, writer: str) -> str:
    """The name that this process would give to a temporary file if its number were `writer`."""
    return temporary_name(name).replace(f".{os.getpid()}.", f".{writer}.")


def rights(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def left(path: Path, days: float = 2) -> Path:
    """A file that was last changed so many days ago."""
    path.write_bytes(b"half")
    os.utime(path, (0, time.time() - days * 86_400))
    return path


def test_two_writers_of_one_file_do_not_disturb_each_other(tmp_path: Path) -> None:
    with atomic_write(tmp_path / "a") as first, atomic_write(tmp_path / "a") as second:
        first.write_text("first")
        second.write_text("second")
        assert not (tmp_path / "a").exists()
    assert (tmp_path / "a").read_text() == "first", "it was finished last"
    assert names(tmp_path) == {"a"}


def test_after_an_error_the_old_file_stays(tmp_path: Path) -> None:
    write_text(tmp_path / "a", "old")
    with pytest.raises(ZeroDivisionError), atomic_write(tmp_path / "a") as partial:
        partial.write_text("new")
        raise ZeroDivisionError
    with pytest.raises(ZeroDivisionError), atomic_folder(tmp_path / "b") as folder:
        (folder / "c").touch()
        raise ZeroDivisionError
    assert names(tmp_path) == {"a"} and (tmp_path / "a").read_text() == "old"


def test_a_folder_that_is_there_is_not_replaced(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="a already exists; "), atomic_folder(tmp_path / "a"):
        write_text(tmp_path / "a" / "theirs", "work of days")
    with pytest.raises(ConfigError, match="a already exists; "), atomic_folder(tmp_path / "a"):
        pass
    assert names(tmp_path) == {"a"} and names(tmp_path / "a") == {"theirs"}


def test_a_name_may_be_as_long_as_the_disk_allows(tmp_path: Path) -> None:
    write_text(tmp_path / ("ü" * 127), "x")
    assert len(names(tmp_path)) == 1


def test_what_cannot_be_written_is_named_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "a").touch()
    with pytest.raises(Unwritable, match=r"^cannot write .*/a/b \(Not a directory\); check the disk and your perm"):
        write_text(tmp_path / "a" / "b", "")
    with pytest.raises(FileNotFoundError, match="missing"), atomic_write(tmp_path / "b"):
        (tmp_path / "missing").read_bytes()


def test_files_have_the_rights_that_open_gives(tmp_path: Path, umask: int) -> None:
    write_text(tmp_path / "a", "")
    cached_array(tmp_path / "cache", [], lambda: np.zeros(1))
    (cached,) = (tmp_path / "cache").iterdir()
    assert rights(tmp_path / "a") == rights(cached) == 0o666 & ~umask


def test_a_group_can_read_the_files_of_its_folder(tmp_path: Path, umask: int) -> None:
    tmp_path.chmod(0o2770)
    write_text(tmp_path / "new" / "a", "")
    assert rights(tmp_path / "new") & 0o2770 == 0o2770 and rights(tmp_path / "new" / "a") & 0o440 == 0o440


def test_a_group_can_lock_the_files_of_its_folder(tmp_path: Path, umask: int) -> None:
    tmp_path.chmod(0o2770)
    with file_lock(tmp_path / "a"):
        assert rights(tmp_path / ".a.lock") == 0o660


@pytest.mark.parametrize("number", [errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP])
def test_a_disk_without_locks_will_do(tmp_path: Path, number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(fcntl, "flock", refuse)
    inside, most = [0], []

    def work(_: int) -> None:
        with file_lock(tmp_path / "a"):
            inside[0] += 1
            time.sleep(0.02)
            most.append(inside[0])
            inside[0] -= 1

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, range(6)))
    assert most == [1] * 6 and names(tmp_path) == {".a.lock"}


def test_what_a_killed_writer_left_is_removed_by_the_next_one(tmp_path: Path) -> None:
    left(tmp_path / temporary("old", DEAD))
    (tmp_path / temporary("old folder", DEAD)).mkdir()
    os.utime(next(tmp_path.glob(".old folder*")), (0, 0))
    stay = {
        left(tmp_path / temporary("young", DEAD), days=0.5).name,
        left(tmp_path / temporary("still written", str(os.getpid()))).name,
        *(left(tmp_path / name).name for name in (".mine.tmp", "notes.tmp", ".a.b.c.d.tmp")),
    }
    write_text(tmp_path / "new", "")
    assert names(tmp_path) == {"new", *stay}


@pytest.mark.parametrize("number", ["9" * 20, "9" * 100, "0"])
def test_a_stray_file_with_an_odd_number_disturbs_nobody(tmp_path: Path, number: str) -> None:
    stray = left(tmp_path / temporary("a", number))
    assert find_abandoned(tmp_path) == [stray]


@pytest.mark.parametrize("number", ["9" * 20, "9" * 5000, "0", "-1", "²", "", "x"])
def test_what_is_no_number_of_a_process_names_none(number: str) -> None:
    assert not is_alive(number) and is_alive(str(os.getpid()))


def test_no_other_module_gives_a_finished_file_its_name(project: Path) -> None:
    """One place knows how a file is written whole. `x.replace(y)` with one argument is the renaming of a file."""
    package = project / "features"
    renaming = re.compile(r"\.replace\([^,()=]+\)|\bmkstemp\b")
    found = {path for path in package.rglob("*.py") if renaming.search(path.read_text(encoding="utf-8"))}
    assert {path.relative_to(package).as_posix() for path in found} == OTHERS
