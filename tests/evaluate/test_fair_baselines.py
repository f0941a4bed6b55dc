"""Baselines get the smoothing, the frame rate and the training footage of the model that they are compared with."""

from collections.abc import Iterator
from contextlib import chdir, contextmanager, nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

import features
from features.evaluate.baselines.by_location import MotionVideo, PlaceBaseline
from features.evaluate.baselines.catalogue import BY_PLACE_BASELINE
from features.evaluate.curves import ScoreCurves, read_curves
from features.evaluate.evaluation import Evaluation, ResultRow
from features.evaluate.metrics.frame_level import MetricValue
from features.models import sentences
from features.models.base import Features
from features.models.unusual.smoothing import smooth_measurements
from features.report.results.columns import HEADLINE_METRIC
from features.report.results.tables import ResultTable, best_baseline
from features.store.parts import PART_KIND
from features.store.store import Store
from tests.evaluate.baselines.test_window_baselines import FAR, NEAR, passing
from tests.support.lab import Lab, do, order, write_video

WINDOW = "mean flow in a window"
CONFIG = {"features": {"motion": {"backend": "dis", "size": 64}}, "models": ["unusual"]}
STREET, YARD = (np.random.default_rng(seed).integers(0, 255, (64, 80), np.uint8) for seed in (0, 1))


def by_place(training: list[np.ndarray], motion: np.ndarray, view: np.ndarray = STREET, fps: float = 10) -> np.ndarray:
    """Score `motion`, filmed by the camera with this `view`, against training footage of the street."""
    stored = {str(number): {"motion": each, "view": STREET} for number, each in enumerate(training)}
    stored["test"] = {"motion": motion, "view": view}

    @contextmanager
    def read(key: str) -> Iterator[Any]:
        yield stored[key]

    videos = [MotionVideo(str(number)) for number in range(len(training))]
    return PlaceBaseline(videos, read).scores(MotionVideo("test"), fps)  # type: ignore[arg-type]


@pytest.mark.integration
def test_a_video_that_is_fast_throughout_stands_out_against_the_training_footage() -> None:
    walking, running = passing(*[(NEAR, 0.2)] * 300), passing(*[(NEAR, 0.8)] * 300)
    assert np.median(by_place([walking], running)) > 3.5 * np.median(by_place([walking], walking))
    assert np.median(by_place([], running)) < 1.5 * np.median(by_place([], walking))


def test_footage_of_another_camera_is_not_used() -> None:
    walking, running = passing(*[(NEAR, 0.2)] * 100), passing(*[(NEAR, 0.8)] * 100)
    np.testing.assert_array_equal(by_place([walking], running, YARD), by_place([], running))


def test_streams_of_one_camera_may_differ_in_aspect_ratio() -> None:
    walking, running = passing(*[(NEAR, 0.2)] * 300), passing(*[(NEAR, 0.8)] * 30)
    narrow = by_place([walking, walking[..., :38]], running[..., :36])
    np.testing.assert_allclose(narrow, by_place([walking, walking], running), rtol=0.2)


def test_usual_speeds_count_seconds_at_the_videos_frame_rate() -> None:
    slow = passing(*[(NEAR, 0.6), (FAR, 0.2)] * 20)
    np.testing.assert_allclose(by_place([], np.repeat(slow, 3, axis=0), fps=30)[::3], by_place([], slow))


def test_each_model_is_compared_with_the_baselines_that_share_its_smoothing() -> None:
    def row(name: str, role: Any, value: float, *baselines: str) -> ResultRow:
        return ResultRow(name, role, "raw", {"micro_auc": MetricValue(value)}, baselines=baselines)

    plain, smooth = row("plain", "model", 0.85, "flow"), row("smooth", "model", 0.85, "flow (smoothed)")
    rows = [plain, smooth, row("flow", "baseline", 0.8), row("flow (smoothed)", "baseline", 0.9)]
    table = ResultTable(rows, rows)
    assert table.verdict(plain) == (True, "+5.00 points over flow")
    assert table.verdict(smooth)[0] is False and table.short_of(smooth, HEADLINE_METRIC) == "flow (smoothed)"
    assert best_baseline(rows, HEADLINE_METRIC, row("stored by an earlier version", "model", 0.85)) is rows[3]


def test_baselines_get_the_moving_average_of_sentences(monkeypatch: pytest.MonkeyPatch) -> None:
    starts = np.arange(0, 10, 2)
    monkeypatch.setattr(sentences, "read_clips", lambda artifact: SimpleNamespace(start=starts, stop=starts + 2))
    video = Features("", 10, 1, 1, "test", lambda kind: nullcontext())  # type: ignore[arg-type,return-value]
    assert sentences.SentencesRecipe(smooth=1).smoothing is None
    smoothing = sentences.SentencesRecipe(smooth=3).smoothing
    assert smoothing is not None and smoothing.name == "3-clip mean"
    assert smoothing.apply(6.0 * (np.arange(10) == 4), video).tolist() == [0, 0, 1, 1, 1, 1, 1, 1, 0, 0]


def evaluate(lab: Lab, systems: list[str]) -> tuple[Evaluation, dict[str, ScoreCurves], list[str]]:
    """Run up to the evaluation, without a report. Returns it, the curves of `systems` and all systems' names."""
    with chdir(lab.folder):
        plan = lab.plan(**CONFIG)
        for rule in order(plan):
            for batch in plan.batches.get(rule, ()):
                do(plan, rule, batch.id)
        with features.open("store").read_named("videos", "evaluation") as artifact:
            statistics = artifact.meta["statistics"]
            return Evaluation.from_json(statistics["result"]), read_curves(artifact, systems), statistics["systems"]


def label(lab: Lab, name: str) -> None:
    (lab.videos / "labels/test").mkdir(parents=True, exist_ok=True)
    np.save(lab.videos / "labels/test" / f"{name}.npy", np.arange(14) > 6)


def stored_baselines(lab: Lab) -> list[tuple[str, str]]:
    """Return (video, baseline) of the stored per-video scores of baselines."""
    store, found = Store(lab.folder / "store"), []
    for key in (stored.key for stored in store.artifacts() if stored.kind == PART_KIND):
        with store.open(PART_KIND, key) as part:
            if part.meta["recipe"]["backend"] == "baseline":
                found.append((part.meta["names"][0], part.meta["recipe"]["parameters"]["name"]))
    return sorted(found)


@pytest.mark.integration
def test_a_run_computes_fair_baselines_once_and_only_for_labelled_videos(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = Lab(tmp_path)
    write_video(lab.videos / "train/walk.mp4", speed=1)
    for name, speed in (("a", 3), ("b", 2)):
        write_video(lab.videos / f"test/{name}.mp4", speed=speed)
    assert evaluate(lab, [])[2] == ["unusual"] and not stored_baselines(lab)

    label(lab, "a")
    result, curves, _ = evaluate(lab, [WINDOW, f"{WINDOW} (smoothed)", BY_PLACE_BASELINE])
    scores = curves["test/a"].scores
    np.testing.assert_allclose(scores[f"{WINDOW} (smoothed)"], smooth_measurements(scores[WINDOW], 25), rtol=1e-5)
    assert np.isnan(curves["test/b"].scores[WINDOW]).all()
    compared = result.row("unusual", "raw").baselines
    assert {f"{WINDOW} (smoothed)", f"{BY_PLACE_BASELINE} (smoothed)", "frame number"} <= set(compared)
    assert WINDOW not in compared and set(compared) <= {row.system for row in result.rows}
    assert "the model's 1 training video" in result.row(BY_PLACE_BASELINE, "raw").notes[0]

    scored: list[str] = []
    compute = PlaceBaseline.scores
    monkeypatch.setattr(PlaceBaseline, "scores", lambda *args: (scored.append(args[1].key), compute(*args))[1])
    label(lab, "b")
    again = evaluate(lab, [BY_PLACE_BASELINE])[1]["test/a"].scores[BY_PLACE_BASELINE]
    assert len(scored) == 1 and len(stored_baselines(lab)) == 4
    np.testing.assert_array_equal(again, scores[BY_PLACE_BASELINE])

    write_video(lab.videos / "train/walk.mp4", speed=3)  # now the test video's speed is usual
    assert evaluate(lab, [BY_PLACE_BASELINE])[1]["test/a"].scores[BY_PLACE_BASELINE].max() < 0.8 * again.max()
