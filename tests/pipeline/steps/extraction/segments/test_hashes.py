"""The join takes over the hashes of its segments, and still writes the artifact of a single pass."""

import zipfile

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.datasets.base import Video
from features.extract.cuts import Cuts, Segment
from features.extract.flow.backend import GrayBackend
from features.extract.join import SegmentWriter, join_segments
from features.pipeline.steps.extraction import segments as extract_segments
from features.pipeline.steps.extraction.segments import SegmentedExtraction
from features.pipeline.steps.extraction.video import Extraction
from features.store.arrays.excerpt import ArtifactExcerpt
from features.store.arrays.specs import ArraySpec
from features.store.artifact import open_writer, read_artifact
from features.store.formats.zarr_zip import ZarrReader
from features.store.store import Store
from tests.support.lab import write_video
from tests.support.segments import contents, segment_files

FRAMES, SEGMENTS, BLOCK_ROWS = 90, 3, 7
FLOW = {"backend": "dis", "quality": "ultrafast"}


class Case:
    """One feature of a video, in a single pass and in segments whose blocks have `BLOCK_ROWS` rows."""

    def __init__(self, folder, monkeypatch, kind="flow", options=FLOW, threads=1):
        self.kind = kind
        self.monkeypatch = monkeypatch
        # Each row is one chunk, as at real frame sizes.
        row_bytes = 160 * 120 * (4 if kind == "flow" else 3)
        monkeypatch.setattr("features.store.arrays.specs.CHUNK_BYTES", row_bytes)
        monkeypatch.setattr("features.store.formats.checksums._BLOCK_BYTES", BLOCK_ROWS * row_bytes)

        path = folder / "video.mp4"
        write_video(path, frames=FRAMES, size=(160, 120))
        config = read_config({"root": folder, "store": folder / "store", "device": "cpu", "features": {kind: options}})
        self.work = Extraction(config, resolve(config, "folder"), kind, threads=threads)
        self.video = Video("video", path, "test")
        self.index = self.work.scans.make_index(path)

        single = Store(folder / "single", create=True)
        self.work.write(self.video, self.index, single)
        self.expected = contents(single)

    def compute_segments(self):
        with self.work.open(self.video, self.index) as opened:
            SegmentedExtraction(self.work, opened, SEGMENTS, lambda frames: None).compute_part(0, 1)
        assert len(segment_files(self.work.store.path)) == SEGMENTS

    def join(self):
        """Join, and compare with the single pass. Return the numbers of decoded rows and of recomputed frames."""
        read = ZarrReader.read
        decoded = []

        def counted(reader, name, region):
            if name == self.kind:
                decoded.append(region[0].stop - region[0].start)
            return read(reader, name, region)

        with self.monkeypatch.context() as patch, self.work.open(self.video, self.index) as opened:
            patch.setattr(ZarrReader, "read", counted)
            segmented = SegmentedExtraction(self.work, opened, SEGMENTS, lambda frames: None)
            segmented.write()
        assert contents(self.work.store) == self.expected
        return sum(decoded), segmented.computed


@pytest.mark.integration
@pytest.mark.parametrize(
    ("kind", "options", "threads"),
    [
        ("flow", FLOW | {"pairing": "forward"}, 1),
        ("flow", FLOW | {"pairing": "lbrspr"}, 3),
        ("flow", FLOW | {"pairing": "hf2vad"}, 1),
        ("frames", {"codec": "lossless"}, 3),
    ],
)
def test_the_join_decodes_only_divided_blocks_and_the_last(tmp_path, monkeypatch, kind, options, threads):
    def with_clipped_values(*arguments, match=GrayBackend.match):
        flow = match(*arguments)
        flow[:, 0, 30] *= 3000
        return flow

    monkeypatch.setattr(GrayBackend, "match", with_clipped_values)
    case = Case(tmp_path, monkeypatch, kind, options, threads)
    case.compute_segments()
    decoded, recomputed = case.join()
    assert 0 < decoded <= SEGMENTS * BLOCK_ROWS and not recomputed


@pytest.mark.integration
def test_a_damaged_chunk_in_a_block_that_is_taken_over_is_computed_again(tmp_path, monkeypatch):
    case = Case(tmp_path, monkeypatch)
    case.compute_segments()
    file = segment_files(case.work.store.path)[0]
    with read_artifact(file) as segment, zipfile.ZipFile(file) as entries:
        start, *_ = segment.meta["leaves"]["flow"]["blocks"][1]
        chunk = entries.read(f"flow/c/{start + 2}/0/0/0")
    data = bytearray(file.read_bytes())
    data[data.index(chunk) + len(chunk) // 2] ^= 1
    file.write_bytes(data)

    _, recomputed = case.join()
    assert 0 < recomputed < FRAMES / 2


@pytest.mark.integration
def test_segments_of_an_earlier_release_are_joined(tmp_path, monkeypatch):
    case = Case(tmp_path, monkeypatch)
    with monkeypatch.context() as patch:
        patch.setattr(extract_segments, "SegmentWriter", lambda writer, origin: SegmentWriter(writer))
        case.compute_segments()
    assert case.join() == (FRAMES - 1, 0)


def write(path, fill):
    """Write an artifact with a function of its writer, and return its metadata."""
    with path.open("wb") as file:
        out = open_writer(file, "zarr", "", "maps", {"software": {}})
        fill(out)
        out.close(seconds=0)
    with read_artifact(path) as artifact:
        return artifact.meta


@pytest.mark.parametrize("claimed_origin", [5, 6], ids=["aligned", "not aligned"])
def test_the_overlap_does_not_count_and_missing_values_do(tmp_path, claimed_origin):
    spec = ArraySpec("a", "float32", (2,), chunk_rows=1, block_rows=3)
    values = np.arange(40, dtype=np.float32).reshape(20, 2)
    values[[4, 13], 1] = np.nan
    values[[1, 16], 0] = 99, -99

    def write_segment(name, segment, origin):
        def fill(writer):
            out = SegmentWriter(writer, origin)
            out.add(spec)
            is_own = np.isin(segment.frames, range(segment.start, segment.stop))
            out.append("a", np.where(is_own[:, None], values[segment.frames], np.float32([-1000, 1000])))
            out.finish(segment)

        write(tmp_path / name, fill)
        return ArtifactExcerpt(tmp_path / name, range(segment.position(segment.start), segment.position(segment.stop)))

    with (
        write_segment("first.zarr.zip", Segment(0, 10, (), 16), 0) as first,
        write_segment("second.zarr.zip", Segment(10, 20, (5, 6, 7, 8, 9), 20), claimed_origin) as second,
    ):
        joined = write(tmp_path / "joined.zarr.zip", lambda out: join_segments(Cuts(), [first, second], out, list))
    single = write(tmp_path / "single.zarr.zip", lambda out: (out.add(spec), out.append("a", values)))

    assert joined == single
    assert joined["statistics"]["arrays"]["a"] == {"clipped": 0, "non_finite": 2, "min": -99, "max": 99}
