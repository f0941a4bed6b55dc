"""A recording gap is no footage: rates and durations are those of the same frames without it."""

from contextlib import nullcontext
from fractions import Fraction
from functools import partial

import av
import numpy as np
import pytest

import features
from features.config.trained.loading import load_trained_stages
from features.errors import ConfigError
from features.models.base import Features
from features.store.library import Library
from features.store.lookup.video_metadata import VideoMetadata
from features.store.store import Store
from features.video.decoding import footage
from features.video.decoding.probe import probe_files
from features.video.index import VideoIndex
from features.video.rate import mean_rate
from features.video.sampling import Sampling, footage_seconds
from tests.support.lab import Lab

NUMBERS = np.arange(2000)
TICKS = NUMBERS + 600 * (NUMBERS >= 500) + 72_000 * (NUMBERS >= 1200)  # 20 per second, with gaps of 30 s and 1 h


def index_of(seconds):
    return VideoIndex("", "none", len(seconds), 8, 8, 0, tuple(seconds.tolist()), (), time_base=(1, 20))


@pytest.mark.parametrize(
    ("sampling", "rate"),
    [(Sampling(), 20), (Sampling("every", 100), 0.2), (Sampling("fps", fps=10), 10), (Sampling("fps", fps=40), 40)],
)
def test_the_rate_of_sampled_frames(sampling, rate):
    seconds = footage_seconds(index_of(TICKS / 20), sampling)
    assert mean_rate(seconds, gaps=()) == pytest.approx(rate)
    assert (np.diff(seconds) >= 0).all()


def test_the_rate_without_an_index():
    video = Features("", len(TICKS), 8, 8, "test", open, clock=partial(np.divide, TICKS, 20))
    stored = VideoMetadata("a", "test", "", 5, 8, 8, (1, 20), [[0, 1, 3], [72_003, 1, 2]])
    assert [video.rate, stored.fps] == pytest.approx([20, 20])


def test_a_time_lapse_with_copies_has_no_gaps():
    assert mean_rate(np.repeat(np.arange(5) * 15.0, 15)[:61]) == 1


def write_with_gap(path, ticks):
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", rate=20, width=32, height=32)
        for tick in ticks:
            frame = av.VideoFrame.from_ndarray(np.full((32, 32, 3), tick % 200, np.uint8))
            frame.pts, frame.time_base = tick, Fraction(1, 20)
            file.mux(stream.encode(frame))
        file.mux(stream.encode())


@pytest.mark.parametrize("suffix", ["mp4", "mkv", "ts"])
def test_the_header_gives_the_footage_without_gaps(tmp_path, suffix):
    write_with_gap(tmp_path / f"a.{suffix}", TICKS[1160:1240] - TICKS[1160])
    header = probe_files(tmp_path / f"a.{suffix}")
    assert (header.footage_frames or header.frames, header.footage_fps) == pytest.approx((80, 20))


def test_a_gap_after_the_sampled_packets_shows_in_the_size(tmp_path, monkeypatch):
    monkeypatch.setattr(footage, "SAMPLE_BYTES", 2000)
    write_with_gap(tmp_path / "gap.mkv", TICKS[900:1240] - TICKS[900])
    write_with_gap(tmp_path / "whole.mkv", NUMBERS[:340])
    assert probe_files(tmp_path / "gap.mkv").footage_frames == pytest.approx(340, rel=0.5)
    assert probe_files(tmp_path / "whole.mkv").footage_frames == 0


@pytest.mark.integration
@pytest.mark.parametrize(("frames", "rate"), [({"fps": 10}, 10), ({"every": 40}, 0.5)])
def test_the_store_gives_the_rate_of_the_run(tmp_path, monkeypatch, frames, rate):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    (lab.videos / "test").mkdir(parents=True)
    write_with_gap(lab.videos / "test/a.mp4", NUMBERS[:160] + 240 * (NUMBERS[:160] // 42))
    lab.run(features={"frames": frames, "motion": {"size": 32}}, models=[], report="table")
    library = features.open("store")
    (video,) = library.inputs("videos", "test")
    assert [video.rate, library.dataset("videos")["test/a"].fps] == pytest.approx([rate, rate])


@pytest.mark.integration
@pytest.mark.parametrize(("version", "gap", "is_rejected"), [(5, 600, True), (5, 0, False), (6, 600, False)])
def test_a_model_that_has_counted_gaps_is_rejected(tmp_path, monkeypatch, version, gap, is_rejected):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for split, count in (("train", 40), ("test", 30)):
        (lab.videos / split).mkdir(parents=True)
        write_with_gap(lab.videos / split / "a.mp4", NUMBERS[:count] + gap * (NUMBERS[:count] // 20))
    lab.run(features={"motion": {"size": 32}}, models=["unusual"], report="table")
    (manifest,) = Library(tmp_path / "store").roots
    manifest.frozen["models"]["unusual"]["version"] = version
    Store(tmp_path / "store").write_manifest(manifest.name, manifest)

    rejected = pytest.raises(ConfigError, match="gaps of train/a as footage; repeat the run")
    with rejected if is_rejected else nullcontext():
        assert load_trained_stages(Library(tmp_path / "store"), "videos").models[0].recipe.version == version
