"""Frames that no clip shows are neither converted nor decompressed, and the others keep their pixels."""

from dataclasses import replace

import numpy as np
import pytest

import features
from features.datasets.base import Video
from features.errors import SourceError
from features.extract.clips.preprocessing.batches import shown_blocks
from features.extract.clips.preprocessing.clip_indices import split_into_clips
from features.extract.clips.preprocessing.view import View
from features.extract.cuts import Segment
from features.extract.feature import VideoInput
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.steps.evaluation.frame_differences import DifferencedVideo
from features.store.formats import jpeg_frames
from features.video import confirmation, reading
from features.video.sampling import Sampling
from tests.support.lab import write_video

pytestmark = pytest.mark.integration

FRAMES = 70
WHOLE_FRAME = {"resize": {"rule": "none"}, "crops": "whole", "side": None, "tail": "drop"}
# The first frame that it shows lies beyond the second keyframe.
SPARSE = View.model_validate({"length": 16, "stride": 16, "shown": (12, 13), **WHOLE_FRAME})


@pytest.fixture
def video(tmp_path):
    write_video(path := tmp_path / "a.mp4", frames=FRAMES)
    return VideoInput(Video("a", path, "test"), reading.make_index(path), Sampling(), {}, None)


@pytest.fixture
def converted(monkeypatch):
    """The number of frames in each request to a decoder."""
    counts, blocks = [], reading._blocks
    monkeypatch.setattr(reading, "_blocks", lambda *arguments: counts.append(arguments[3]) or blocks(*arguments))
    return counts


def shown_frames(video):
    numbers, frames, done = zip(*shown_blocks(split_into_clips(SPARSE, video), video, 3), strict=True)
    assert done[-1] == video.frames
    return np.concatenate(numbers), np.concatenate(frames)


@pytest.mark.parametrize("reader", ["pyav", "decord"])
@pytest.mark.parametrize(
    ("changes", "clips"),
    [
        ({}, 4),
        ({"segment": Segment(16, 48, (), 64)}, 2),
        ({"sampling": Sampling("every", 2)}, 2),
        ({"sampling": Sampling("fps", fps=60)}, 10),
    ],
)
def test_only_shown_frames_are_converted(video, converted, reader, changes, clips):
    pytest.importorskip("decord" if reader == "decord" else "av")
    video = replace(video, **changes)
    numbers, frames = shown_frames(replace(video, reader=reader))
    assert converted == [2 * clips] and numbers[:4].tolist() == [12, 13, 28, 29]
    np.testing.assert_array_equal(frames, np.concatenate([*video.blocks(8)])[numbers])


@pytest.mark.parametrize("segment", [None, Segment(16, 48, (), 64)])
def test_only_shown_jpeg_files_are_decoded(video, tmp_path, monkeypatch, segment):
    with features.compute(video.path, frames="jpeg", store=tmp_path / "store")["frames"] as stored:
        video, decode, calls = replace(video, stored=stored, segment=segment), jpeg_frames.decode_file, []
        expected = np.concatenate([*video.blocks(8)])
        monkeypatch.setattr(jpeg_frames, "decode_file", lambda *arguments: calls.append(1) or decode(*arguments))
        numbers, frames = shown_frames(video)
    assert len(calls) == len(numbers)
    np.testing.assert_array_equal(frames, expected[numbers])


def test_the_frame_count_is_still_checked(video):
    write_video(video.path, frames=FRAMES - 1)
    with pytest.raises(SourceError, match="read 69 frames"):
        shown_frames(video)


def test_the_read_confirms_a_provisional_index(video, tmp_path, converted):
    index = confirmation.make_provisional_index(video.path, tmp_path / "checksums")
    _, frames = shown_frames(replace(video, index=index))
    assert confirmation.confirm_index(video.path, index).seek.checksums == video.index.seek.checksums
    assert converted == [8]
    np.testing.assert_array_equal(frames, shown_frames(video)[1])


def test_frame_differences_need_every_frame_only_once(video, tmp_path, converted):
    video = DifferencedVideo.of(video, FramesRecipe(), tmp_path)
    np.testing.assert_array_equal(shown_frames(video)[1], shown_frames(video)[1])
    assert np.isfinite(video.differences()[1:]).all() and converted == [FRAMES, 8]


def test_frames_without_their_aspect_ratio_give_no_differences(video, tmp_path):
    wide = replace(video.index, width=2 * video.width, display=replace(video.index.display, aspect=(2, 1)))
    noting = DifferencedVideo.of(replace(video, index=wide), FramesRecipe(), tmp_path)
    assert sum(map(len, replace(noting, index=video.index).blocks(8))) == FRAMES
    assert not noting.folder.exists()
