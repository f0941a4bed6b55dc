"""A project with a user's function and class in `idea.py`, and ways to run and edit it."""

from pathlib import Path

import numpy as np
import pytest

from features.errors import UserCodeError
from features.pipeline.checks.stale_results import require_current_results
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.summary import root_causes
from features.pipeline.notices.code_changes import code_notices
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.state.receipts import write_receipt
from features.pipeline.state.training.model_data import ModelData
from tests.support.lab import computed, do, order

IDEA = """
import numpy as np

def embed(clips, weights, gain=1):
    return clips.mean((1, 2, 3)) * np.load(weights) * gain

class Distance:
    reads = ("clips",)

    def fit(self, videos):
        return {"mean": np.concatenate([v.open("clips")["features"][:] for v in videos]).mean((0, 1))}

    def score(self, state, video):
        return np.abs(video.open("clips")["features"][:] - state["mean"]).sum((1, 2))
"""
CLIPS = {"backend": "idea.py:embed", "weights": "mine.npy", "length": 4}
CONFIG = {"features": {"clips": CLIPS}, "models": ["idea.py:Distance"]}
VIDEO = "videos/test/läufer.mp4"


@pytest.fixture
def idea(lab):
    Path("idea.py").write_text(IDEA)
    Path("weights").mkdir()
    np.save("weights/mine.npy", [1.0, 2.0, 3.0])
    return lab


def edit(old, new):
    text = Path("idea.py").read_text()
    assert old in text
    Path("idea.py").write_text(text.replace(old, new))


def run(lab, **changes):
    """Run the jobs up to the scores. Returns the plan, and model or video -> error."""
    plan, errors = lab.plan(**{**CONFIG, **changes}), {}
    for rule in order(plan)[:-1]:
        for batch in (batch for batch in plan.batches.get(rule, ()) if batch.name not in errors):
            try:
                write_receipt(plan, receipt := do(plan, rule, batch.id))
                errors |= receipt.errors
            except UserCodeError as error:
                errors[batch.name] = str(error)
    return plan, errors


def steps(lab, **changes):
    plan, errors = run(lab, **changes)
    assert not errors
    return set(computed(plan)) - {"index"}


def stored(lab, kind, label="distance", **changes):
    opened = inspect_run(lab.config(**{**CONFIG, **changes}))
    stage = opened.stages.model(label)
    return opened.store.open(
        kind, ModelData(opened, stage).model_key if kind == "model" else ModelData(opened, stage).scores_key
    )


def notices(lab, **changes):
    """Return what `features run` prints about edits: their root causes, and the warnings. Raises as it does."""
    planned = inspect_run(lab.config(**{**CONFIG, **changes}), "config.yaml")
    require_current_results(planned)
    edits = [reason for reason in find_reasons(planned) if reason.step != "evaluate"]
    return [*root_causes(edits), *code_notices(planned)]
