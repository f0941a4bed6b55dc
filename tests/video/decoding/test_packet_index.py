"""An index from packets is either confirmed, and then equals the index from decoding, or rejected."""

import random
from pathlib import Path

import av
import numpy as np
import pytest

import features
from features.errors import SourceError
from features.utils.files.atomic import write_text
from features.video.confirmation import confirm_index, make_provisional_index
from features.video.decoder import Decoder, DecoderLimits
from features.video.index import IndexMismatch, VideoIndex
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.support.field_coded import write_field_coded
from tests.support.lab import Lab
from tests.support.seekable_videos import VIDEOS, damage

REGULAR = ["h264.mp4", "h264.ts", "open_gop.mp4", "variable_rate.mkv", "rotated.mov", "h265_open_gop.mp4", "h265.ts"]
CASES = Path(__file__).parents[2] / "golden" / "cases" / "videos"


def confirmed(path: Path, folder: Path, rng: random.Random, threads: int = 1) -> VideoIndex | None:
    """Read two random ranges through a provisional index and confirm it. None if it is refused or rejected."""
    index, limits = make_provisional_index(path, folder), DecoderLimits(threads=threads)
    if index is None:
        return None
    try:
        for start in rng.choices(range(index.frames), k=2):
            list(read_blocks(path, index, Sampling(), 8, limits=limits, start=start, stop=start + 15))
        return confirm_index(path, index, limits)
    except IndexMismatch:
        return None


def assert_damage_is_found(path: Path, rng: random.Random, copies: int) -> None:
    intact = path.read_bytes()
    for copy in range(copies):
        damaged = path.with_stem(f"{path.stem}_{copy}")
        damaged.write_bytes(damage(intact, rng))
        if index := confirmed(damaged, path.parent, rng, rng.choice([1, 3])):
            assert index == make_index(damaged), damaged.name


@pytest.mark.integration
@pytest.mark.parametrize("name", REGULAR)
def test_a_confirmed_index_equals_the_decoded_one(name: str, tmp_path: Path) -> None:
    path, rng = VIDEOS[name](tmp_path / name), random.Random(name)
    index, expected = confirmed(path, tmp_path, rng), make_index(path)
    assert index and index == expected and index.seek == expected.seek
    assert_damage_is_found(path, rng, 2)


@pytest.mark.slow
@pytest.mark.parametrize("name", REGULAR)
def test_damage_is_found_in_many_files(name: str, tmp_path: Path) -> None:
    assert_damage_is_found(VIDEOS[name](tmp_path / name), random.Random(f"damaged {name}"), 40)


@pytest.mark.integration
def test_unusual_files_are_never_confirmed_wrongly(tmp_path: Path) -> None:
    for path in sorted(CASES.iterdir()):
        if index := confirmed(path, tmp_path, random.Random(0)):
            assert index == make_index(path), path.name


def test_overlapping_reads_confirm_without_more_decoding(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = VIDEOS["h264.mp4"](tmp_path / "a.mp4")
    index = make_provisional_index(path, tmp_path)
    assert index and index.provisional and not make_provisional_index(path, tmp_path, min_pixels=10**9)
    parts = [read_blocks(path, index, Sampling("every", 3), 8, start=a, stop=b) for a, b in ((8, None), (0, 8))]
    late, early = (np.concatenate(list(part)) for part in parts)
    assert np.array_equal([*early, *late], next(read_blocks(path, make_index(path), Sampling("every", 3), 99)))
    monkeypatch.delattr(Decoder, "frames")
    assert not confirm_index(path, index).provisional
    span = next(Path(index.provisional.folder).glob("20-*"))
    span.write_bytes(bytes(span.stat().st_size))
    with pytest.raises(SourceError, match="seeking to frame 20 gives different pixels"):
        confirm_index(path, index)


@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".ts", ".mp4", ".mkv"])
@pytest.mark.parametrize("whole", [0, 3])
def test_fields_are_not_counted_as_frames(suffix: str, whole: int, tmp_path: Path) -> None:
    path = write_field_coded(tmp_path / f"a{suffix}", frames=30, whole=whole)
    with av.open(path) as container:
        assert sum(packet.size > 0 for packet in container.demux()) == 60 - whole
    assert make_provisional_index(path, tmp_path) is None and make_index(path).frames == 30


@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".ts", ".mp4", ".mkv"])
def test_correct_labels_of_a_field_coded_video_are_accepted(suffix: str, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_field_coded(tmp_path / f"videos/test/a{suffix}", frames=30)
    write_text(tmp_path / "videos/labels/test/a.txt", "0\n" * 20 + "1\n" * 10)
    Lab(tmp_path).run(features={"flow": "dis"}, models=[], index="packets")
    (video,) = features.open("store").dataset("videos").videos
    assert video.frames == 30 and video.labels.tolist() == [0] * 20 + [1] * 10
