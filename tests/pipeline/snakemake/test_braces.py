"""Braces in the name of a folder are text, although Snakemake's wildcards look the same."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

import features
from features.cli import main
from tests.support.lab import write_video
from tests.support.paths import PROJECT
from tests.support.workflow import SNAKEMAKE

pytestmark = pytest.mark.integration

NAME = "{x} {} {{a}} {dataset} {batch} {b,c} } {"
MODULE = """
module vad:
    snakefile: {snakefile!r}
    config: {config!r}

use rule * from vad as vad_*
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    folder = tmp_path / "{dataset}" / NAME
    write_video(folder / NAME / f"{NAME}.mp4")
    monkeypatch.chdir(folder)
    return folder


@pytest.mark.parametrize(
    "profile",
    [pytest.param("", marks=pytest.mark.direct), pytest.param("none", marks=pytest.mark.slow)],
    ids=["direct", "snakemake"],
)
def test_a_run_stays_in_its_project(project, tmp_path, monkeypatch, profile):
    monkeypatch.setenv("SNAKEMAKE_PROFILE", profile)
    assert main(["run", NAME, "--cores", "1", "--store", "{store}", "--config", "boxes=motion"]) == 0
    with features.open("{store}").read(NAME, NAME, "boxes") as boxes:
        assert boxes["boxes"].shape[1] == 7
    (summary,) = tmp_path.rglob("summary.txt")
    assert summary.parent.parent == project / "work"


@pytest.mark.parametrize("as_module", [False, True])
@pytest.mark.parametrize("is_dry", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_snakemake_runs_from_an_installation_with_braces(tmp_path, as_module, is_dry):
    snakefile = tmp_path / NAME / "Snakefile"
    for name in ("rules", "scripts", "envs", "workflow"):
        shutil.copytree(PROJECT / name, snakefile.parent / name)
    shutil.copy(PROJECT / "Snakefile", snakefile)

    config = {"root": NAME, "work": "{batch}/{}/{dataset}", "report": "table", "features": {"boxes": "motion"}}
    Path("{c}.yaml").write_text(repr(config))
    Path("Snakefile").write_text(MODULE.format(snakefile=str(snakefile), config=config))
    including = snakefile.parent / "workflow" / "Snakefile"
    words = ["vad_all"] if as_module else ["--snakefile", including, "--configfile", "{c}.yaml"]
    command = [*SNAKEMAKE, *words, "--dry-run" if is_dry else "--cores=1"]
    result = subprocess.run(command, env=os.environ | {"TMPDIR": str(snakefile.parent)}, capture_output=True, text=True)

    summary = "{batch}/{}/(x) () ((a)) (dataset) (batch) (b,c) ) (/summary.txt"
    assert result.returncode == 0 and summary in result.stdout + result.stderr, result.stderr
    assert Path(summary).exists() != is_dry
