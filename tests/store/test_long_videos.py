"""A few rows of a long video cost few bytes and little memory, and damage to its zip directory is still found."""

import shutil
import subprocess
import sys
import zipfile

import numpy as np
import pytest

from features.errors import Damaged
from features.extract.rows import open_cached
from features.store.arrays.specs import ArraySpec
from features.store.artifact import read_artifact
from features.store.formats.ranges import LocalRanges
from features.store.formats.zipped import ZipWriter
from features.store.inspection.verify import verify_artifact
from features.store.lookup.video_metadata import VideoMetadata
from features.store.sharing.copying import copy_all
from features.store.store import Store
from tests.support.stored_rows import POSES, stored

ROWS = 3000
# Name -> rows per chunk. One name ends in another, and one array has few chunks among many.
ARRAYS = {"flow": 1, "backflow": 1, "peaks": 700}


def write_arrays(out):
    for name, chunk_rows in ARRAYS.items():
        out.add(ArraySpec(name, "int32", (), chunk_rows))
    for rows in np.arange(ROWS, dtype=np.int32).reshape(-1, 100):
        for name in ARRAYS:
            out.append(name, rows * len(name))


@pytest.fixture(scope="module")
def intact(tmp_path_factory):
    with stored(tmp_path_factory.mktemp("long"), "flow", write_arrays) as artifact:
        return artifact.address


@pytest.fixture
def path(intact, tmp_path):
    shutil.copytree(intact.parents[2], tmp_path / "store", copy_function=shutil.copyfile)
    return Store(tmp_path / "store").find("flow", POSES)


def rewrite(path, change, start=0):
    """Change the list of entries, and seal the file again."""
    with zipfile.ZipFile(path) as archive:
        entries = [(name, archive.read(name)) for name in archive.namelist()]
    with path.open("wb") as file:
        writer = ZipWriter(file)
        writer._position = file.seek(start)
        for entry in change(entries):
            writer.add(*entry)
        writer.close()


@pytest.mark.integration
@pytest.mark.parametrize("start", [0, 2**32 - 200_000], ids=["zip", "partly zip64"])
def test_every_chunk_is_found_without_parsing(path, start):
    rewrite(path, list, start)
    with read_artifact(path) as artifact:
        for name in ARRAYS:
            assert np.array_equal(artifact[name][:], np.arange(ROWS) * len(name))
            for row in np.random.default_rng(0).integers(ROWS, size=200).tolist():
                assert artifact[name][row] == row * len(name)
        assert not artifact.reader._zip.parsed


def test_a_window_reads_a_small_part_of_the_directory(intact, monkeypatch):
    sizes, read = [], LocalRanges.read
    monkeypatch.setattr(LocalRanges, "read", lambda file, a, b: sizes.append(b - a) or read(file, a, b))
    with read_artifact(intact) as artifact:
        assert artifact["flow"][1000:1002].tolist() == [4000, 4004]
    assert sum(sizes) < 140_000  # the last 64 kB and some probes; the directory has 350 kB


def test_chunks_in_another_order_are_read(path):
    rewrite(path, lambda entries: entries[-5::-1] + entries[-4:])
    with read_artifact(path) as artifact:
        assert artifact["flow"][10:12].tolist() == [40, 44]


@pytest.mark.parametrize("replaced", [0, 1])
def test_a_duplicate_is_reported_by_reads_verify_and_copies(path, tmp_path, replaced):
    rewrite(path, lambda entries: [*entries[:50], ("flow/c/2000", entries[0][1]), *entries[50 + replaced :]])
    with pytest.raises(Damaged, match="duplicate entry"), read_artifact(path) as artifact:
        artifact["flow"][50 if replaced else 2000]
    assert [problem.what for problem in verify_artifact(path, "structure")] == ["duplicate entry name"]
    result = copy_all(Store(tmp_path / "store"), [("flow", POSES)], Store(tmp_path / "to", create=True), bool)
    assert not result.copied and "duplicate entry" in result.damaged[0]


@pytest.mark.parametrize("field", [0, 10, 16, 20, 24, 28, 30, 32, 42, 45, 46, 56])
def test_a_damaged_record_fails_its_chunk(path, field):
    data = bytearray(path.read_bytes())
    data[data.rindex(b"\0flow/c/1234PK") - 45 + field] ^= 1
    path.write_bytes(data)
    with pytest.raises(Damaged), read_artifact(path) as artifact:
        artifact["flow"][1234]


def test_only_loaders_read_hdf5_without_a_chunk_cache(tmp_path):
    def cache_bytes(artifact):
        with artifact:
            return artifact.reader._array("a").id.get_access_plist().get_chunk_cache()[1]

    ordinary = stored(tmp_path, "flow", lambda out: out.add(ArraySpec("a", "int8", ())), "hdf5")
    assert cache_bytes(ordinary) >= 2**20
    assert cache_bytes(open_cached(ordinary.address, None)) == 0
    assert cache_bytes(open_cached(ordinary.address, tmp_path)) == 0


LOADER = """
import sys, psutil
from pathlib import Path
from features.extract.rows import open_cached
for file in sys.argv[1:]:
    for start in range(0, 4000, 50):
        open_cached(Path(file), None)["a"][start : start + 5]
    print(psutil.Process().memory_info().rss)
"""


@pytest.mark.integration
@pytest.mark.parametrize(("file_format", "mebibytes"), [("zarr", 0.2), ("hdf5", 1.2)])
def test_memory_of_each_open_file(tmp_path, monkeypatch, file_format, mebibytes):
    def write(out):
        out.add(ArraySpec("a", "uint8", (4096,)))
        out.append("a", np.ones((4000, 4096), np.uint8))

    file = stored(tmp_path, "flow", write, file_format).address
    copies = [shutil.copy(file, tmp_path / f"{number}{''.join(file.suffixes)}") for number in range(12)]
    monkeypatch.delenv("GLIBC_TUNABLES", raising=False)  # with huge pages, memory grows in steps of 2 MiB
    resident = list(map(int, subprocess.check_output([sys.executable, "-c", LOADER, *copies]).split()))
    assert np.median(np.diff(resident)) < mebibytes * 2**20


@pytest.mark.parametrize("ticks", [[[7, 1001, 50]], [[7, 1001, 20], [30_000, 500, 30]]])
def test_the_timestamps_of_a_window_are_those_of_its_video(ticks):
    video = VideoMetadata("a", "test", "", 50, 8, 8, (1, 30_000), ticks)
    for start in (0, 17, 48):
        assert np.array_equal(video.seconds_between(start, start + 5), video.seconds[start : start + 5])
