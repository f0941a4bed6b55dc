"""Seeds with identical scores are marked in every format, and give no verdict on a method."""

import csv
import io
import json
from pathlib import Path

import numpy as np
import pytest

from features.evaluate.caveats import SAME_SCORES, is_fair
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.evaluate.seeds import REMEDY, with_same_scores_caveats, with_seed_caveats
from tests.support.commands import commands
from tests.support.lab import Lab, write_video
from tests.support.pages import page_text

pytestmark = pytest.mark.integration

IDEA = """
import numpy as np

np.random.seed(1)  # the run's seed overrides this one

class Idea:
    reads = ("frames",)

    def __init__(self, distinct=0):
        self.distinct = distinct

    def fit(self, videos, seed):
        if self.distinct:
            np.random.seed(seed % self.distinct)
        return {"noise": np.random.rand(14)}

    def score(self, state, video):
        return state["noise"] + 0.8 * (abs(np.arange(14) - 6.5) < 3)
"""
MARK = "3 seeds with identical scores"


def run_seeds(**distinct: int) -> Lab:
    """Run three seeds of each named model, whose code reduces them to so many different ones."""
    lab = Lab(Path.cwd())
    Path("idea.py").write_text(IDEA)
    write_video(lab.videos / "train/a.mp4", seed=9)
    (lab.videos / "labels/test").mkdir(parents=True)
    for number in range(6):
        write_video(lab.videos / f"test/{number}.mp4", seed=number)
        (lab.videos / f"labels/test/{number}.csv").write_text("\n".join("00001111110000"))
    models = [{"name": "idea.py:Idea", "label": k, "distinct": n, "seeds": [0, 1, 2]} for k, n in distinct.items()]
    lab.run(features={}, models=models)
    return lab


def test_every_format_has_the_mark_instead_of_a_spread(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    page, features = page_text(run_seeds(fixed=1)), commands(capsys)
    formats = [["--html", "runs.html"], ["--latex"], ["--latex", "--wide"], ["--compare", "fixed", "fixed"]]
    tables = [features("runs", *options)[1] for options in formats]
    for text in (page, *tables, Path("work/summary.txt").read_text(), Path("runs.html").read_text()):
        assert MARK in text and "±" not in text and r"\pm" not in text
    assert "for this trained model only" in page
    (listed,) = json.loads(features("runs", "--json")[1])
    assert (listed["caveats"], listed["lead_scope"], listed["deviations"]["ap"]) == ([MARK], "trained model", 0)


def test_only_different_seeds_are_evidence_about_a_method(tmp_path, monkeypatch, capsys, caplog):
    monkeypatch.chdir(tmp_path)
    run_seeds(fixed=1, partly=2, advised=3, imported=0)
    assert sum(REMEDY in message for message in caplog.messages) == 1
    capsys.readouterr()
    rows = csv.DictReader(io.StringIO(commands(capsys)("runs", "--csv")[1]))
    assert {row["model"]: (row["caveat"], row["lead_scope"]) for row in rows if row["role"] == "model"} == {
        "fixed": (MARK, "trained model"),
        "partly": (f"2 of {MARK}", "trained model"),
        "advised": (SAME_SCORES, "method"),
        "imported": (SAME_SCORES, "method"),
    }


@pytest.mark.parametrize("differing", ["first", "middle", "last", None])
def test_one_frame_of_any_video_tells_seeds_apart(differing):
    labels = {video: np.array([0, 1, 0]) for video in ("first", "middle", "last")}
    seeds = []
    for seed in (1, 2):
        scores = {video: np.array([0.0, 5, seed if video == differing else 0]) for video in labels}
        seeds.append(System(f"idea-{seed}", "model", scores, family="idea"))

    evaluation = with_seed_caveats(evaluate(seeds, labels, find_protocols(["raw"])), seeds)
    expected = () if differing else ("2 seeds with identical scores",)
    assert [row.caveats for row in evaluation.rows] == [expected, expected]


def test_models_are_marked_if_all_their_seeds_agree():
    labels = {video: np.array([0, 1, 0]) for video in ("first", "last")}

    def system(name, value, family="", role="model"):
        return System(name, role, {"first": np.zeros(3), "last": np.array([0.0, 9, value])}, family=family)

    values = {"hard": (1, 2), "linear": (1, 2), "partly": (1, 3), "fixed": (4, 4)}
    systems = [system(f"{name} {seed}", each[seed], name) for name, each in values.items() for seed in (0, 1)]
    systems += [system("one", 5), system("copy", 5), system("other", 6), system("motion", 6, role="baseline")]

    evaluation = with_same_scores_caveats(evaluate(systems, labels, find_protocols(["raw"])), systems)
    marked = {row.system: row.caveats for row in evaluation.rows if row.caveats}
    assert marked == dict.fromkeys(["hard 0", "hard 1", "linear 0", "linear 1", "one", "copy"], (SAME_SCORES,))
    assert is_fair(SAME_SCORES)
