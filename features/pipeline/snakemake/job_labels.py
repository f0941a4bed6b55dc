"""Readable labels for the nodes of `snakemake --dag`: `flow raft, 3 videos` or `train lbrspr`."""

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from features import registry
from features.pipeline.state.backend_names import backend_label, own_backends
from features.pipeline.state.plan import Plan
from features.utils.text.formatting import format_count, printable


def job_label(plan: Plan, rule: str, batch_id: str) -> str:
    """Describe one job of a plan in a few words."""
    batch = plan.batch(rule, batch_id)
    if rule in ("train", "score"):
        return f"{rule} {batch.name}"
    if not batch.videos and not batch.part:
        return rule
    recipe = plan.stages.features.get(rule)
    # A feature with one way to compute it, such as cubes, has no backend worth naming.
    has_choice = recipe is not None and (bool(registry.names(recipe.kind)) or [*own_backends(recipe)] != [recipe])
    backend = f" {backend_label(recipe)}" if recipe and has_choice else ""
    return f"{rule}{backend}, {batch.name if batch.part else format_count(batch.videos, 'video')}"


def label_nodes(dag: Any, plan: Plan) -> None:
    """Make Snakemake's DAG object print these labels.

    Snakemake labels a node with its rule and wildcards, here a batch digest, and has no option to change that. So this
    wraps its two renderers. If a later Snakemake lacks them, the graph keeps the default labels.
    """
    for name, escape in (("_dot", _for_dot), ("_mermaid_js", _for_mermaid)):
        if render := getattr(dag, name, None):
            setattr(dag, name, partial(_render_with_labels, render, escape, plan))


def _render_with_labels(
    render: Callable[..., str], escape: Callable[[str], str], plan: Plan, graph: Any, **options: Any
) -> str:
    """Call Snakemake's graph renderer with descriptive node labels for this pipeline's jobs."""
    default = options.get("node2label")
    if default is None:  # --rulegraph: its nodes are rules, and their names are what profiles refer to
        return render(graph, **options)

    def label(job: Any) -> str:
        receipt = Path(job.output[0]) if job.output else None
        ours = receipt is not None and receipt.is_relative_to(plan.folder / "receipts")
        return escape(job_label(plan, receipt.parent.name, receipt.stem)) if receipt and ours else str(default(job))

    return render(graph, **{**options, "node2label": label})


def _for_dot(label: str) -> str:
    """Escape a node label for Graphviz DOT."""
    return re.sub(r'["\\]', r"\\\g<0>", printable(label))


def _for_mermaid(label: str) -> str:
    """Quote and escape a node label for Mermaid, which renders HTML, entities and Markdown even within quotes."""
    escaped = re.sub(r"[#&<>`*$\\]", lambda match: f"#{ord(match[0])};", printable(label))
    return '"' + escaped.replace('"', "#quot;") + '"'
