"""The benchmarks against real ground truth, on small inputs whose results are known."""

import importlib
import sys
from pathlib import Path

import av
import numpy as np
import pytest

from bench import middlebury, mot17
from bench.support import replay
from bench.support.quality import require_evaluator
from features.config.resolve import resolve
from features.config.schema import read_config, read_config_keys
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.video.index import VideoIndex
from features.video.sampling import Sampling, sampled_frames


@pytest.mark.parametrize("name", ["mot17", "middlebury", "coco", "tracked_people"])
def test_missing_data_is_named(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", [name, str(tmp_path)])
    with pytest.raises(SystemExit) as error:
        importlib.import_module(f"bench.{name}").main()
    assert error.value.code.startswith(f"missing benchmark data: {tmp_path}")


def test_missing_evaluator_is_named() -> None:
    with pytest.raises(SystemExit, match="needs absent-evaluator; run pip install"):
        require_evaluator("absent-evaluator")


def test_endpoint_errors_skip_unknown_pixels() -> None:
    truths = {"a": np.array([[[3, 4], [6, 8], [1e10, 0]]]), "b": np.array([[[0, 1.0]]])}
    errors = middlebury.endpoint_errors({pair: np.zeros_like(truth) for pair, truth in truths.items()}, truths)
    assert (errors["mean"], errors["slow"], errors["fast"]) == (4.25, 3, 10)


def test_each_video_replays_its_own_detections(tmp_path: Path) -> None:
    detections = {"a": [1, -1, 5, 5, 5, 5, 0.25], "b": [2, -1, 11, 21, 30, 50, 0.5]}
    clips = [mot17.Clip(name, 3, 25, np.empty(0), np.array([row])) for name, row in detections.items()]
    with av.open(mot17.write_project(tmp_path, clips) / "b.mp4") as container:
        frames = np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])
    boxes = replay.detect(frames, str(tmp_path / "detections.npy"))
    assert [rows.tolist() for rows in boxes] == [[], [[10, 20, 40, 70, 0.5, 0]], []]


def test_the_chains_filter_is_that_of_its_config(tmp_path: Path) -> None:
    entries = read_config_keys(find_config_file("chain"))["features"]
    features = {name: entries[name] for name in ("boxes", "poses")}
    with allow_missing_weights():
        stages = resolve(read_config({"root": tmp_path, "features": features, "models": []}), "folder")
    used = dict(stages.feature("boxes").keep) | {"score": stages.feature("poses").estimator.min_score}
    assert mot17.CHAIN_FILTER.items() <= used.items()


@pytest.mark.parametrize("rate", [14, 25, 30])
def test_ground_truth_has_the_frames_that_a_run_samples(rate: int) -> None:
    frames = np.arange(62)
    index = VideoIndex("", "pyav", len(frames), 8, 8, 0, tuple(frames / rate), (0,))
    truth = mot17.sampled_truth(mot17.Clip("a", len(frames), rate, frames[:, None] + 1, np.empty(0)), fps=5)
    np.testing.assert_array_equal(truth[:, 0] - 1, sampled_frames(index, Sampling("fps", fps=5)))
