"""A parser that crashes, hangs or takes all memory harms nobody else."""

import os
import signal
from pathlib import Path

import psutil
import pytest

from features.errors import SourceError, Transient
from features.utils import subprocess_reader
from features.utils.subprocess_reader import read_in_subprocess


def honest(path: Path, times: int) -> str:
    return path.read_text() * times


def crash(path: Path) -> None:
    os.kill(os.getpid(), signal.SIGSEGV)


def hang(path: Path) -> None:
    while True:
        pass


def eat(path: Path) -> bytes:
    return bytes(subprocess_reader.BASE_MEMORY + 1)


def sink(path: Path) -> list:
    found: list = []
    for _ in range(100_000):
        found = [found]
    return found


def refuse(path: Path) -> None:
    raise SourceError(f"{path.name} is refused")


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "file").write_text("ab")
    return tmp_path / "file"


def test_the_answer_comes_back_from_one_process_for_many_files(file: Path) -> None:
    assert read_in_subprocess(honest, file, 2) == "abab"
    before = {child.pid for child in psutil.Process().children()}
    assert read_in_subprocess(honest, file, 3) == "ababab"
    assert {child.pid for child in psutil.Process().children()} == before


@pytest.mark.parametrize(
    ("read", "reason"),
    [
        (crash, r"file crashes the parser \(SIGSEGV\)"),
        (hang, "file takes too long to parse"),
        (eat, "^$"),
        (sink, "RecursionError"),
    ],
)
def test_whatever_happens_is_a_reason_and_the_next_file_is_read(
    read: object, reason: str, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(subprocess_reader, "BASE_CPU_SECONDS", 1)
    with pytest.raises((Transient, MemoryError, ValueError), match=reason):
        read_in_subprocess(read, file)
    assert read_in_subprocess(honest, file, 1) == "ab"


def test_a_refusal_comes_as_it_was_said(file: Path) -> None:
    with pytest.raises(SourceError, match="file is refused"):
        read_in_subprocess(refuse, file)


def test_a_process_that_keeps_much_memory_is_ended(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(subprocess_reader, "MAX_IDLE_MEMORY", 0)
    before = len(psutil.Process().children())
    assert read_in_subprocess(honest, file, 1) == "ab"
    assert len(psutil.Process().children()) <= before
