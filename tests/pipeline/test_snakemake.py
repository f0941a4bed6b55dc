"""The pipeline as users start it: Snakemake, with a config of their own, in a folder of their own."""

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

from features.pipeline.plan import load_plan
from tests.support.lab import Lab
from tests.support.workflow import command_line, snakemake


def test_a_run_and_a_second_one_that_has_nothing_to_do(lab: Lab) -> None:
    first = snakemake(lab, "--cores", "1")
    assert first.returncode == 0, first.stderr
    assert "<bdi>config.yaml</bdi>" in (lab.folder / "work" / "report.html").read_text(encoding="utf-8")
    second = snakemake(lab, "--cores", "1")
    assert second.returncode == 0
    assert "Nothing to be done" in second.stderr + second.stdout
    shown = snakemake(lab, "--report", "snakemake.html")
    assert shown.returncode == 0, shown.stderr
    (results,) = re.findall(r"var results = (\{.*\});", (lab.folder / "snakemake.html").read_text(encoding="utf-8"))
    assert [Path(path).name for path in json.loads(results)] == ["report.html"]


def test_a_run_without_one_of_its_videos_ends_with_status_1_until_it_is_mended(lab: Lab) -> None:
    broken = lab.videos / "test" / "broken.mp4"
    broken.write_bytes(b"no video")
    little = {"features": {"flow": "dis"}, "models": []}
    for _ in range(2):
        answer = snakemake(lab, "--cores", "1", asked=little)
        assert answer.returncode == 1
        assert "features: 1 video failed, all others are done; test/broken: " in answer.stderr
        assert "test/broken" in (lab.folder / "work" / "summary.txt").read_text(encoding="utf-8")
    broken.unlink()
    assert snakemake(lab, "--cores", "1", asked=little).returncode == 0


def test_a_dry_run_is_right_before_anything_was_scanned_and_writes_no_artifact(lab: Lab) -> None:
    answer = snakemake(lab, "--dry-run")
    assert answer.returncode == 0, answer.stderr
    for rule in ("index_batch", "flow_batch", "cubes_batch", "train_model", "evaluate_scores", "report"):
        assert rule in answer.stdout + answer.stderr
    assert {path.name for path in lab.folder.iterdir()} == {"videos", "config.yaml", ".snakemake"}


def mock_cluster_without_gpus(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Where the SLURM plugin finds `sinfo`, it also requires `squeue`."""
    monkeypatch.setenv("PATH", str(lab.folder), prepend=":")
    for program, script in (("sinfo", "echo 'main*|12:00:00|64|500000|(null)'"), ("squeue", "true")):
        (lab.folder / program).write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
        (lab.folder / program).chmod(0o755)


def test_a_partition_that_the_cluster_does_not_have_is_refused_by_a_dry_run(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    mock_cluster_without_gpus(lab, monkeypatch)
    documented = Path(__file__).parents[2] / "profiles" / "slurm" / "config.yaml"
    profile = documented.read_text(encoding="utf-8").replace("# slurm_partition: gpu", "slurm_partition: gpu")
    (lab.folder / "site").mkdir()
    (lab.folder / "site" / "config.yaml").write_text(profile, encoding="utf-8")
    answer = snakemake(lab, "--profile", "site", "--dry-run")
    assert answer.returncode == 1
    assert answer.stderr.splitlines()[-1] == "features: slurm_partition: no partition 'gpu'; available: main"
    named = snakemake(lab, "--profile", "site", "--default-resources", "slurm_partition=main", "--dry-run")
    assert named.returncode == 0, named.stderr


def test_a_gpu_that_the_cluster_does_not_have_is_refused_by_a_dry_run(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    mock_cluster_without_gpus(lab, monkeypatch)
    profile = str(Path(__file__).parents[2] / "profiles" / "slurm")
    answer = snakemake(lab, "--profile", profile, "--dry-run", device="cuda")
    assert answer.returncode == 1
    no_gpu = "features: device: cuda, but no node of this cluster has a GPU; pass --config device=cpu"
    assert answer.stderr.splitlines()[-1] == no_gpu


def test_the_file_that_the_catalogue_looks_for_makes_the_report(lab: Lab) -> None:
    answer = snakemake(lab, "--snakefile", str(Path(__file__).parents[2] / "workflow" / "Snakefile"), "--dry-run")
    assert answer.returncode == 0, answer.stderr
    assert "work/report.html" in answer.stdout + answer.stderr


def test_braces_in_the_names_of_folders_and_videos_are_no_wildcards(lab: Lab) -> None:
    (lab.videos / "test" / "läufer.mp4").rename(lab.videos / "test" / "{batch}.mp4")
    lab.videos.rename(lab.folder / "my{root}")
    answer = snakemake(lab, "flow", "--cores", "1", root="my{root}", store="my{store}")
    assert answer.returncode == 0, answer.stderr
    assert len(list((lab.folder / "my{store}" / "objects").glob("*/*.flow.*"))) == 4


@pytest.mark.slow
def test_a_feature_is_a_target(lab: Lab) -> None:
    answer = snakemake(lab, "flow", "--cores", "2")
    assert answer.returncode == 0, answer.stderr
    kinds = {path.name.split(".")[1] for path in (lab.folder / "store" / "objects").glob("*/*")}
    assert kinds == {"flow"}


def test_another_workflow_uses_it_as_a_module(lab: Lab) -> None:
    example = Path(__file__).parents[2] / "examples" / "own_workflow" / "Snakefile"
    command = [sys.executable, "-m", "snakemake", "--snakefile", str(example), "--cores", "2"]
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    words = ["--config", f"videos={lab.videos}"]
    done = subprocess.run(
        [*command, *words], cwd=lab.folder, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    head, *rows = (lab.folder / "speeds.csv").read_text(encoding="utf-8").splitlines()
    assert head == "video,pixels per frame"
    assert [row.split(",")[0] for row in rows] == ["train/walk 0", "train/walk 1", "test/fußgänger", "test/läufer"]
    assert not (lab.folder / "work" / "report.html").exists(), "its own default target stays the default"


@pytest.mark.parametrize("words", [["--forceall"], ["--forcerun", "flow"], ["flow", "--force"]])
def test_forcing_what_the_store_has_is_refused_in_one_line(lab: Lab, words: list[str]) -> None:
    answer = snakemake(lab, *words, "--cores", "1")
    assert answer.returncode == 1
    assert answer.stderr.splitlines()[-1].startswith(
        "features: --force, --forceall and --forcerun do not recompute anything"
    )
    assert "Traceback" not in answer.stderr
    assert not list((lab.folder / "store" / "objects").glob("*/*"))


def test_a_config_file_that_is_named_stands_alone(lab: Lab) -> None:
    other = lab.folder / "other.yaml"
    words = ("flow", "--cores", "1", "--configfile", str(other))
    command = command_line(lab, *words, protocols="[raw]", device="cpu")
    values = lab.config(features={"boxes": "motion"}, models=[]).model_dump(mode="json", exclude_defaults=True)
    other.write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")
    answer = subprocess.run(command, cwd=lab.folder, capture_output=True, text=True, check=False)
    assert answer.returncode == 0, answer.stderr
    assert "flow_batch" not in answer.stdout + answer.stderr
    (plan,) = (lab.folder / "work" / "plans").iterdir()
    assert load_plan(plan).named == "other.yaml protocols=[raw]"


def test_a_mistake_in_the_config_is_one_line(lab: Lab) -> None:
    answer = snakemake(lab, "--dry-run", storre="x")
    assert answer.returncode == 1
    assert "did you mean 'store'" in answer.stderr.splitlines()[-1]
    assert "Traceback" not in answer.stderr


def survives_kills(lab: Lab, kills: int, seed: int) -> None:
    """Kill a run again and again, at random moments; then finish it, and count what was computed twice."""
    moments = random.Random(seed)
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
        time.sleep(moments.uniform(0.5, 12.0))
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        there = objects(lab)
        assert committed <= there, "a committed artifact vanished"
        committed = there
    stamps = {path: path.stat().st_mtime_ns for path in committed}
    answer = snakemake(lab, "--cores", "2", "--nolock")
    assert answer.returncode == 0, answer.stderr
    assert {path: path.stat().st_mtime_ns for path in committed} == stamps, "a committed artifact was written again"
    verified = subprocess.run(
        [str(Path(sys.executable).parent / "features"), "verify", "--store", "store", "--depth", "everything"],
        cwd=lab.folder, capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert verified.returncode == 0, verified.stdout + verified.stderr


def objects(lab: Lab) -> set[Path]:
    """The artifacts that are there."""
    found = (lab.folder / "store" / "objects").glob("*/*")
    return {path for path in found if not path.name.startswith(".")}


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
