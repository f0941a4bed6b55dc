"""The guide from runs to a paper prints what it shows, and its tables equal scikit-learn's on the exported scores."""

import csv
import io
import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import yaml
from sklearn.metrics import average_precision_score, roc_auc_score

from features.pipeline.commands import launcher
from tests.docs.documented import FENCE, PROJECT
from tests.support.commands import commands
from tests.support.in_process import in_this_process

EXAMPLE = PROJECT / "examples/paper"
BLOCKS = FENCE.findall((PROJECT / "docs/guides/paper.md").read_text(encoding="utf-8"))
STEPS = [step for kind, text in BLOCKS if kind == "console" for step in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]]
NUMBER = re.compile(r"[-+]?\d+\.\d+")
COLUMN, PAGE = 228, 467  # of a two-column article, in the points of a PDF
FIGURE_WIDTHS = {
    **dict.fromkeys(["main/scores.pdf", "ablation/scores.pdf", "ablation/qualitative.pdf"], PAGE),
    **dict.fromkeys(["ablation/roc.pdf", "ablation/grid-Ours_k.pdf", "videos/scores/test_normal_1.pdf"], COLUMN),
}
# Optical flow differs a little between processors. The script then draws other cells, and another row may be best.
TOLERANCE = 3.0  # points
VARIABLE = re.compile(r"\b[0-9a-f]{8}\b|\\textbf|\\textsuperscript\{.*?\}|[{}]")


def test_the_page_shows_the_files_of_the_example():
    files = "".join(file.read_text(encoding="utf-8") for file in EXAMPLE.iterdir() if file.is_file())
    assert [text in files for kind, text in BLOCKS if kind != "console"] == [True] * 5
    main, ablation = (yaml.safe_load((EXAMPLE / name).read_text()) for name in ("main.yaml", "ablation.yaml"))
    assert main | {"models": []} == ablation | {"models": []}
    assert yaml.safe_load((EXAMPLE / "versions.yaml").read_text())["models"][0] == main["models"][0]


def run_step(command, features):
    """Run one command of the page, and return what it prints."""
    line, _, target = command.partition(" > ")
    program, *words = shlex.split(line)
    if program == "features":
        status, out, error = features(*words)
        assert status == 0, error
        if target:
            Path(target).write_text(out, encoding="utf-8")
        return error if target else out + error
    words = [sys.executable if program == "python" else program, *words]
    return subprocess.run(words, input="", capture_output=True, text=True, check=True).stdout


def assert_shows(shown, printed):
    """Check the lines of the page, apart from their order, the runs' keys, bold type, marks and spacing."""

    def plain(line):
        return NUMBER.sub("N", VARIABLE.sub("", line)).split()

    lines = printed.splitlines()
    for line in (line for line in shown if line != "..."):
        found = next((each for each in lines if plain(each) == plain(line)), None)
        assert found is not None, f"{line}\nis not in\n{printed}"
        numbers = [[*map(float, NUMBER.findall(each))] for each in (found, line)]
        assert numbers[0] == pytest.approx(numbers[1], abs=TOLERANCE)


def exported_metrics(model):
    """Return scikit-learn's AUC and AP of a model's exported scores, in per cent."""
    rows = [row for file in Path("scores").glob("*.csv") for row in csv.DictReader(io.StringIO(file.read_text()))]
    labels, scores = ([float(row[name]) for row in rows] for name in ("label", model))
    return [100 * metric(labels, scores) for metric in (roc_auc_score, average_precision_score)]


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="no pdflatex on PATH: the guide was not run")
def test_guide(tmp_path, monkeypatch, capsys):
    assert STEPS[:2] == ["cp -r examples/paper ../paper\n", "cd ../paper\n"]
    monkeypatch.chdir(shutil.copytree(EXAMPLE, tmp_path / "paper"))
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for role in ("AUTHOR", "COMMITTER"):
        monkeypatch.setenv(f"GIT_{role}_NAME", "test")
        monkeypatch.setenv(f"GIT_{role}_EMAIL", "test@example.org")
    features = commands(capsys)
    for command, *shown in map(str.splitlines, STEPS[2:]):
        assert_shows(shown, run_step(command, features))
    assert "Overfull" not in Path("paper.log").read_text(errors="replace")

    run_step("features runs --config-file ablation.yaml --figures figures/videos --per-video", features)
    for figure, width in FIGURE_WIDTHS.items():
        box = re.search(rb"/MediaBox \[ 0 0 (\S+)", Path("figures", figure).read_bytes())
        assert float(box[1]) <= width, figure

    run_step("features export scores --config-file main.yaml --out scores", features)
    seeds = np.array([exported_metrics(f"Ours {seed}") for seed in range(3)])
    expected = np.stack([seeds.mean(axis=0), seeds.std(axis=0, ddof=1)], axis=1).ravel()
    for model, values in (("Ours", expected), ("Rival", exported_metrics("Rival"))):
        (line,) = re.findall(f"ex}}{model}(.*)", Path("main.tex").read_text())
        assert NUMBER.findall(line) == [f"{value:.2f}" for value in values]

    grid = [(rows, k) for rows in (False, True) for k in (1, 4)]
    as_json = [row["options"] for row in json.loads(features("runs", "--config-file", "ablation.yaml", "--json")[1])]
    table = csv.DictReader(io.StringIO(features("runs", "--config-file", "ablation.yaml", "--csv")[1]))
    assert as_json == [json.loads(row["options"]) for row in table if row["role"] == "model"]
    assert sorted((options["rows"], options["k"]) for options in as_json) == grid
