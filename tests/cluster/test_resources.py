"""Jobs request the resources that they use, and no more than the machine or cluster grants."""

import math
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from snakemake.cli import parse_args
from snakemake.settings.types import ResourceSettings
from snakemake_executor_plugin_slurm.partitions import read_partition_file

from features.cluster import resources
from features.cluster.options import SubmissionOptions, configure_slurm_executor
from features.cluster.partitions import Partition, common_limits, list_partitions, named_partitions
from features.cluster.resources import Resources, resources_of_job, resources_of_rules, resources_of_run
from features.cluster.site.partition_file import parse_partitions
from features.cluster.slurm_executor import _choose_partition
from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import ConfigError
from features.pipeline.workflow import Workflow
from tests.support.mock_partitions import ON_CLUSTER, program
from tests.support.mock_partitions import cluster as cluster
from tests.support.plans import batch, plan_in, plan_with_new_training


def profile(folder: Path, text: str) -> ResourceSettings:
    """Snakemake's settings for a profile with these lines, as in docs/guides/slurm.md."""
    (folder / "config.yaml").write_text(f"executor: slurm\njobs: 100\n{text}\n", encoding="utf-8")
    _, args = parse_args(["--profile", str(folder)])
    return ResourceSettings(
        nodes=args.jobs, default_resources=args.default_resources, overwrite_resources=args.set_resources
    )


def test_limits_of_the_default_or_the_named_partitions(cluster: Path) -> None:
    partitions = list_partitions()
    assert common_limits(partitions) == Partition("cpu", 1440, 64, 500_000, 0, default=True)
    assert common_limits(partitions, ["gpu"]) == Partition("gpu", 720, 128, 1_000_000, 8)
    assert common_limits(partitions, ["long"]) == Partition("long", math.inf, 16, 64_000, 0)
    assert common_limits(partitions, ["gpu", "long"]) == Partition("gpu,long", 720, 16, 64_000, 8), "a job fits in each"
    with pytest.raises(ConfigError, match=r"no partition 'gpus'.*did you mean 'gpu'.*available: cpu, gpu, long"):
        common_limits(partitions, ["cpu", "gpus"])


def test_a_partition_may_grant_less_than_its_nodes_have(cluster: Path) -> None:
    output = "PartitionName=cpu MaxCPUsPerNode=16 MaxMemPerNode=9000 PreemptMode=CANCEL\\n"
    output += "PartitionName=gpu MaxCPUsPerNode=UNLIMITED MaxMemPerNode=UNLIMITED PreemptMode=GANG,SUSPEND\\n"
    program(cluster / "scontrol", output.encode().decode("unicode_escape"))
    cpu, gpu, _ = list_partitions()
    assert (cpu.cores, cpu.memory, cpu.preempted) == (16, 9000, "CANCEL")
    assert (gpu.cores, gpu.memory, gpu.preempted) == (128, 1_000_000, "GANG,SUSPEND")


@pytest.mark.parametrize(("cores", "memory", "asked"), [(0, 0, (8, 2800)), (64, 1, (8, 0)), (4, 2000, (4, 2000))])
def test_unknown_node_sizes_impose_no_limit(
    cores: int, memory: int, asked: tuple[int, int], cluster: Path, tmp_path: Path
) -> None:
    program(cluster / "sinfo", f"main*|infinite|{cores}|{memory}|(null)\n")
    workflow: Any = Workflow(plan_in(tmp_path), resources_of_run("cpu", ON_CLUSTER))
    assert (workflow.cores, workflow.memory(2000)(SimpleNamespace(batch="new"), attempt=1, threads=1)) == asked


def test_without_slurm_there_is_no_partition(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    assert list_partitions() == []
    assert common_limits([]) is common_limits([], ["gpu"]) is None


@pytest.mark.integration
@pytest.mark.parametrize(
    ("setting", "names"),
    [
        ("slurm_partition: gpu", ["gpu"]),
        ("""slurm_partition: "'gpu'\"""", ["gpu"]),
        ("slurm_partition: long, gpu", ["long", "gpu"]),
        ("slurm_partition: $SITE", ["gpu"]),
        ('slurm_partition: \'"long" if attempt > 1 else "cpu"\'', ["cpu"]),
        ("slurm_partition: 7", ["7"]),
        ("slurm_partition: wildcards.batch", None),
        ("mem: 2GB", []),
    ],
)
def test_partition_is_parsed_in_every_form_that_snakemake_accepts(
    setting: str, names: list[str] | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SITE", "gpu")
    settings = profile(tmp_path, f"default-resources:\n  {setting}")
    assert named_partitions(settings.default_resources) == names


def test_partition_named_like_a_python_builtin_needs_quotes(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="quote the name twice"):
        named_partitions(profile(tmp_path, "default-resources: {slurm_partition: all}").default_resources)
    quoted = profile(tmp_path, """default-resources: {slurm_partition: "'all'"}""")
    assert named_partitions(quoted.default_resources) == ["all"]


def test_a_step_may_have_a_partition_of_its_own(cluster: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: True)
    lines = "set-resources: {flow_batch: {slurm_partition: gpu}, train_model: {mem_mb: 9000}}"
    settings = profile(tmp_path, lines)
    by_rule = resources_of_rules("auto", settings)
    assert {name: (each.device, each.gpus, each.minutes) for name, each in by_rule.items()} == {
        "flow": ("cuda", 8, 720)
    }
    plan, new = plan_in(tmp_path, gpus={"flow": 2, "clips": 2}), SimpleNamespace(batch="new")
    workflow: Any = Workflow(plan, resources_of_run("auto", settings), by_rule=by_rule)
    assert [(workflow.gpus(kind), workflow.threads(kind)) for kind in ("flow", "clips")] == [(1, 4), (0, 1)]
    assert [workflow.memory(600_000, kind)(new, attempt=1, threads=1) for kind in ("flow", "clips")] == [
        600_800,
        500_000,
    ]


def test_a_dry_run_for_a_cluster_is_planned_for_its_nodes(cluster: Path) -> None:
    dry = ResourceSettings(nodes=100, cores=1)
    assert resources_of_run("cpu", dry) == resources_of_run("cpu", ON_CLUSTER)


def test_a_dry_run_for_another_scheduler_is_planned_for_its_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    submission = SubmissionOptions("cluster-generic")
    assert resources_of_run("cpu", ResourceSettings(nodes=9, cores=1), submission) == resources_of_run(
        "cpu", ON_CLUSTER, submission
    )


def test_a_login_node_may_do_the_work_itself(cluster: Path) -> None:
    assert resources_of_run("cpu", ResourceSettings(nodes=2, cores=2), SubmissionOptions("local")).cores == 2


NO_GPUS = "partition cpu has no GPUs; set slurm_partition: gpu in the profile's default-resources or set-resources"


@pytest.mark.parametrize(
    ("device", "partition", "executor", "refused"),
    [
        ("cuda", "cpu", "slurm", NO_GPUS),
        ("cuda", "gpu", "slurm", ""),
        ("cuda", "cpu,gpu", "slurm", ""),
        ("auto", "cpu", "slurm", ""),
        ("cuda", "cpu", "cluster-generic", ""),  # its own command may name another partition
    ],
)
def test_unavailable_gpu_is_rejected_before_the_first_job(
    device: str, partition: str, executor: str, refused: str, cluster: Path, tmp_path: Path
) -> None:
    settings = ResourceSettings(nodes=100, default_resources={"slurm_partition": partition})
    plan = plan_in(tmp_path, gpus={"flow": 2}, batches={"flow": [batch("new")]})
    workflow: Any = Workflow(plan, resources_of_run(device, settings, SubmissionOptions(executor)))
    assert workflow.refusal().endswith(refused) and bool(workflow.refusal()) == bool(refused)
    dis: Any = Workflow(plan_in(tmp_path, batches={"flow": [batch("new")]}), workflow.resources)
    assert dis.refusal() == "", "nothing in this plan needs a GPU"


def test_rule_may_request_a_gpu_through_gres(cluster: Path, tmp_path: Path) -> None:
    settings = profile(tmp_path, "set-resources: {flow_batch: {gpu: 0, gres: 'cuda:1'}}")
    plan = plan_in(tmp_path, gpus={"flow": 2}, batches={"flow": [batch("new")]})
    run = SimpleNamespace(resource_settings=settings)
    assert Workflow(plan, resources_of_run("cuda", settings, SubmissionOptions("slurm")), run).refusal() == ""


def test_cluster_without_gpus_is_reported(cluster: Path) -> None:
    program(cluster / "sinfo", "main*|infinite|64|500000|(null)\n")
    for executor in ("slurm", "cluster-generic"):
        allocation = resources_of_run("cuda", ON_CLUSTER, SubmissionOptions(executor))
        assert allocation.refusal == "device: cuda, but no node of this cluster has a GPU; set device: cpu"


def test_partitions_may_be_chosen_from_a_file(cluster: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: True)
    file = tmp_path / "partitions.yaml"
    file.write_text("partitions: {cpu: {max_threads: 64}, gpu: {max_threads: 80, max_runtime: 1-00:00:00}}")
    submission = SubmissionOptions("slurm", file)
    allocation = {device: resources_of_run(device, ON_CLUSTER, submission) for device in ("auto", "cpu")}
    assert [(each.device, each.gpus, each.minutes, each.most) for each in allocation.values()] == [
        ("cuda", 8, 720, 10), ("cpu", 0, 1440, 64)
    ]  # fmt: skip
    written = parse_partitions(file.read_text(), list_partitions())
    assert {name: limits["max_gpu"] for name, limits in written.items()} == {"cpu": 0, "gpu": 8}


@pytest.mark.parametrize("typed", ["1:00:00", "'1:00:00'", "0-01:00:00", "60", "1h"])
def test_an_hour_in_a_partition_file_is_an_hour_for_the_plan_and_the_plugin(typed, cluster, tmp_path) -> None:
    file = tmp_path / "partitions.yaml"
    file.write_text(f"partitions:\n  cpu:\n    max_runtime: {typed}\n  north_gpu: {{cluster: north}}")
    assert resources_of_run("cpu", ON_CLUSTER, SubmissionOptions("slurm", file)).minutes == 60
    settings = SimpleNamespace(status_command="", logdir=None, partition_config=file)
    configure_slurm_executor(SimpleNamespace(executor_settings=settings, executor_plugin=Mock()), tmp_path / "logs")
    assert read_partition_file(settings.partition_config)[0].limits.max_runtime == 60


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("partitions: {gpus: {max_threads: 2}}", "no partition 'gpus'.*available: cpu, gpu, long"),
        ("partitions: {cpu: {max_mem_mb: 4G}}", "max_mem_mb is '4G'"),
        ("partitions: {cpu: {max_threads: '8'}}", "max_threads is '8'"),
        ("partitions: {cpu: {max_runtime: soon}}", "max_runtime is 'soon'"),
        ("partitions: {cpu: {max_runtime: }}", "max_runtime is None"),
        ("partitions: {cpu: }", "cpu has no limits"),
        ("partitions: {cpu: {max_thread: 8}}", "did you mean 'max_threads'"),
        ("partitions: [cpu]", "lists no 'partitions'"),
        ("partitions: {cpu: [", "not a valid partition file"),
        (None, "No such file"),
    ],
)
def test_a_bad_partition_file_gets_one_line_that_names_it(text, problem, cluster, tmp_path) -> None:
    file = tmp_path / "partitions.yaml"
    if text:
        file.write_text(text)
    named = ResourceSettings(nodes=9, default_resources={"slurm_partition": "cpu"})
    for settings in (ON_CLUSTER, named):
        with pytest.raises(ConfigError, match=rf"\A{file}.*{problem}.*\Z"):
            resources_of_run("cpu", settings, SubmissionOptions("slurm", file))


def test_a_job_avoids_a_listed_partition_whose_real_limit_is_too_short(cluster, tmp_path) -> None:
    (tmp_path / "file").write_text("partitions: {cpu: {max_threads: 2}, long: {max_threads: 16}}")
    listed = read_partition_file(tmp_path / "file")
    jobs = [SimpleNamespace(name="job", threads=1, resources={"runtime": minutes}) for minutes in (1440, 1441)]
    assert [_choose_partition(list_partitions(), listed, job, Mock()) for job in jobs] == ["cpu", "long"]


@pytest.mark.parametrize(
    ("device", "name", "expected"),
    [
        ("auto", "gpu", ("cuda", 8)),
        ("auto", "cpu", ("cpu", 0)),
        ("cuda", "cpu", ("cuda", 1)),
        ("cpu", "gpu", ("cpu", 0)),
        ("cuda", "gpu", ("cuda", 8)),
    ],
)
def test_jobs_get_gpus_where_the_partition_has_them(
    device: str, name: str, expected: tuple[str, int], cluster: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: True)
    allocation = resources_of_run(device, ResourceSettings(nodes=100, default_resources={"slurm_partition": name}))
    assert (allocation.device, allocation.gpus) == expected


def test_gpus_that_torch_cannot_use_are_not_requested(cluster: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: False)
    allocation = resources_of_run("auto", ResourceSettings(nodes=100, default_resources={"slurm_partition": "gpu"}))
    assert (allocation.device, allocation.gpus) == ("cpu", 0)
    assert "partition gpu has GPUs" in allocation.note and "TORCH=cuda" in allocation.note


def test_job_cores_do_not_depend_on_the_login_node(cluster: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "usable_cores", lambda: 512)
    assert resources_of_run("cpu", ON_CLUSTER).cores == resources.JOB_CORES


def test_local_run_has_as_many_gpu_jobs_as_gpus(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "gpu_files", lambda: [Path("/dev/nvidia0"), Path("/dev/nvidia1")])
    settings = ResourceSettings(cores=8)
    assert resources_of_run("auto", settings) == Resources("auto", cores=8, feeding=4, gpus=2, groups=8)
    assert resources_of_run("cuda:1", settings).gpus == 1
    assert resources_of_run("cpu", settings).gpus == 0


def test_job_uses_its_allocated_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SLURM_CPUS_PER_TASK", "6")
    assert resources_of_job("cuda") == Resources("cuda", cores=6, feeding=6, gpus=1, plain=6)
    monkeypatch.delenv("SLURM_CPUS_PER_TASK")  # another scheduler
    assert resources_of_job("cpu") == Resources(
        "cpu", cores=resources.JOB_CORES, feeding=resources.FEEDING_CORES, gpus=0, most=resources.JOB_CORES
    )


def test_no_job_asks_for_more_than_the_cluster_grants(tmp_path: Path) -> None:
    plan = plan_with_new_training(tmp_path, flow=[batch("long")])
    granted = Resources("cpu", cores=8, feeding=4, gpus=0, minutes=100, memory=3000, overhead=500)
    workflow: Any = Workflow(plan, granted)
    new = SimpleNamespace(batch="new")
    assert workflow.minutes("flow")(SimpleNamespace(batch="long"), attempt=1) == 10
    assert [workflow.minutes("train", unknown=60)(new, attempt=number) for number in (1, 2)] == [60, 100]
    assert [workflow.memory(2000)(new, attempt=number, threads=8) for number in (1, 2)] == [2500, 3000]


def test_without_known_nodes_a_gpu_job_gets_at_most_the_cores_of_a_training(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("SLURM_CPUS_PER_TASK", raising=False)
    submitted = resources_of_run("cuda", ON_CLUSTER, SubmissionOptions("cluster-generic"))
    for each in (submitted, resources_of_job("cuda")):
        assert [each.cores_to_feed(needed) for needed in (4, 6, 10)] == [4, 6, 8]


def test_gpu_job_gets_the_cores_that_it_needs(tmp_path: Path) -> None:
    plan, new = plan_in(tmp_path, gpus={"flow": 11, "clips": 40, "boxes": 0}), SimpleNamespace(batch="new")
    workflow: Any = Workflow(plan, Resources("cuda", cores=8, feeding=4, gpus=1, most=16))
    assert [workflow.threads(kind) for kind in ("flow", "clips", "boxes", "cubes")] == [11, 16, 4, 1]
    assert [workflow.memory(2000, kind)(new, attempt=1, threads=5) for kind in ("flow", "cubes")] == [4800, 2000]


@pytest.mark.parametrize(
    ("cores", "videos", "others", "given"),
    [
        (1, 1, 0, 1),
        (4, 1, 0, 4),
        (4, 2, 0, 2),
        (4, 3, 0, 1),
        (4, 9, 0, 1),
        (2, 1, 1000, 1),  # both at the same time
        (4, 1, 1000, 3),
        (2, 1, 10, 2),  # one after the other
    ],
)
def test_few_long_videos_use_all_cores(tmp_path: Path, cores: int, videos: int, others: float, given: int) -> None:
    config = read_config({"features": {"flow": "dis", "clips": {"preset": "rtfm", "weights": "random"}}})
    batches = {"flow": [batch(f"{number}", seconds=900 / videos) for number in range(videos)]}
    batches |= {"clips": [batch("beside", seconds=others)]} if others else {}
    plan = plan_in(tmp_path, config, frozen=resolve(config, "plaza").frozen(), batches=batches)
    workflow = Workflow(plan, Resources("cpu", cores, 1, 0, groups=cores))
    assert (workflow.threads("flow"), workflow.threads("clips"), workflow.threads("boxes")) == (given, 1, 1)
    assert workflow.threads("report") == cores
    waiting = Workflow(replace(plan, reads={"clips": ["flow"]}), workflow.resources)
    assert waiting.threads("flow") == max(1, cores // videos)


@pytest.mark.parametrize(("device", "environment"), [("cpu", "torch"), ("auto", "torch"), ("cuda:1", "cuda")])
def test_conda_gives_a_network_the_build_for_its_device(tmp_path: Path, device: str, environment: str) -> None:
    plan = plan_in(tmp_path)
    plan = replace(plan, config=plan.config.model_copy(update={"device": device}))
    assert Workflow(plan, resources_of_job(device)).network == environment


def test_a_model_gets_the_cores_of_its_own_partition(cluster: Path, tmp_path: Path) -> None:
    program(cluster / "sinfo", "big*|infinite|64|9000|(null)\nsmall|infinite|4|9000|(null)\n")
    settings = profile(tmp_path, "set-resources: {train_model: {slurm_partition: small}}")
    workflow = Workflow(
        plan_in(tmp_path), resources_of_run("cpu", settings), by_rule=resources_of_rules("cpu", settings)
    )
    assert [workflow.cores_of_model(rule)(None) for rule in ("train", "score")] == [4, 8]
