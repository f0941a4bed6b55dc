"""A source is identified by its content."""

import hashlib
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from features.errors import SourceError
from features.video.source import source_digest


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder of three fake images, each containing its own name."""
    folder = tmp_path / "clip"
    folder.mkdir()
    for name in ("1.tif", "2.tif", "10.tif"):
        (folder / name).write_bytes(name.encode())
    return folder


def test_file_digest_covers_its_bytes(tmp_path: Path) -> None:
    path = tmp_path / "a.mp4"
    path.write_bytes(b"bytes" * 10**6)
    assert source_digest(path) == hashlib.sha256(path.read_bytes()).hexdigest()


def test_folder_digest_covers_names_sizes_and_bytes(folder: Path) -> None:
    lines = b"".join(
        b"%s\0%d\0%s\n" % (name, len(name), hashlib.sha256(name).hexdigest().encode())
        for name in (b"1.tif", b"10.tif", b"2.tif")
    )
    assert source_digest(folder) == hashlib.sha256(b"folder\0" + lines).hexdigest()


def test_digest_ignores_the_folder_name_and_stray_files(folder: Path) -> None:
    before = source_digest(folder)
    (folder / "._1.tif").write_bytes(b"litter")
    (folder / "Thumbs.db").write_bytes(b"litter")
    assert source_digest(folder.rename(folder.with_name("other"))) == before


@pytest.mark.parametrize("change", ["rename", "bytes", "remove"])
def test_changing_a_frame_changes_the_digest(folder: Path, change: str) -> None:
    before = source_digest(folder)
    frame = folder / "2.tif"
    if change == "rename":
        frame.rename(folder / "3.tif")
    elif change == "bytes":
        frame.write_bytes(b"3.tif")
    else:
        frame.unlink()
    assert source_digest(folder) != before


@pytest.mark.parametrize("inside", [False, True])
@pytest.mark.parametrize("make", [os.mkfifo, lambda path: path.symlink_to("/dev/zero")], ids=["pipe", "device"])
def test_pipes_and_devices_are_rejected(folder: Path, make: Callable[[Path], None], inside: bool) -> None:
    path = folder / "3.tif"
    make(path)
    with pytest.raises(SourceError, match=r"3\.tif is a pipe or a device, not a regular file; remove it"):
        source_digest(folder if inside else path)


def test_missing_source_has_no_digest(tmp_path: Path) -> None:
    with pytest.raises(SourceError, match="no such file or folder"):
        source_digest(tmp_path / "missing")
