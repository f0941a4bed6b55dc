"""On one host, each GPU has a job, and jobs without a GPU run beside them."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from snakemake.settings.types import ResourceSettings

from features.cluster import resources
from features.config.resolve import resolve
from features.config.schema import read_config
from features.pipeline.workflow import Workflow
from tests.support.plans import batch, plan_in

CONFIG = read_config(
    {"features": {"motion": "dis", "clips": {"preset": "i3d", "weights": "random"}}, "models": ["arnet", "unusual"]}
)


@pytest.fixture
def host(tmp_path, monkeypatch):
    def workflow(cores, gpus, *jobs, needed=16):
        monkeypatch.setattr(resources, "gpu_files", lambda: [Path(f"/dev/nvidia{n}") for n in range(gpus)])
        batches = {name: [batch(name)] for name in jobs if name in CONFIG.features}
        batches["train"] = [replace(batch(name), name=name) for name in jobs if name not in batches]
        plan = plan_in(
            tmp_path, CONFIG, frozen=resolve(CONFIG, "plaza").frozen(), gpus={"clips": needed}, batches=batches
        )
        return Workflow(plan, resources.resources_of_run("auto", ResourceSettings(cores=cores)))

    return workflow


def training_cores(workflow, model):
    return workflow.cores_of_model("train")(SimpleNamespace(batch=model))


@pytest.mark.parametrize(
    ("cores", "gpus", "alone", "beside", "left"),
    [(32, 2, 16, 12, 8), (8, 1, 8, 6, 2), (2, 1, 2, 1, 1), (64, 1, 16, 16, 48)],
)
def test_gpus_share_the_cores_and_leave_some_for_cpu_jobs(host, cores, gpus, alone, beside, left):
    only_gpu, mixed = host(cores, gpus, "clips", "arnet"), host(cores, gpus, "clips", "arnet", "unusual")
    assert only_gpu.threads("clips") == training_cores(only_gpu, "arnet") == alone
    assert mixed.threads("clips") == training_cores(mixed, "arnet") == beside
    assert host(cores, gpus, "clips", "motion").threads("clips") == beside
    assert training_cores(mixed, "unusual") == left
    assert [mixed.priority(rule) for rule in ("clips", "train", "motion")] == [1, 1, 0]


def test_a_feature_takes_no_more_of_its_share_than_it_needs(host):
    assert host(16, 1, "clips", "motion", needed=5).threads("clips") == 5


def test_models_keep_all_cores_without_a_gpu_job_or_on_a_cluster(host):
    assert training_cores(host(8, 0, "arnet", "unusual"), "arnet") == 8
    assert training_cores(host(8, 2, "unusual"), "unusual") == 8
    plan = host(8, 2, "arnet", "unusual").plan
    for granted in (resources.Resources("cuda", 8, 4, 4, overhead=800), resources.resources_of_job("cuda")):
        assert training_cores(Workflow(plan, granted), "arnet") == 8
