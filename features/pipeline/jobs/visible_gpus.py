"""The GPUs that a job sees. They are set first, because importing a plug-in or a user's file may start CUDA."""

import os
from collections.abc import Mapping
from typing import Any

from features.cluster.site.sbatch import requests_gpu
from features.extract.runtime.gpu_order import VARIABLE
from features.extract.runtime.gpus import acquire_gpu_as_first
from features.pipeline.jobs.shared_jobs import MODEL_RULES
from features.pipeline.state.plan import Plan


def set_visible_gpus(plan: Plan, rule: str, job: str, resources: Mapping[str, Any]) -> None:
    """Choose the job's GPU, unless the config does. A cluster job without one sees none: they belong to other jobs."""
    if resources.get("gpu") and plan.device(plan.placement(rule, job)) in ("auto", "cuda"):
        acquire_gpu_as_first()
    elif plan.on_cluster and not requests_gpu(resources) and not _is_planned_for_gpu(plan, rule, job):
        os.environ[VARIABLE] = ""


def _is_planned_for_gpu(plan: Plan, rule: str, job: str) -> bool:
    """Return whether a job runs a network on a GPU. A user may set `gpu: 0` for it, and get the card in another way."""
    if not plan.device(plan.placement(rule, job)).startswith("cuda"):
        return False
    if rule in MODEL_RULES:
        models = (plan.stages.model(batch.name) for batch in plan.batches_of_job(rule, job))
        return any(model.recipe._uses_gpu_in(rule) for model in models)
    return rule in plan.gpus
