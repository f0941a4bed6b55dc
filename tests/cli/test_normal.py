"""`features normal`: marking false alarms as normal."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import av
import cv2
import numpy as np
import pytest

from features.cli import main
from features.cli.normal import parse_video_and_time
from features.config.defaults import read_marks, with_marks
from features.errors import ConfigError
from features.pipeline.commands import feedback, launcher
from tests.support.commands import Run, commands
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration

RUN_ARGUMENTS = ("run", "street", "--normal", "normal", "--name", "lobby", "--cores", "1")


def write_moving_object(path: Path, speed: float, top: int, seconds: float = 6) -> None:
    """Write a video of an object moving back and forth at `speed` pixels per frame, `top` pixels from the top."""
    path.parent.mkdir(parents=True, exist_ok=True)
    ground = cv2.resize(np.random.default_rng(0).integers(60, 160, (15, 20, 3), np.uint8), (160, 120))
    detection = cv2.resize(np.random.default_rng(1).integers(0, 256, (5, 4, 3), np.uint8), (20, 28))
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=10, options={"crf": "12"})
        stream.width, stream.height, stream.pix_fmt = 160, 120, "yuv420p"
        for number in range(round(10 * seconds)):
            image, left = ground.copy(), round(abs((speed * number + 130) % 260 - 130))
            image[top : top + 28, left : left + 20] = detection
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())


@pytest.fixture(scope="module")
def learned(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A model trained on a slow object, and two test videos: a fast object above and a faster one below."""
    folder = tmp_path_factory.mktemp("normal")
    write_moving_object(folder / "normal" / "walk.mp4", 1, 50, seconds=20)
    write_moving_object(folder / "street" / "bike.mp4", 5, 10)
    write_moving_object(folder / "street" / "car.mp4", 9, 80)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(launcher, "run_workflow", in_this_process)
        assert main(list(RUN_ARGUMENTS)) == 0
    return folder


@pytest.fixture
def features(learned: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Iterator[Run]:
    monkeypatch.chdir(learned)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    yield commands(capsys)
    while main(["normal", "--undo"]) == 0:
        pass


def alarms(summary: str) -> set[str]:
    """Return the videos that have an alarm in a run's summary."""
    lines = summary.partition("Most unusual events:")[2].partition("\n\n")[0].splitlines()
    return {line.split()[0] for line in lines if "  alarm  " in line}


def test_next_run_drops_the_alarm_without_retraining(features: Run) -> None:
    status, output, errors = features("normal", "bike", "0:04")
    assert (status, errors) == (0, "") and output.startswith("bike  0:00")
    assert "marked as normal: up to" in output and "times the usual speed" in output
    status, output, progress = features(*RUN_ARGUMENTS)
    assert status == 0 and "learning" not in progress
    assert alarms(output) == {"car"}

    assert "lobby  bike  0:00" in features("normal")[1]
    assert "bike has no alarm at 0:04.0; it has none" in features("normal", "bike", "0:04")[2]
    assert features("normal", "--undo", "bike", "0:04")[1].endswith("no longer marked as normal\n")
    assert alarms(features(*RUN_ARGUMENTS)[1]) == {"car", "bike"}


def test_live_alarm_is_identified_by_its_image(features: Run, tmp_path: Path) -> None:
    watch = ("watch", "street/car.mp4", "--out", tmp_path)
    _, output, errors = features(*watch)
    image = Path(json.loads(output.splitlines()[0])["picture"])
    assert features("normal", image)[1].startswith(f"{image.stem}  marked as normal: up to"), errors
    assert features(*watch)[1] == ""
    assert features("normal", "--undo", image.with_suffix(".mp4"))[0] == 0
    assert features(*watch)[1] != ""


@pytest.mark.parametrize(("name", "words"), [("it's $HOME", ["--name", "it's $HOME"]), ("-1a", ["--name=-1a"])])
def test_the_advice_for_a_model_without_feedback_quotes_its_name(monkeypatch, name, words):
    manifest = SimpleNamespace(frozen={"models": {"gru": {"backend": "gru"}}})
    monkeypatch.setattr(feedback, "find_training_manifest", lambda *_: manifest)
    with pytest.raises(ConfigError) as error:
        feedback.feedback_model(None, name)
    assert shlex.split(str(error.value).split("`")[1]) == ["features", "run", "VIDEOS", *words]


def test_model_without_feedback_support_is_rejected(features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feedback, "DEFAULT_MODEL", "another")
    _, _, errors = features("normal", "bike", "0:04")
    assert "the model unusual of lobby does not accept feedback, only the model 'another'" in errors
    assert "nothing is marked as normal yet" in features("normal")[1]


def test_user_written_config_is_not_modified(features: Run, learned: Path) -> None:
    file = learned / "work" / "lobby" / "config.yaml"
    written = file.read_text(encoding="utf-8")
    try:
        file.write_text(f"# mine\n{written}", encoding="utf-8")
        output = features("normal", "bike", 4)[1]
        assert f"{file} is your own config, so it was not changed; add this to its model: normal: [{{" in output
        assert file.read_text(encoding="utf-8") == f"# mine\n{written}"
    finally:
        file.write_text(written, encoding="utf-8")


@pytest.mark.parametrize(
    ("moment", "expected"),
    [
        (("bik", "0:04"), "no scored video is named 'bik' (did you mean 'bike'?); available: bike, car"),
        (("walk", "0:04"), "no scored video is named 'walk'"),
        (("bike", "1:04"), "bike ends at 0:05.9; there is no 1:04.0"),
        (("bike",), "expected a video and a time, e.g. Test003 0:14; found bike"),
        (("bike", "soon"), "expected a video and a time, e.g. Test003 0:14; found bike soon"),
        (("none.jpg",), "the alarm record none.json does not exist"),
        (("bike", "0:04", "--model", "other"), "--model other: expected the name of a trained model; available: lobby"),
        (("--undo", "bike", "0:04"), "bike 0:04 is not marked as normal"),
    ],
)
def test_errors_are_one_line(features: Run, moment: tuple[str, ...], expected: str) -> None:
    status, output, errors = features("normal", *moment)
    assert (status, output) == (2, "") and expected in errors and errors.count("\n") == 1


@pytest.mark.parametrize("models", ["unusual", ["unusual"], [{"name": "unusual", "normal": ["old"]}]])
def test_marks_are_written_for_every_config_form(models: object) -> None:
    assert with_marks(models, ["new"]) == [{"name": "unusual", "normal": ["new"]}]
    assert with_marks(models, []) == ["unusual"] and read_marks({"models": with_marks(models, ["new"])}) == ["new"]


@pytest.mark.parametrize(
    ("words", "moment"),
    [
        (["Test003", "0:14"], ("Test003", 14)),
        (["Test003  0:08.4 to 0:11.8"], ("Test003", 8.4)),
        (["Test003", "0:08.4", "to", "0:11.8"], ("Test003", 8.4)),
        (["front door", "1:02:03"], ("front door", 3723)),
        (["2026-12-24 10", "7"], ("2026-12-24 10", 7)),
    ],
)
def test_event_can_be_pasted_as_displayed(words: list[str], moment: tuple[str, float]) -> None:
    assert parse_video_and_time(words) == moment
