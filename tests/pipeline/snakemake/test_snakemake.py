"""The pipeline as users start it: Snakemake, with their own config, in their own folder."""

import json
import os
import random
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml

from features.pipeline.state.plan import load_plan
from tests.support.lab import Lab
from tests.support.paths import PROJECT
from tests.support.workflow import command_line, snakemake

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(
    "asked",
    [
        pytest.param({"features": {"flow": "dis"}, "models": []}, id="one feature", marks=pytest.mark.smoke),
        pytest.param({}, id="features and a network", marks=pytest.mark.slow),
    ],
)
def test_a_run_and_a_second_one_that_has_nothing_to_do(lab: Lab, asked: dict[str, object]) -> None:
    first = snakemake(lab, "--cores", "1", asked=asked)
    assert first.returncode == 0, first.stderr
    assert "<bdi>config.yaml</bdi>" in (lab.folder / "work" / "report.html").read_text(encoding="utf-8")
    second = snakemake(lab, "--cores", "1", asked=asked)
    assert second.returncode == 0
    assert "Nothing to be done" in second.stderr + second.stdout
    shown = snakemake(lab, "--report", "snakemake.html", asked=asked)
    assert shown.returncode == 0, shown.stderr
    (results,) = re.findall(r"var results = (\{.*\});", (lab.folder / "snakemake.html").read_text(encoding="utf-8"))
    assert [Path(path).name for path in json.loads(results)] == ["report.html"]


@pytest.mark.slow
def test_run_with_a_failed_video_exits_with_status_1_until_it_is_fixed(lab: Lab) -> None:
    broken = lab.videos / "test" / "broken.mp4"
    broken.write_bytes(b"no video")
    minimal = {"features": {"flow": "dis"}, "models": []}
    for _ in range(2):
        result = snakemake(lab, "--cores", "1", asked=minimal)
        assert result.returncode == 1
        assert "features: 1 video failed, all others are done; test/broken: " in result.stderr
        assert "test/broken" in (lab.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    broken.unlink()
    assert snakemake(lab, "--cores", "1", asked=minimal).returncode == 0


@pytest.mark.smoke
def test_dry_run_is_correct_before_any_scan_and_writes_no_artifact(lab: Lab) -> None:
    result = snakemake(lab, "--dry-run")
    assert result.returncode == 0, result.stderr
    for rule in ("index_batch", "flow_batch", "cubes_batch", "train_model", "evaluate_scores", "report"):
        assert rule in result.stdout + result.stderr
    assert {path.name for path in lab.folder.iterdir()} == {"videos", "config.yaml", ".snakemake"}


def mock_cluster_without_gpus(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Where the SLURM plugin finds `sinfo`, it also requires `squeue`."""
    monkeypatch.setenv("PATH", str(lab.folder), prepend=":")
    for program, script in (("sinfo", "echo 'main*|12:00:00|64|500000|(null)'"), ("squeue", "true")):
        (lab.folder / program).write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
        (lab.folder / program).chmod(0o755)


@pytest.mark.slow
def test_dry_run_rejects_an_unknown_partition(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    mock_cluster_without_gpus(lab, monkeypatch)
    documented = PROJECT / "profiles" / "slurm" / "config.yaml"
    profile = documented.read_text(encoding="utf-8").replace("# slurm_partition: gpu", "slurm_partition: gpu")
    (lab.folder / "site").mkdir()
    (lab.folder / "site" / "config.yaml").write_text(profile, encoding="utf-8")
    result = snakemake(lab, "--profile", "site", "--dry-run")
    assert result.returncode == 1
    assert result.stderr.splitlines()[-1] == "features: slurm_partition: no partition 'gpu'; available: main"
    named = snakemake(lab, "--profile", "site", "--default-resources", "slurm_partition=main", "--dry-run")
    assert named.returncode == 0, named.stderr


@pytest.mark.slow
def test_dry_run_rejects_cuda_on_a_cluster_without_gpus(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    mock_cluster_without_gpus(lab, monkeypatch)
    profile = str(PROJECT / "profiles" / "slurm")
    result = snakemake(lab, "--profile", profile, "--dry-run", device="cuda")
    assert result.returncode == 1
    no_gpu = "features: device: cuda, but no node of this cluster has a GPU; set device: cpu"
    assert result.stderr.splitlines()[-1] == no_gpu


@pytest.mark.slow
def test_a_target_without_gpu_jobs_needs_no_gpu_partition(lab, monkeypatch):
    mock_cluster_without_gpus(lab, monkeypatch)
    result = snakemake(lab, "flow", "--profile", str(PROJECT / "profiles" / "slurm"), "--dry-run", device="cuda")
    assert result.returncode == 0, result.stderr


@pytest.mark.slow
def test_workflow_catalog_snakefile_targets_the_report(lab: Lab) -> None:
    result = snakemake(lab, "--snakefile", str(PROJECT / "workflow" / "Snakefile"), "--dry-run")
    assert result.returncode == 0, result.stderr
    assert "work/report.html" in result.stdout + result.stderr


@pytest.mark.slow
def test_braces_in_the_names_of_folders_and_videos_are_not_wildcards(lab: Lab) -> None:
    (lab.videos / "test" / "läufer.mp4").rename(lab.videos / "test" / "{batch}.mp4")
    lab.videos.rename(lab.folder / "my{root}")
    result = snakemake(lab, "flow", "--cores", "1", root="my{root}", store="my{store}")
    assert result.returncode == 0, result.stderr
    assert len(list((lab.folder / "my{store}" / "objects").glob("*/*.flow.*"))) == 4


@pytest.mark.slow
def test_a_feature_is_a_target(lab: Lab) -> None:
    result = snakemake(lab, "flow", "--cores", "2")
    assert result.returncode == 0, result.stderr
    kinds = {path.name.split(".")[1] for path in (lab.folder / "store" / "objects").glob("*/*")}
    assert kinds == {"flow"}


@pytest.mark.slow
def test_another_workflow_uses_it_as_a_module(lab: Lab) -> None:
    example = PROJECT / "examples" / "own_workflow" / "Snakefile"
    command = [sys.executable, "-m", "snakemake", "--snakefile", str(example), "--cores", "2"]
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    args = ["--config", f"videos={lab.videos}"]
    process = subprocess.run(
        [*command, *args], cwd=lab.folder, env=environment, capture_output=True, text=True, check=False
    )
    assert process.returncode == 0, process.stderr
    header, *rows = (lab.folder / "speeds.csv").read_text(encoding="utf-8").splitlines()
    assert header == "video,pixels per frame"
    assert [row.split(",")[0] for row in rows] == ["train/walk 0", "train/walk 1", "test/fußgänger", "test/läufer"]
    assert not (lab.folder / "work" / "report.html").exists(), "its own default target stays the default"


@pytest.mark.slow
@pytest.mark.parametrize("words", [["--forceall"], ["--forcerun", "flow"], ["flow", "--force"]])
def test_forcing_stored_artifacts_is_rejected_in_one_line(lab: Lab, words: list[str]) -> None:
    result = snakemake(lab, *words, "--cores", "1")
    assert result.returncode == 1
    assert result.stderr.splitlines()[-1].startswith(
        "features: --force, --forceall and --forcerun do not recompute anything"
    )
    assert "Traceback" not in result.stderr
    assert not list((lab.folder / "store" / "objects").glob("*/*"))


def test_explicit_config_file_replaces_the_default_one(lab: Lab) -> None:
    other = lab.folder / "other.yaml"
    args = ("flow", "--cores", "1", "--configfile", str(other))
    command = command_line(lab, *args, protocols="[raw]", device="cpu")
    values = lab.config(features={"boxes": "motion"}, models=[]).model_dump(mode="json", exclude_defaults=True)
    other.write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    result = subprocess.run(command, cwd=lab.folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert "flow_batch" not in result.stdout + result.stderr
    (plan,) = (lab.folder / "work" / "plans").iterdir()
    assert load_plan(plan).named == "other.yaml protocols=[raw]"


def test_config_error_is_one_line(lab: Lab) -> None:
    result = snakemake(lab, "--dry-run", storre="x")
    assert result.returncode == 1
    assert "did you mean 'store'" in result.stderr.splitlines()[-1]
    assert "Traceback" not in result.stderr


def survives_kills(lab: Lab, kills: int, seed: int) -> None:
    """Kill a run repeatedly at random times, then finish it and check that nothing was written twice."""
    rng = random.Random(seed)
    committed: set[Path] = set()
    for _ in range(kills):
        process = subprocess.Popen(
            command_line(lab, "--cores", "2", "--nolock"),
            cwd=lab.folder,
            env={key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        time.sleep(rng.uniform(0.5, 12.0))
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        present = objects(lab)
        assert committed <= present, "a committed artifact vanished"
        committed = present
    stamps = {path: path.stat().st_mtime_ns for path in committed}
    result = snakemake(lab, "--cores", "2", "--nolock")
    assert result.returncode == 0, result.stderr
    assert {path: path.stat().st_mtime_ns for path in committed} == stamps, "a committed artifact was written again"
    verified = subprocess.run(
        [str(Path(sys.executable).parent / "features"), "verify", "--store", "store", "--depth", "everything"],
        cwd=lab.folder, capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert verified.returncode == 0, verified.stdout + verified.stderr


def objects(lab: Lab) -> set[Path]:
    """Return the committed artifacts."""
    paths = (lab.folder / "store" / "objects").glob("*/*")
    return {path for path in paths if not path.name.startswith(".")}


@pytest.mark.slow
def test_a_run_survives_kills(lab: Lab) -> None:
    survives_kills(lab, kills=2, seed=1)


@pytest.mark.slow
@pytest.mark.timeout(7200)
def test_a_run_survives_two_hundred_kills(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for number in range(20):
        folder = tmp_path / str(number)
        folder.mkdir()
        monkeypatch.chdir(folder)
        survives_kills(Lab(folder).film(), kills=10, seed=number)
