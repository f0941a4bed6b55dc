"""SLURM's answers decide where jobs go. tests/slurm/test_slurm.py has such sites on the real scheduler."""

import re
import shlex
from types import SimpleNamespace

import pytest
from snakemake.settings.types import ResourceSettings

from features.cluster import resources
from features.cluster.options import SubmissionOptions
from features.cluster.resources import resources_of_rules, resources_of_run
from features.cluster.site import sbatch
from features.cluster.site.sbatch import Sbatch, account_option, gpu_options
from features.pipeline.workflow import Workflow
from tests.support.mock_site import install_site
from tests.support.plans import batch, plan_in

GPU = {"slurm_partition": "gpu"}


@pytest.fixture
def plan_at(tmp_path, monkeypatch):
    """Plan a long CPU job (`tracks`) and a long job of a network (`flow`) at a mock site."""
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: True)

    def plan(rules, defaults=None, device="auto", dry=False, file=None, **more):
        install_site(tmp_path, rules)
        settings = ResourceSettings(nodes=9, default_resources=defaults, **more)
        sent = SubmissionOptions("slurm", file, Sbatch(may_submit=not dry))
        batches = {rule: [batch("long", seconds=1e6)] for rule in ("tracks", "flow")}
        planned = plan_in(tmp_path, gpus={"flow": 2}, batches=batches)
        by_rule = resources_of_rules(device, settings, sent)
        workflow = Workflow(planned, resources_of_run(device, settings, sent), by_rule=by_rule)
        return SimpleNamespace(
            gpus=workflow.gpus("flow"),
            minutes=[workflow.minutes(rule)(SimpleNamespace(batch="long"), 1) for rule in batches],
            notes="\n".join(workflow.notes()),
            refusal=workflow.refusal(),
            calls=(tmp_path / "sbatch.log").read_text().splitlines(),
            cancelled=(tmp_path / "scancel.log").read_text().splitlines(),
        )

    return plan


@pytest.mark.parametrize(
    ("rules", "defaults", "gpus", "minutes", "note"),
    [
        ("", GPU, 1, [180, 180], ""),
        ("gpu_only", GPU, 1, [60, 180], "(QOSMinGRES), so those are submitted without a partition"),
        ("gpu_only", {}, 0, [60, 60], "to one that you may use: gpu, long"),
        ("gpu_qos", GPU | {"qos": "gpu"}, 1, [60, 180], "so those are submitted without a partition or a QOS"),
        ("gpu_only", GPU | {"qos": "high"}, 1, [60, 180], "so those are submitted without a partition"),
        ("gpu_only", GPU | {"constraint": "a100"}, 1, [60, 180], "submitted without a partition or a constraint"),
        ("routes", {}, 1, [60, 180], ""),
        ("routes no_default", {}, 1, [60, 180], ""),
        ("routes no_default by_time", {}, 1, [60, 2880], ""),
        ("routes", {"slurm_partition": "cpu"}, 0, [60, 60], "will run on CPUs"),
        ("routes gpu_account", {}, 0, [60, 60], "(GPUs need an account), so networks will run on CPUs"),
        ("gpu_only drained", GPU, 1, [60, 180], "may have to wait"),
        ("routes drained", {}, 1, [60, 180], "may have to wait"),
        ("routes drained no_default", {}, 1, [60, 180], "may have to wait"),
        ("drained", {}, 0, [60, 60], "will run on CPUs"),
        ("slow", GPU, 1, [180, 180], "Socket timed out"),
        ("slow routes", {}, 1, [60, 180], "Socket timed out"),
        ("slow", {}, 0, [60, 60], "will run on CPUs"),
    ],
)
def test_each_kind_of_job_gets_the_limits_of_its_partition(plan_at, rules, defaults, gpus, minutes, note):
    planned = plan_at(rules, defaults)
    assert (planned.gpus, planned.minutes, planned.refusal) == (gpus, minutes, "")
    assert note in planned.notes and bool(note) == bool(planned.notes)
    assert len(planned.calls) <= 2 + max(1, len(defaults))
    assert defaults or not any(" -p " in call for call in planned.calls)
    submitted = [call for call in planned.calls if "--test-only" not in call]
    assert len(planned.cancelled) == gpus * len(submitted)


@pytest.mark.parametrize(
    ("rules", "defaults", "device", "quoted"),
    [
        ("routes", GPU, "auto", "do not name this partition"),
        ("routes", GPU, "cuda", "do not name this partition"),
        ("", {"slurm_account": "other"}, "cpu", "Invalid account"),
        ("", {}, "cuda", "Requested node configuration is not available"),
        ("no_default", {}, "auto", "No partition specified"),
        ("no_default gpu_only", GPU, "auto", "(QOSMinGRES), and without a partition (No partition specified"),
        ("typed gpu_only", GPU, "auto", "with a GPU (name the type of GPU), and jobs without one (QOSMinGRES)"),
        ("typed gpu_only", GPU, "cuda", "with a GPU (name the type of GPU), and jobs without one (QOSMinGRES)"),
        ("", GPU | {"slurm_account": "lab-gpu"}, "auto", "those for GPU jobs in set-resources"),
        ("no_memory", GPU, "auto", "memory follows the cores"),
    ],
)
def test_a_dry_run_quotes_a_refusal(plan_at, rules, defaults, device, quoted):
    assert quoted in plan_at(rules, defaults, device, dry=True).refusal


def test_a_dry_run_names_a_missing_account(plan_at):
    assert re.search("AssocMaxSubmitJobLimit.*slurm_account", plan_at("closed", device="cpu", dry=True).notes)


@pytest.mark.parametrize(
    ("rules", "own", "minutes", "change"),
    [
        ("gpu_qos", {"qos": "gpu"}, 2880, "with slurm_partition long and without a QOS"),
        ("", {"slurm_account": "lab-gpu"}, 2880, "with slurm_partition long, slurm_account lab"),
        ("gpu_only", {}, 60, "without a partition"),
    ],
)
def test_a_rules_job_without_a_gpu_takes_the_default_settings_last(plan_at, rules, own, minutes, change):
    defaults = {"slurm_partition": "long", "slurm_account": "lab"}
    planned = plan_at(rules, defaults, overwrite_resources={"tracks_batch": GPU | own})
    assert (planned.minutes[0], planned.refusal) == (minutes, "")
    assert planned.notes.endswith(f"so those are submitted {change}")


def test_a_dry_run_submits_nothing(plan_at):
    planned = plan_at("routes drained", dry=True)
    assert planned.gpus and all("--test-only" in call for call in planned.calls)


def test_a_controller_that_hangs_is_asked_once(plan_at, monkeypatch):
    monkeypatch.setattr(sbatch, "TIMEOUT_SECONDS", 0.1)
    planned = plan_at("hangs", GPU, "cuda")
    assert (planned.gpus, planned.refusal) == (1, "") and len(planned.calls) <= 1


def test_the_test_has_the_settings_of_the_real_jobs(plan_at):
    own = {rule: {"slurm_account": "lab", "gpu_model": "a100-40"} for rule in ("flow_batch", "train_model")}
    defaults = GPU | {"qos": "normal", "constraint": "a|b"}
    planned = plan_at("gpu_account no_memory", defaults, resources={"mem_mb": 0}, overwrite_resources=own)
    assert (planned.gpus, planned.refusal, planned.notes, len(planned.calls)) == (1, "", "", 5)  # one is repeated
    assert {"lab", "--gpus=a100-40:1", "--qos=normal", "a|b"} <= set(planned.calls[1].split())


def test_a_rule_that_may_have_no_gpu_is_not_planned_for_one(plan_at):
    assert plan_at("routes", overwrite_resources={"flow_batch": {"gpu": 0}}).gpus == 0


def test_the_rejection_of_a_partition_file_is_quoted(plan_at, tmp_path):
    (tmp_path / "file").write_text("partitions: {cpu: {max_threads: 2}, gpu: {max_threads: 32}}")
    assert "do not name this partition" in plan_at("routes", file=tmp_path / "file").notes


@pytest.mark.parametrize("name", ["a100-40", "h100_1g.10gb", "abc@v100", "it's;$HOME", 2080])
def test_names_reach_sbatch_as_they_are(name):
    job = {"slurm_account": name, "gpu_model": name}
    assert shlex.split(account_option(job) + gpu_options(job)) == ["-A", str(name), f"--gpus={name}:1"]
    assert not gpu_options(job | {"gpu": 0}).strip()
