"""A column has one ground truth and a line one method, or the table says otherwise."""

import csv
import io
import json
import re
from dataclasses import replace
from itertools import count
from pathlib import Path

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.evaluate.curves import write_curves
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.evaluate.recipe import EvaluationRecipe
from features.store.digest import digest
from features.store.manifest import Manifest
from features.store.store import Store
from features.utils.run_lengths import encode_runs
from tests.support.commands import commands
from tests.support.runs_output import footnotes

LABELS, LONGER, SHIFTED = "00011000", "00111000", "00110000"
SCORES, BASELINE = np.array([1.0, 2, 0, 7, 6, 3, 4, 5]), np.arange(8.0)
IDEA = """
from helper import GAIN

class Idea:
    reads = ("flow",)

    def __init__(self, backbone="resnet", k=1):
        pass

    def score(self, video):
        return GAIN * video.frames
"""
OWN = {"name": "idea.py:Idea", "label": "idea"}
CLIPS = {"clips": {"backend": "import", "provenance": "random"}}
CUBES = {"flow": "dis", "boxes": {"motion": "gradient"}, "cubes": "lbrspr"}


@pytest.fixture
def add(tmp_path, monkeypatch):
    """Return a function that stores a config's real recipes, with an evaluation of fixed scores."""
    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text(IDEA)
    Path("helper.py").write_text("GAIN = 1")
    store, numbers = Store("store", create=True), count()

    def add_run(
        dataset="avenue",
        labels=LABELS,
        model=OWN,
        features=None,
        videos="a",
        every=1,
        caveats=(),
        names=None,
        **options,
    ):
        features = (features or {"flow": "dis"}) | ({"frames": {"every": every}} if every > 1 else {})
        config = read_config({"features": features, "models": [model | options]})
        frozen, number = resolve(config, dataset).frozen(), next(numbers)
        (name,), key = frozen["models"], digest("evaluation", number)
        truth = dict.fromkeys(videos, np.array(list(labels), np.int8)[::every])
        systems = [
            System(system, role, dict.fromkeys(videos, scores[::every]), caveats=caveats)
            for system, role, scores in ((name, "model", SCORES), ("ramp", "baseline", BASELINE))
        ]
        recipe = EvaluationRecipe(protocols={"raw": 1}, baselines={}, oracles={})
        with store.create(
            "evaluation", key, recipe=recipe, inputs={"labels": [key], "results": []}, names=[*videos]
        ) as out:
            write_curves(out, systems, truth, dict.fromkeys(videos, 8 // every))
            out.note(result=evaluate(systems, truth, find_protocols(["raw"])).to_json(), systems=[name, "ramp"])
        named = {"evaluation": {dataset: key}, "scores": {f"{dataset}/{name}": key}}
        row = ["test", "", 8 // every, 8, 8, [1, 25], encode_runs(np.arange(0, 8, every)), None]
        root = Manifest("mine", "user", "/p", number, {dataset: {}}, {}, named, f"{number}.yaml", frozen=frozen)
        root = replace(root, asked=config.asked, facts={dataset: json.dumps(dict.fromkeys(videos, row))})
        root = replace(root, **(names or {}))
        store.write_manifest(root.name, root)

    return add_run


@pytest.fixture
def runs(capsys):
    def run(*words):
        status, out, error = commands(capsys)("runs", *words)
        assert status == 0, error
        return out

    return run


def comments(table):
    """Return the differences that a table leaves to its comments, by dataset."""
    return [
        text for _, text in sorted(re.findall(r"^% not in the footnotes: idea on (\w+): (.*)", table, re.MULTILINE))
    ]


def label_sets(runs):
    rows = json.loads(runs("--json"))
    return {row["model"]: "".join(each for each in row["caveats"] if each.startswith("labels")) for row in rows}


def test_bold_type_and_the_best_baseline_stay_within_a_label_set(add, runs):
    add(label="first")
    add(label="second", labels=LONGER)
    table = re.sub(r"\\textsuperscript\{.*?\}", "", runs("--latex", "--wide"))
    assert r"first & \textbf{100.00} & -- " in table and r"second & -- & \textbf{66.67} " in table
    assert r"Best baseline & \hphantom{0}50.00 & 40.00 " in table


@pytest.mark.integration
def test_every_output_names_the_labels(add, runs, monkeypatch):
    monkeypatch.setattr("features.cli.shared.runs_export.FIGURE_FORMATS", ["svg"])
    add(label="first")
    add(label="second", labels=LONGER)
    options = ("--html runs.html --figures plots", "--json", "--latex", "--latex --wide", "--compare first second")
    outputs = [*(runs(*words.split()) for words in options), Path("runs.html").read_text()]
    outputs.append("".join(file.read_text() for file in Path("plots").glob("*/roc.svg")))
    names = ["labels with 2 abnormal frames", "labels with 3 abnormal frames"]
    assert all(name in output for name in names for output in outputs)
    assert [row["caveat"] for row in csv.DictReader(io.StringIO(runs("--csv")))] == sorted(names * 2)
    assert "labels with" not in runs("--model", "first")


def test_shifted_labels_differ_although_their_counts_are_equal(add, runs):
    for name, labels in (("first", LABELS), ("same", LABELS), ("shifted", SHIFTED)):
        add(label=name, labels=labels)
    sets = label_sets(runs)
    assert sets["first"] == sets["same"] != sets["shifted"]
    assert set(sets.values()) == {f"labels with 2 abnormal frames (set {number})" for number in (1, 2)}
    assert "not comparable" in runs("--compare", "first", "shifted")


def test_sampled_frames_are_compared_by_their_times(add, runs):
    add(label="all")
    add(label="sampled", every=2)
    add(label="shifted", every=2, labels=SHIFTED)
    sets = label_sets(runs)
    assert sets["all"] == sets["sampled"] != sets["shifted"]
    assert "sample different frames of the same videos" in runs("--compare", "all", "sampled")
    assert "different videos or labels" in runs("--compare", "all", "shifted")


def test_fewer_videos_are_another_ground_truth_unless_a_caveat_counts_them(add, runs):
    add(label="now", videos="ab")
    add(label="part", caveats=("1 of 2 test videos",))
    add(label="before")
    sets = label_sets(runs)
    assert sets["now"] == sets["part"] != sets["before"] == "labels of 1 video with 2 abnormal frames"


@pytest.mark.parametrize(
    ("file", "edited"), [("idea.py", IDEA.replace("*", "+")), ("helper.py", "GAIN = 22")], ids=["model", "helper"]
)
def test_edited_code_is_marked_but_not_a_comment_or_a_seed(add, runs, file, edited):
    add("a")
    Path(file).write_text(f"# a comment\n{Path(file).read_text()}")
    add("b", seed=3)
    assert footnotes(runs("--latex", "--wide"), "idea") == [set(), set()]
    Path(file).write_text(edited)
    add("c")
    table = runs("--latex", "--wide")
    first, second, third = comments(table)
    assert first == second != third and re.fullmatch(r"model: idea.py:Idea \(\w{8}\)", third)
    assert third in runs("--latex") and footnotes(table, "idea") == [set()] * 3


def test_an_edited_feature_is_marked(add, runs):
    for dataset, value in (("a", "frames"), ("b", "-frames")):
        Path("nets.py").write_text(f"def embed(frames):\n    return {value}")
        add(dataset, features={"flow": "dis", "clips": "nets.py:embed"})
    first, second = comments(runs("--latex", "--wide"))
    assert first != second and first.startswith("clips: nets.py:embed (")


def test_a_footnote_keeps_the_differences_that_need_no_digest(add, capsys):
    add("a", backbone="a long description " * 3, k=1)
    add("b", backbone="another description " * 3, k=2)
    status, table, notices = commands(capsys)("runs", "--latex", "--wide")
    assert status == 0 and footnotes(table, "idea") == [{f"model: idea.py:Idea, k={k}"} for k in (1, 2)]
    assert ["backbone=a" in each and each in notices for each in comments(table)] == [True, True]


@pytest.mark.parametrize(
    ("change", "note"),
    [
        ({"backbone": "vit"}, "model: idea.py:Idea, backbone=vit"),
        ({"k": 2.0}, "model: idea.py:Idea, k=2.0"),
        ({"features": {"flow": {"backend": "dis", "quality": "fast"}}}, "flow: dis, quality=fast"),
        ({"features": {"flow": "dis", "frames": {"max_side": 64}}}, r"frames: max\_side=64"),
    ],
)
def test_any_option_is_marked(add, runs, change, note):
    add("a")
    add("b", **change)
    first, second = footnotes(runs("--latex", "--wide"), "idea")
    assert first != second == {note}


def test_the_settings_of_a_preset_are_marked_only_where_the_user_departs_from_them(add, runs):
    for dataset in ("avenue", "shanghaitech", "ucsdped1"):
        add(dataset, model={"name": "lbrspr"}, features=CUBES)
    assert footnotes(runs("--latex", "--wide"), "lbrspr") == [set()] * 3
    add("ucsdped2", model={"name": "lbrspr", "w_raw": 0.7}, features=CUBES)
    assert footnotes(runs("--latex", "--wide"), "lbrspr")[3] == {r"model: lbrspr, w\_raw=0.7"}


def test_a_sample_size_that_is_fitted_to_a_small_dataset_is_not_marked(add, runs):
    for dataset, options in (("a", {}), ("b", {"fit_sample_size": True})):
        add(dataset, model={"name": "arnet", **options}, features=CLIPS)
    assert footnotes(runs("--latex", "--wide"), "arnet") == [set(), set()]
    add("c", model={"name": "arnet", "sample_size": 4}, features=CLIPS)
    assert footnotes(runs("--latex", "--wide"), "arnet")[2] == {r"model: arnet, sample\_size=4"}


def test_compare_finds_models_on_one_dataset(add, runs):
    add("a")
    add("b")
    add("b", model={"name": "lbrspr"}, features=CUBES)
    text = runs("b", "--compare", "idea", "lbrspr")
    assert text == runs("--compare", "b/idea", "b/lbrspr")
    assert "model  backend: idea.py:Idea -> lbrspr" in text and not re.search(r"model .*\(absent\)", text)
    assert "epochs" in json.dumps(json.loads(runs("b", "--compare", "idea", "lbrspr", "--json"))["recipes"])


def test_the_list_states_a_caveat_once(add, runs):
    for dataset in "ab":
        add(dataset, caveats=("ground-truth poses",))
    text = runs()
    (mark,) = re.findall(r"(\S+) ground-truth poses", text)
    assert text.count(f"{mark}\n") == 2


TRIAL = "models.idea.k=2"
# How `features run` and plain Snakemake record a run with --config.
TRIAL_NAMES = [{"config": "c.yaml", "overrides": (TRIAL,), "generated": file} for file in ("work/config.yaml", "")]
FORMATS = ([], ["--json"], ["--csv"], ["--latex"], ["--latex", "--wide"])


@pytest.mark.parametrize("names", TRIAL_NAMES)
def test_a_trial_names_its_overrides_and_can_be_left_out(add, runs, names):
    add(label="final", names={"config": "c.yaml"})
    alone = [runs(*words) for words in FORMATS]
    add(label="tried", k=2, names=names)
    assert all(TRIAL in runs(*words) for words in FORMATS)
    runs("--html", "runs.html")
    assert Path("runs.html").read_text().count(TRIAL) == 1
    overrides = {row["model"]: row["overrides"] for row in csv.DictReader(io.StringIO(runs("--csv")))}
    assert overrides == {"tried": TRIAL, "final": "", "ramp": ""}
    assert [runs(*words, "--config", "none") for words in FORMATS] == alone
    assert runs("--latex", "--config-file", "c.yaml", "--config", "none", "root=v") == alone[3]


def test_a_model_that_a_trial_shares_with_its_file_keeps_one_plain_row(add, runs):
    add(names={"config": "c.yaml"})
    alone = runs("--latex"), runs("--latex", "--wide")
    add(names=TRIAL_NAMES[0])
    assert (runs("--latex"), runs("--latex", "--wide")) == alone
