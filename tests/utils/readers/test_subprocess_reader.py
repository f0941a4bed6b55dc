"""A parser that crashes, hangs or exhausts memory does not affect the caller."""

import os
import signal
import time
from pathlib import Path

import psutil
import pytest

from features.errors import SourceError, Transient
from features.utils.readers import subprocess_reader
from features.utils.readers.subprocess_reader import read_in_subprocess
from tests.support.interruptions import raising_on_signal


def read_repeated(path: Path, times: int) -> str:
    return path.read_text() * times


def crash(path: Path) -> None:
    os.kill(os.getpid(), signal.SIGSEGV)


def hang(path: Path) -> None:
    while True:
        pass


def exhaust_memory(path: Path) -> bytes:
    return bytes(subprocess_reader.BASE_MEMORY + 1)


def nest_deeply(path: Path) -> list:
    nested: list = []
    for _ in range(100_000):
        nested = [nested]
    return nested


def reject(path: Path) -> None:
    raise SourceError(f"{path.name} is refused")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "file").write_text("ab")
    return tmp_path / "file"


def test_one_subprocess_is_reused_for_many_files(file: Path) -> None:
    assert read_in_subprocess(read_repeated, file, 2) == "abab"
    before = {child.pid for child in psutil.Process().children()}
    assert read_in_subprocess(read_repeated, file, 3) == "ababab"
    assert {child.pid for child in psutil.Process().children()} == before


@pytest.mark.integration
@pytest.mark.parametrize(
    ("read", "reason"),
    [
        (crash, r"file crashes the parser \(SIGSEGV\)"),
        (hang, "file takes too long to parse"),
        (exhaust_memory, "^$"),
        (nest_deeply, "RecursionError"),
    ],
)
def test_failure_is_reported_and_next_file_is_read(
    read: object, reason: str, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(subprocess_reader, "BASE_CPU_SECONDS", 1)
    with pytest.raises((Transient, MemoryError, ValueError), match=reason):
        read_in_subprocess(read, file)
    assert read_in_subprocess(read_repeated, file, 1) == "ab"


def test_source_error_is_propagated_unchanged(file: Path) -> None:
    with pytest.raises(SourceError, match="file is refused"):
        read_in_subprocess(reject, file)


def test_subprocess_holding_too_much_memory_is_stopped(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(subprocess_reader, "MAX_IDLE_MEMORY", 0)
    before = len(psutil.Process().children())
    assert read_in_subprocess(read_repeated, file, 1) == "ab"
    assert len(psutil.Process().children()) <= before


def read_pid(path: Path) -> int:
    return os.getpid()


def interrupt_the_caller_and_hang(path: Path) -> None:
    os.kill(os.getppid(), signal.SIGINT)
    hang(path)


@pytest.mark.integration
def test_ctrl_c_stops_the_parser_at_once(file: Path) -> None:
    pid = read_in_subprocess(read_pid, file)
    with raising_on_signal(KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        read_in_subprocess(interrupt_the_caller_and_hang, file)
    assert not psutil.pid_exists(pid)
    assert read_in_subprocess(read_repeated, file, 2) == "abab"


@pytest.mark.integration
def test_a_subprocess_that_was_killed_while_idle_is_replaced(file: Path) -> None:
    pid = read_in_subprocess(read_pid, file)
    os.kill(pid, signal.SIGKILL)
    while psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
        time.sleep(0.01)
    assert read_in_subprocess(read_pid, file) != pid
