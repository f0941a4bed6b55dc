"""A model that scores each class, from its files to every table of a run."""

import html
import json
import re
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

from features import Scores
from features.datasets.benchmarks.ucf_crime import CLASSES
from features.errors import NotStored, UserCodeError
from features.store.library import Library
from tests.datasets.weak_layouts import lines
from tests.support.class_scores import IOUS, XD_CODES, naive_class_map, naive_published_map, vadclip_map
from tests.support.lab import Lab, computed, write_video
from tests.support.pages import page_text
from tests.support.runs_output import runs, table

pytestmark = pytest.mark.integration

IDEA = """
class Fine:
    reads = ("clips",)

    def __init__(self, names=(), without=""):
        self.names, self.without = names, without

    def score(self, video):
        scores = video.open("clips")["features"][:][:, 0]
        classes = {name: column for name, column in zip(self.names, scores.T) if name != self.without}
        return {"frames": scores[:, 1:].max(1), "classes": classes} if classes else scores[:, 1]
"""
FOLDED = """
class Folded(Fine):
    supervision = "videos"

    def fit(self, videos):
        return {"seen": sorted({video.annotation.category for video in videos})}

    def score(self, state, video):
        self.names = self.names or state["seen"]
        return super().score(video)
"""
CLIPS = 20
NAMES = {"xd": list(XD_CODES), "ucf": ["normal", *CLASSES]}
# Intervals of two classes overlap, two of one class touch, and a name's first code is not that of its first interval.
TRUTH = {
    "xd": {
        "a_label_G-B2-0": [("shooting", 60, 150), ("explosion", 110, 230)],
        "b_label_G-0-0": [("explosion", 30, 100), ("explosion", 100, 170)],
        "c_label_A": [("normal", 0, 320)],
        "d_label_B6-0-0": [("car accident", 200, 300)],
        "e_label_A": [("normal", 0, 320)],
    },
    "ucf": {
        "Arson001_x264": [("Arson", 60, 150), ("Arson", 200, 230)],
        "Arson002_x264": [("Arson", 10, 140)],
        "Normal_Videos_003_x264": [("normal", 0, 320)],
        "Robbery004_x264": [("Robbery", 100, 290)],
    },
}
CLASS_FILE = "annotations_multiclasses.txt"


def write_lists(root, benchmark):
    abnormal = {name: each for name, each in TRUTH[benchmark].items() if each[0][0] != "normal"}
    if benchmark == "xd":
        lines(root / "rgb_test.list", *TRUTH["xd"])
        lines(root / "annotations.txt", *(f"{name} {each[0][1]} {each[-1][2]}" for name, each in abnormal.items()))
        triples = {name: [f"{XD_CODES[kind]} {a} {b}" for kind, a, b in each] for name, each in abnormal.items()}
        lines(root / CLASS_FILE, *(" ".join([name, *each]) for name, each in triples.items()))
        return "xd_violence"
    ends = {name: [end for run in abnormal.get(name, ()) for end in run[1:]] + [-1] * 4 for name in TRUTH["ucf"]}
    rows = (" ".join([f"{name}.mp4", "Class", *map(str, each[:4]), "320"]) for name, each in ends.items())
    lines(root / "Temporal_Anomaly_Annotation.txt", *rows)
    return {"name": "ucf_crime", "counting": "half-open"}


def write_project(benchmark):
    """Write features that are noisy class scores. Return the config, and the arguments of the oracles."""
    root, names = Path("videos"), NAMES[benchmark]
    (root / "clips").mkdir(parents=True)
    Path("idea.py").write_text(IDEA + FOLDED)
    random = np.random.default_rng(0)
    scores = []
    for video, intervals in TRUTH[benchmark].items():
        values = random.random((CLIPS, len(names)), np.float32) / 2
        for name, start, stop in intervals:
            values[start // 16 : stop // 16, names.index(name)] += 0.3
        np.save(root / "clips" / f"{video}.npy", values)
        scores.append(values.repeat(16, axis=0))
    models = [{"name": "idea.py:Fine", "names": names}]
    config = {"dataset": write_lists(root, benchmark), "features": {"clips": "import"}, "models": models}
    return config, (names, scores, list(TRUTH[benchmark].values()))


def by_iou(row, metric):
    return [float(row[f"{metric}_{iou}"]) for iou in IOUS]


def summary():
    return " ".join(Path("work/summary.txt").read_text(encoding="utf-8").split())


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Lab(tmp_path)


@pytest.mark.parametrize("oracle", [naive_published_map, vadclip_map])
@pytest.mark.parametrize("benchmark", NAMES)
def test_a_run_gives_both_metrics_under_every_protocol(lab, capsys, benchmark, oracle):
    config, data = write_project(benchmark)
    published = oracle(benchmark, *data)
    lab.run(**config, protocols=["per-video-minmax", "raw"], report="table")
    row = table(capsys)["fine"]
    assert by_iou(row, "class_map") == pytest.approx(naive_class_map(*data))
    assert by_iou(row, "class_map_published") == pytest.approx(published)
    assert 0 < float(row["class_map_published"]) < float(row["class_map"]) < 1
    for protocol in ("per-video-minmax", "raw"):
        (listed,) = json.loads(runs(capsys, "--json", "--protocol", protocol))
        assert listed["figures"]["class_map"] == float(row["class_map"])


@pytest.mark.parametrize("benchmark", NAMES)
def test_imported_scores_get_both_metrics(lab, capsys, benchmark):
    config, data = write_project(benchmark)
    names, scores, _ = data
    rows = [
        ",".join(map(str, [video, 16 * clip, values[1:].max(), *values]))
        for video, frames in zip(TRUTH[benchmark], scores, strict=True)
        for clip, values in enumerate(frames[::16])
    ]
    lines(Path("scores.csv"), ",".join(["video", "frame", "score", *names]), *rows)
    lab.run(**config | {"models": [{"name": "import", "file": "scores.csv", "classes": names}]}, report="table")
    row = table(capsys)["import"]
    assert by_iou(row, "class_map") == pytest.approx(naive_class_map(*data))
    assert by_iou(row, "class_map_published") == pytest.approx(naive_published_map(benchmark, *data))


def test_intervals_follow_the_sampled_frames(lab, capsys):
    config, (names, scores, truth) = write_project("xd")
    lab.run(**config | {"features": {"frames": {"every": 2}, "clips": "import"}}, report="table")
    halved = [[(name, start // 2, stop // 2) for name, start, stop in each] for each in truth]
    expected = naive_class_map(names, [values[::2] for values in scores], halved)
    assert by_iou(table(capsys)["fine"], "class_map") == pytest.approx(expected)


@pytest.fixture(scope="module")
def compared(tmp_path_factory):
    """Two models with classes, one that omits a class, and one without any."""
    lab = Lab(tmp_path_factory.mktemp("classes"))
    with chdir(lab.folder):
        config, data = write_project("xd")
        (fine,) = config["models"]
        others = {"other": {"without": "riot"}, "partial": {"without": "shooting"}, "plain": {"names": []}}
        lab.run(**config | {"models": [fine, *({**fine, "label": name, **each} for name, each in others.items())]})
    return lab, data


def test_the_published_metric_is_marked_wherever_it_appears(compared, capsys, monkeypatch):
    lab, data = compared
    monkeypatch.chdir(lab.folder)
    title, defect = "Class mAP, as published (flawed)", "also averages over the normal class"
    keys = {each["model"]: each["run"] for each in json.loads(runs(capsys, "--json"))}
    runs(capsys, "--html", "runs.html")
    runs(capsys, "--compare", keys["fine"], keys["other"], "--html", "compare.html")
    outputs = [
        summary(),
        page_text(lab),
        *(Path(name).read_text(encoding="utf-8") for name in ("runs.html", "compare.html")),
        runs(capsys, "--latex"),
        runs(capsys, "--latex", "--wide", "--metric", "class_map_published"),
        runs(capsys, "--compare", keys["fine"], keys["other"]),
    ]
    value = 100 * np.mean(naive_published_map("xd", *data))
    for text in outputs:
        assert title in text and defect in text and re.search(f"{value:.1f}|{value:.2f}", text)
    assert title in runs(capsys, "--metric", "class_map_published")

    rows = table(capsys)
    (listed,) = json.loads(runs(capsys, "--json", "--model", "fine"))
    assert rows["fine"]["class_map_published_caveat"] == listed["class_map_published_caveat"]
    assert listed["class_map_published_caveat"].startswith("flawed: ")
    assert rows["plain"]["class_map"] == rows["plain"]["class_map_published_caveat"] == ""


def test_new_columns_come_last_and_only_with_such_a_model(compared, capsys, monkeypatch):
    monkeypatch.chdir(compared[0].folder)
    without = runs(capsys, "--csv", "--model", "plain").splitlines()[0]
    assert "class_map" not in without and runs(capsys, "--csv").startswith(f"{without},class_map,")


def test_a_model_that_omits_a_class_gets_the_reason(compared, monkeypatch):
    monkeypatch.chdir(compared[0].folder)
    for text in (summary(), html.unescape(page_text(compared[0]))):
        assert "The class mAP of partial is undefined: the model scores no class 'shooting', only 'abuse'," in text


def test_class_scores_are_read_by_name(compared, monkeypatch):
    lab, (names, scores, _) = compared
    monkeypatch.chdir(lab.folder)
    library = Library("store")
    source = library.source("xd_violence", "test/b_label_G-0-0")
    with library.read_named("xd_violence/fine", "scores") as stored:
        assert (stored["class_scores"].shape, stored["class_scores"].dtype) == ((5 * 320, 7), np.float32)
        read = Scores(stored).classes(source)
    assert (np.column_stack([read[name] for name in names]) == scores[1]).all()
    with library.read_named("xd_violence/plain", "scores") as stored, pytest.raises(NotStored, match="no classes"):
        Scores(stored).classes(source)


@pytest.mark.parametrize("folds", [{}, {"name": "idea.py:Folded", "folds": "same-videos"}])
def test_adding_or_repairing_the_file_of_classes_evaluates_again(lab, capsys, folds):
    config, data = write_project("xd")
    config |= {"models": [config["models"][0] | {"label": "fine", **folds}], "report": "table"}
    if folds:
        write_training_videos()
    file = lab.videos / CLASS_FILE
    content = file.read_text()
    file.unlink()
    lab.run(**config)
    assert f"undefined: the classes of the abnormal intervals are unknown; put list/{CLASS_FILE} of" in summary()
    assert table(capsys)["fine"]["class_map_published"] == ""

    file.write_text(content.replace("B6 200", "B7 200"))
    lab.run(**config)
    assert f"undefined: {CLASS_FILE}: d_label_B6-0-0 has 'B7 200 300', expected triples" in summary()

    file.write_text(content)
    assert list(computed(lab.run(**config))) == ["evaluate"]
    assert by_iou(table(capsys)["fine"], "class_map") == pytest.approx(naive_class_map(*data))


def write_training_videos():
    names = ["x_label_A", "y_label_G-0-0"]
    lines(Path("videos/rgb.list"), *names)
    for number, name in enumerate(names):
        np.save(f"videos/clips/{name}.npy", np.full((CLIPS, 7), number, np.float32))


def test_the_file_of_classes_is_in_no_key_without_such_a_model(lab):
    config = write_project("xd")[0] | {"models": [], "report": "table"}
    lab.run(**config)
    (lab.videos / CLASS_FILE).unlink()
    assert computed(lab.run(**config)) == {}


def test_folds_must_name_the_same_classes(lab, capsys):
    config, data = write_project("xd")
    write_training_videos()
    folded = {"name": "idea.py:Folded", "folds": 2}
    lab.run(**config | {"models": [folded | {"names": NAMES["xd"]}]}, report="table")
    assert by_iou(table(capsys)["folded"], "class_map") == pytest.approx(naive_class_map(*data))
    with pytest.raises(UserCodeError, match="the folds name different classes: only some score 'car accident'"):
        lab.run(**config | {"models": [folded]}, report="table")


OWN = """
import numpy as np

class Own:
    reads = ("frames",)

    def score(self, video):
        found = np.arange(14) // 4 == 1 if video.id == "a" else np.zeros(14)
        return {"frames": found, "classes": {"fighting": found}}
"""


@pytest.mark.parametrize("split", [None, "a.mp4,test,abnormal"])
def test_own_videos_get_their_classes_from_the_split_file(lab, capsys, split):
    Path("idea.py").write_text(OWN)
    for seed, name in enumerate("abc"):
        write_video(lab.videos / f"{name}.mp4", seed=seed)
    lines(lab.videos / "labels/a.txt", *map(str, [-1, -1, 0, 0, 1, 1, 1, 1, 0, 0, 0, 0, 0, 0]))
    lines(lab.videos / "labels/b.txt", *["0"] * 14)
    others = "b.mp4,test,normal", "c.mp4,train,normal"
    if split:
        lines(lab.videos / "split.csv", split, *others)
    config = {"features": {}, "models": ["idea.py:Own"], "report": "table"}
    lab.run(**config)
    (advised,) = re.findall(r"class mAP of own is undefined: .*?split\.csv gives them.*? as in (\S+)\. ", summary())

    lines(lab.videos / "split.csv", advised, *others)
    lab.run(**config)
    row = table(capsys)["own"]
    assert row["class_map"] == "1.0" and "class_map_published" not in row
