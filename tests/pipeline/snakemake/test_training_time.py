"""The time that a training job requests from a cluster."""

from types import SimpleNamespace

from features.cluster.resources import resources_of_job
from features.pipeline.planning.planner import draft_plan
from features.pipeline.workflow import Workflow


def test_a_first_training_requests_its_estimate(lab):
    def minutes(epochs):
        plan = draft_plan(lab.config(models=[{"name": "lbrspr", "mode": "test", "epochs": epochs}]), 1).plan
        runtime = Workflow(plan, resources_of_job("cpu")).minutes("train", unknown=240)
        return runtime(SimpleNamespace(batch=plan.batches["train"][0].id), attempt=1)

    assert minutes(1) == 10
    assert minutes(100_000) > 240
