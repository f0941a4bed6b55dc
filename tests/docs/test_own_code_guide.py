"""The guide to one's own feature and model works as written, from an empty folder to a LaTeX table."""

import re
import shlex
from pathlib import Path

import pytest

import features
from features.cli import main
from features.errors import ConfigError
from features.pipeline.commands import launcher
from tests.docs.documented import section_blocks
from tests.support.in_process import in_this_process
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration
PAGE = (PROJECT / "docs/guides/own-code.md").read_text(encoding="utf-8")
IDEA, CONFIG, RUN, LATEX, SCRIPT = section_blocks("guides/own-code.md", "Write the idea", "Run it")
SMALL = {"name": "plaza", "clips": 1, "frames": 40, "size": [96, 64]}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    Path("idea.py").write_text(IDEA)
    Path("idea.yaml").write_text(CONFIG)


def run_script():
    scope = {}
    exec(SCRIPT, scope)
    result = scope["result"]
    assert result.report.is_file() and result.failed == {}
    assert {"model", "baseline"} <= {row["role"] for row in result.rows}
    return next(row["micro_auc"] for row in result.rows if row["model"] == "distance")


def test_guide(monkeypatch, capsys):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for command in re.findall(r"^\$ features (.+)", RUN + LATEX, re.MULTILINE):
        assert main(shlex.split(command)) == 0
    table = capsys.readouterr().out.partition(r"\begin{tabular}")[2]
    assert "absolute" in table and r"\end{tabular}" in table
    row = next(line for line in table.splitlines() if line.startswith("distance"))
    assert float(re.search(r"\d+\.\d+", row)[0]) == pytest.approx(100 * run_script(), abs=0.05)


@pytest.mark.slow
def test_negated_score_inverts_the_auc(monkeypatch, capsys):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    auc = run_script()
    Path("idea.py").write_text(IDEA.replace("return (np.abs", "return -(np.abs"))
    assert run_script() == pytest.approx(1 - auc) != auc
    (notice,) = re.findall("The run prints `(.*?)`", PAGE)
    assert notice in (printed := capsys.readouterr().err) and "no features to compute" in printed


BROKEN = """
class Broken(Distance):
    def fit(self, videos):
        raise ValueError("shapes do not match")

class Wild(Distance):
    def score(self, state, video):
        return np.full(video.frames, np.nan)

def blind(clips):
    return 1 / 0
"""


@pytest.mark.slow
def test_failures_stay_local_under_snakemake(capsys):
    Path("idea.py").write_text(IDEA + BROKEN)
    variants = [{"backend": "idea.py:embed", "resize": [96, 128]}, "idea.py:blind"]
    models = ["idea.py:Distance", "idea.py:Broken", "idea.py:Wild"]
    result = features.run("idea.yaml", cores=1, dataset=SMALL, models=models, features={"clips": variants})
    assert [row["model"] for row in result.rows if row["role"] == "model"] == ["distance"]
    summary, line = capsys.readouterr().out.replace("\n    ", " "), len(IDEA.splitlines()) + 4
    assert f"broken: ValueError: shapes do not match (idea.py, line {line})" in summary
    assert "wild: 40 of 40 scores are not finite" in summary and "internal error" not in summary
    assert "return 1 / 0" in Path(re.search(r"clips-blind  .*\(log: (.*)\)", summary)[1]).read_text()
    assert "ZeroDivisionError" in result.failed["distance-blind"]


def test_run_rejects_what_jobs_cannot_import():
    with pytest.raises(ConfigError, match=r'save Path in a file and pass "FILE\.py:Path"'):
        features.run("idea.yaml", models=[Path])
