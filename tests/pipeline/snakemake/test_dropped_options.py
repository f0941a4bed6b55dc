"""What Snakemake drops from its options gets a note, and nothing else does."""

import re
import sys

import pytest
from snakemake.cli import parse_args
from snakemake.settings.types import ResourceSettings

from features.cluster.rule_names import computed_by
from features.pipeline.snakemake.dropped_options import command_line_notes, default_cores_notes, target_setting_notes
from features.pipeline.snakemake.selection import RuleNames
from tests.support.lab import Lab, write_video
from tests.support.mock_site import install_site
from tests.support.workflow import snakemake


@pytest.mark.parametrize(
    ("line", "dropped"),
    [
        ("--configfile a --configfiles=b", ["--configfile"]),
        ("-nCa=1 --config b=2", ["--config"]),
        ("--set-thr a=1 --res gpu=1 --set-threads b=2 --resources mem_mb=3", ["--resources", "--set-threads"]),
        ("-U flow --until boxes", ["--until"]),
        ("flow -c1 --configfile a b --config c=1 d=2 --set-resources a:runtime=1 b:runtime=2", []),
        ("--configfile a --configfile a b --profile one --profile two", []),
    ],
)
def test_a_repeated_list_is_named_in_any_spelling(monkeypatch, line, dropped):
    monkeypatch.setattr(sys, "argv", ["snakemake", *line.split()])
    assert sorted(re.findall(r"only the last (\S+);", "\n".join(command_line_notes()))) == dropped


def test_a_setting_for_a_target_names_the_rule_that_does_the_work():
    targets = {"vad_flow": ["flow"], "vad_train": ["train"]}
    names = RuleNames(targets, {"vad_flow_batch": "flow", "vad_train_model": "train"})
    resources = {rule: {"runtime": 7} for rule in ("train", "vad_train_model", "vad_flow")}
    settings = ResourceSettings(overwrite_resources=resources, overwrite_threads={"vad_train": 2})
    of_flow, of_train = target_setting_notes(settings, names)
    assert re.fullmatch("set-resources for vad_flow .* for vad_flow_batch", of_flow)
    assert re.fullmatch("set-threads for vad_train .* for vad_train_model", of_train)


def test_only_a_rule_with_jobs_stands_for_a_feature_or_step():
    rules = ("person_labels_batch", "flow-raft_batch", "train_model", "survey")
    assert [*map(computed_by, rules)] == ["person_labels", "flow-raft", "train", "survey"]
    assert not any(map(computed_by, ("flow", "train", "person_labels", "flow_plot", "train_batch")))


@pytest.mark.parametrize(
    ("setting", "cores"),
    [
        ("cpus_per_task=1", ["1 core"]),
        ("cpus_per_task=3*attempt", ["3 cores"]),
        ("cpus_per_task=max(threads,2)", []),
        ("cpus_per_task=int(-1)", []),
        ("runtime=5", []),
    ],
)
def test_default_cores_are_named_unless_they_follow_the_threads(setting, cores):
    _, options = parse_args(["--default-resources", setting])
    notes = default_cores_notes(ResourceSettings(default_resources=options.default_resources))
    assert re.findall(r"request (\d+ cores?) ", "".join(notes)) == cores


@pytest.fixture
def on_site(tmp_path, monkeypatch):
    """Return a function for a dry run of RAFT on a mock site."""
    install_site(tmp_path, "")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    write_video(tmp_path / "videos/test/a.mp4")

    def dry_run(*options, device="cpu"):
        asked = {"features": {"flow": "raft"}, "models": [], "device": device}
        return snakemake(Lab(tmp_path), "flow", "-n", *options, asked=asked)

    return dry_run


@pytest.mark.integration
@pytest.mark.parametrize(
    ("options", "notes"),
    [
        ("--executor slurm --jobs 2 --default-resources cpus_per_task=1", 1),
        ("--executor slurm --jobs 2 --set-resources flow_batch:cpus_per_task=1", 0),
        ("--cores 2 --default-resources cpus_per_task=1", 0),
    ],
)
def test_default_cores_get_one_note_on_a_cluster(on_site, options, notes):
    result = on_site(*options.split())
    assert result.returncode == 0, result.stderr
    assert (result.stdout + result.stderr).count("cpus_per_task under default-resources") == notes


@pytest.mark.integration
def test_environment_modules_leave_the_package_checks_on(cpu_only_torch, on_site):
    options = ["--executor=slurm", "--jobs=2", "--use-envmodules", "--default-resources", "slurm_partition=gpu"]
    result = on_site(*options, device="cuda")
    assert result.returncode == 1
    assert "torch here is built for CPUs" in result.stderr
