"""`only` keeps the chosen classes of any detector."""

import logging
from typing import ClassVar

import numpy as np
import pytest

from features import registry
from features.errors import ConfigError
from features.extract.boxes.backend import MOTION
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.top_down import require_origins
from features.extract.things.recipe import ThingsRecipe
from features.recipe import Context
from features.store.store import Store
from tests.extract.boxes.blobs import BlobRecipe, Blobs, crowd, draw
from tests.extract.boxes.boxes_conformance import ArrayVideo

PERSON, CAR = 0, 2
FUNCTIONS = """import numpy as np

ROWS = np.array([[10, 10, 90, 60, 0.9, 2], [20, 20, 40, 50, 0.8, 0], [100, 10, 120, 50, 0.7, -1]])


def detect(frames):
    return [ROWS] * len(frames)


def lenient(frames, **options):
    return [ROWS] * len(frames)


def filtering(frames, only):
    return [ROWS[np.isin(ROWS[:, 5], only)]] * len(frames)
"""


class Traffic(Blobs):
    """Regions that are wider than tall are cars."""

    def find(self, grey):
        rows = super().find(grey)
        rows[rows[:, 2] - rows[:, 0] > rows[:, 3] - rows[:, 1], 5] = CAR
        return rows


class TrafficRecipe(BlobRecipe):
    backend: ClassVar[str] = "traffic"

    def load(self, machine):
        return Traffic()


class SelectiveRecipe(TrafficRecipe):
    """A plug-in whose option has the same name, and another meaning."""

    backend: ClassVar[str] = "selective"

    only: str = "day"


@pytest.fixture(autouse=True)
def _detectors(monkeypatch, tmp_path):
    monkeypatch.setitem(registry.BUILTIN["boxes"], "traffic", f"{__name__}:TrafficRecipe")
    monkeypatch.setitem(registry.BUILTIN["boxes"], "selective", f"{__name__}:SelectiveRecipe")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "idea.py").write_text(FUNCTIONS)


def context():
    return Context("folder", (), {"frames": FramesRecipe()})


def resolve(entry):
    return BoxesRecipe.resolve(entry, context())


@pytest.fixture
def extract(tmp_path):
    def run(entry, frames=None):
        video = ArrayVideo(np.stack(frames or [draw([])]))
        recipe, store = resolve(entry), Store(tmp_path / "store", create=True)
        with store.create("boxes", recipe.digest, recipe=recipe, inputs={}) as out:
            recipe.load(Machine()).extract(video, out, lambda done: None)
        with store.open("boxes", recipe.digest) as artifact:
            return artifact["boxes"][:], artifact.meta["statistics"]

    return run


@pytest.mark.parametrize("function", ["detect", "lenient"])
def test_a_dropped_class_does_not_cover_a_person(extract, caplog, function):
    backend = {"backend": f"idea.py:{function}"}
    everything, _ = extract(backend | {"per_class": True})
    with caplog.at_level(logging.WARNING):
        people, _ = extract(backend | {"only": ["person"]})
    assert len(people) == 1 and people.tolist() == everything[everything[:, 5] == PERSON].tolist()
    assert not caplog.records


def test_classes_have_the_names_of_the_detector(extract):
    boxes, _ = extract({"backend": "idea.py:detect", "names": ["cat", "dog", "cow"], "only": ["cow"]})
    assert boxes[:, 5].tolist() == [2]


def test_tiles_keep_only_the_chosen_classes(extract):
    frame = draw([*crowd(3, 20), (200, 150, 240, 170), (20, 150, 120, 200)])
    everything, _ = extract({"detector": "traffic", "tile": 160, "per_class": True}, [frame])
    for name, label, count in (("person", PERSON, 3), ("car", CAR, 2)):
        boxes, _ = extract({"detector": "traffic", "tile": 160, "only": [name]}, [frame])
        assert len(boxes) == count and sorted(boxes.tolist()) == sorted(everything[everything[:, 5] == label].tolist())


def test_people_are_missed_only_if_they_are_wanted(extract):
    frames = [draw(crowd(10, 20))] * 6
    assert extract({"detector": "traffic", "only": ["person"]}, frames)[1]["missed_people"] == 1
    assert "missed_people" not in extract({"detector": "traffic", "only": ["car"]}, frames)[1]


def test_motion_boxes_are_kept(extract):
    frames = [draw([(20 + 9 * step, 150, 120 + 9 * step, 200), *crowd(1, 60)]) for step in range(3)]
    boxes, _ = extract({"preset": "vec", "detector": "traffic", "only": ["person"]}, frames)
    assert boxes[boxes[:, 6] != MOTION, 5].tolist() == [PERSON] * 3
    assert (boxes[:, 6] == MOTION).any()


def test_all_spellings_have_one_key():
    entries = [
        {"backend": "traffic", "only": ["person", "car"]},
        {"detector": "traffic", "only": ["car", "person", "car"]},
        {"detector": {"backend": "traffic", "only": ["car", "person"]}},
        {"detector": {"backend": "traffic", "only": ["dog"]}, "only": ["car", "person"]},
    ]
    (digest,) = {resolve(entry).digest for entry in entries}
    assert digest != resolve("traffic").digest == resolve({"backend": "traffic", "only": []}).digest
    assert "only" not in resolve("traffic").content()["parameters"]


def test_a_backend_with_such_an_option_still_gets_it(extract):
    recipe = resolve({"backend": "selective", "only": "night"})
    assert (recipe.only, recipe.detector.only) == (None, "night")
    entry = {"backend": "idea.py:filtering", "only": [CAR]}
    assert resolve(entry).only is None and extract(entry)[0][:, 5].tolist() == [CAR]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"backend": "traffic", "only": ["persn"]}, r"has no class 'persn' \(did you mean 'person'\?\)"),
        ({"backend": "traffic", "only": "person"}, "only: expected a list"),
        ({"preset": "motion", "only": ["person"]}, "'only' can only filter a detector's boxes"),
        ({"backend": "import", "only": ["person"]}, "'only' can only filter a detector's boxes"),
    ],
)
def test_invalid_choices_are_rejected(entry, message):
    with pytest.raises(ConfigError, match=message):
        resolve(entry)


def test_other_features_do_not_ignore_the_choice():
    with pytest.raises(ConfigError, match="keeps no people"):
        require_origins(("detector",), resolve({"backend": "traffic", "only": ["car"]}), "onnx")
    with pytest.raises(ConfigError, match="'only' under 'boxes' alone"):
        ThingsRecipe.resolve({"detector": {"backend": "traffic", "only": ["car"]}}, context())
