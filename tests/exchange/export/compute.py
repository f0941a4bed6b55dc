"""Features of small videos, computed without a report."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from features.config.schema import Config
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.receipts import write_receipt
from tests.support.lab import Lab, do, order


def compute(lab: Lab, named: str, features: Mapping[str, Any], models: Sequence[str] = (), **changes: Any) -> Config:
    """Compute features and model scores, save the config as `named` in the current folder, and return it."""
    config = lab.config(features=features, models=list(models), **changes)
    plan = make_plan(config, cores=1, named=named)
    for rule in order(plan):
        for batch in plan.batches.get(rule, ()) if rule != "evaluate" else ():
            write_receipt(plan, do(plan, rule, batch.id))
    (Path.cwd() / named).write_text(f"{{dataset: folder, root: {lab.videos}, store: {config.store[0]}}}")
    return config
