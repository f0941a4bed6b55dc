"""`run`, `score` and `watch` agree on the alarms of the default model, and `watch` says when alarms are off."""

import json
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

import features as package
from features.config.trained.loading import load_trained_stages
from features.evaluate.events.alarms import AlarmDetector
from features.evaluate.scores import Scores
from features.extract.feature import Machine
from features.live.chunks import read_chunks
from features.live.scorer import LiveScorer
from features.live.stream_scorer import ViewStatus, stream_scorer
from features.models.unusual.scorer import TimelineScorer
from features.pipeline.commands import launcher
from features.store.library import Library
from features.video.live import stream
from tests.support.commands import commands
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration

FPS, HEIGHT, WIDTH = 10, 72, 96


def texture(seed, height, width):
    noise = cv2.GaussianBlur(np.random.default_rng(seed).random((height, width, 3)), (0, 0), 1.5)
    return cv2.normalize(noise, None, 20, 235, cv2.NORM_MINMAX).astype(np.uint8)


def film(path, seconds, runs=(), scene=0, seed=0, rate=FPS):
    """Write a lossless video of a walker, who goes five times as fast during the seconds in `runs`.

    The camera takes `rate` images per second.
    """
    path.parent.mkdir(exist_ok=True)
    background, walker, position = texture(scene, HEIGHT, WIDTH), texture(99, 24, 12), 7 * seed
    noise = np.random.default_rng(seed)
    with av.open(str(path), "w") as container:
        video = container.add_stream("ffv1", FPS, width=WIDTH, height=HEIGHT, pix_fmt="bgr0")
        for frame in range(seconds * FPS):
            if frame * rate // FPS > (frame - 1) * rate // FPS:
                position += 5 if frame // FPS in runs else 1
            image, x = background + noise.integers(0, 3, background.shape, np.uint8), abs(position % 168 - 84)
            image[30:54, x : x + 12] = walker
            container.mux(video.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
        container.mux(video.encode())


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A folder with the model `yard`, and the same video scored by `run` and by `score`."""
    from features.cli import main

    folder = tmp_path_factory.mktemp("stream")
    film(folder / "normal/walk.mkv", 24)
    film(folder / "yard/run.mkv", 14, runs=(3, 4, 10, 11), seed=1)
    film(folder / "new/run.mkv", 14, runs=(3, 4, 10, 11), seed=1)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(launcher, "run_workflow", in_this_process)
        assert main(["run", "yard", "--normal", "normal", "--cores", "1"]) == 0
        assert main(["score", "new", "--model", "yard", "--cores", "1"]) == 0
    return folder


@pytest.fixture
def features(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(stream, "WAIT_SECONDS", 0.2)
    monkeypatch.chdir(tmp_path)
    return commands(capsys)


def stored_scores(project, dataset):
    with package.open(project / "store").read_named(f"{dataset}/unusual", "scores") as artifact:
        scores = Scores(artifact)
        return scores.frames(scores.sources[0]), scores.threshold.value


@pytest.mark.parametrize("seed", range(3))
def test_any_chunk_length_gives_the_stored_scores(project, features, seed):
    (expected, threshold), library = stored_scores(project, "yard"), Library(project / "store")
    np.testing.assert_array_equal(stored_scores(project, "new")[0], expected)
    stages = load_trained_stages(library, "yard")
    scorer, results = stream_scorer(LiveScorer(stages, library.store, Machine()), threshold), []
    seconds = np.random.default_rng(seed).uniform(0.6, 4)
    for chunk in read_chunks(str(project / "yard/run.mkv"), stages.sampling, seconds, live=False, paced=False):
        results += scorer.push(chunk, chunk.pictures)
    results += scorer.finish()
    assert {result.state for result in results if isinstance(result, ViewStatus)} == {"ok"}
    chunks, scores = zip(*(result for result in results if not isinstance(result, ViewStatus)), strict=True)
    np.testing.assert_allclose(np.concatenate([chunk.times[1:-1] for chunk in chunks]), np.arange(1, 139) / FPS)
    live = np.concatenate([each.frames for each in scores])
    assert (expected > threshold).any()
    np.testing.assert_allclose(np.maximum(live, threshold), np.maximum(expected[1:-1], threshold), rtol=0.02)


@pytest.mark.parametrize("seconds", [0.7, 2])
def test_a_slow_camera_gets_the_stored_speeds_across_chunks(project, tmp_path, monkeypatch, seconds):
    film(tmp_path / "slow.mkv", 6, runs=range(6), rate=7)
    library = Library(project / "store")
    stages = load_trained_stages(library, "yard")
    blocks = []
    monkeypatch.setattr(TimelineScorer, "push", lambda _, block: blocks.append(block) or [])
    scorer = stream_scorer(LiveScorer(stages, library.store, Machine()), 1.0)
    for chunk in read_chunks(str(tmp_path / "slow.mkv"), stages.sampling, seconds, live=False, paced=False):
        list(scorer.push(chunk, chunk.pictures))
    list(scorer.finish())

    stored = package.compute(tmp_path / "slow.mkv", motion={"noise_gate": True}, store=tmp_path / "store")["motion"]
    live = np.concatenate([block.motion for block in blocks])
    np.testing.assert_allclose(live[7:], stored["motion"][7:], atol=0.003)


def test_watch_prints_the_alarms_of_the_stored_video(project, features):
    scores, threshold = stored_scores(project, "yard")
    expected = [(each.first, each.last) for each, over in AlarmDetector(threshold, FPS).add(scores, True) if over]
    status, output, errors = features("watch", project / "yard/run.mkv", "--store", project / "store")
    assert status == 0 and "times the usual speed" in errors.splitlines()[0]
    ends = [line for line in map(json.loads, output.splitlines()) if line["over"]]
    assert len(expected) == 2 and [(round(FPS * end["from"]), round(FPS * end["to"])) for end in ends] == expected


def test_a_large_ignored_region_leaves_the_camera_recognised(project, features):
    words = ("watch", project / "yard/run.mkv", "--store", project / "store", "--ignore", "0,10 96,10 96,72 0,72")
    status, output, errors = features(*words)
    assert (status, output) == (0, "") and "is ignored" in errors and "OFF" not in errors


def test_another_camera_is_reported_and_raises_no_alarm(project, features):
    film(Path("other.mkv"), 6, runs=range(6), scene=5)
    words = ("watch", "other.mkv", "--store", project / "store", "--run", 'cat >> "said-$WATCH_STATUS"')
    status, output, errors = features(*words)
    (line,) = map(json.loads, output.splitlines())
    assert (status, line["status"], line["watching"]) == (0, "unknown", False) and "alarm" not in line
    assert Path("said-unknown").read_text() == output and "0 alarms; alarms were OFF for 5.9 s" in errors
    Path("said-unknown").unlink()
    _, output, errors = features(*words, "--alarms-only")
    assert not output and not Path("said-unknown").exists() and "not recognised" in errors
