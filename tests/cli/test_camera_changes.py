"""`score` and `watch` on a camera whose stream, position or light changes, or whose view fails."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

import features as package
from features.cli import main
from features.evaluate.scores import Scores
from features.pipeline.commands import launcher
from tests.support.commands import Run, commands
from tests.support.hub_folders import saved
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration

FEATURES = "features={frames: {fps: 10}, motion: {backend: dis, size: 96, noise_gate: true, thumbnails: 72}}"


def footage(speed: float, seconds: float, seed: int = 0) -> list[np.ndarray]:
    """Return frames of an object that moves back and forth at `speed` pixels per frame."""
    ground = cv2.resize(np.random.default_rng(seed).integers(40, 200, (12, 18, 3), np.uint8), (108, 72))
    mover = cv2.resize(np.random.default_rng(1).integers(0, 256, (5, 4, 3), np.uint8), (16, 20))
    frames = [ground.copy() for _ in range(round(10 * seconds))]
    for number, frame in enumerate(frames):
        left = round(abs((speed * number + 90) % 180 - 90))
        frame[30:50, left : left + 16] = mover
    return frames


def write(path: Path, frames: list[np.ndarray]) -> None:
    path.parent.mkdir(exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=10, options={"crf": "14", "preset": "veryfast"})
        (stream.height, stream.width), stream.pix_fmt = frames[0].shape[:2], "yuv420p"
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def fast(change: Callable[[np.ndarray], np.ndarray]) -> list[np.ndarray]:
    return [change(frame) for frame in footage(5, 3)]


def dimmed(frame: np.ndarray, gain: np.ndarray | float) -> np.ndarray:
    noise = np.random.default_rng(int(frame.sum())).normal(0, 1, frame.shape)
    return np.clip(16 + gain * frame + noise, 0, 255).astype(np.uint8)


TILT = cv2.getRotationMatrix2D((54, 36), 5, 1)
VIGNETTE = np.outer(np.hanning(132)[30:-30], np.hanning(168)[30:-30])[..., None]
# The frames, whether they raise an alarm, and their outages.
CASES = {
    "sub stream": (lambda: fast(lambda frame: cv2.resize(frame, (96, 72))), True, []),
    "main stream": (lambda: fast(lambda frame: cv2.resize(frame, (216, 144))), True, []),
    "tilted": (lambda: fast(lambda frame: cv2.warpAffine(frame, TILT, (108, 72))), True, []),
    "dusk": (lambda: fast(lambda frame: dimmed(frame, 0.2)), True, []),
    "infrared": (lambda: fast(lambda frame: dimmed(frame, 0.8 * VIGNETTE)), True, []),
    "another scene": (lambda: footage(5, 3, seed=2), False, ["unknown"]),
    "covered": (lambda: footage(1, 1) + [np.full((72, 108, 3), 16, np.uint8)] * 60 + footage(5, 3), True, ["covered"]),
    "frozen": (lambda: footage(1, 4) + footage(1, 4)[-1:] * 70, False, ["frozen"]),
}


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A model that is trained on a slow object, and its scores for all cases."""
    folder = tmp_path_factory.mktemp("camera")
    write(folder / "normal" / "walk.mp4", footage(1, 20))
    write(folder / "normal" / "lens cap.mp4", [np.full((72, 108, 3), 16, np.uint8)] * 20)
    for name, (frames, _, _) in CASES.items():
        write(folder / "cases" / f"{name}.mp4", frames())
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(launcher, "run_workflow", in_this_process)
        assert main(["run", "cases", "--normal", "normal", "--cores", "1", "--config", FEATURES]) == 0
    return folder


@pytest.fixture
def features(project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    monkeypatch.chdir(project)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    return commands(capsys)


def stored(name: str, video: str) -> tuple[Scores, str, dict]:
    """Return a dataset's scores, the digest of one of its videos, and the statistics of the scores."""
    library = package.open("store", project="all")
    artifact = library.read_named(f"{name}/unusual", "scores")
    return Scores(artifact), library.source(name, video), artifact.meta["statistics"]


@pytest.mark.parametrize("case", CASES)
def test_stored_and_live_video_have_the_right_alarms_and_outages(features: Run, case: str) -> None:
    _, alarm, outages = CASES[case]
    scores, source, statistics = stored("cases", case)
    assert (scores.frames(source).max() > scores.threshold.value) == alarm
    assert [state for *_, state in statistics["outages"].get(source, ())] == outages
    status, output, errors = features("watch", f"cases/{case}.mp4")
    lines = [json.loads(line) for line in output.splitlines()]
    assert status == 0, errors
    assert any("alarm" in line for line in lines) == alarm
    assert [line["status"] for line in lines if "status" in line][:1] == outages


def test_a_covered_lens_in_normal_footage_is_not_learned(features: Run) -> None:
    with package.open("store", project="all").read_named("cases/unusual", "model") as model:
        assert [camera["seconds"] for camera in model.meta["statistics"]["places"]] == [pytest.approx(20)]


@pytest.mark.slow
def test_the_appearance_cue_works_in_every_command(features: Run) -> None:
    shutil.copytree(saved(Path("weights"), "dinov2"), "weights/facebook/dinov2-small")
    frames = footage(1, 8)
    for frame in frames[30:]:
        frame[54:70, 10:30] = 255, 0, 0
    write(Path("new", "box.mp4"), frames)
    write(Path("long", "walk.mp4"), footage(1, 62))
    # A random network separates poorly, so the threshold is low.
    model, threshold = "models=[{name: unusual, use: [appearance], false_alarms: 100}]", np.log(36)
    run = ("run", "new", "--normal", "long", "--appearance", "--cores", 1, "--config", model)
    status, _, errors = features(*run)
    assert status == 0, errors

    def peak(name: str) -> float:
        scores, source, _ = stored(name, "box")
        return float(scores.object_reasons(source)[:, scores.reasons.index("new appearance")].max(initial=0))

    assert features("score", "new/box.mp4", "--model", "new", "--name", "again", "--cores", 1)[0] == 0
    assert peak("again") == peak("new") > threshold
    status, output, _ = features("watch", "new/box.mp4", "--model", "new")
    assert status == 0 and "new appearance" in output
    assert features("normal", "new/box", "0:05", "--model", "new")[0] == 0
    assert features(*run)[0] == 0
    assert peak("new") < threshold
