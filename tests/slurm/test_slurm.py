"""Full runs on a two-node SLURM cluster. Whatever happens to a job, the resulting store is the same."""

import os
import pwd
import re
import shlex
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from shutil import copytree, which
from typing import Any

import av
import numpy as np
import pytest
import torch
import yaml
from filelock import FileLock
from snakemake.settings.types import ResourceSettings

import features
from features.cluster import resources
from features.cluster.options import SubmissionOptions
from features.cluster.site.sbatch import Sbatch
from features.cluster.site.stuck_jobs import CONFIRM_SECONDS
from features.cluster.slurm_executor import MAX_POLL_SECONDS
from features.cluster.slurm_jobs import query_statuses
from features.extract.flow.raft_network import Raft
from features.pipeline.state.receipts import read_receipts
from features.store.store import Store
from tests.slurm.cluster import (
    BANNER,
    PROGRAMS,
    cluster,
    manage,
    output_of,
    partition,
    qos,
    site,
    wait_for,
    without_munge,
)
from tests.support import own_rules, top_k
from tests.support.lab import write_video
from tests.support.mock_trainer import commit_all
from tests.support.paths import SHARED
from tests.support.schedulers import SPECIAL_NAME, documented_options, write_program
from tests.support.segments import contents, lease_holder

ROOT = Path(__file__).parents[2]
MISSING = [name for name in PROGRAMS if which(name, path=f"{os.environ['PATH']}:/usr/sbin") is None]
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(
        bool(MISSING or os.geteuid()), reason=f"needs root and {', '.join(MISSING)}; see make test-slurm"
    ),
    pytest.mark.timeout(900),
]


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The shared disk of a running cluster, with four videos. Only one cluster can run at a time."""
    with FileLock("/tmp/features-test-slurm.lock"), cluster(tmp_path_factory.mktemp("slurm")) as disk:
        for number in range(4):
            write_video(disk / "videos" / "test" / f"{number}.mp4", frames=150, size=(640, 480), seed=number)
        yield disk


class Run:
    """A workflow run in its own folder, which also holds the store.

    It uses the documented profile plus a partition, which most sites require.
    """

    def __init__(self, shared: Path, name: str, partition: str = "day") -> None:
        self.folder = shared / name
        self.folder.mkdir()
        self.snakefile = ROOT / "Snakefile"
        self.variables = {"PYTHONPATH": str(ROOT)}
        config = {"dataset": "folder", "root": str(shared / "videos"), "batch": 2, "features": {"flow": "dis"}}
        (self.folder / "config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")
        profile = yaml.safe_load((ROOT / "profiles/slurm/config.yaml").read_text(encoding="utf-8"))
        if partition:
            profile["default-resources"]["slurm_partition"] = partition
        profile["slurm-init-seconds-before-status-checks"] = 2
        (self.folder / "profile").mkdir()
        (self.folder / "profile/config.yaml").write_text(yaml.safe_dump(profile), encoding="utf-8")

    def configure(self, file: str, settings: dict[str, Any]) -> None:
        """Replace top-level settings in a YAML file of the run."""
        path = self.folder / file
        path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | settings), encoding="utf-8")

    def log(self) -> str:
        """Return Snakemake's output."""
        return (self.folder / "log.txt").read_text()

    def fail(self, process: subprocess.Popen[bytes]) -> str:
        """Wait for Snakemake to exit with status 1 and leave no job, and return the last message of the pipeline."""
        assert process.wait(300) == 1, self.log()[-3000:]
        assert not output_of("squeue", "-h", "-t", "pending")
        return re.findall("^features: (.*)", self.log(), re.MULTILINE)[-1]

    def accounted(self, fields: str) -> list[list[str]]:
        """Return fields of `sacct` for the run's jobs, once all have ended."""
        command = ["sacct", "-nXP", f"--name={self.number()}", "--starttime=now-1hour", "-o"]
        wait_for(lambda: not {"PENDING", "RUNNING"} & set(output_of(*command, "State").split()), 60)
        return [line.split("|") for line in output_of(*command, fields).splitlines()]

    def start(self, *options: str) -> subprocess.Popen[bytes]:
        """Start Snakemake, with its log in the run's folder."""
        command = [sys.executable, "-m", "snakemake", "--snakefile", self.snakefile, "--configfile", "config.yaml"]
        path = f"{self.folder}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}"
        environment = {**os.environ, **self.variables, "PATH": path}
        with (self.folder / "log.txt").open("ab") as log:
            return subprocess.Popen([*command, *options], cwd=self.folder, stdout=log, stderr=log, env=environment)

    def submit(self, *options: str) -> subprocess.Popen[bytes]:
        """Start Snakemake on the cluster, as documented."""
        return self.start("--profile", "profile", *options)

    def end(self, process: subprocess.Popen[bytes], timeout: int = 600) -> None:
        """Wait for Snakemake to exit, and assert that it succeeded."""
        assert process.wait(timeout) == 0, (self.folder / "log.txt").read_text()[-3000:]

    def write_project(self, code: str, **config: object) -> None:
        """Use two tiny videos with labels, and the model `Net` in `code`."""
        for seed, name in enumerate(["train/a", "test/b"]):
            write_video(self.folder / f"videos/{name}.mp4", frames=4, seed=seed)
        (self.folder / "videos/labels/test").mkdir(parents=True)
        np.save(self.folder / "videos/labels/test/b.npy", np.arange(4) >= 2)
        (self.folder / "idea.py").write_text(code)
        config |= {"root": "videos", "models": "idea.py:Net", "report": "table"}
        (self.folder / "config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")

    def use_small_networks(self) -> None:
        """Compute flow with an untrained RAFT, and train one layer on it, with a torch that has mock CUDA devices."""
        torch.save(Raft("small").model.state_dict(), self.folder / "raft.pth")
        flow = {"backend": "raft", "model": "small", "weights": "raft.pth", "iterations": 1}
        self.write_project(NETWORK, weights=".", features={"flow": flow})
        self.variables["PYTHONPATH"] += f":{ROOT}/tests/support/mock_cuda"
        self.variables["MOCK_CUDA_FOLDER"] = str(self.folder.parents[1])

    def print_banner(self, then: str = "") -> None:
        """Wrap `sbatch` as a site does. The wrapper records each submission, and ends with the shell command `then`."""
        wrapper = self.folder / "bin" / "sbatch"
        wrapper.parent.mkdir()
        submit = f'job=$({which("sbatch")} "$@") || exit; [ "$1" = --test-only ] && exit\n'
        submit += f"echo $job | tee -a {self.folder}/submitted"
        wrapper.write_text(f"#!/bin/sh\necho '{BANNER}'\n{submit}\n{then}\n", encoding="utf-8")
        wrapper.chmod(0o755)

    def nodes(self) -> list[str]:
        """Return the node of each job that the wrapper has submitted."""
        listed = ",".join((self.folder / "submitted").read_text().split())
        return output_of("sacct", "-XnP", "-o", "NodeList", "-j", listed).splitlines()

    def job(self) -> str:
        """Wait until a job is computing flow, and return its SLURM job ID."""
        wait_for(lambda: list(self.folder.glob("store/leases/[0-9a-f]*")), 300)
        running = output_of("squeue", "-h", "-t", "running", "-o", "%i %Z").splitlines()
        return next(line.split()[0] for line in running if line.endswith(f" {self.folder}"))

    def number(self) -> str:
        """Return the run ID, which is the SLURM name of all its jobs."""
        match = re.search("SLURM run ID: (.*)", (self.folder / "log.txt").read_text())
        assert match is not None
        return match[1]

    def flow(self) -> dict[str, np.ndarray]:
        """Return the flow of all videos, by key."""
        store = Store(self.folder / "store")
        flows = {}
        for each in store.artifacts():
            if each.kind == "flow":
                with store.open("flow", each.key) as artifact:
                    flows[each.key] = artifact["flow"][:]
        return flows

    def computed(self) -> Counter[str]:
        """Count how often each video's flow was computed and committed, over all plans."""
        plans = (self.folder / "work" / "plans").iterdir()
        return Counter(
            video for plan in plans for each in read_receipts(plan) if each.rule == "flow" for video in each.computed
        )


@pytest.fixture(scope="module")
def local(shared: Path) -> dict[str, np.ndarray]:
    """The flow from an undisturbed local run."""
    run = Run(shared, "local")
    run.end(run.start("--cores", "2"))
    return run.flow()


def same(one: dict[str, np.ndarray], other: dict[str, np.ndarray]) -> bool:
    return one.keys() == other.keys() and all(np.array_equal(one[key], other[key]) for key in one)


def test_two_nodes_produce_the_same_store_as_a_local_run(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "undisturbed")
    run.end(run.submit())
    assert len(local) == 4
    assert same(run.flow(), local)
    jobs = (shared.parent / "jobs.txt").read_text()
    assert "NodeList=node1" in jobs
    assert "NodeList=node2" in jobs
    assert "Partition=day" in jobs
    assert "Partition=main" not in jobs


@pytest.mark.slow
def test_a_banner_or_a_lost_reply_submits_no_job_twice(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "banner")
    lose_first = "if mkdir lost 2> /dev/null; then echo Socket timed out >&2; exit 1; fi"
    run.print_banner(f"echo Hours left:; echo 90000; {lose_first}")
    run.end(run.submit("flow"))
    assert len(run.nodes()) == 5  # two for the index, the survey, and two for flow
    assert set(run.nodes()) == {"node1", "node2"}
    assert same(run.flow(), local)


@pytest.mark.slow
def test_a_target_that_asks_for_arrays_gets_single_jobs_and_needs_no_other_weights(shared, local):
    run = Run(shared, "arrays")
    run.configure("config.yaml", {"batch": 1, "weights": ".", "features": {"flow": "dis", "clips": "i3d"}})
    run.end(run.submit("flow", "--jobs", "3", "--slurm-array-jobs", "all"))
    assert run.log().count("slurm-array-jobs is ignored") == 1
    assert [job.isdigit() for (job,) in run.accounted("JobID")] == [True] * 9  # the survey, and two for each video
    assert same(run.flow(), local)


NETWORK = """
import torch

class Net:
    reads = ("flow",)

    def __init__(self, device):
        self.net = torch.nn.Linear(1, 1).to(device)

    def fit(self, videos, device):
        self.score(videos[0], device).square().mean().backward()
        self.net.bias.data -= 0.1 * self.net.bias.grad

    def score(self, video, device):
        speed = float(abs(video.open("flow")["flow"][:]).mean())
        return self.net(speed + torch.arange(float(video.frames), device=device)[:, None])[:, 0]
"""
needs_mock_cuda = pytest.mark.skipif(not which("g++"), reason="the mock needs g++")


@pytest.mark.slow
@needs_mock_cuda
@pytest.mark.parametrize(
    ("default", "named", "with_gpu", "without_gpu"),
    [
        pytest.param("plain", "gpu", "gpu", "plain", id="only GPU jobs"),
        pytest.param("plain", "", "routed", "plain", id="routed"),
        pytest.param("", "", "routed", "plain", id="no default"),
        pytest.param("main", "", "main", "main", id="SLURM_CONF inside a job"),
    ],
)
def test_first_run_at_a_site_with_rules(default, named, with_gpu, without_gpu, shared):
    run = Run(shared, f"site-{default}-{with_gpu}", named)
    run.use_small_networks()
    if default == "main":
        run.variables["SLURM_JOB_ID"] = "1"
    with site(default, routes=with_gpu == "routed"):
        run.end(run.submit("--retries", "0"))
    log = (run.folder / "log.txt").read_text()
    assert "AUC" in log and "Nothing failed" in log
    listed = output_of("sacct", "-nXP", f"--name={run.number()}", "-o", "Partition,SubmitLine").splitlines()
    jobs = [(line.split("|")[0], "--gpus=1" in line) for line in listed]
    # The index and the survey; flow, training and scoring; the evaluation.
    assert jobs == [(without_gpu, False)] * 2 + [(with_gpu, True)] * 3 + [(without_gpu, False)]
    (plan,) = (run.folder / "work/plans").iterdir()
    assert {each.rule for each in read_receipts(plan) if each.device == "cuda:0"} == {"flow", "train", "score"}


SCRIPT = """
import csv, os, pathlib, sys
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:])
print("computing on", os.environ["CUDA_VISIBLE_DEVICES"])
(row,) = csv.DictReader((data / "test.csv").read_text().splitlines())
np.savez(out / "scores.npz", **{row["video"]: np.arange(4.0)})
"""


# Its first attempt waits for SIGTERM, and then takes two seconds to save.
SAVING = """
import pathlib, signal, sys, time
saved = pathlib.Path(sys.argv[2], "saved")
if not saved.exists():
    signal.signal(signal.SIGTERM, lambda *_: (time.sleep(2), saved.touch(), sys.exit(1)))
    pathlib.Path(sys.argv[2], "started").touch()
    time.sleep(600)
"""


def script_run(shared, name, text, partition="", **options):
    run = Run(shared, name, partition)
    run.write_project("", features={"flow": "dis"})
    (code := run.folder / "code").mkdir()
    (code / "main.py").write_text(text)
    commit_all(code)
    entry = {"code": "code", "command": "python main.py {data} {out}", "inputs": ["flow"], **options}
    run.configure("config.yaml", {"models": [{"name": "script", **entry}]})
    return run


@pytest.mark.slow
def test_a_script_with_its_own_python_gets_a_gpu_and_its_export_does_not(shared):
    run = script_run(shared, "own script", SCRIPT, "gpu", python=sys.executable)
    with site("plain"):
        run.end(run.submit("--retries", "0"))
    assert re.search(r"(?m)^code +100\.0", run.log())
    jobs = run.accounted("ReqTRES,Partition,TimelimitRaw")
    assert [(partition, minutes) for size, partition, minutes in jobs if "gpu" in size] == [("gpu", "720")]
    assert {partition for size, partition, _ in jobs if "gpu" not in size} == {"plain"}
    assert "slurm/rule_export_features" in run.log()
    assert "computing on 0" in next(run.folder.glob("work/plans/*/logs/train/*.log")).read_text()


@pytest.mark.slow
def test_a_script_can_save_at_the_time_limit(shared):
    run = script_run(shared, "saving script", SAVING + SCRIPT)
    with site("main"):
        process = run.submit()
        wait_for(lambda: [*run.folder.glob("work/checkpoints/*/out/started")], 400)
        time_out(output_of("squeue", "-h", "-t", "running", "-o", "%i"))
        run.end(process)
    assert re.search(r"(?m)^code +100\.0", run.log())


@pytest.mark.slow
def test_six_seeds_finish_although_the_code_is_edited_in_the_queue(shared):
    text = SCRIPT.replace("sys.argv[1:]", "sys.argv[1:3]")
    run = script_run(shared, "edited", text, command="python main.py {data} {out} {seed}", seeds=[*range(6)])
    script = run.folder / "code/main.py"
    run.print_banner(f"echo 'raise SystemExit(3)' >> {shlex.quote(str(script))}")
    with site("main"):
        run.end(run.submit("--retries", "0"))
    assert script.read_text().count("raise SystemExit(3)") >= 6
    assert re.search(r"(?m)^code, 6 seeds +100\.0", run.log())


@pytest.mark.slow
def test_a_dry_run_quotes_the_sites_refusal(shared):
    run = Run(shared, "refused", "routed")
    with site("plain", routes=True):
        assert run.submit("-n").wait(300) == 1
    assert "do not name this partition" in (run.folder / "log.txt").read_text().splitlines()[-1]


def documented(start: str) -> str:
    """Return the code block of the guide that has a line with this start, from that line on."""
    manual = (ROOT / "docs/guides/slurm.md").read_text(encoding="utf-8")
    found = re.search(f"^({re.escape(start)}.*?)^```", manual, re.MULTILINE | re.DOTALL)
    assert found is not None
    return found[1].replace("\\\n", " ")


CPU_MODEL = """
import numpy as np

class Plain:
    reads = ("frames",)

    def fit(self, videos):
        return {"mean": np.zeros(1)}

    def score(self, state, video):
        return np.arange(video.frames)

class Typo(Plain):
    def fit(self, videos):
        return undefined_name
"""


def with_cpu_model(shared: Path, name: str, model: str = "Plain", **defaults: str) -> Run:
    """Prepare a run that has two jobs without a GPU up to `train`: the survey and a training."""
    run = Run(shared, name)
    run.write_project(f"{CPU_MODEL}\nclass Net({model}):\n    pass\n")
    run.end(run.start("--cores", "1", "frames"))
    run.configure("profile/config.yaml", {"default-resources": defaults})
    return run


@pytest.mark.slow
@needs_mock_cuda
@pytest.mark.parametrize("per_rule", [False, True], ids=["default QOS, queued", "own account, DenyOnLimit"])
def test_only_networks_use_a_qos_for_gpus(per_rule, shared):
    run = Run(shared, f"gpu-qos-{per_rule}")
    run.use_small_networks()
    (run.folder / "plain.py").write_text(CPU_MODEL)
    run.configure("config.yaml", {"models": ["idea.py:Net", "plain.py:Plain"]})
    profile = yaml.safe_load(documented("executor: slurm"))
    if per_rule:
        manage("add", "account", "lab-gpu")
        manage("add", "user", "root", "account=lab-gpu")
        profile |= yaml.safe_load(documented("default-resources: {slurm_account: lab}"))
    run.configure("profile/config.yaml", profile | {"retries": 0, "slurm-init-seconds-before-status-checks": 2})
    with site("plain"), qos("gpu", "MinTRESPerJob=gres/gpu=1", *["Flags=DenyOnLimit"] * per_rule):
        run.end(run.submit())
        jobs = run.accounted("State,Partition,QOS,Account,ReqTRES")
    assert "AUC" in run.log() and "Nothing failed" in run.log()
    assert "so those are submitted" in run.log()
    completed = Counter((*where, "gpu" in size) for state, *where, size in jobs if state == "COMPLETED")
    # Flow, training and scoring; the index, the survey, the frames, the other model's two jobs and the evaluation.
    account = "lab-gpu" if per_rule else "lab"
    assert completed == {("gpu", "gpu", account, True): 3, ("plain", "normal", "lab", False): 6}


@pytest.mark.slow
def test_a_job_that_leaves_a_gpu_partition_fits_into_the_default_one(shared):
    run = with_cpu_model(shared, "shrunk", slurm_partition="cards", slurm_account="lab")
    small = partition("brief", "MaxTime=30", "MaxMemPerNode=3000", "MaxCPUsPerNode=1")
    with qos("cards", "MinTRESPerJob=gres/gpu=1"), partition("cards", "QOS=cards"), small, site("brief"):
        run.end(run.submit("train", "--retries", "0"))
    jobs = run.accounted("Partition,TimelimitRaw,ReqMem,ReqCPUS")
    assert jobs == [["cards", "30", "2300M", "1"], ["brief", "30", "2300M", "1"], ["brief", "30", "3000M", "1"]]


@pytest.mark.slow
@needs_mock_cuda
def test_another_groups_partition_is_not_advised_and_ends_the_run(shared):
    run = Run(shared, "condo", partition="")
    run.use_small_networks()
    with site("plain"), partition("chem", "AllowAccounts=chem"):
        run.end(run.submit("-n"))
        assert re.search("to one that you may use: main, .*gpu, .*chem", run.log())
        message = run.fail(run.submit("--default-resources", "slurm_partition=chem", "slurm_account=lab"))
    assert re.match(r"the index job .* SLURM rejected .*account not permitted.*slurm_partition and slurm_acc", message)


@pytest.mark.slow
@pytest.mark.parametrize("flags", ["", "DenyOnLimit"], ids=["queued", "denied"])
def test_a_time_limit_is_named_with_a_setting_that_helps(flags, shared):
    run = with_cpu_model(shared, f"limit-{flags}", slurm_partition="main", qos="short")
    with qos("short", "MaxWall=180", *[f"Flags={flags}"] * bool(flags)):
        message = run.fail(run.submit())
        for text in (message, (run.folder / "work/summary.txt").read_text()):
            assert re.search("rejected .*QOSMaxWallDurationPerJobLimit.* 240 minutes.*{runtime: MINUTES}", text)
            assert "killed" not in text
        if flags:
            run.configure("profile/config.yaml", {"resources": {"runtime": 180}})
            run.end(run.submit("train"))


@pytest.mark.slow
def test_an_error_in_the_users_code_is_retried_with_the_same_request(shared):
    run = with_cpu_model(shared, "typo", "Typo", qos="short")
    with qos("short", "MaxWall=360"):
        assert "NameError" in run.fail(run.submit("train"))
    assert run.accounted("State,TimelimitRaw")[1:] == [["FAILED", "240"]] * 3


def occupy_nodes(*options: str) -> Callable[[], object]:
    job = output_of("sbatch", "--parsable", *options, "--mem=10", "--output=/dev/null", "--wrap=sleep 600")
    wait_for(lambda: output_of("squeue", "-h", "-t", "running", "-j", job), 30)
    return lambda: cancel(job)


def close_partition() -> Callable[[], object]:
    output_of("scontrol", "update", "PartitionName=main", "State=DOWN")
    return lambda: output_of("scontrol", "update", "PartitionName=main", "State=UP")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("named", "block", "reason"),
    [
        pytest.param("main", lambda: occupy_nodes("--nodes=2", "--exclusive"), "Resources", id="full queue"),
        pytest.param("main", close_partition, "PartitionDown", id="partition down"),
        pytest.param("main", lambda: occupy_nodes("--qos=few", "-c2"), "QOSMaxCpuPerUserLimit", id="limit per user"),
        # SLURM shows the reason of the partition that does not allow the QOS.
        pytest.param("main,other", lambda: occupy_nodes("--nodes=2", "--exclusive"), "not permitted", id="several"),
    ],
)
def test_a_job_that_can_start_later_is_awaited(named, block, reason, shared, request):
    run = with_cpu_model(shared, request.node.callspec.id.replace(" ", "-"), slurm_partition=named, qos="few")
    with qos("few", "MaxTRESPerUser=cpu=2"), partition("other", "AllowQos=normal"):
        release = block()
        try:
            process = run.submit("train", "--retries", "0")
            wait_for(lambda: reason in output_of("squeue", "-h", "-t", "pending", "-o", "%r"), 120)
            time.sleep(CONFIRM_SECONDS + 15)
        finally:
            release()
        run.end(process)
        assert not output_of("squeue", "-h", "-t", "pending")
    assert run.accounted("State") == [["COMPLETED"]] * 2


def count_requests() -> Counter[str]:
    """Return the controller's own count of each type of request, apart from those of `sdiag` itself."""
    counts = re.findall(r"(REQUEST_\w+) +\( *\d+\) count:(\d+)", output_of("sdiag"))
    return Counter({name: int(count) for name, count in counts if name != "REQUEST_STATS_INFO"})


@pytest.mark.slow
@pytest.mark.parametrize("waiting", [4, 40])
def test_jobs_in_several_partitions_are_awaited_with_one_query_per_poll(waiting, shared):
    run = Run(shared, f"polls-{waiting}")
    for number in range(waiting):
        write_video(run.folder / f"videos/test/{number}.mp4", frames=2, seed=number)
    run.configure("config.yaml", {"root": "videos", "batch": 1})
    run.configure("profile/config.yaml", {"default-resources": {"slurm_partition": "main,day", "qos": "brief"}})

    with qos("brief", "MaxWall=1"):
        process = run.submit("index", f"--slurm-init-seconds-before-status-checks={MAX_POLL_SECONDS}")
        try:
            wait_for(lambda: run.log().count("has been submitted") == waiting and "keeps waiting" in run.log(), 300)
            before = count_requests()
            time.sleep(2.5 * MAX_POLL_SECONDS)
            requests = count_requests() - before
            assert len(output_of("squeue", "-h", "-t", "pending").splitlines()) == waiting
        finally:
            process.kill()
            process.wait()

    about_jobs = sum(count for name, count in requests.items() if "JOB" in name)
    assert 0 < about_jobs <= 3 and max(requests.values()) <= 3, "at most three polls fit into that time"
    assert len(re.findall("QOSMaxWallDurationPerJobLimit; the run keeps waiting.*runtime: MINUTES", run.log())) == 1


def test_a_poll_fetches_only_the_users_jobs(shared, monkeypatch):
    """The other tests run as root, whose ID 0 `squeue` takes for no user at all."""
    manage("add", "user", "nobody", "account=lab")
    submit = ["sbatch", "--parsable", "--uid=nobody", "--hold", "--chdir=/", "--mem=10", "--wrap=true"]
    jobs = [output_of(*submit, f"--partition={names}") for names in ("day", "main,day")]
    monkeypatch.setattr(os, "getuid", lambda: pwd.getpwnam("nobody").pw_uid)

    before = count_requests()
    statuses = query_statuses(jobs)
    requests = count_requests() - before
    output_of("scancel", *jobs)

    assert {name: count for name, count in requests.items() if "JOB" in name} == {"REQUEST_JOB_USER_INFO": 1}
    assert [statuses[job].state for job in jobs] == ["PENDING", "PENDING"]
    assert [statuses[job].has_alternatives for job in jobs] == [False, True]


def in_a_job(run: Run, words: list[str]) -> int:
    """Run an `sbatch` command in the run's folder, and return the job's exit status."""
    environment = {**os.environ, **run.variables, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    command = [words[0], "--wait", "--open-mode=append", "--output=log.txt", *words[1:]]
    return subprocess.run(command, cwd=run.folder, env=environment, timeout=600, check=False).returncode


@pytest.mark.slow
def test_a_missing_account_is_named_in_a_dry_run_and_inside_a_job(shared):
    run = with_cpu_model(shared, "no-account", slurm_account="closed")
    manage("add", "account", "closed")
    manage("add", "user", "root", "account=closed", "MaxSubmitJobs=0")
    run.end(run.submit("-n"))
    assert re.search("AssocMaxSubmitJobLimit.*slurm_account", run.log())
    driver = f"snakemake -s {run.snakefile} --configfile config.yaml --profile profile train"
    assert in_a_job(run, ["sbatch", "--mem=3000", "--wrap", driver]) == 1
    assert re.search("the survey job .* SLURM rejected .*AssocMaxSubmitJobLimit.*slurm_account", run.log())


@pytest.mark.slow
@needs_mock_cuda
def test_the_whole_run_fits_into_one_gpu_job(shared):
    run = Run(shared, "one-job")
    run.use_small_networks()
    command = documented("sbatch ").replace("config/chain.yaml", f"config.yaml -s {run.snakefile}")
    for there, here in {"/my/videos": "videos", "task=8": "task=2", "cores 8": "cores 2", "64G": "5G"}.items():
        command = command.replace(there, here)
    with qos("gpu", "MinTRESPerJob=gres/gpu=1"):
        assert in_a_job(run, shlex.split(command)) == 0, run.log()[-3000:]
    assert "AUC" in run.log() and "Nothing failed" in run.log()
    (plan,) = (run.folder / "work/plans").iterdir()
    assert {each.rule for each in read_receipts(plan) if each.device == "cuda:0"} == {"flow", "train", "score"}


@pytest.mark.slow
@pytest.mark.parametrize("routes", [True, False])
def test_drained_gpus_do_not_change_the_device(routes, shared, monkeypatch):
    monkeypatch.setattr(resources, "torch_has_cuda", lambda: True)
    sent = SubmissionOptions("slurm", None, Sbatch(may_submit=True))
    with site("plain", routes):
        output_of("scontrol", "update", "nodename=node2", "state=drain", "reason=test")
        try:
            chosen = resources.resources_of_run("auto", ResourceSettings(nodes=9), sent)
        finally:
            output_of("scontrol", "update", "nodename=node2", "state=resume")
        assert (chosen.gpus, chosen.refusal) == (int(routes), "") and chosen.note
        assert not output_of("squeue", "-h", "-t", "pending")


# scikit-learn catches KeyboardInterrupt and returns. The first attempt waits in its fourth epoch for the time limit.
MLP = """
import os, time
import numpy as np
from sklearn.neural_network import MLPRegressor

class Waiting(MLPRegressor):
    def _backprop(self, *arguments):
        if self.n_iter_ == 3 and not os.path.exists("waiting"):
            os.mkdir("waiting")
            time.sleep(600)
        return super()._backprop(*arguments)

class Net:
    reads = ("frames",)

    def fit(self, videos):
        x = np.random.rand(50, 4)
        return {"epochs": np.array([Waiting(max_iter=200, n_iter_no_change=200).fit(x, x).n_iter_])}

    def score(self, state, video):
        return np.zeros(video.frames)
"""


@pytest.mark.slow
def test_a_training_that_hides_the_time_limit_is_repeated(shared):
    run = Run(shared, "time-limit")
    run.write_project(MLP)
    run.end(run.start("--cores", "1", "frames"))
    process = run.submit("train")
    wait_for((run.folder / "waiting").exists, 300)
    time_out(output_of("squeue", "-h", "-t", "running", "-o", "%i"))
    run.end(process)
    assert re.search("TIMEOUT.*train_model: {runtime: MINUTES}", run.log())
    logs = "".join(log.read_text() for log in run.folder.glob("work/plans/*/logs/slurm/**/*.log"))
    assert "terminated by SIGTERM" in logs, "the job must have had the time to store its three epochs"
    store = Store(run.folder / "store")
    assert [store.open("model", each.key)["epochs"][0] for each in store.artifacts() if each.kind == "model"] == [200]


SECOND_IMPORT = """
module yard:
    snakefile: str(workflow_folder() / "Snakefile")
    config: {"dataset": "folder", "root": "yard", "work": "work/yard", "features": {"flow": "dis"}}

use rule * from yard as yard_*

rule both:
    input: rules.vad_flow.input, rules.yard_flow.input
    output: "both.csv"
    shell: "cat {input} > {output}"

rule notes:
    output: "notes.txt"
    run: Path(output[0]).touch()
"""


@pytest.mark.slow
def test_the_module_example_runs_with_one_import_and_with_two(shared: Path) -> None:
    run, config = Run(shared, "module"), ("--config", "videos=lobby")
    run.print_banner()
    copytree(ROOT / "examples" / "own_workflow", run.folder, dirs_exist_ok=True)
    run.snakefile = run.folder / "Snakefile"
    write_video(run.folder / "lobby/test/a.mp4")
    run.end(run.submit(*config))
    assert "test/a" in (run.folder / "speeds.csv").read_text()
    run.snakefile.write_text(run.snakefile.read_text() + SECOND_IMPORT)
    write_video(run.folder / "lobby/test/b.mp4", seed=1)
    write_video(run.folder / "yard/test/c.mp4", seed=2)
    run.end(run.submit("notes", *config))
    for _ in range(2):  # the second run submits nothing
        run.end(run.submit("both", *config))
        assert len(run.nodes()) == 5 + 1 + 7
    assert sorted(re.findall(r"test/(\w)", (run.folder / "both.csv").read_text())) == ["a", "b", "c"]
    run.end(run.submit(*config))
    assert "test/b" in (run.folder / "speeds.csv").read_text()
    assert set(run.nodes()) == {"node1", "node2"}


@pytest.mark.slow
def test_a_rule_per_video_runs_for_the_videos_that_have_changed(shared: Path) -> None:
    run = Run(shared, "own-rules")
    project = own_rules.Project(run.folder, "copy")
    run.snakefile = run.folder / "Snakefile"
    run.configure("config.yaml", {"root": "videos"})
    project.add("test/läufer {1}", seed=1)
    run.end(run.submit("table"))
    assert project.take_jobs() == own_rules.jobs_of("test/läufer %7B1%7D")

    project.add("test/b", seed=2)
    project.video("test/broken").write_bytes(b"no video")
    assert run.submit("table").wait(600) == 1, run.log()[-3000:]
    assert project.take_jobs() == ["copy test/b", "speed test/b"]
    assert run.log().count("rule speed cannot run, since test/broken has no flow") == 1
    with features.open(run.folder / "store", run.folder).read("videos", "test/b", "flow") as artifact:
        assert project.read("out/copy/test/b.txt").startswith(artifact.key)


IDEA = """
import numpy as np
from helper import mean_colour

def embed(clips, weights):
    return mean_colour(clips) * np.load(weights)

class Distance:
    reads = ("clips",)

    def fit(self, videos):
        return {"mean": np.concatenate([v.open("clips")["features"][:] for v in videos]).mean((0, 1))}

    def score(self, state, video):
        return np.abs(video.open("clips")["features"][:] - state["mean"]).sum((1, 2))
"""
SWEEP = """
import numpy as np

def embed(clips):
    return clips.mean((1, 2, 3))

class Power:
    reads = ("clips",)

    def __init__(self, power):
        self.power = power

    def fit(self, videos):
        return {"value": 6 / (self.power - 2) if len(videos) > 2 else 0}

    def score(self, state, video):
        return state["value"] + np.arange(video.frames)
"""


@pytest.mark.slow
def test_plain_file_runs_on_both_nodes(shared: Path) -> None:
    run, log = Run(shared, "idea"), shared.parent / "jobs.txt"
    for number, split in enumerate(["train", "train", "test", "test"]):
        write_video(run.folder / "videos" / split / f"{number}.mp4", frames=32, seed=number)
    (run.folder / "idea.py").write_text(IDEA)
    (run.folder / "helper.py").write_text("def mean_colour(clips):\n    return clips.mean((1, 2, 3))\n")
    np.save(run.folder / "mine.npy", [1.0, 2.0, 3.0])
    clips = {"backend": "idea.py:embed", "weights": "mine.npy"}
    config = {"root": "videos", "weights": ".", "batch": 2, "features": {"clips": clips}, "models": "idea.py:Distance"}
    (run.folder / "config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")
    earlier = len(log.read_text()) if log.exists() else 0
    run.end(run.submit())
    assert set(re.findall(r" NodeList=(\w+)", log.read_text()[earlier:])) == {"node1", "node2"}
    kinds = Counter(each.kind for each in Store(run.folder / "store").artifacts())
    assert (kinds["clips"], kinds["model"], kinds["scores"]) == (4, 1, 1)
    assert "distance" in (run.folder / "work/report.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_timed_models_share_a_job_and_a_failure_stays_with_its_model(shared: Path) -> None:
    run = Run(shared, "sweep")
    for number, split in enumerate(["train", "train", "test", "test"]):
        write_video(run.folder / "videos" / split / f"{number}.mp4", frames=32, seed=number)
    (run.folder / "idea.py").write_text(SWEEP)
    models = [{"name": "idea.py:Power", "label": f"m{power}", "power": power} for power in (1, 2, 3)]
    config = {"root": "videos", "features": {"clips": "idea.py:embed"}, "models": models, "report": "table"}
    (run.folder / "config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")
    run.end(run.start("--cores", "1"))
    (run.folder / "log.txt").unlink()
    write_video(run.folder / "videos/train/4.mp4", frames=32, seed=4)
    assert run.submit("--retries", "0").wait(600) == 1
    log = (run.folder / "log.txt").read_text()
    assert re.search(r"^train_model +1$", log, re.MULTILINE) and "model m2 failed: ZeroDivisionError" in log
    library = features.open(run.folder / "store", project="all")
    assert [library.read_named(f"videos/{label}", "model")["value"][:] for label in ("m1", "m3")] == [-6, 6]
    assert library.read_named("videos/m3", "scores")["scores"][:2].tolist() == [6, 7]


def cancel(job: str) -> None:
    output_of("scancel", job)


def time_out(job: str) -> None:
    output_of("scontrol", "update", f"jobid={job}", "EndTime=now+2")  # `now` may have passed when it arrives


def drain_its_node(job: str) -> None:
    node = output_of("squeue", "-h", "-j", job, "-o", "%N")
    output_of("scontrol", "update", f"nodename={node}", "state=drain", "reason=test")
    output_of("scontrol", "requeue", job)


def preempt(job: str) -> None:
    both = ["--nodes=2", "--ntasks-per-node=1", "--cpus-per-task=2"]
    output_of("sbatch", "--partition=urgent", *both, "--output=/dev/null", "--wrap=sleep 5")
    wait_for(lambda: output_of("squeue", "-h", "-j", job, "--states=all", "-o", "%T") == "PREEMPTED", 30)


@pytest.mark.slow
@pytest.mark.parametrize("disturb", [cancel, time_out, drain_its_node, preempt])
def test_stopped_job_is_resubmitted(disturb: Callable[[str], None], shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, disturb.__name__, "cheap")
    process = run.submit()
    try:
        disturb(run.job())
        run.end(process)
    finally:
        for node in ("node1", "node2"):  # fails harmlessly for a node that was not drained
            subprocess.run(["scontrol", "update", f"nodename={node}", "state=resume"], check=False)
    assert same(run.flow(), local)


def kill(job: str) -> None:
    output_of("scancel", "--full", "--signal=KILL", job)


@pytest.mark.slow
def test_own_training_resumes_after_a_preemption_and_a_kill(shared: Path) -> None:
    whole, run = Run(shared, "whole"), Run(shared, "resumed", "cheap")
    for each in (whole, run):
        top_k.write_project(each.folder, epochs=top_k.LONG)
    whole.end(whole.start("--cores", "1"))
    process = run.submit()
    for attempt, disturb in enumerate([preempt, kill], start=1):
        wait_for(lambda attempt=attempt: top_k.logged_epoch(run.folder) >= attempt * top_k.LONG // 5, 400)
        disturb(output_of("squeue", "-h", "-t", "running", "-p", "cheap", "-o", "%i"))
    run.end(process)
    assert top_k.resumed_after(run.folder) >= top_k.LONG // 3
    assert top_k.outcome(run.folder) == top_k.outcome(whole.folder)
    assert not list((run.folder / "work/checkpoints").iterdir())


@pytest.mark.slow
def test_both_nodes_share_a_long_video_and_a_killed_job_loses_one_segment(shared: Path) -> None:
    write_video(shared / "long" / "test" / "long.mp4", frames=640, size=(320, 240))
    video = ["--config", f"root={shared / 'long'}"]
    whole, run = Run(shared, "long-whole"), Run(shared, "long-segments")
    whole.end(whole.start("--cores", "1", "flow", *video, "segment_frames=0"))
    process = run.submit("flow", "--slurm-keep-successful-logs", *video, "segment_frames=160")
    wait_for(lambda: list(run.folder.glob("store/segments/*/.*.tmp")), 600)
    kill_a_writer(run)
    run.end(process)
    assert contents(Store(run.folder / "store")) == contents(Store(whole.folder / "store"))
    assert not list(run.folder.glob("store/segments/*"))
    (plan,) = (run.folder / "work" / "plans").iterdir()
    assert sorted(each.frames for each in read_receipts(plan) if each.rule == "flow") == [0, 160, 160, 160, 160]
    listed = output_of("sacct", "-nXP", f"--name={run.number()}", "-o", "JobID,NodeList,State")
    jobs = {job: (node, state) for job, node, state in (line.split("|") for line in listed.splitlines())}
    logs = (plan / "logs" / "slurm" / "rule_flow_batch").rglob("*.log")
    assert {jobs[log.stem][0] for log in logs if "stored the segment" in log.read_text()} == {"node1", "node2"}
    assert [state for _, state in jobs.values() if state != "COMPLETED"] == ["FAILED"]


def kill_a_writer(run: Run) -> None:
    """Kill a process that is computing a segment, as the kernel does when memory runs out."""
    lease = max(run.folder.glob("store/leases/[0-9a-f]*"), key=lambda path: path.stat().st_mtime)
    os.kill(lease_holder(lease), signal.SIGKILL)


@pytest.mark.slow
def test_a_job_that_needs_more_memory_gets_it(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "memory")
    run.end(run.submit("--set-resources", "flow_batch:mem_mb=300 if attempt == 1 else 3000"))
    assert re.search("its job was killed .*xceeded.*flow_batch: {mem_mb: N}", run.log())
    assert same(run.flow(), local)


@pytest.mark.slow
def test_killed_snakemake_resumes_and_computes_nothing_twice(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "killed")
    process = run.submit()
    run.job()
    process.send_signal(signal.SIGKILL)
    process.wait()
    run.end(run.submit())
    wait_for(lambda: not output_of("squeue", "-h"), 120)
    assert same(run.flow(), local)
    assert set(run.computed().values()) == {1}


@pytest.mark.slow
def test_site_may_limit_submissions_to_one_job(shared: Path, local: dict[str, np.ndarray]) -> None:
    run, limit = Run(shared, "limit"), ["sacctmgr", "--immediate", "modify", "user", "root", "set"]
    output_of(*limit, "MaxSubmitJobs=1")
    try:
        run.end(run.submit())
    finally:
        output_of(*limit, "MaxSubmitJobs=-1")
    assert "is not accepting more jobs (AssocMaxSubmitJobLimit)" in (run.folder / "log.txt").read_text()
    assert same(run.flow(), local)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "warning", "failed"),
    [("sbatch", "the rest will be submitted later", []), ("srun", "they will be resubmitted", ["FAILED"])],
    ids=["sbatch", "srun"],
)
def test_a_run_outlasts_a_minute_without_munge(program, warning, failed, shared):
    run = Run(shared, f"munge-{program}")
    # The program's call for the second job waits for the outage.
    wait = "mkdir first 2> /dev/null || { touch second; until [ -e outage ]; do sleep 0.2; done; }"
    (run.folder / "bin").mkdir()
    write_program(run.folder / "bin" / program, f'[ "$1" = --test-only ] || {wait}\nexec {which(program)} "$@"')

    process = run.submit("index", "--jobs=1", "--retries=0")
    wait_for((run.folder / "second").exists, 300)
    with without_munge():
        (run.folder / "outage").touch()
        time.sleep(60)
    run.end(process)

    assert run.log().count(f"Protocol authentication error); {warning}") == 1
    assert run.accounted("State,Partition") == [[state, "day"] for state in ("COMPLETED", *failed, "COMPLETED")]


@pytest.mark.slow
def test_jobs_with_a_gpu_get_a_partition_that_has_some(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "partitions", partition="")
    written = yaml.safe_load(output_of(str(Path(sys.executable).parent / "generate-slurm-partition-config")))
    chosen = {name: written["partitions"][name] for name in ("plain", "gpu")}
    (run.folder / "partitions.yaml").write_text(yaml.safe_dump({"partitions": chosen}), encoding="utf-8")
    run.end(run.submit("--slurm-partition-config", "partitions.yaml", "--set-resources", "flow_batch:gpu=1"))
    jobs = output_of("squeue", "--states=all", "--noheader", "--format=%k %P", f"--name={run.number()}").splitlines()
    assert {(job.startswith("rule_flow_batch"), job.split()[1]) for job in jobs} == {(True, "gpu"), (False, "plain")}
    assert same(run.flow(), local)


@pytest.mark.slow
def test_a_default_gpu_type_applies_to_jobs_with_a_gpu_only(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "gpu-type")
    defaults = ("--default-resources", "slurm_partition=day", "gpu_model=a100")
    run.end(run.submit(*defaults, "--set-resources", "flow_batch:gpu=1"))
    fields = "--Format=Comment:60,tres-per-job:40"
    jobs = output_of("squeue", "--states=all", "--noheader", fields, f"--name={run.number()}").splitlines()
    assert {(job.startswith("rule_flow_batch"), "a100" in job) for job in jobs} == {(True, True), (False, False)}
    assert same(run.flow(), local)


@pytest.mark.slow
def test_chain_small_runs_on_both_nodes(shared: Path) -> None:
    """Uses the networks in the shared data instead of downloading any, and an untrained I3D."""
    if not (SHARED / "weights").is_dir():
        pytest.skip(f"no weights at {SHARED}; set FEATURES_SHARED to its folder")
    run = Run(shared, "chain")
    (run.folder / "features.py").write_text("raise SystemExit('a user module, not the package')", encoding="utf-8")
    for name, clip, first, label in CUTS:
        cut(SHARED / "data" / clip, run.folder / "videos" / f"{name}.mp4", first)
        (run.folder / "videos" / "labels" / name).parent.mkdir(parents=True, exist_ok=True)
        np.save(run.folder / "videos" / "labels" / f"{name}.npy", np.arange(48) >= label)
    config = yaml.safe_load((ROOT / "config" / "chain-small.yaml").read_text(encoding="utf-8"))
    config["features"] |= {
        "poses": "ultralight_simplepose_256x192.onnx",
        "clips": {"preset": "i3d", "weights": "random"},
    }
    config |= {"root": "videos", "weights": str(SHARED / "weights"), "device": "cpu", "format": "hdf5"}
    (run.folder / "config.yaml").write_text(yaml.safe_dump(config), encoding="utf-8")
    run.end(run.submit(), timeout=1500)
    kinds = Counter(each.kind for each in Store(run.folder / "store").artifacts())
    assert kinds == dict.fromkeys(config["features"], 3) | {"model": 4, "scores": 4, "video_scores": 3, "evaluation": 1}
    jobs = [line for line in (shared.parent / "jobs.txt").read_text().splitlines() if f"{run.folder} " in line]
    assert {re.findall(r"NodeList=(\w+)", job)[0] for job in jobs} == {"node1", "node2"}
    assert (run.folder / "work" / "report.html").is_file()


# Video, its source in ShanghaiTech, its first frame there, and the first abnormal frame of the cut.
CUTS = (
    ("train/normal", "shanghaitech_video_01_002/01_002.avi", 100, 48),
    ("train/scooter", "shanghaitech_clip/01_0016.mp4", 218, 0),
    ("test/bike", "shanghaitech_clip/01_0014.mp4", 138, 16),
)


def cut(source: Path, target: Path, first: int) -> None:
    """Write 48 frames of a video."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(source)) as clip, av.open(str(target), "w") as out:
        stream = out.add_stream("libx264", rate=25, options={"crf": "18"})
        stream.width, stream.height, stream.pix_fmt = 856, 480, "yuv420p"
        for frame in islice(clip.decode(video=0), first, first + 48):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(frame.to_ndarray(format="rgb24"), format="rgb24")))
        out.mux(stream.encode())


@pytest.mark.slow
def test_generic_executor_detects_a_killed_job(shared: Path, local: dict[str, np.ndarray]) -> None:
    run = Run(shared, "generic")
    run.print_banner()
    process = run.start(*documented_options("SLURM without its plug-in"))
    cancel(run.job())
    run.end(process)
    assert same(run.flow(), local)


def test_the_names_of_the_project_and_the_work_folder_stay_text(shared: Path) -> None:
    run = Run(shared, SPECIAL_NAME)
    work = f"work/{SPECIAL_NAME}".replace("%j", "%x")
    (run.folder / work).mkdir(parents=True)  # or $HOME in the config would be a variable
    run.configure("config.yaml", {"work": work})
    run.end(run.submit("index", "--slurm-array-jobs=all", "--slurm-keep-successful-logs"))
    assert not list(shared.rglob("MARKER"))
    logs = (run.folder / work).glob("plans/*/logs/slurm/rule_index_batch/*/*.log")
    assert {log.stem for log in logs} == {job for (job,) in run.accounted("JobID")} != set()
