"""Previews: created once in a single pass, seekable, and embedded in the page if small."""

import os
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import av
import cv2
import numpy as np
import pytest

from features.errors import SourceError
from features.pipeline.steps.reporting.previews import overview_frames
from features.report.media.footage import Footage
from features.report.media.overlays import boxes_overlay
from features.report.media.previews import PreviewSpec, make_previews, remove_unused_previews
from features.utils.files.atomic import ABANDONED_SECONDS
from features.video.reading import make_index
from features.video.sampling import Sampling
from tests.support.lab import write_video

EMPTY_OVERLAY = boxes_overlay(np.zeros((0, 6)))


@pytest.fixture(scope="module")
def footage(tmp_path_factory) -> Footage:
    """Three seconds in which a square moves to the right by 1 pixel per frame."""
    path = tmp_path_factory.mktemp("source") / "square.mp4"
    write_video(path, frames=60, speed=1.0)
    return Footage(path, make_index(path), Sampling())


def preview_spec(name: str, numbers: list[int], poster: int) -> PreviewSpec:
    return PreviewSpec(name, numbers, poster, lambda: EMPTY_OVERLAY)


def square(picture: np.ndarray) -> int:
    """Return the left edge of the red square."""
    return int(np.flatnonzero((picture[36, :, 0] > 170) & (picture[36, :, 2] < 110))[0])


def test_preview_shows_each_frame_at_its_time(footage, tmp_path):
    numbers = [0, 5, 10, 30, 31, 32, 55]
    (preview,) = make_previews(footage, [preview_spec("a", numbers, 30)], tmp_path / "films")
    assert (preview.mp4, preview.jpeg, preview.height, preview.width) == ("films/a.mp4", "films/a.jpg", 72, 96)
    assert (preview.seconds, preview.start) == (pytest.approx(2.24), pytest.approx(1.2))
    with av.open(str(tmp_path / preview.mp4)) as file:
        shown = [(frame.time, square(frame.to_ndarray(format="rgb24"))) for frame in file.decode(video=0)]
    assert [time for time, _ in shown] == pytest.approx([number / 25 for number in numbers], abs=0.001)
    assert [place for _, place in shown] == pytest.approx([8 + number for number in numbers], abs=2)
    assert square(cv2.imread(str(tmp_path / preview.jpeg))[..., ::-1]) == pytest.approx(38, abs=2)


def test_previews_take_one_decoding_pass_and_are_cached(footage, tmp_path, monkeypatch):
    passes = []
    frames = Footage.frames
    monkeypatch.setattr(Footage, "frames", lambda self, *rest: passes.append(rest[0]) or frames(self, *rest))
    takes = [preview_spec("whole", list(range(0, 60, 5)), 0), preview_spec("part", list(range(20, 30)), 25)]
    first = make_previews(footage, takes, tmp_path)
    assert len(passes) == 1 and make_previews(footage, takes, tmp_path) == first and len(passes) == 1
    make_previews(footage, [*takes, preview_spec("late", [3, 4], 3)], tmp_path)
    assert passes[1:] == [[3, 4]]


def test_previews_are_byte_reproducible(footage, tmp_path):
    for folder in ("one", "two"):
        make_previews(footage, [preview_spec("a", list(range(40)), 2)], tmp_path / folder)
    assert (tmp_path / "one/a.mp4").read_bytes() == (tmp_path / "two/a.mp4").read_bytes()


def test_single_frame_becomes_an_image(footage, tmp_path):
    (preview,) = make_previews(footage, [preview_spec("a", [7], 7)], tmp_path)
    assert preview.mp4 == "" and [path.name for path in tmp_path.iterdir()] == ["a.jpg"]


def test_a_video_that_cannot_be_read_leaves_nothing_behind(footage, tmp_path):
    (tmp_path / "broken.mp4").write_bytes(footage.path.read_bytes()[:3000])
    with pytest.raises(SourceError):
        make_previews(
            Footage(tmp_path / "broken.mp4", footage.index, Sampling()),
            [preview_spec("a", [1, 2], 1)],
            tmp_path / "films",
        )
    assert list(tmp_path.glob("films/*")) == []


def test_an_error_discards_only_the_unfinished_previews(footage, tmp_path):
    def draw(image, number, scale):
        if number == 6:
            raise SourceError("damaged")
        return image

    specs = [
        PreviewSpec(name, numbers, numbers[0], lambda: draw) for name, numbers in (("a", [1, 2]), ("b", [1, 5, 6]))
    ]
    with pytest.raises(SourceError):
        make_previews(footage, specs, tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["a.jpg", "a.mp4"]


@pytest.mark.parametrize("size", [(10, 20_000), (20_000, 10), (1, 1), (1, 3), (3, 1), (401, 1603)])
@pytest.mark.parametrize("frames", [1, 3])
def test_video_of_any_shape_has_a_preview(size, frames, tmp_path):
    width, height = size
    with av.open(str(tmp_path / "odd.mov"), "w") as file:
        stream = file.add_stream("png", rate=25)
        stream.width, stream.height, stream.pix_fmt = width, height, "rgb24"
        for _ in range(frames):
            image = np.full((height, width, 3), 99, np.uint8)
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        file.mux(stream.encode())
    footage = Footage(tmp_path / "odd.mov", make_index(tmp_path / "odd.mov"), Sampling())
    persons = lambda: boxes_overlay(np.array([[0, 0, 0, width, height, 0.5]]))  # noqa: E731
    (preview,) = make_previews(footage, [PreviewSpec("a", list(range(frames)), 0, persons)], tmp_path / "films")
    assert cv2.imread(str(tmp_path / preview.jpeg)).shape == (preview.height, preview.width, 3)
    if frames > 1:
        with av.open(str(tmp_path / preview.mp4)) as file:
            assert len(list(file.decode(video=0))) == frames


def test_encoding_failure_is_a_source_error(footage, tmp_path):
    high = PreviewSpec("a", [1, 2], 1, lambda: lambda picture, *_: np.tile(picture, (300, 1, 1)), panels=300)
    with pytest.raises(SourceError, match=r"square\.mp4: cannot create a preview"):
        make_previews(footage, [high, preview_spec("b", [1, 2], 1)], tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_unused_previews_are_removed(tmp_path):
    new, old, others = "a" * 32, "b" * 32, "c" * 32
    (tmp_path / "mine").mkdir()
    for name in (f"{new}.mp4", f"{new}.jpg", f"{old}.mp4", "holidays.mp4", f"{others}.mp4"):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (0, time.time() - ABANDONED_SECONDS * (name != f"{others}.mp4")))
    remove_unused_previews(tmp_path, [f"films/{new}.mp4", f"films/{new}.jpg"])
    stay = [f"{new}.jpg", f"{new}.mp4", f"{others}.mp4", "holidays.mp4", "mine"]
    assert sorted(path.name for path in tmp_path.iterdir()) == stay
    remove_unused_previews(Path(tmp_path / "missing"), [])


def test_a_costly_overview_shows_keyframes_outside_its_events() -> None:
    times, keys = np.arange(1000) / 10, np.arange(0, 1000, 20)
    event: Any = SimpleNamespace(first=105, peak=109, last=112)
    assert set(overview_frames(times, [event], keys).tolist()) == {*keys.tolist(), 106, 108, 109, 110, 112, 999}


def test_preview_of_small_sampled_frames_has_the_detail_of_the_source(footage, tmp_path):
    small = Footage(footage.path, footage.index, Sampling(max_side=32), source_detail=True)
    scales = []
    spec = PreviewSpec("a", [30], 30, lambda: lambda picture, _, scale: scales.append(scale) or picture)
    (preview,) = make_previews(small, [spec], tmp_path / "films")
    assert (small.size(), (preview.height, preview.width), scales) == ((24, 32), (72, 96), [3.0])
    assert square(cv2.imread(str(tmp_path / preview.jpeg))[..., ::-1]) == pytest.approx(38, abs=2)
