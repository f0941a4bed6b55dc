"""Snakefiles that import the pipeline, run by Snakemake."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import features
from features.pipeline.workflow import FORCE_MESSAGE
from tests.support.lab import write_video
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

OWN_RULES = """
rule listing:
    input: rules.vad_flow.input
    output: "listing.json"
    run: Path(output[0]).write_text(Path(input[0]).read_text())

rule notes:
    output: "notes.txt"
    run: Path(output[0]).touch()
"""
IDLE = "Nothing to be done"


def module(name="vad", directive="", **changes):
    config = {"dataset": "folder", "root": "videos", "features": {"flow": "dis"}, **changes}
    return f"""
module {name}:
    snakefile: {str(PROJECT / "Snakefile")!r}
    config: {config!r}
    {directive}
use rule * from {name} as {name}_*
"""


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    write_video(Path("videos/test/a.mp4"))
    Path("Snakefile").write_text(module() + OWN_RULES)


def snakemake(*words, status=0):
    command = [sys.executable, "-m", "snakemake", *words, "--cores", "1"]
    environment = {**os.environ, "PYTHONPATH": str(PROJECT)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def listed():
    artifacts = json.loads(Path("listing.json").read_text())["artifacts"]
    return [(feature, list(paths)) for feature, paths in artifacts.items()]


def test_a_rule_without_features_runs_and_needs_no_weights_or_store():
    Path("Snakefile").write_text(module(features={"flow": "raft"}) + OWN_RULES)
    assert "localrules" not in snakemake("notes")
    assert Path("notes.txt").exists()
    assert not Path("store").exists()


@pytest.mark.slow
def test_a_failed_video_gives_status_1_after_the_users_rules():
    Path("videos/test/broken.mp4").write_bytes(b"no video")
    assert "test/broken" in snakemake("listing", status=1)
    assert listed() == [("flow", ["test/a"])]
    snakemake("notes")


@pytest.mark.slow
def test_only_the_pipelines_artifacts_cannot_be_forced():
    snakemake("listing")
    for words in (["--forcerun", "listing", "vad_report", "-n"], ["--force", "-n"], ["--forceall"]):
        assert "rule listing" in snakemake("listing.json", *words)
    assert FORCE_MESSAGE in snakemake("listing", "--forcerun", "vad_flow_batch", status=1)


@pytest.mark.slow
def test_two_imports_of_one_dataset_with_a_prefix_and_a_modified_rule():
    modified = "use rule motion_batch from other as other_motion_batch with:\n    priority: 7\n"
    other = module("other", 'prefix: "second"', features={"motion": "dis"})
    Path("Snakefile").write_text(module() + other + modified + OWN_RULES)
    snakemake("listing", "other_motion")
    assert listed() == [("flow", ["test/a"])]
    assert len([*Path("second/work/plans").iterdir()]) == 1
    for kind in ("flow", "motion"):
        with features.open("store").read("videos", "test/a", kind) as artifact:
            assert artifact.kind == kind
    assert IDLE in snakemake("listing")
    assert "other_motion_batch" not in snakemake("other_motion", "-n")


@pytest.mark.slow
def test_an_included_pipeline_behaves_like_a_module():
    Path("config.yaml").write_text("dataset: folder\nroot: videos\nfeatures: {flow: dis}\n")
    Path("Snakefile").write_text(f"include: {str(PROJECT / 'Snakefile')!r}\n{OWN_RULES.replace('vad_', '')}")
    snakemake("listing", "--force")
    assert listed() == [("flow", ["test/a"])]


@pytest.mark.slow
def test_the_layout_that_snakedeploy_writes_starts():
    shutil.copytree(PROJECT / "config", "config")
    source = f"module vad:\n    snakefile: {str(PROJECT / 'workflow/Snakefile')!r}\n    config: config\n"
    Path("Snakefile").write_text(f'configfile: "config/config.yaml"\n{source}use rule * from vad\n')
    assert "train_model" in snakemake("-n")
    assert FORCE_MESSAGE in snakemake("--forceall", status=1)
