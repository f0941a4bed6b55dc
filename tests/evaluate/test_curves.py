"""The score curves in an evaluation."""

import numpy as np

from features.evaluate import curves
from features.evaluate.evaluation import System
from features.extract.frames.recipe import FramesRecipe
from features.store.store import Store


def test_chosen_curves_are_read_across_blocks(tmp_path, monkeypatch):
    monkeypatch.setattr(curves, "_CHUNK_FRAMES", 5)
    monkeypatch.setattr(curves, "_BLOCK_SCORES", 5)
    frames = {"a": 7, "b": 11}
    rng = np.random.default_rng(0)
    scores = {name: {video: rng.random(count, np.float32) for video, count in frames.items()} for name in "xyz"}
    store = Store(tmp_path / "store", create=True)
    with store.create("evaluation", "5" * 64, recipe=FramesRecipe(), inputs={}, names=list(frames)) as out:
        curves.write_curves(
            out, [System(name, "model", scores[name]) for name in scores], dict.fromkeys(frames), frames
        )
        out.note(systems=list(scores))

    with store.open("evaluation", "5" * 64) as artifact:
        read = curves.read_curves(artifact, ["z", "x"])
    for video in frames:
        np.testing.assert_equal(read[video].scores, {name: scores[name][video] for name in "zx"})
