"""Frames are displayed as the camera intended, and only sources that need an adjustment change digest."""

import json
import shutil
import struct
import time
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest

from features.datasets.discovery.file_types import is_video
from features.errors import SourceError
from features.video.image_folders.images import are_masks
from features.video.index import VideoIndex
from features.video.live.stream import live_frames
from features.video.reading import make_index, read_blocks, read_frames_at, read_header
from features.video.sampling import Sampling
from features.video.scan import ScanCache
from features.video.scan_cache import scan_lines, scan_log
from features.video.source import source_digest
from tests.video.cameras import anamorphic, deep_images, encode, error, frames_of, oriented, scene, thermal

LATER = 10_000_000_000


def normalised(values: np.ndarray) -> np.ndarray:
    return np.rint((values.astype(float) - values.min()) * 255 / np.ptp(values))


@pytest.mark.parametrize("suffix", ["png", "jpg", "webp", "tif"])
def test_all_exif_orientations_are_applied(tmp_path: Path, suffix: str) -> None:
    folder = oriented(tmp_path / "clip", [6, 1, 2, 3, 4, 5, 7, 8, 0, 9], suffix)
    index = make_index(folder)
    assert (index.height, index.width) == read_header(folder)[1:3] == (48, 64)
    assert max(error(frame, scene()) for frame in frames_of(folder, index)) < 1
    assert (index.digest == source_digest(folder)) == (suffix == "tif")  # Pillow has always oriented TIFF


def test_orientations_that_give_different_sizes_are_rejected(tmp_path: Path) -> None:
    folder = oriented(tmp_path / "clip", [1, 1])
    data = bytearray((oriented(tmp_path / "other", [3], "jpg") / "0.jpg").read_bytes())
    data[data.index(b"\x01\x12\x00\x03") + 9] = 6
    (folder / "1.png").write_bytes(data)
    with pytest.raises(SourceError, match=r"1\.png: 48x64 pixels.*EXIF orientation is 6 instead of 1"):
        make_index(folder)


@pytest.mark.parametrize("suffix", ["png", "tif", "pgm", "mkv"])
def test_a_thermal_video_gets_one_range_for_all_frames(tmp_path: Path, suffix: str) -> None:
    frames = np.stack([thermal(), thermal(), thermal() + 200])
    frames[1, 20:24, 30:34] = 8900  # a warm object
    expected = normalised(frames)
    frames[:, 5, 5], frames[:, 40, 9] = 0, 65535  # dead pixels
    expected[:, 5, 5], expected[:, 40, 9] = 0, 255
    if suffix == "mkv":
        path = encode(tmp_path / "clip.mkv", list(frames), "gray16le", "gray16le", "ffv1")
    else:
        path = deep_images(tmp_path / "clip", list(frames), suffix)
    index = make_index(path)
    np.testing.assert_array_equal(frames_of(path, index), np.stack([expected] * 3, axis=-1))
    assert index.as_stored().digest == source_digest(path) != index.digest
    assert error(frames_of(path, index.as_stored())[..., 0], frames >> 8) < 1
    assert VideoIndex.from_json(json.loads(json.dumps(index.to_json()))) == index


@pytest.mark.parametrize("suffix", ["png", "tif", "ppm", "mkv"])
def test_twelve_bit_colour_is_stretched_to_full_range(tmp_path: Path, suffix: str) -> None:
    frames = [scene().astype(np.uint16) * 16] * 2
    if suffix == "mkv":
        path = encode(tmp_path / "clip.mkv", frames, "rgb48le", "gbrp16le", "ffv1")
    else:
        path = deep_images(tmp_path / "clip", frames, suffix)
    np.testing.assert_array_equal(frames_of(path)[1], scene())


def test_a_thermal_image_is_not_a_mask_but_sixteen_bit_instances_are(tmp_path: Path) -> None:
    instances = np.zeros((48, 64), np.uint16)
    instances[10:20, 10:20] = 300
    noisy = np.random.default_rng(0).integers(7700, 7900, (48, 64), np.uint16)
    folder = deep_images(tmp_path / "clip", [noisy, instances])
    assert [are_masks([folder / name]) for name in ("0.png", "1.png")] == [False, True]


@pytest.mark.integration
@pytest.mark.parametrize(
    "name, stored, aspect, rotation",
    [
        ("wide.mp4", (48, 32), Fraction(2), 0),
        ("tall.mkv", (24, 64), Fraction(1, 2), 0),
        ("pal.ts", (48, 60), Fraction(16, 15), 0),
        ("rotated.mp4", (48, 32), Fraction(2), 90),
    ],
)
def test_pixels_become_square(tmp_path: Path, name: str, stored: Any, aspect: Fraction, rotation: int) -> None:
    path = anamorphic(tmp_path / name, *stored, aspect=aspect, rotation=rotation)
    index, turns = make_index(path), rotation // 90
    assert error(frames_of(path, index)[0], np.rot90(scene(), turns)) < 5
    assert error(frames_of(path, index.as_stored())[0], np.rot90(scene(*stored), turns)) < 5
    assert index.as_stored().digest == source_digest(path) != index.digest
    assert read_header(path)[1:3] == (48, 64)
    assert sorted(next(read_blocks(path, index, Sampling(max_side=32), 1)).shape[1:3]) == [24, 32]


def test_sources_without_an_adjustment_keep_their_digest(tmp_path: Path) -> None:
    paths = [
        anamorphic(tmp_path / "rounded.mp4", aspect=Fraction(1280, 1281)),
        anamorphic(tmp_path / "garbage.mp4", aspect=Fraction(200)),
        encode(tmp_path / "night.mkv", [scene() // 16], stored="yuv420p10le", codec="ffv1"),
        encode(tmp_path / "full.mkv", [scene()], stored="gray16le", codec="ffv1"),
        deep_images(tmp_path / "blank", [np.full((48, 64), 8000, np.uint16)]),
        oriented(tmp_path / "upright", [1]),
    ]
    for path in paths:
        index = make_index(path)
        assert index.digest == source_digest(path) and not {"display", "stored"} & index.to_json().keys(), path


@pytest.mark.parametrize("kind", ["anamorphic", "thermal"])
def test_previews_watch_and_decord_show_the_same_frames(
    tmp_path: Path, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("features.video.live.stream.WAIT_SECONDS", 0.3)
    if kind == "thermal":
        path = encode(tmp_path / "clip.mkv", [thermal(), thermal(8000)], "gray16le", "gray16le", "ffv1")
    else:
        path = anamorphic(tmp_path / "clip.mkv")
    index = make_index(path)
    frames = frames_of(path, index)
    np.testing.assert_array_equal(list(read_frames_at(path, index, np.array([1]), (48, 64), quick=True)), frames[1:2])
    np.testing.assert_array_equal([shot.picture for shot in live_frames(str(path), Sampling())], frames)
    pytest.importorskip("decord")
    np.testing.assert_array_equal(frames_of(path, index, reader="decord"), frames)


@pytest.mark.parametrize("matrix, nearest", [(10, 9), (14, 9), (11, 6), (12, 6), (13, 6)])
def test_rare_colour_matrix_is_converted_like_the_nearest_common_one(tmp_path: Path, matrix: int, nearest: int) -> None:
    rare, usual = (encode(tmp_path / f"{tag}.mp4", [scene()], colorspace=tag) for tag in (matrix, nearest))
    np.testing.assert_array_equal(frames_of(rare), frames_of(usual))


@pytest.mark.parametrize("full_range", [True, False])
def test_ycgco_has_its_true_colours(tmp_path: Path, full_range: bool) -> None:
    red, green, blue = (scene() * 1.0 if full_range else scene() * (219 / 255) + 16).transpose(2, 0, 1)
    planes = [green / 2 + (red + blue) / 4, green / 2 - (red + blue) / 4 + 128, (red - blue) / 2 + 128]
    frame = np.rint(planes).astype(np.uint8)
    path = encode(tmp_path / "clip.mp4", [frame], "yuv444p", "yuv444p", colorspace=8, color_range=1 + full_range)
    assert error(frames_of(path)[0], scene()) < 1.5


def test_dahua_recordings_are_found_and_read(tmp_path: Path) -> None:
    plain, data = encode(tmp_path / "clip.h264", [scene(), scene()[::-1].copy()] * 3, max_b_frames=0), b""
    with av.open(str(plain)) as container:
        for number, packet in enumerate(packet for packet in container.demux() if packet.size):
            extension = bytes([0x80, 0, 64 // 8, 48 // 8, 0x81, 0, 2, 25])  # size; H.264 at 25 frames per second
            kind, length = 0xFD if packet.is_keyframe else 0xFC, 24 + len(extension) + packet.size + 8
            head = struct.pack("<4sB3xIIIHBx", b"DHAV", kind, number, length, 0x6AEF1180, 40 * number, len(extension))
            data += head + extension + bytes(packet) + struct.pack("<4sI", b"dhav", length)
    for name in ("03.20.00-03.21.00[M][0@0][0].dav", "exported.dav_"):
        (tmp_path / name).write_bytes(data)
        assert is_video(tmp_path / name)
        np.testing.assert_array_equal(frames_of(tmp_path / name), frames_of(plain))


def lines_in(folder: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for file in folder.glob("*.jsonl") for line in file.read_text().splitlines()]


@pytest.fixture
def sources(tmp_path: Path) -> list[Path]:
    """Two sources without an adjustment, then three with one."""
    return [
        encode(tmp_path / "plain.mp4", [scene()]),
        oriented(tmp_path / "upright", [1, 1]),
        anamorphic(tmp_path / "wide.mp4"),
        oriented(tmp_path / "rotated", [1, 3]),
        deep_images(tmp_path / "thermal", [thermal()]),
    ]


def test_scan_cache_serves_adjusted_and_stored_indexes_and_older_versions(
    tmp_path: Path, sources: list[Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scan_log, "COMPACT_BYTES", 0)
    folder = tmp_path / "sources"
    indexes = [ScanCache(folder).make_index(path) for path in sources]
    for as_stored in (False, True, False):  # from the lines, then from the snapshot
        cache, expected = (
            ScanCache(folder, as_stored=as_stored),
            [one.as_stored() if as_stored else one for one in indexes],
        )
        scan = cache.lookup(sources)
        assert list(zip(scan.digests, scan.widths, strict=True)) == [(one.digest, one.width) for one in expected]
        assert (
            [cache.index(path) for path in sources]
            == [cache.index_by_digest(one.digest) for one in expected]
            == expected
        )
    assert ScanCache(folder).index(Path(shutil.copy(sources[2], tmp_path / "copy.mp4"))) == indexes[2]
    # The fields that older versions read hold what they would have written.
    assert {line["digest"] for line in lines_in(folder)} == set(map(source_digest, sources))
    assert not any({"display", "stored", "correction"} & line["index"].keys() for line in lines_in(folder))
    with np.load(folder / "snapshot.npz") as snapshot:
        assert snapshot["rows"].dtype.names[-1] == "length"


def test_older_scan_cache_is_trusted_only_for_unaffected_sources(
    tmp_path: Path, sources: list[Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    rejected, folder = encode(tmp_path / "matrix.mp4", [scene()], colorspace=10), tmp_path / "sources"
    cache = ScanCache(tmp_path / "current")
    for path in sources:
        cache.add(path, make_index(path), time.time_ns() + LATER)
    cache.add_problem(rejected, "Operation not supported", time.time_ns() + LATER)
    folder.mkdir()
    earlier = (
        {name: value for name, value in line.items() if name != "display"} for line in lines_in(tmp_path / "current")
    )
    (folder / "earlier.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in earlier))
    paths, known = [*sources, rejected], [True] * 2 + [False] * 4

    assert ScanCache(folder, as_stored=True).lookup(paths).known.tolist() == [True] * 5 + [False]
    assert ScanCache(folder).lookup(paths).known.tolist() == known
    cache = ScanCache(folder)
    assert [cache.index(path) is not None for path in paths] == known
    assert cache.index(Path(shutil.copy(sources[2], tmp_path / "copy.mp4"))) is None
    for path in sources[2:]:
        assert cache.make_index(path).correction and cache.former(path)
    assert not cache.problem(rejected) and cache.make_index(rejected).frames == 1
    monkeypatch.delattr(scan_lines, "borrow_decoder")  # no header is read twice
    assert ScanCache(folder).lookup(paths).known.all()
