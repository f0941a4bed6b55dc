"""Videos that are known only by their features cost nothing per nominal frame."""

import json
from dataclasses import replace

import numpy as np
import pytest

import features
from features.config.schema import read_config
from features.datasets.base import Recording
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.dataset.sources import recording_index
from features.utils.run_lengths import decode_runs, encode_runs
from features.video.index import VideoIndex
from tests.datasets.formats.box_files import save_boxes
from tests.support.lab import do_all, planned

SEGMENTS = {"backend": "import", "layout": "segments"}


def project(folder, frames, channels=4, **changes):
    """Return the config of two training and two test videos of UCF-Crime with 32 segments each."""
    (folder / "data" / "clips").mkdir(parents=True)
    names = ["Abuse001_x264", "Normal_Videos001_x264", "Abuse002_x264", "Normal_Videos_002_x264"]
    (folder / "data" / "Anomaly_Train.txt").write_text("".join(f"{name}.mp4\n" for name in names[:2]))
    test = [{"name": name, "intervals": [[9, 99]] if "Abuse" in name else [], "frames": frames} for name in names[2:]]
    (folder / "data" / "test_annotation.json").write_text(json.dumps(test))
    for seed, name in enumerate(names):
        np.save(folder / "data" / "clips" / name, np.random.default_rng(seed).random((32, channels), np.float32))
    paths = {"root": folder / "data", "store": folder / "store", "work": folder / "work"}
    return read_config({"dataset": "ucf_crime", "features": {"clips": SEGMENTS}, **paths, **changes})


@pytest.mark.integration
def test_manifest_and_plan_do_not_grow_with_the_frames(tmp_path):
    plan = make_plan(project(tmp_path, 30_000), cores=1)
    do_all(plan)
    written = [*(tmp_path / "store" / "roots").iterdir(), *plan.folder.glob("found/*"), plan.folder / "videos.zip"]
    assert max(path.stat().st_size for path in written) < 6000
    video = features.open(tmp_path / "store").dataset("ucf_crime")["test/Abuse002_x264"]
    assert video.time_base == (1, 30) and np.array_equal(video.seconds, np.arange(30_000) / 30)


def test_forecast_follows_the_files_and_not_the_frames(tmp_path):
    def forecast(frames, channels):
        run = inspect_run(project(tmp_path / f"{frames} {channels}", frames, channels))
        estimate = Forecast(run, MeasuredRates([]))
        return estimate.seconds("index").sum(), estimate.seconds("clips").sum(), estimate.stored_bytes("clips")

    short, long, wide = forecast(1000, 4), forecast(1_000_000, 4), forecast(1000, 4096)
    assert short == long and all(np.greater(wide, short))
    assert wide[2] == pytest.approx(4 * 32 * 4096 * 4, rel=0.01)


def project_with_boxes(folder, frames, source):
    """Return the config of `project`'s test videos, which imports one box per frame. Its x1 is its row in the file."""
    boxes = np.float32([[row % 200, 5, 210, 60] for row in range(2 * frames)])
    if source == "npy":
        save_boxes(folder / "bboxes_test.npy", list(boxes[:, None]))
        changes = {"published": {"boxes": folder / "bboxes_test.npy"}}
        entry = {"backend": "import"}
    else:
        clips = {"Abuse002_x264": boxes[:frames], "Normal_Videos_002_x264": boxes[frames:]}
        offsets = {f"{clip}_offsets": np.arange(frames + 1) for clip in clips}
        np.savez(folder / "boxes.npz", **{f"{clip}_boxes": rows for clip, rows in clips.items()}, **offsets)
        changes = {"weights": [folder]}
        entry = {"backend": "import", "files": "boxes.npz"}
    config = project(folder, frames, features={"clips": SEGMENTS, "boxes": entry}, **changes)
    for file in (folder / "data" / "clips").glob("*001_x264.npy"):  # the training videos' lengths are unknown
        file.unlink()
    return config


@pytest.mark.integration
@pytest.mark.parametrize("source", ["npy", "npz"])
def test_boxes_are_imported_without_videos(tmp_path, source):
    do_all(make_plan(project_with_boxes(tmp_path, 100, source), cores=1))
    for video, first in (("Abuse002_x264", 0), ("Normal_Videos_002_x264", 100)):
        with features.open(tmp_path / "store").read("ucf_crime", f"test/{video}", "boxes") as stored:
            table = stored.table("boxes")
        assert table.values[:, :4].tolist() == [[first + frame, 5, 210, 60] for frame in range(100)]
        assert table.frame_offsets.tolist() == [*range(101)]


@pytest.mark.parametrize("source", ["npy", "npz"])
def test_forecast_of_imported_boxes_follows_the_frames(tmp_path, source):
    run = inspect_run(project_with_boxes(tmp_path, 5000, source))
    per_frame = Forecast(run, MeasuredRates([])).seconds("boxes").sum() / 10_000
    assert 0.00005 < per_frame < 0.0003  # `bench.import_boxes` measures about 0.2 ms, with the plan


@pytest.mark.integration
@pytest.mark.parametrize("fps", [10, 15])
def test_sampled_recordings_are_found_by_the_next_run(tmp_path, fps):
    config = project(tmp_path, 1000, features={"frames": {"fps": fps}, "clips": SEGMENTS})
    do_all(make_plan(config, cores=1))
    assert planned(make_plan(config, cores=1)) == {}


@pytest.mark.parametrize("fps", [24.0, 25.0, 30.0, 30 / 1.001, 29.97, 12.3])
@pytest.mark.parametrize("frames", [1, 2, 3, 64, 5000])
def test_a_recording_keeps_the_rate_that_keys_depend_on(frames, fps):
    index = recording_index("0" * 64, Recording(frames, 240, 320, fps))
    plain = replace(index, seconds=tuple(frame / fps for frame in range(frames)))
    assert (index, index.rate, index.gaps, index.fps) == (plain, plain.rate, plain.gaps, plain.fps)
    assert VideoIndex.from_json(json.loads(json.dumps(index.to_json()))) == index


def test_runs_are_the_longest_from_left_to_right():
    def one_by_one(values):
        runs = []
        for value in values:
            if runs and runs[-1][2] == 1:
                runs[-1][1:] = value - runs[-1][0], 2
            elif runs and value == runs[-1][0] + runs[-1][1] * runs[-1][2]:
                runs[-1][2] += 1
            else:
                runs.append([value, 0, 1])
        return runs

    random = np.random.default_rng(0)
    for length in [*range(12)] * 40:
        values = np.cumsum(random.integers(-1, 2, length)).tolist()
        assert encode_runs(values) == one_by_one(values) and decode_runs(encode_runs(values)) == values
