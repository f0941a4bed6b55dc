"""An index records the result of decoding every frame once; an unusable source gives a one-line reason."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.errors import SourceError
from features.video.index import VideoIndex, decode_runs, encode_runs
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.video.numbered import HEIGHT, WIDTH, copy_stream, cut_bytes, number_of, numbers_of, write_video

pytestmark = pytest.mark.integration

NATIVE = Sampling()
OPEN_X265 = {"x265-params": "log-level=none:open-gop=1:keyint=20:bframes=3"}
CLOSED_X265 = {"x265-params": "log-level=none:open-gop=0:keyint=20"}
OPEN_X264 = {"x264-params": "open-gop=1:keyint=20:min-keyint=20"}
NON_VIDEOS = {
    "empty.mp4": b"",
    "noise.mp4": bytes(range(256)) * 40,
    "notes.txt": b"hello world\n" * 200,
    "playlist.mp4": b"ffconcat version 1.0\nfile other.mp4\n",
    "list.m3u8": b"#EXTM3U\n#EXTINF:1,\nother.mp4\n",
}


@pytest.mark.parametrize(
    "name, arguments",
    [
        ("h264.mp4", {"bframes": 3}),
        ("h264.mkv", {"bframes": 3}),
        ("h264.avi", {"bframes": 3}),
        ("h264.ts", {"bframes": 2}),
        ("open.mp4", {"bframes": 3, "options": OPEN_X264}),
        ("hevc.mp4", {"codec": "libx265", "bframes": 2, "options": CLOSED_X265}),
        ("hevc-open.mp4", {"codec": "libx265", "options": OPEN_X265}),
        ("mpeg4.avi", {"codec": "mpeg4"}),
        ("mpeg4-b.avi", {"codec": "mpeg4", "bframes": 2}),
        ("mpeg2.mpg", {"codec": "mpeg2video", "bframes": 2}),
        ("wmv2.wmv", {"codec": "wmv2"}),
        ("odd.avi", {"codec": "mpeg4", "size": (323, 97)}),
        ("odd-444.mp4", {"size": (323, 97), "pixels": "yuv444p"}),
        ("one.mp4", {"frames": 1}),
        ("a näme: with ✓ [1] %20.mp4", {}),
    ],
)
def test_every_frame_of_every_format_is_counted_and_read(tmp_path: Path, name: str, arguments: dict) -> None:
    arguments = {"frames": 45, **arguments}
    video = write_video(tmp_path / name, **arguments)
    index = make_index(video)
    width, height = arguments.get("size", (WIDTH, HEIGHT))
    assert (index.frames, index.height, index.width) == (arguments["frames"], height, width)
    assert (index.reader, index.problem, index.damaged) == ("pyav", "", ())
    assert numbers_of(read_blocks(video, index, NATIVE, 16)) == list(range(index.frames))
    np.testing.assert_allclose(index.seconds, np.arange(index.frames) / 25, atol=1e-3)


def test_variable_frame_rate_timestamps_are_kept(tmp_path: Path) -> None:
    stamps = [position * 40 + position % 3 * 7 + (2000 if position >= 20 else 0) for position in range(40)]
    index = make_index(write_video(tmp_path / "vfr.mp4", 40, stamps=stamps))
    assert index.clock == "timestamps"
    np.testing.assert_allclose(index.seconds, np.array(stamps) / 1000, atol=1e-4)


def test_missing_timestamps_fall_back_to_the_stream_frame_rate(tmp_path: Path) -> None:
    index = make_index(write_video(tmp_path / "h264-b.avi", 30, bframes=3, rate=10))
    assert index.clock == "frame rate"
    np.testing.assert_allclose(index.seconds, np.arange(30) / 10)


def test_time_begins_with_the_first_frame(tmp_path: Path) -> None:
    late = copy_stream(write_video(tmp_path / "a.mp4"), tmp_path / "late.mkv", shift_seconds=5.0)
    assert make_index(late).seconds[:2] == pytest.approx((0.0, 0.04))


def test_key_frames_are_where_decoding_can_start(tmp_path: Path) -> None:
    assert make_index(write_video(tmp_path / "a.mp4", 35, gop=10)).key_frames == (0, 10, 20, 30)


@pytest.mark.parametrize("turn, clockwise", [(90, 270), (-90, 90), (180, 180)])
def test_rotation_is_applied_and_recorded(tmp_path: Path, turn: int, clockwise: int) -> None:
    video = write_video(tmp_path / "turned.mp4", 5, rotation=turn)
    index = make_index(video)
    assert (index.rotation, index.reader) == (clockwise, "pyav")
    (block,) = read_blocks(video, index, NATIVE, 8)
    assert block.shape[1:3] == (index.height, index.width)
    assert [number_of(np.rot90(frame, clockwise // 90)) for frame in block] == list(range(5))


@pytest.mark.parametrize("first, name, begins", [(20, "cut.mp4", 20), (25, "cut.mp4", 30), (25, "cut.ts", 30)])
def test_a_stream_copied_cut_begins_with_its_first_decodable_frame(
    tmp_path: Path, first: int, name: str, begins: int
) -> None:
    video = copy_stream(write_video(tmp_path / "a.mp4", 60, bframes=3), tmp_path / name, first)
    index = make_index(video)
    assert index.problem == ""
    assert numbers_of(read_blocks(video, index, NATIVE, 16)) == list(range(begins, 60))


def test_an_edit_list_hides_frames(tmp_path: Path) -> None:
    whole = write_video(tmp_path / "a.mp4", 60, gop=60)
    edited = copy_stream(whole, tmp_path / "edit.mp4", 0, -1.0, avoid_negative_ts="disabled", use_editlist="1")
    index = make_index(edited)
    assert (index.frames, index.reader) == (35, "pyav")
    assert numbers_of(read_blocks(edited, index, NATIVE, 16)) == list(range(25, 60))


def test_truncated_video_keeps_its_good_frames_and_the_reason(tmp_path: Path) -> None:
    whole = copy_stream(write_video(tmp_path / "a.mp4", 60), tmp_path / "index-first.mp4", movflags="faststart")
    video = cut_bytes(whole, tmp_path / "cut.mp4", 0.6)
    index = make_index(video)
    assert 20 < index.frames < 60
    assert index.problem == f"decoding ended after {index.frames} frames: Invalid data found when processing input"
    assert numbers_of(read_blocks(video, index, NATIVE, 16)) == list(range(index.frames))


@pytest.mark.parametrize("name, codec", [("a.avi", "mpeg4"), ("a.ts", "libx264")])
def test_silently_truncated_stream_keeps_its_remaining_frames(tmp_path: Path, name: str, codec: str) -> None:
    video = cut_bytes(write_video(tmp_path / name, 60, codec), tmp_path / f"cut-{name}", 0.6)
    index = make_index(video)
    assert 20 < index.frames < 60
    assert numbers_of(read_blocks(video, index, NATIVE, 16))[:-1] == list(range(index.frames - 1))


def test_error_concealed_frames_are_recorded_and_read_by_pyav(tmp_path: Path) -> None:
    data = bytearray(write_video(tmp_path / "a.mp4", 60).read_bytes())
    for offset in range(len(data) // 2, len(data) // 2 + 2000, 100):
        data[offset] ^= 0x55
    video = tmp_path / "corrupt.mp4"
    video.write_bytes(data)
    index = make_index(video)
    assert index.damaged or index.problem
    assert index.reader == "pyav"
    assert numbers_of(read_blocks(video, index, NATIVE, 16))[:20] == list(range(20))


@pytest.mark.parametrize("name", NON_VIDEOS)
def test_non_video_is_rejected_in_one_line(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_bytes(NON_VIDEOS[name])
    write_video(tmp_path / "other.mp4", 3)
    with pytest.raises(SourceError, match="not a video that can be read") as error:
        make_index(tmp_path / name)
    assert name in str(error.value)
    assert "\n" not in str(error.value)


def test_missing_path_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(SourceError, match="no such file or folder"):
        make_index(tmp_path / "missing.mp4")


def test_video_without_frames_is_rejected(tmp_path: Path) -> None:
    whole = copy_stream(write_video(tmp_path / "a.mp4", 60), tmp_path / "index-first.mp4", movflags="faststart")
    header = whole.read_bytes().index(b"mdat") + 4
    video = tmp_path / "hollow.mp4"
    video.write_bytes(whole.read_bytes()[:header])
    with pytest.raises(SourceError, match="no frames"):
        make_index(video)


def test_index_round_trips_through_json_exactly(tmp_path: Path) -> None:
    index = make_index(write_video(tmp_path / "a.mkv", 40, rate=30))
    text = json.dumps(index.to_json())
    assert VideoIndex.from_json(json.loads(text)) == index
    assert len(json.dumps(replace(index, seek=None).to_json())) < 500 and len(text) < 800


@given(st.lists(st.floats(0, 1e6), min_size=1, max_size=30))
def test_any_timestamps_round_trip_through_json(seconds: list[float]) -> None:
    index = VideoIndex("ab" * 32, "pyav", len(seconds), 4, 4, 0, tuple(seconds), (0,))
    assert VideoIndex.from_json(json.loads(json.dumps(index.to_json()))) == index


@given(st.lists(st.integers(-(2**40), 2**40)))
def test_run_length_encoding_round_trips(values: list[int]) -> None:
    assert decode_runs(encode_runs(values)) == values


def test_equal_steps_make_one_run() -> None:
    assert encode_runs(range(0, 300 * 512, 512)) == [[0, 512, 300]]


def test_live_recording_without_a_duration_is_read(tmp_path: Path) -> None:
    live = copy_stream(write_video(tmp_path / "a.mkv", 30), tmp_path / "live.mkv", live="1")
    index = make_index(live)
    assert (index.frames, index.reader, index.problem) == (30, "pyav", "")
    assert numbers_of(read_blocks(live, index, NATIVE, 16)) == list(range(30))


DECODING_SET = [
    "h264_b.mp4", "h264_nob.mp4", "h264_onegop.mp4", "h264_open.mp4", "h264.mkv", "h264.ts", "hevc.mp4", "wmv2.wmv",
    "mpeg4.avi", "mpeg4_b.avi", "mpeg2.mpg", "vfr.mp4", "vfr_gap.mp4", "rot90.mp4", "editlist.mp4", "offset5.mp4",
    "trunc_fs.mp4", "trunc.avi", "trunc.ts", "corrupt.mp4",
]  # fmt: skip


@pytest.mark.shared
@pytest.mark.parametrize("name", DECODING_SET)
def test_every_frame_of_the_decoding_test_set_is_correct(shared: Path, name: str) -> None:
    folder = shared / "data" / "neutral" / "decode"
    expected = json.loads((folder / "expected.json").read_text(encoding="utf-8"))[name]
    index = make_index(folder / name)
    decoded = [
        number_of(np.rot90(frame, index.rotation // 90))
        for block in read_blocks(folder / name, index, NATIVE, 64)
        for frame in block
    ]
    numbers = [number for first, last in expected["code_runs"] for number in range(first, last + 1)]
    if expected["error_at_end"]:  # other readers stop at the first error
        assert decoded[: len(numbers)] == numbers and index.frames > len(numbers)
    else:
        assert (index.frames, decoded) == (expected["frames"], numbers)
    assert ("Invalid data" in index.problem) == (name == "trunc_fs.mp4")
    assert bool(index.missing) == (name == "corrupt.mp4")
    assert bool(index.damaged) == (name in ("trunc.avi", "trunc.ts", "corrupt.mp4"))


@pytest.mark.shared
def test_file_without_its_moov_atom_is_rejected(shared: Path) -> None:
    with pytest.raises(SourceError, match="not a video that can be read"):
        make_index(shared / "data" / "neutral" / "decode" / "trunc_moovend.mp4")
