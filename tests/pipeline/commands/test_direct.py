"""A run that lacks no feature bypasses Snakemake, and behaves as it would with it."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import replace
from pathlib import Path

import h5py
import numpy as np
import psutil
import pytest
import yaml

import features
from features.cli import main
from features.pipeline._commands.direct import conditions
from features.pipeline._commands.direct.conditions import can_run_directly
from features.pipeline._commands.direct.loop import run_in_order
from features.pipeline._planning.inspection import inspect_run
from features.pipeline._state.receipts import failed_models, read_receipts
from tests.support.lab import write_video

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems always use Snakemake")

IDEA = """
import os
import signal
import time

import numpy as np
from threadpoolctl import threadpool_info

def embed(clips):
    return clips.mean((1, 2, 3))

class Model:
    reads = ("clips",)

    def __init__(self, fault):
        self.fault = fault

    def fit(self, videos):
        if self.fault == "raise":
            raise ValueError("no luck")
        if self.fault == "crash":
            os.kill(os.getpid(), signal.SIGSEGV)
        if self.fault == "hang" and "HANG" in os.environ:
            os.mkdir("started")
            time.sleep(100)
        np.trained = True
        threads = max(pool["num_threads"] for pool in threadpool_info())
        return {"seen": np.array([threads, int(os.environ["OPENBLAS_NUM_THREADS"]), np.random.random()])}

    def score(self, state, video):
        return np.resize([hasattr(np, "trained"), *state["seen"]], video.frames)

class OnGpu(Model):
    def fit(self, videos, device):
        return {"seen": np.zeros(1)}
"""
OBSERVER = """
import gc, signal, sys
import h5py
import numpy as np
from threadpoolctl import threadpool_info

class Observer:
    reads = ("clips",)

    def __init__(self, prefix):
        self.prefix = prefix

    def fit(self, videos):
        global TEXT, LOG
        TEXT, LOG = open(f"{self.prefix}.txt", "w"), h5py.File(f"{self.prefix}.h5", "w")
        LOG["loss"] = np.arange(3)
        handlers = [getattr(each, "__name__", each) for each in map(signal.getsignal, range(1, 32))]
        pools = {pool["num_threads"] for pool in threadpool_info()}
        blocked = signal.pthread_sigmask(signal.SIG_BLOCK, ())
        print(gc.get_threshold(), gc.isenabled(), pools, handlers, blocked, sys.getrecursionlimit(), file=TEXT)

    def score(self, state, video):
        return np.zeros(video.frames)
"""
FEATURES = {"clips": {"backend": "idea.py:embed", "length": 4}}


@pytest.fixture
def idea(lab, monkeypatch):
    """A project whose features are stored."""
    monkeypatch.delenv("SNAKEMAKE_PROFILE", raising=False)
    Path("idea.py").write_text(IDEA)
    (lab.videos / "labels/test").mkdir(parents=True)
    for name in ("fußgänger", "läufer"):
        np.save(lab.videos / f"labels/test/{name}.npy", np.arange(14) > 6)
    lab.run(**config())
    return lab


def config(*faults, more=(), **changes):
    models = [{"name": "idea.py:Model", "label": fault, "fault": fault} for fault in faults]
    return {"features": FEATURES, "models": [*models, *more], "report": "table", **changes}


def command(keys):
    Path("config.yaml").write_text(yaml.safe_dump({"root": "videos", "device": "cpu", **keys}))
    return ["run", "--cores", "2"]


def latest_plan():
    return max(Path("work/plans").iterdir())


def used_snakemake():
    return (latest_plan() / "benchmarks").exists()


@pytest.mark.integration
def test_which_runs_qualify(idea, monkeypatch, project):
    def qualifies(**changes):
        return can_run_directly(inspect_run(idea.config(**config("good", **changes))), 2)

    gpu = [{"name": "idea.py:OnGpu", "fault": ""}]
    assert qualifies() and qualifies(device="cuda") and qualifies(more=gpu)
    assert not qualifies(more=gpu, device="cuda")
    assert not qualifies(features={**FEATURES, "flow": "dis"}) and not qualifies(plan="all")
    with monkeypatch.context() as patch:
        patch.setenv("SNAKEMAKE_PROFILE", "slurm")
        assert not qualifies()
    with monkeypatch.context() as patch:
        patch.setattr(conditions, "_plugin_packages", lambda: {"tests"})
        assert not qualifies()
    with monkeypatch.context() as patch:
        patch.setattr(conditions, "workflow_folder", Path.cwd)
        (profile,) = Path(shutil.copytree(project / "profiles/default", "profiles/default")).iterdir()
        assert qualifies()
        profile.write_text(f"{profile.read_text()}retries: 2\n")
        assert not qualifies()
    write_video(idea.videos / "test/new.mp4", seed=9)
    assert not qualifies()


def test_the_loop_skips_only_what_depends_on_a_failed_job(idea):
    plan, ran = idea.plan(**config("a", "b")), []

    def run_job(rule, job):
        ran.append(f"{rule} {plan.batch(rule, job).name}")
        return ran[-1] != "train a"

    assert run_in_order(plan, run_job) == [("train", plan.batches["train"][0].id)]
    assert ran == ["survey folder", "train a", "train b", "score b"]


@pytest.mark.integration
def test_a_crash_leaves_the_other_models_table_and_each_job_has_its_process_and_threads(idea, capsys):
    assert main(command(config("crash", "good"))) == 1
    assert not used_snakemake() and "Segmentation fault" in failed_models(latest_plan())["crash"]
    assert re.search(r"^good +\d.*^1 model failed", capsys.readouterr().out, re.M | re.S)
    scores = features.Scores(features.open("store").read_named("videos/good", "scores"))
    assert scores.frames(scores.sources[0])[:3].tolist() == [0, min(2, len(os.sched_getaffinity(0))), 2]


@pytest.mark.integration
def test_own_code_has_one_interpreter_state_and_its_open_files_are_completed(idea, monkeypatch):
    def observe(*prefixes):
        models = [{"name": "observer.py:Observer", "label": prefix, "prefix": prefix} for prefix in prefixes]
        assert main(command(config(more=models))) == 0
        with h5py.File(f"{prefixes[0]}.h5") as log:
            assert log["loss"][:].tolist() == [0, 1, 2]
        return Path(f"{prefixes[0]}.txt").read_text()

    Path("observer.py").write_text(OBSERVER)
    direct = observe("direct")
    assert direct and observe("shared", "other") == direct and not used_snakemake()
    monkeypatch.setenv("SNAKEMAKE_PROFILE", "none")
    assert observe("scheduled") == direct and used_snakemake()


@pytest.mark.slow
@pytest.mark.integration
def test_snakemake_takes_over_if_the_plan_turns_out_to_need_it(idea, monkeypatch):
    monkeypatch.setattr(conditions, "can_run_directly", lambda *_: True)
    assert main(command(config(features={**FEATURES, "flow": "dis"}))) == 0 and used_snakemake()


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(
    ("keys", "status"),
    [
        (config("good", report="page"), 0),
        (config("crash"), 1),
        (config("a", "raise", "crash", "b", more=[{"name": "fusion", "of": {"a": 1, "b": 1}}]), 1),
    ],
    ids=["page", "crash", "shared"],
)
def test_both_paths_give_the_same(idea, monkeypatch, capsys, keys, status):
    def outcome():
        for name in ("store", "work"):
            shutil.rmtree(name)
            shutil.copytree(f"before/{name}", name)
        assert main(command(keys)) == status
        folder, printed = latest_plan(), capsys.readouterr()
        receipts = [replace(each, seconds=0, bytes=0) for each in read_receipts(folder)]
        text = [*printed, *map(repr, receipts), *map(str, sorted(folder.glob("logs/*/*")))]
        store = features.open("store").store
        digests = {each.key: store.open(each.kind, each.key).meta["digest"] for each in store.artifacts()}
        return digests, [re.sub(rf"{folder.name}|[\d.]+ (s|kB)\b", "", each) for each in text]

    for name in ("store", "work"):
        shutil.copytree(name, f"before/{name}")
    direct = outcome()
    assert not used_snakemake()
    monkeypatch.setenv("SNAKEMAKE_PROFILE", "none")
    assert outcome() == direct and used_snakemake()


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("variables", [{}, {"SNAKEMAKE_PROFILE": "none"}], ids=["direct", "snakemake"])
@pytest.mark.parametrize(
    ("send", "number", "status"),
    [(os.killpg, signal.SIGINT, 130), (os.kill, signal.SIGTERM, 143), (os.kill, signal.SIGKILL, -9)],
)
def test_a_signal_ends_all_jobs_and_the_run_resumes(idea, variables, send, number, status):
    words, environment = command(config("hang", "good")), {**os.environ, **variables, "HANG": "1"}
    program = [sys.executable, "-c", "import sys, features.cli; sys.exit(features.cli.main())", *words]
    with subprocess.Popen(program, env=environment, stderr=subprocess.PIPE, start_new_session=True) as process:
        while not Path("started").exists():
            assert process.poll() is None
            time.sleep(0.05)
        family = psutil.Process(process.pid).children(recursive=True)
        send(process.pid, number)
        printed = process.communicate(timeout=60)[1].decode()
    assert process.returncode == status and "Traceback" not in printed
    assert ("interrupted; finished work is saved" in printed) == (number == signal.SIGINT)
    assert all(each.status() == psutil.STATUS_ZOMBIE for each in psutil.wait_procs(family, 5)[1])
    assert used_snakemake() == bool(variables)
    assert not any(each.kind == "model" for each in features.open("store").store.artifacts())
    assert main(words) == 0
