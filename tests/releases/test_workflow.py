"""A user's copy of a release's Snakefile, rules and scripts works with today's package."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import features as package
from tests.releases.samples import distinct_programs
from tests.support.lab import write_video
from tests.support.paths import PROJECT

pytestmark = [pytest.mark.integration, pytest.mark.slow]

CONFIG = "root: v\ndevice: cpu\nfeatures: {flow: dis, motion: dis}\n"


@pytest.fixture(params=distinct_programs("workflow"))
def copy(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """A folder with a release's workflow, a config and one video."""
    shutil.copytree(request.param, tmp_path, dirs_exist_ok=True)
    shutil.copytree(PROJECT / "envs", tmp_path / "envs")  # the samples lack them, and Snakemake reads them
    (tmp_path / "config.yaml").write_text(CONFIG, encoding="utf-8")
    write_video(tmp_path / "v/test/a.mp4", frames=8)
    return tmp_path


def snakemake(folder: Path, *words: str) -> str:
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    command = [sys.executable, "-m", "snakemake", "--cores", "1", *words]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_a_copied_workflow_computes_features(copy: Path) -> None:
    snakemake(copy)
    with package.open(copy / "store").read("v", "test/a", "flow") as flow:
        assert flow["flow"].shape[:2] == (7, 2)
    assert (copy / "work/report.html").is_file()


def test_a_copied_snakefile_has_the_same_rules_with_todays_rule_files(copy: Path) -> None:
    def rule_names() -> set[str]:
        return {line.split()[0] for line in snakemake(copy, "--list-rules").splitlines()}

    released = rule_names()
    shutil.copytree(PROJECT / "rules", copy / "rules", dirs_exist_ok=True)
    assert {"flow", "flow_batch", "motion_batch"} <= released <= rule_names()
