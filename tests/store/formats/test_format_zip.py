"""Edge cases of the zip layer: many entries, large files and invalid archives."""

import io
import os
import zipfile
from pathlib import Path

import pytest

from features.errors import Damaged
from features.store.formats.ranges import LocalRanges
from features.store.formats.zipped import ZipReader, ZipWriter
from tests.support.marks import with_slow

pytestmark = pytest.mark.integration


def reader(path: Path) -> ZipReader:
    return ZipReader(LocalRanges(str(path)), str(path))


@pytest.mark.parametrize("count", with_slow([0, 1, 2, 65_534, 65_535, 70_000], 65_534, 70_000))
def test_any_number_of_entries(tmp_path: Path, count: int) -> None:
    path = tmp_path / "many.zip"
    with path.open("wb", buffering=2**20) as file:
        writer = ZipWriter(file)
        for number in range(count):
            writer.add(f"é/{number}", b"%d" % number)
        writer.close()
    zip_reader = reader(path)
    assert len(zip_reader.entries) == count
    with zipfile.ZipFile(path) as archive:
        assert archive.namelist() == list(zip_reader.entries)
    if count:
        assert zip_reader.read(f"é/{count - 1}") == b"%d" % (count - 1)


def test_entries_beyond_4_gigabytes(tmp_path: Path) -> None:
    path = tmp_path / "large.zip"
    with path.open("wb") as file:
        writer = ZipWriter(file)
        writer.add("near", b"near")
        # A sparse hole replaces 5 GB of entries, so that no disk space is used.
        writer._position = 5 * 2**30
        file.seek(5 * 2**30)
        writer.add("far", b"far")
        writer.close()
    assert reader(path).read("far") == b"far"
    with zipfile.ZipFile(path) as archive:
        assert (archive.read("near"), archive.read("far")) == (b"near", b"far")


def test_unsealed_zip_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "other.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("a", "b")
    with pytest.raises(Damaged, match="seal"):
        reader(path)


def test_compressed_and_duplicate_entries_are_rejected(tmp_path: Path) -> None:
    path = tmp_path / "double.zip"
    with path.open("wb") as file:
        writer = ZipWriter(file)
        writer.add("a", b"1")
        writer.add("a", b"2")
        writer.close()
    with pytest.raises(Damaged, match="duplicate entry"):
        reader(path)
    whole = io.BytesIO()
    with zipfile.ZipFile(whole, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("a", "b" * 100)
        archive.comment = b"sha256:" + b"0" * 64
    path.write_bytes(whole.getvalue())
    with pytest.raises(Damaged, match="invalid or compressed"):
        reader(path)


def test_a_file_is_closed_even_after_the_interpreter_has_cleared_its_modules(tmp_path, monkeypatch):
    (tmp_path / "file").write_bytes(b"12")
    file = LocalRanges(str(tmp_path / "file"))
    descriptor = file._handle

    monkeypatch.setattr("features.store.formats.ranges.os", None)
    del file
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(descriptor)
