"""Small videos as cameras, recorders and broken downloads leave them: times, pictures and speeds are the true ones.

They lie in `tests/golden/cases/videos`, and were made by FFmpeg from a test picture, 25 frames a second.
"""

import logging
import struct
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.objects.motion import FrameSteps
from features.extract.objects.recipe import frame_steps
from features.extract.poses.imported import ImportedPoses, PoseImportRecipe
from features.video.index import VideoIndex, corrected_digest, describe_defects, describe_gaps
from features.video.rate import constant_frame_rate
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling, exact_seconds, sampled_frames
from features.video.source import source_digest
from features.video.stream import live_frames
from tests.video.numbered import number_of, write_video

NATIVE, TEN = Sampling(), Sampling("fps", fps=10)


@pytest.fixture(scope="module")
def cases() -> Path:
    return Path(__file__).parents[1] / "golden" / "cases" / "videos"


def pictures(path: Path) -> np.ndarray:
    return np.concatenate(list(read_blocks(path, make_index(path), NATIVE, 64)))


@pytest.mark.parametrize(
    "name, frames, last, remark",
    [
        ("plain.mp4", 50, 1.96, ""),
        ("bframes.avi", 50, 1.96, ""),
        ("direct.avi", 50, 1.96, ""),
        ("ticks600b.avi", 20, 3.8, ""),
        ("dropped_h264.avi", 30, 1.96, ""),
        ("joined.ts", 100, 3.96, ""),
        ("genpts.mkv", 50, 1.96, ""),
        ("drop_b.avi", 30, 1.96, ""),
        ("stray.mkv", 50, 1.96, ""),
        ("second_key.mp4", 39, 1.96, "11 frames missing, after 0:00.4"),
        ("first_gap.mkv", 50, 3601.96, "1 gap, after 0:00.0 (1 h 00 min)"),
        ("wallclock.mkv", 50, 1.96, ""),
        ("wrong_length.mkv", 50, 1.96, ""),
        ("zeros.mp4", 50, 1.96, ""),
        ("bad_packet.mp4", 49, 1.96, "1 frame missing, after 0:00.4"),
        ("bad_packet.avi", 47, 1.96, "3 frames missing, after 0:00.3"),
        ("broken_off.mp4", 46, 1.8, "only partly usable, 46 good frames: decoding ended after 46 frames"),
        ("cut.mkv", 47, 1.92, "only partly usable, 47 good frames: the file is truncated to 30 of 31 kB"),
        ("cut.avi", 33, 1.28, "only partly usable, 33 good frames: the file is truncated to 80 of 104 kB"),
        ("clock_jump.mkv", 50, 3601.96, "1 gap, after 0:01.0 (1 h 00 min)"),
        ("preview_first.mp4", 50, 1.96, ""),
        ("preview_first.mkv", 50, 1.96, ""),
    ],
)
def test_time_is_the_video_s_own(cases: Path, name: str, frames: int, last: float, remark: str) -> None:
    index = make_index(cases / name)
    assert (index.frames, index.height, index.width) == (frames, 120, 160)
    assert index.seconds[-1] == pytest.approx(last)
    assert "; ".join(filter(None, (describe_defects(index), describe_gaps(index)))).startswith(remark)
    assert sum(len(block) for block in read_blocks(cases / name, index, NATIVE, 64)) == frames
    assert len(sampled_frames(index, TEN)) <= 10 * (index.length + 0.2)


@pytest.mark.parametrize("name", ["dropped_h264.avi", "drop_b.avi"])
def test_dropped_frames_are_known_by_when_packets_are_decoded(cases: Path, name: str) -> None:
    index = make_index(cases / name)
    assert [round(25 * second) for second in index.seconds] == [*range(10), *range(30, 50)]


def test_the_frames_behind_damage_keep_their_times(cases: Path) -> None:
    whole = pictures(cases / "plain.mp4")
    index, found = make_index(cases / "bad_packet.mp4"), pictures(cases / "bad_packet.mp4")
    assert index.missing == (12,)
    same = [number for number, picture in zip(index.whole, found, strict=True) if (picture == whole[number]).all()]
    assert same[:8] == list(range(8)) and index.whole[-1] == 49


@pytest.mark.parametrize("name", ["bframes.avi", "ticks600b.avi", "clock_jump.mkv", "bad_packet.mp4", "mirror.mp4"])
def test_what_was_read_wrongly_gets_a_digest_of_its_own(cases: Path, name: str) -> None:
    index = make_index(cases / name)
    assert index.correction and index.digest == corrected_digest(source_digest(cases / name))


@pytest.mark.parametrize("name", ["plain.mp4", "direct.avi", "rot90.mp4", "joined.ts", "vfr.mkv", "zeros.mp4"])
def test_all_others_keep_theirs(cases: Path, name: str) -> None:
    index = make_index(cases / name)
    assert (index.correction, index.digest) == ("", source_digest(cases / name))


MATRICES = [(a, 0, 0, d) for a in (1, -1) for d in (1, -1)] + [(0, b, c, 0) for b in (1, -1) for c in (1, -1)]


@pytest.mark.parametrize("matrix", MATRICES)
def test_all_eight_positions_are_shown_as_players_do(cases: Path, tmp_path: Path, matrix: tuple[int, ...]) -> None:
    data = bytearray((cases / "plain.mp4").read_bytes())
    a, b, c, d = matrix
    start = data.index(b"tkhd") + 4 + 40  # version 0: after flags, times, ids, layer and volume
    data[start : start + 20] = struct.pack(">5i", a << 16, b << 16, 0, c << 16, d << 16)
    (tmp_path / "turned.mp4").write_bytes(data)
    plain, found = pictures(cases / "plain.mp4")[7], pictures(tmp_path / "turned.mp4")[7]
    rows, columns = np.indices(plain.shape[:2])
    x, y = a * columns + c * rows, b * columns + d * rows
    expected = np.empty((np.ptp(y) + 1, np.ptp(x) + 1, 3), np.uint8)
    expected[y - y.min(), x - x.min()] = plain
    np.testing.assert_array_equal(found, expected)


def test_h264_says_the_position_with_its_first_frame(cases: Path) -> None:
    index = make_index(cases / "sei.mp4")
    assert (index.frames, index.height, index.width, index.problem) == (50, 160, 120, "")


@pytest.mark.parametrize("name", ["walk5.mp4", "walk25.mp4"])
def test_a_steady_walk_has_one_speed(cases: Path, name: str) -> None:
    """60 pixels a second are 6 in each step, if ten frames a second are sampled."""
    index = make_index(cases / name)
    numbers = sampled_frames(index, TEN)
    steps = frame_steps(SimpleNamespace(index=index, sampling=TEN, numbers=numbers))  # type: ignore[arg-type]
    np.testing.assert_allclose(moved(steps, 60 * np.array(index.seconds)[numbers]), 6, rtol=1e-6)


def moved(steps: FrameSteps | None, places: np.ndarray) -> np.ndarray:
    """By how much something moves in each step whose `places` (frames,) are known."""
    if steps is None:
        return np.diff(places)
    return (places[steps.to] - places[steps.to - 1]) * steps.factors


def test_poses_that_count_pictures_lie_on_their_persons(cases: Path, caplog: pytest.LogCaptureFixture) -> None:
    index, seen = make_index(cases / "clip.avi"), pictures(cases / "clip.avi")
    video = SimpleNamespace(index=index, names=("clip",), path=cases / "clip.avi")

    def late(counted: str) -> set[float]:
        """How many pixels the persons are ahead of their boxes."""
        backend = ImportedPoses(PoseImportRecipe(counted=counted), Machine())  # type: ignore[arg-type]
        people = backend._read(cases / "clip_alphapose-results.json", video)  # type: ignore[arg-type]
        left = [int(np.flatnonzero(seen[frame][60, :, 0] > 128)[0]) for frame in people.frames]
        return set((left - people.boxes[:, 0]).tolist())

    with caplog.at_level(logging.WARNING):
        assert late("frames") == {0.0, 3.0}
    assert "skips 1 frame" in caplog.text and "set counted: constant rate" in caplog.text
    assert late("constant rate") == {0.0}


@pytest.mark.parametrize(
    "name",
    ["bframes.avi", "plain.mp4", "mirror.mp4", "preview_first.mkv", "clock_jump.mkv", "first_gap.mkv", "drop_b.avi"],
)
def test_a_file_that_is_watched_gives_the_same(cases: Path, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("features.video.stream.WAIT_SECONDS", 1.0)
    index = make_index(cases / name)
    found = list(live_frames(str(cases / name), TEN))
    expected = next(read_blocks(cases / name, index, TEN, 100))
    np.testing.assert_array_equal([shot.picture for shot in found], expected)
    assert found[-1][0] == pytest.approx(index.seconds[-1], abs=0.1)


CONTAINERS = {
    "a.mp4": {"bframes": 2},
    "a.mov": {"codec": "libx265", "options": {"x265-params": "log-level=none"}},
    "a.mkv": {"bframes": 3},
    "a.webm": {"codec": "libvpx"},
    "a.avi": {"bframes": 2},
    "b.avi": {"codec": "mpeg4", "bframes": 2},
    "a.ts": {"bframes": 2},
    "a.flv": {"bframes": 1},
    "a.wmv": {"codec": "wmv2"},
    "a.mxf": {"codec": "mpeg2video", "pixels": "yuv422p"},
}
RATES, NONE = (10, 25, 30), ("a.mxf", 10)  # MXF has no such rate


@pytest.mark.parametrize("name, rate", [(name, rate) for name in CONTAINERS for rate in RATES if (name, rate) != NONE])
def test_the_same_video_has_the_same_times_pictures_and_speeds_in_every_container(
    tmp_path: Path, name: str, rate: int
) -> None:
    video = write_video(tmp_path / name, 2 * rate, rate=rate, **CONTAINERS[name])  # type: ignore[arg-type]
    index = make_index(video)
    np.testing.assert_allclose(exact_seconds(index), np.arange(2 * rate) / rate, atol=1e-9)
    for fps in (4, 10, 12, rate):
        sampling = Sampling("fps", fps=fps)
        numbers = sampled_frames(index, sampling)
        assert (
            numbers.tolist()
            == [number * rate // fps for number in range(2 * fps) if number * rate // fps < 2 * rate][: len(numbers)]
        )
        steps = frame_steps(SimpleNamespace(index=index, sampling=sampling, numbers=numbers))  # type: ignore[arg-type]
        np.testing.assert_allclose(moved(steps, numbers / rate), 1 / fps, rtol=1e-5)
    shown = [number_of(picture) for block in read_blocks(video, index, NATIVE, 32) for picture in block]
    assert shown == list(range(2 * rate))


@pytest.mark.parametrize("rate", [10, 24, 30000 / 1001, 60])
def test_a_clock_of_milliseconds_tells_the_rate(rate: float) -> None:
    ticks = np.rint(np.arange(500) * 1000 / rate)
    assert abs(constant_frame_rate(ticks, (1, 1000))) == pytest.approx(rate, rel=1e-9)
    ticks[300:] += 40
    assert constant_frame_rate(ticks, (1, 1000)) == 0


def test_an_index_survives_json_with_all_that_is_new(cases: Path) -> None:
    for name in ("bad_packet.avi", "mirror.mp4", "clock_jump.mkv"):
        index = make_index(cases / name)
        assert VideoIndex.from_json(index.to_json()) == index
