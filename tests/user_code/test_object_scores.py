"""An own `score` that returns `{FEATURE: values}`, compared with plain Python."""

import json
from pathlib import Path

import numpy as np
import pytest

import features
from features.cli import main
from features.datasets.people import People
from features.errors import UserCodeError
from features.evaluate.scores import Scores, person_scores
from features.live.scorer import ChunkScores, _without_empty_alarms
from features.models.base import Features
from features.models.scores import ConcatScoresWriter
from features.models.user_model.object_scores import ScoredObjects
from features.models.user_model.scores import read_result, write_scores
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.training.model_data import ModelData
from features.recipe import Recipe
from features.store.store import Store
from tests.support.lab import Lab

IDEA = """
import numpy as np

class Wide:
    reads = ("boxes", "cubes", "objects", "poses", "tracks")

    def __init__(self, kind):
        self.kind = kind

    def fit(self, videos):
        self.offset = 1000

    def score(self, state, video):
        table = video.open(self.kind).table("poses" if self.kind == "poses" else "boxes")
        column = "nose_x" if self.kind == "poses" else "x2"
        return {self.kind: table.column(column) - self.offset}
"""
KINDS = ("boxes", "cubes", "objects", "poses")
CONFIG = {
    "dataset": {"name": "plaza", "clips": 1, "frames": 24, "size": "160x120"},
    "root": None,
    "features": {
        "boxes": "motion",
        "cubes": {"preset": "lbrspr", "with_flow": False},
        "poses": "import",
        "tracks": "import",
        "objects": {"look": "none"},
    },
    "models": [{"name": "idea.py:Wide", "kind": kind, "label": kind} for kind in KINDS],
    "protocols": ["raw"],
}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    lab = Lab(tmp_path_factory.mktemp("objects"))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(lab.folder)
        Path("idea.py").write_text(IDEA)
        lab.run(**CONFIG)
        yield lab


@pytest.fixture
def library(project):
    return features.open(project.folder / "store")


@pytest.mark.integration
@pytest.mark.parametrize("kind", KINDS)
def test_a_frame_has_the_highest_score_of_its_rows(project, library, kind):
    run = inspect_run(project.config(**CONFIG))
    scores = Scores(run.store.open("scores", ModelData(run, run.stages.model(kind)).scores_key))
    source = library.source("plaza", "test/1")
    table = library.read("plaza", "test/1", kind).table("poses" if kind == "poses" else "boxes")
    column = table.columns.index("nose_x" if kind == "poses" else "x2")
    rows = [[frame, *row[:4], row[column] - 1000] for frame in range(24) for row in table.frame(frame)]
    lowest = min(row[5] for row in rows)
    frames = [max((row[5] for row in rows if row[0] == frame), default=lowest) for frame in range(24)]
    np.testing.assert_allclose(scores.frames(source), frames, rtol=1e-6)
    np.testing.assert_allclose(scores.objects(source), rows, rtol=1e-6)
    assert scores.identified == (kind == "poses")
    if kind == "poses":
        assert scores.ids(source).tolist() == library.read("plaza", "test/1", "tracks")["ids"][:].tolist()


@pytest.mark.integration
@pytest.mark.parametrize("metric", ["rbdc", "tbdc"])
def test_runs_lists_localisation_metrics(project, library, capsys, metric):
    places = library.read_named("plaza", "evaluation").meta["statistics"]["result"]["places"]
    expected = {each["system"]: each["metrics"][metric]["value"] for each in places if each["role"] == "model"}
    arguments = ["runs", "--store", str(project.folder / "store"), "--metric", metric]
    assert main([*arguments, "--json"]) == 0
    listed = {run["model"]: run["figures"][metric] for run in json.loads(capsys.readouterr().out)}
    assert listed == expected and list(listed.values()) == sorted(expected.values(), reverse=True)
    for form in ([], ["--latex"], ["--latex", "--wide"]):
        assert main([*arguments, *form]) == 0
        printed = capsys.readouterr().out
        assert metric.upper() in printed and f"{100 * max(expected.values()):.1f}" in printed


@pytest.mark.integration
@pytest.mark.parametrize(
    ("result", "message"),
    [
        (lambda n: {"boxes": np.zeros(n + 1)}, r"shape \(\d+,\) as 'boxes' for test/1; expected one value per row"),
        (lambda n: {"boxes": np.zeros((n, 2))}, r"shape \(\d+, 2\) as 'boxes'"),
        (lambda n: {"boxes": 1.0}, r"shape \(\) as 'boxes'"),
        (lambda n: {"boxes": None}, "None as 'boxes'"),
        (lambda n: {"boxes": np.r_[0, np.nan, np.zeros(n - 2)]}, r"nan for row 1 of 'boxes' in test/1 \(1 of"),
        (lambda n: {"boxes": np.full(n, -np.inf)}, "-inf for row 0"),
        (lambda n: {"boxes": np.full(n, 1e39)}, r"1e\+39 for row 0"),
        (lambda n: {"cubes": np.zeros(n)}, "the key 'cubes'; expected .* in 'reads' that has boxes: 'boxes'"),
        (lambda n: {"flow": np.zeros(n)}, "the key 'flow'"),
        (lambda n: {"boxes": np.zeros(n), "flow": 0}, "the keys 'boxes', 'flow'"),
        (lambda n: {}, "no key"),
        (lambda n: np.zeros(25), r"per frame \(24\), or \{'boxes': values\} with one per row"),
    ],
)
def test_a_wrong_result_is_explained(library, result, message):
    video = Features("0" * 64, 24, 120, 160, "test", lambda kind: library.read("plaza", "test/1", kind), id="test/1")
    with pytest.raises(UserCodeError, match=message) as raised:
        read_result(result(len(video.open("boxes")["boxes"])), video, ("boxes", "flow"), "idea.py, line 3")
    assert "\n" not in str(raised.value) and str(raised.value).endswith("(idea.py, line 3)")


class Placeholder(Recipe):
    kind, backend, version = "scores", "placeholder", 1


def stored_scores(folder, parts, folds):
    """Write videos of three frames from (frame, score) pairs; as one model's, or as one fold's each."""
    store, key = Store(folder, create=True), "0" * 64
    videos = [Features(f"{number:064x}", 3, 8, 8, "test", None) for number in range(len(parts))]
    results = [ScoredObjects(np.reshape([[f, 0, 0, 4, 4, s] for f, s in part], (-1, 6))) for part in parts]
    with store.create("scores", key, recipe=Placeholder(), inputs={}) as out:
        if folds:
            joined = ConcatScoresWriter(out)
            for video, result in zip(videos, results, strict=True):
                write_scores(joined, [video], [result])
            joined.close()
        else:
            write_scores(out, videos, results)
    return Scores(store.open("scores", key))


@pytest.mark.parametrize("folds", [False, True])
@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ([[], [(0, -2), (0, -3)], [(1, -9), (2, 4)]], [[-9, -9, -9], [-2, -9, -9], [-9, -9, 4]]),
        ([[(1, 5)], []], [[0, 5, 0], [0, 0, 0]]),
        ([[]], [[0, 0, 0]]),
        ([[(0, 1e9 + 1), (1, 1e9 + 2)]], [[1e9 + 1, 1e9 + 2, 0]]),
    ],
)
def test_an_empty_frame_never_outranks_a_scored_one(tmp_path, parts, expected, folds):
    scores = stored_scores(tmp_path / "store", parts, folds)
    assert [scores.frames(source).tolist() for source in scores.sources] == expected
    assert scores.object_scores().tolist() == [score for part in parts for _, score in part]


def test_a_pose_without_a_box_counts_for_its_frame_alone(tmp_path):
    store, video = Store(tmp_path / "store", create=True), Features("0" * 64, 2, 8, 8, "test", None)
    rows = np.array([[0, 0, 0, 4, 4, 1], [1, *[np.nan] * 4, 2]])
    with store.create("scores", video.source, recipe=Placeholder(), inputs={}) as out:
        write_scores(out, [video], [ScoredObjects(rows, np.array([5, 6]))])
    scores = Scores(store.open("scores", video.source))
    assert scores.frames(video.source).tolist() == [1, 2] and scores.ids(video.source).tolist() == [5]


def test_an_empty_frame_of_a_stream_raises_no_alarm():
    objects = np.array([[1, 0, 0, 4, 4, -2]], np.float32)
    chunk = ChunkScores(np.full(3, -2, np.float32), objects, objects[:, 5:], ())
    assert (_without_empty_alarms(chunk, -5.1).frames > -5.1).tolist() == [False, True, False]


def test_untracked_poses_keep_their_own_scores():
    boxes = np.array([[0, 0, 4.1, 4, 1], [5, 5, 9, 9, 1], [7, 7, 9, 9, 1]])
    people = People(np.zeros(3, int), np.array([-1, -1, 3]), np.zeros((3, 17, 3)), np.ones(3), boxes)
    objects = np.column_stack([np.zeros(3), boxes[:, :4], [1, 2, 3]]).astype(np.float32)
    assert person_scores(people, objects, np.full(3, -1)).tolist() == [1, 2, 3]
