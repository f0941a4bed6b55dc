"""Preflight checks for jobs that would otherwise fail only after queueing or a long startup."""

import math
from typing import Any

from features.extract.runtime.gpus import torch_has_cuda
from features.pipeline.checks.packages import package_problem, uses_onnx
from features.pipeline.jobs.out_of_memory import memory_setting_advice
from features.pipeline.state.plan import Plan
from features.utils.packages import onnxruntime_has_cuda, onnxruntime_remedy
from features.utils.process.system import inherited_memory_limit
from features.utils.text.formatting import format_size

# Memory of the largest current GPU, in MB. A login node cannot query the GPUs that jobs will get.
MAX_GPU_MEMORY_MB = 192_000


def local_memory() -> float:
    """Return the most memory that a job can get on this machine, in MB."""
    import psutil

    return float(min(psutil.virtual_memory().total, inherited_memory_limit() or math.inf) / 1e6)


def memory_problem(plan: Plan, rule: str, limit: float) -> str:
    """Explain why a feature's largest frames do not fit into `limit` megabytes; "" if they do."""
    largest = max(plan.batches.get(rule, ()), key=lambda batch: batch.extra_memory, default=None)
    if largest is None or largest.extra_memory <= limit:
        return ""
    needed, available = format_size(largest.extra_memory * 1e6), format_size(limit * 1e6)
    return (
        f"{rule} needs {needed} of memory for the frames of {largest.name}, but a job can get {available}; "
        f"{memory_setting_advice(plan.stages.feature(rule).kind)}"
    )


def software_problem(plan: Plan, rule: str) -> str:
    """Explain why this environment cannot run a rule's jobs on a GPU; "" if it can."""
    recipe = plan.stages.features.get(rule)
    if recipe and uses_onnx(recipe):
        if (problem := package_problem({rule: recipe})) or onnxruntime_has_cuda(rule):
            return problem
        remedy = onnxruntime_remedy(gpu=True)
        if not torch_has_cuda():
            remedy = f"run make setup TORCH=cuda (with pip: install torch for CUDA, then {remedy})"
        return f"{rule} would get a GPU, but onnxruntime here is built for CPUs; {remedy}, or set device: cpu"
    if torch_has_cuda():
        return ""
    return f"{rule} would get a GPU, but torch here is built for CPUs; run make setup TORCH=cuda, or set device: cpu"


def gres_problem(resources: Any) -> str:
    """Explain why SLURM would reject the resource settings: rules pass `--gpus`, which conflicts with a GPU gres."""
    from snakemake.resources import Resources

    settings = Resources.from_mapping(resources or {})
    gres = str(settings.get("gres").raw or "").strip("'\"")
    if not gres.startswith("gpu:") or settings.get("gpu").raw is not None:
        return ""
    model = gres.split(":")[1] if gres.count(":") > 1 else "TYPE"
    return (
        f"gres: {gres} conflicts with the GPU that jobs already request. If your site takes only --gres, give each GPU "
        f"rule {{gpu: 0, gres: '{gres}'}} under set-resources; otherwise remove it, or set gpu_model: {model}"
    )
