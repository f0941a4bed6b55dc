"""Tables have small chunks, with the digests, values and number of requests that large chunks give."""

import shutil
from dataclasses import replace

import numpy as np
import pytest

from features.errors import Damaged
from features.extract.chunk_cache import ChunkCache
from features.extract.cuts import Cuts
from features.extract.join import LOSSES, join_segments
from features.extract.poses.table import PosesWriter, read_people
from features.store.arrays.excerpt import ArtifactExcerpt
from features.store.arrays.specs import ArraySpec
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact, open_writer, read_artifact
from features.store.chunks.tables import with_small_chunks
from features.store.formats.ranges import RemoteRanges
from features.store.layout import SUFFIXES

pytestmark = pytest.mark.parametrize("file_format", ["zarr", "hdf5"])
POSES = np.random.default_rng(0).random((700, 57))
IDS = np.arange(700) % 7


@pytest.fixture
def write(tmp_path, file_format):
    def write_file(name, fill):
        path = tmp_path / f"{name}{SUFFIXES[file_format]}"
        with path.open("w+b") as file:
            out = open_writer(file, file_format, name, "poses", {"software": {}, "seconds": 0})
            out.note(**{LOSSES: {}})
            fill(out)
            out.close()
        return read_artifact(path)

    return write_file


def poses(values=POSES, ids=IDS):
    def fill(out):
        table = PosesWriter(out, "float64", identified=True)
        for frame in zip(np.split(values, 20), np.split(ids, 20), strict=True):
            table.frame(*frame)
        table.close()

    return fill


def with_large_chunks(source):
    """Copy a table with the layout of 0.11.0."""

    def fill(out):
        for name in source.names:
            out.add(replace(source[name].spec, chunk_rows=65_536, block_rows=None))
            out.copy(source, name)

    return fill


def array(spec, values):
    def fill(out):
        out.add(spec)
        out.append(spec.name, values)

    return fill


@pytest.fixture
def requests(monkeypatch):
    sent = []
    fetch = RemoteRanges._fetch_range
    monkeypatch.setattr(RemoteRanges, "_fetch_range", lambda file, *span: sent.append(span) or fetch(file, *span))
    return sent


def test_small_chunks_keep_the_digest(write):
    small = write("small", poses())
    assert [small[name].spec.chunk_rows for name in small.names] == [65_536 // (57 * 8), 8192, 8192]
    assert small.meta["digest"] == write("large", with_large_chunks(small)).meta["digest"]
    assert np.array_equal(small["poses"][:], POSES)


@pytest.mark.integration
@pytest.mark.parametrize("order", [1, -1], ids=["small first", "large first"])
def test_segments_with_both_layouts_are_joined(write, order):
    small = write("small", poses())
    first, second = [small, write("large", with_large_chunks(small))][::order]
    parts = [ArtifactExcerpt(first.address, range(9)), ArtifactExcerpt(second.address, range(9, 20))]
    joined = write("joined", lambda out: join_segments(Cuts(), parts, out, lambda: None))
    assert joined.meta["digest"] == small.meta["digest"]
    assert np.array_equal(joined["poses"][:], POSES)


def test_buffered_rows_stay_before_chunks_that_are_copied_whole(write):
    values = np.arange(30_000, dtype=np.float32).reshape(3, -1)
    spec = with_small_chunks(ArraySpec("look", "float32", (10_000,)))
    last = write("last", array(spec, values[2:]))

    def fill(out):
        array(spec, values[:2])(out)
        out.copy(last, "look")

    assert np.array_equal(write("joined", fill)["look"][:], values)


@pytest.mark.integration
def test_a_whole_table_takes_no_more_requests(write, requests):
    small = write("small", poses(np.tile(POSES, (45, 1)), np.tile(IDS, 45)))
    counts = []
    for artifact in (small, write("large", with_large_chunks(small))):
        requests.clear()
        read_people(read_artifact(f"file://{artifact.address}"))
        counts.append(len(requests))
    assert 0 < counts[0] <= counts[1]


def test_a_loader_fetches_a_short_remote_table_once(write):
    cache = ChunkCache(2**20, 2**20)
    with read_artifact(f"file://{write('small', poses()).address}") as remote:
        cache.read(remote, "poses", 300, 301)
    assert np.array_equal(cache.read(remote, "poses"), POSES)


@pytest.mark.parametrize("dtype", ["uint8", "float16", "float32", "int64"])
def test_a_loader_decodes_one_chunk_without_opening_the_file_again(write, dtype):
    values = (POSES * 200).astype(dtype).reshape(-1, 19, 3)
    cache = ChunkCache(2**20, 2**20)
    with write("small", array(ArraySpec("a", dtype, (19, 3), 90), values)) as artifact:
        cache.read(artifact, "a", 300, 301)
    assert cache.bytes < values[:100].nbytes
    assert np.array_equal(cache.read(artifact, "a"), values)


def test_a_loader_reads_scaled_integers(write):
    values = np.random.default_rng(0).integers(-300, 300, (700, 57)) / 4  # HDF5 chooses its scale-offset filter
    artifact = write("small", array(ArraySpec("a", "int16", (57,), 90, scale_factor=0.25), values))
    assert np.array_equal(ChunkCache(0, 0).read(artifact, "a", 80, 700), values[80:])


def test_a_loader_notices_a_replaced_or_damaged_file(write):
    cache = ChunkCache(0, 0)
    with write("small", poses()) as artifact:
        cache.read(artifact, "poses")
    with write("small", poses(POSES.round(2))) as artifact:
        assert np.array_equal(cache.read(artifact, "poses"), POSES.round(2))

    write("small", poses()).close()
    data = bytearray(artifact.address.read_bytes())
    data[len(data) // 2] ^= 1
    artifact.address.write_bytes(data)
    with pytest.raises(Damaged, match=artifact.address.name):
        cache.read(Artifact(artifact.address), "poses")


def test_unpacked_rows_need_no_open_file_and_survive_the_folder(write, tmp_path):
    address = write("small", poses()).address
    cache = ChunkCache(2**20, 2**20)
    with UnpackedArtifact(address, tmp_path / "plain") as artifact:
        for name in ("poses", "ids"):
            cache.read(artifact, name)[:] = 0
    closed = UnpackedArtifact(address, tmp_path / "plain")
    closed.close()
    for rows in [(0, 0), (5, 3), (140, 150), (690, 800), (-1, None)]:
        assert np.array_equal(cache.read(closed, "poses", *rows), POSES[slice(*rows)])
        assert np.array_equal(cache.read(closed, "ids", *rows), IDS[slice(*rows)])

    shutil.rmtree(tmp_path / "plain")
    assert np.array_equal(cache.read(UnpackedArtifact(address, tmp_path / "plain"), "poses", 3, 9), POSES[3:9])
