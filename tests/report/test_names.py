"""Object labels in the page and the summary, from a detector that runs only on the displayed events."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import ClassVar

import numpy as np
import pytest
import yaml

from features import installation, registry
from features.config import event_labeler
from features.config.event_labeler import DEFAULT_LABELER, default_labeler_keys, inherit_labeler_keys, resolve_labeler
from features.config.schema import read_config
from features.errors import ConfigError, MissingWeights, SourceError, WeightsError
from features.extract.boxes.backend import DETECTOR, BoxBackendRecipe
from features.extract.feature import Machine
from features.report.media.footage import Footage
from tests.support.lab import Lab, do_all, write_video

pytestmark = pytest.mark.integration

PERSON, BICYCLE = 0, 1  # COCO class indices
DOWNLOAD_COMMAND = "features weights get --everywhere hf-hub:facebook/detr-resnet-50"


class Red:
    """A mock detector that labels red regions as bicycles, or as the class that its recipe sets."""

    looked: ClassVar[list[tuple[int, ...]]] = []
    refused: ClassVar[str] = ""

    def __init__(self, recipe: RedRecipe, machine: Machine) -> None:
        assert machine.device == "cpu"
        self.recipe = recipe

    def detect(self, frames: Sequence[np.ndarray]) -> list[np.ndarray]:
        self.looked.extend(frame.shape for frame in frames)
        if self.refused:
            raise WeightsError(self.refused)
        kind = self.recipe.label(len(self.looked))
        return [_detect_red(frame, kind) for frame in frames]


def _detect_red(frame: np.ndarray, kind: int) -> np.ndarray:
    rows, columns = np.nonzero((frame[..., 0] > 180) & (frame[..., 1] < 100))
    box = [columns.min(), rows.min(), columns.max() + 1, rows.max() + 1]
    return np.array([[*box, 0.9, kind], [0, 0, 9, 9, 0.3, 0]], np.float32)


class RedRecipe(BoxBackendRecipe):
    """Red objects have the class `called` in the first `moments` images, and `usual` in all later ones."""

    backend: ClassVar[str] = "red"
    origin: ClassVar[int] = DETECTOR
    worker: ClassVar[str] = "tests.report.test_names:Red"

    called: int = BICYCLE
    usual: int = BICYCLE
    moments: int = 99

    def label(self, looked: int) -> int:
        return self.called if looked <= self.moments else self.usual


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """A project with two videos and an unused mock detector."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    monkeypatch.setitem(registry.BUILTIN["boxes"], "red", "tests.report.test_names:RedRecipe")
    monkeypatch.setattr(Red, "looked", [])
    lab = Lab(tmp_path)
    for number in range(2):
        write_video(lab.videos / f"{number}.mp4", frames=40, speed=2 + 5 * number, seed=number)
    return lab


def run(lab: Lab, names: object) -> tuple[str, str]:
    """Run the pipeline and return the page and the summary."""
    lab.run(features={"motion": "dis"}, models="unusual", names=names)
    return tuple((lab.folder / "work" / name).read_text("utf-8") for name in ("report.html", "summary.txt"))  # type: ignore[return-value]


def events(summary: str) -> str:
    """Return the event list of a summary."""
    return summary.split("Most unusual events:")[1].partition("\n\n")[0]


def test_page_and_summary_label_unusual_objects(lab):
    page, summary = run(lab, {"backend": "red"})
    assert "a bicycle, " in events(summary)
    assert "<h3>a bicycle, " in page and '<span class="told">a bicycle, ' in page
    assert (
        "Objects are labelled by the detector red." in page and "objects are labelled by the detector red\n" in summary
    )


def test_rebuilt_page_labels_only_new_events(lab, monkeypatch):
    before = run(lab, {"backend": "red"})
    looked = len(Red.looked)
    assert 0 < looked <= 6
    assert run(lab, "off")[1].count("a bicycle") == 0
    monkeypatch.setattr(Footage, "frames", lambda *_: pytest.fail("a video was decoded again"))
    assert events(run(lab, {"backend": "red"})[1]) == events(before[1])
    assert len(Red.looked) == looked


def test_all_models_use_the_same_label_for_a_location(lab):
    models = ["unusual", {"name": "unusual", "label": "other"}]
    lab.run(features={"motion": "dis"}, models=models, names={"backend": "red"})
    page = (lab.folder / "work" / "report.html").read_text("utf-8").partition('id="videos"')[0]
    first, other = page.split("Most unusual events of <bdi><code>other</code></bdi>")
    assert 0 < other.count("<h3>a bicycle, ") == first.count("<h3>a bicycle, ")


def test_idle_run_does_not_rewrite_the_page(lab):
    run(lab, {"backend": "red"})
    page = lab.folder / "work" / "report.html"
    mtime = page.stat().st_mtime_ns
    run(lab, {"backend": "red"})
    assert page.stat().st_mtime_ns == mtime


def test_failed_detector_keeps_the_descriptions_and_is_retried(lab, monkeypatch):
    plain = events(run(lab, "off")[1])
    monkeypatch.setattr(Red, "refused", "the file lacks parameters")
    _, summary = run(lab, {"backend": "red"})
    assert "\nno object labels in 1, 0: the file lacks parameters\n" in summary
    assert events(summary) == plain
    monkeypatch.setattr(Red, "refused", "")
    assert "a bicycle, " in run(lab, {"backend": "red"})[1]


def test_unconfigured_labeler_shows_the_download_command(lab):
    page, summary = run(lab, "")
    assert f"(167 MB) and rerun: <code>{DOWNLOAD_COMMAND}</code></p>" in page
    assert f"(167 MB) and rerun: {DOWNLOAD_COMMAND}\n" in summary
    assert DOWNLOAD_COMMAND not in run(lab, False)[0]  # YAML parses `off` as False
    assert not Red.looked


def test_the_advised_key_labels_the_events_of_a_config_file(lab, monkeypatch):
    model = lab.folder / "weights" / DEFAULT_LABELER
    model.mkdir(parents=True)
    (model / "config.json").write_text('{"id2label": {"1": "person"}}')
    (model / "model.safetensors").write_bytes(b"weights")
    _, summary = run(lab, "")
    assert "a bicycle, " not in events(summary), "the download alone does not suffice"

    (advised,) = re.findall("add `(.*)` to your config file", summary)
    keys = yaml.safe_load(advised)
    assert event_labeler.labeler_name(resolve_labeler(lab.config(**keys))) == DEFAULT_LABELER
    monkeypatch.setattr(event_labeler, "_entry", lambda name: {DEFAULT_LABELER: {"backend": "red"}}[name])
    _, summary = run(lab, **keys)
    assert "a bicycle, " in events(summary) and "to label events" not in summary


def test_config_selects_the_detector(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    config = {"weights": tmp_path, "names": DEFAULT_LABELER}
    with pytest.raises(MissingWeights, match="features weights get hf-hub:facebook/detr-resnet-50"):
        resolve_labeler(read_config(config))
    with pytest.raises(MissingWeights, match=r"yolox_nano\.onnx"):
        resolve_labeler(read_config({**config, "names": "yolox_nano.onnx"}))
    with pytest.raises(ConfigError, match="gradient is not an object detector"):
        resolve_labeler(read_config({**config, "names": {"backend": "gradient"}}))
    with pytest.raises(ConfigError, match="names"):
        read_config({**config, "names": True})
    assert resolve_labeler(read_config({**config, "names": False})) is None


def test_default_labeler_uses_the_downloaded_network(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    assert default_labeler_keys([tmp_path]) == {}
    folder = tmp_path / DEFAULT_LABELER
    folder.mkdir(parents=True)
    (folder / "config.json").write_text('{"id2label": {"1": "person"}}')
    assert default_labeler_keys([tmp_path]) == {}  # its download was interrupted
    (folder / "model.safetensors").write_bytes(b"weights")
    assert default_labeler_keys([tmp_path]) == {"names": DEFAULT_LABELER}
    recipe = resolve_labeler(read_config({"weights": tmp_path, "names": DEFAULT_LABELER}))
    assert recipe is not None and recipe.content()["parameters"]["side"] == 480
    (folder / "config.json").write_text('{"id2label": {"1": "cat"}}')
    with pytest.raises(ConfigError, match="has none of the classes person"):
        resolve_labeler(read_config({"weights": tmp_path, "names": DEFAULT_LABELER}))


def test_new_videos_inherit_the_labeler_of_the_training_run(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", Path("nowhere"))
    assert inherit_labeler_keys({}) == {}
    assert inherit_labeler_keys({"weights": [str(tmp_path)], "names": DEFAULT_LABELER}) == {"weights": [str(tmp_path)]}
    assert inherit_labeler_keys({"names": "yolox_nano.onnx"}) == {"names": "yolox_nano.onnx"}
    assert inherit_labeler_keys({"names": False}) == {"names": False}


def test_vehicle_absent_from_normal_videos_is_flagged(lab):
    for path in lab.videos.iterdir():
        path.unlink()
    write_video(lab.videos / "train" / "0.mp4", frames=400, speed=2)
    write_video(lab.videos / "test" / "1.mp4", frames=60, speed=12)
    assert "a person, " in run(lab, {"backend": "red", "called": PERSON})[1]
    moments = len(Red.looked)  # normal footage is not checked for persons
    Red.looked.clear()
    page, summary = run(lab, {"backend": "red", "usual": PERSON, "moments": moments})
    looks = len(Red.looked) - moments
    assert "a bicycle not normally seen here, " in page and looks > 1
    assert f"is based on the {looks} frames of normal footage" in summary
    assert "not normally seen here" not in run(lab, {"backend": "red"})[1]  # the normal videos also contain one


@pytest.mark.slow
def test_unreadable_normal_video_does_not_prevent_labels(lab, monkeypatch):
    write_video(lab.videos / "train" / "0.mp4", frames=400, speed=2)
    write_video(lab.videos / "test" / "1.mp4", frames=60, speed=12)
    frames = Footage.frames

    def only_test_videos(footage: Footage, numbers: Sequence[int]) -> Iterator[np.ndarray]:
        if footage.path.parent.name == "train":
            raise SourceError("its disk is gone")
        return frames(footage, numbers)

    monkeypatch.setattr(Footage, "frames", only_test_videos)
    summary = run(lab, {"backend": "red"})[1]
    assert "a bicycle, " in summary and "not normally seen here" not in summary and "no object labels in" not in summary


def test_jobs_use_the_labeler_of_the_plan(lab, monkeypatch):
    """Under conda, a job has another installation's weights folder."""
    plan = lab.plan(features={"motion": "dis"}, models="unusual", names={"backend": "red"})
    monkeypatch.setattr(RedRecipe, "configured", lambda *_: pytest.fail("a job searched for the labeler again"))
    do_all(plan)
    assert "a bicycle, " in (lab.folder / "work" / "summary.txt").read_text("utf-8")
