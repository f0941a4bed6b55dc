"""Cheap models share a job, but neither their state nor their failures."""

import os
import re
import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from snakemake.settings.types import ResourceSettings

import features
from features.cluster.resources import Resources
from features.pipeline.planning.planner import draft_plan
from features.pipeline.state.receipts import failed_models
from features.pipeline.workflow import Workflow
from tests.support.workflow import command_line, snakemake

IDEA = """
import atexit
import os
import signal
import time

import numpy as np

def embed(clips):
    return clips.mean((1, 2, 3))

class Model:
    reads = ("clips",)

    def __init__(self, fault="", number=0):
        self.fault = fault

    def act(self, step):
        # A library outlives the user's own modules, which are imported again for each model.
        np.visits = getattr(np, "visits", 0) + 1
        os.environ["VISITS"] = os.environ.get("VISITS", "") + "x"
        if self.fault == f"raise in {step}":
            raise ValueError("no luck")
        if self.fault == f"crash in {step}":
            os.kill(os.getpid(), signal.SIGSEGV)
        if self.fault == f"exit in {step}":
            os._exit(0)
        if self.fault == f"hang in {step}":
            with open("started", "w") as file:
                file.write(str(os.getpid()))
            time.sleep(100)

    def fit(self, videos):
        self.act("fit")
        atexit.register(lambda: open("exits", "a").write("x"))
        np.unclosed = open("unclosed", "a")
        np.unclosed.write("x")
        return {"seen": np.array([np.visits, len(os.environ["VISITS"]), np.random.random()])}

    def score(self, state, video):
        first = not hasattr(np, "scoring")
        np.scoring = getattr(np, "scoring", getattr(np, "visits", 0))
        if first and not np.scoring:  # training scores a video too, as a check
            self.act("score")
        return np.resize([*state["seen"], np.scoring], video.frames)

class OnGpu(Model):
    def fit(self, videos, device):
        return {}
"""
ONE_HOST = Resources("cpu", 8, 8, 0, groups=8)
CLUSTER = Resources("cpu", 8, 8, 0, groups=100, overhead=500)


@pytest.fixture
def idea(lab):
    Path("idea.py").write_text(IDEA)
    (lab.videos / "labels/test").mkdir(parents=True)
    for name in ("fußgänger", "läufer"):
        np.save(lab.videos / f"labels/test/{name}.npy", np.arange(14) > 6)
    return lab


def config(*faults, more=()):
    models = [{"name": "idea.py:Model", "label": f"m{n}", "fault": each, "number": n} for n, each in enumerate(faults)]
    return {"features": {"clips": {"backend": "idea.py:embed", "length": 4}}, "models": [*models, *more]}


def jobs(lab, asked, resources=ONE_HOST, seconds=(), **settings):
    """Return the models of each training job."""
    draft = draft_plan(lab.config(**asked), 8)
    timed = {
        rule: [replace(batch, seconds=dict(seconds).get(batch.name, 0.0)) for batch in draft.plan.batches[rule]]
        for rule in ("train", "score")
    }
    plan = replace(draft.plan, batches={**draft.plan.batches, **timed})
    run = SimpleNamespace(resource_settings=ResourceSettings(**settings), dag_settings=None)
    workflow = Workflow(plan, resources, run, draft=replace(draft, plan=plan))
    receipts = workflow.all("train")(None)
    return [[batch.name for batch in workflow.plan.batches_of_job("train", Path(each).stem)] for each in receipts]


@pytest.mark.integration
def test_untimed_models_share_a_job_only_if_they_would_run_in_turn(idea):
    asked, apart = config("", "", ""), [["m0"], ["m1"], ["m2"]]
    assert jobs(idea, asked) == [["m0", "m1", "m2"]]
    assert jobs(idea, asked, CLUSTER) == apart
    assert jobs(idea, asked, overwrite_threads={"train_model": 1}) == apart
    assert jobs(idea, asked, max_threads=2) == apart


@pytest.mark.parametrize("resources", [ONE_HOST, CLUSTER])
def test_slow_models_and_those_that_may_use_a_gpu_keep_their_jobs(idea, resources):
    asked = config("", "", "", more=[{"name": "idea.py:OnGpu", "label": "gpu"}])
    seconds = {"m0": 1.0, "m1": 300.0, "m2": 2.0, "gpu": 1.0}
    assert jobs(idea, asked, resources, seconds) == [["m0", "m2"], ["m1"], ["gpu"]]


def planned_jobs(output):
    return dict(re.findall(r"^(train_model|score_model) +(\d+)$", output, re.MULTILINE))


@pytest.mark.integration
def test_failures_and_state_stay_with_their_model(idea):
    faults = ("", "raise in fit", "crash in fit", "exit in fit", "raise in score", "crash in score", "")
    idea.run(**config())
    ran = snakemake(idea, "--cores", "1", asked=config(*faults))
    assert ran.returncode == 1 and planned_jobs(ran.stderr) == {"train_model": "1", "score_model": "1"}
    failed = failed_models(max(Path("work/plans").iterdir()))
    reasons = ["no luck", "crashed (Segmentation fault)", "ended with status 0", "no luck", "crashed (Segmentation"]
    assert sorted(failed) == ["m1", "m2", "m3", "m4", "m5"]
    for label, reason in zip(sorted(failed), reasons, strict=True):
        assert reason in failed[label] and f"features: model {label} failed: {failed[label]}" in ran.stderr
    summary = Path("work/summary.txt").read_text()
    assert "5 models failed" in summary and re.search(r"^m0 +\d.*^m6 +\d|^m6 +\d.*^m0 +\d", summary, re.M | re.S)
    library = features.open("store")
    for label in ("m0", "m6"):  # one visit, the first random number of seed 0, and no trace of training in scoring
        scores = features.Scores(library.read_named(f"videos/{label}", "scores"))
        np.testing.assert_allclose(
            scores.frames(scores.sources[0])[:4], [1, 1, np.random.RandomState(0).random(), 0], rtol=1e-6
        )
    assert Path("exits").read_text() == Path("unclosed").read_text() == "xxxx"


@pytest.mark.slow
@pytest.mark.integration
def test_the_target_train_only_trains_and_reports_a_failure(idea):
    asked = config("raise in fit", "", "")
    dry, ran = (snakemake(idea, "train", "--cores", "2", *words, asked=asked) for words in (["-n"], []))
    assert planned_jobs(dry.stdout + dry.stderr) == planned_jobs(ran.stderr) == {"train_model": "1"}
    assert ran.returncode == 1 and "features: model m0 failed" in ran.stderr
    kinds = [each.kind for each in features.open("store").store.artifacts()]
    assert kinds.count("model") == 2 and "scores" not in kinds


@pytest.mark.slow
@pytest.mark.integration
def test_a_cancelled_job_ends_its_model_and_starts_no_other(idea):
    command = command_line(idea, "train", "--cores", "1", asked=config("hang in fit", ""))
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while not (Path("started").exists() and Path("started").read_text()):
        assert process.poll() is None
        time.sleep(0.1)
    model = int(Path("started").read_text())
    job = int(Path(f"/proc/{model}/stat").read_text().rpartition(")")[2].split()[1])
    os.kill(job, signal.SIGTERM)
    assert process.wait(60) == 1
    assert not Path(f"/proc/{model}").exists() and not Path("exits").exists()
