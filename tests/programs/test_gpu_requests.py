"""What a training requests. With `python` set, it gets a GPU whatever our own build of torch is."""

import sys
from types import SimpleNamespace

import pytest
from snakemake.settings.types import ResourceSettings

from features.cluster.options import UNKNOWN_SUBMISSION, SubmissionOptions
from features.cluster.resources import resources_of_own_environment, resources_of_run
from features.pipeline.jobs.job import Job
from features.pipeline.planning.planner import draft_plan
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.plan import OWN_ENVIRONMENT
from features.programs.recipe import JobRecipe
from tests.programs.project import OWN
from tests.support.mock_site import install_site
from tests.support.workflow import snakemake

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("cpu_only_torch")]

THEIRS = OWN | {"label": "theirs", "python": sys.executable, "seed": 1}
OURS = OWN | {"label": "ours"}


@pytest.fixture
def site(tmp_path, monkeypatch):
    (programs := tmp_path / "bin").mkdir()
    install_site(programs, "routes")
    monkeypatch.setenv("PATH", str(programs), prepend=":")


def requests(project, settings, sent, rule="train", models=(THEIRS, OURS)):
    """Return each model's label -> the GPUs, the cores and the device of its job."""
    usual = resources_of_run("auto", settings, sent)
    own = resources_of_own_environment("auto", settings, sent)
    config = project.config(models=models, device=usual.device)
    plan = draft_plan(config, 1, devices={OWN_ENVIRONMENT: own.device}).plan
    jobs = JobResources(plan, usual, None, {OWN_ENVIRONMENT: own})
    found = {}
    for batch in plan.batches[rule]:
        job = SimpleNamespace(batch=batch.id)
        device = Job(plan, rule, batch.id, 1).config.device
        found[batch.name] = (jobs.gpus_of_model(rule)(job), jobs.cores_of_model(rule)(job), device)
    return found


def test_on_a_cluster_only_that_training_requests_a_gpu(project, site):
    found = requests(project, ResourceSettings(nodes=2), SubmissionOptions(executor="slurm"))
    assert found == {"theirs": (1, 8, "cuda"), "ours": (0, 2, "cpu")}


def test_a_score_command_gets_a_gpu_like_its_training(project, site):
    scoring = THEIRS | {"label": "scoring", "score": "python main.py {data} {out}"}
    settings = ResourceSettings(nodes=2)
    found = requests(project, settings, SubmissionOptions(executor="slurm"), "score", [THEIRS, scoring])
    assert found == {"theirs": (0, 1, "cpu"), "scoring": (1, 8, "cuda")}


def test_a_measured_training_requests_a_day_and_memory_for_its_export(project, monkeypatch):
    project.run(models=[OURS])
    monkeypatch.setattr(JobRecipe, "_export_bytes", lambda *_: 5 * 10**9)
    plan = draft_plan(project.config(models=[OURS], plan="all"), 1).plan
    jobs = JobResources(plan, resources_of_run("cpu", ResourceSettings(cores=1)), None, {})
    (batch,) = plan.batches["train"]
    job = SimpleNamespace(batch=batch.id)
    assert not batch.unmeasured
    assert (jobs.minutes("train")(job, 1), jobs.memory(8000, "train")(job, 1, 1)) == (1440, 13000)


def test_on_a_host_it_gets_its_share_of_the_cores(project, monkeypatch):
    monkeypatch.setattr("features.cluster.resources.visible_gpu_files", lambda: ["nvidia0", "nvidia1"])
    found = requests(project, ResourceSettings(cores=16), UNKNOWN_SUBMISSION)
    assert found == {"theirs": (1, 6, "auto"), "ours": (0, 4, "auto")}


def test_a_requested_gpu_is_refused_only_for_our_environment(project, site):
    def dry_run(*models):
        return snakemake(project, "-n", "--executor=slurm", "--jobs=2", asked={"models": models, "device": "cuda"})

    assert dry_run(THEIRS).returncode == 0
    assert "torch here is built for CPUs" in dry_run(THEIRS, OURS).stderr
