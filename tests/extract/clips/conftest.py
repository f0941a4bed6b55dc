"""Shared fixtures for the `clips` tests."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features import registry
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import Machine
from features.extract.flow.imported import ImportedFlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact
from features.store.digest import artifact_key
from features.store.store import Store
from tests.extract.clips.mock_video import MockVideo
from tests.extract.clips.tiny import VIEW


@pytest.fixture(autouse=True)
def tiny(monkeypatch: pytest.MonkeyPatch) -> None:
    """Register the tiny test network."""
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")


@pytest.fixture
def context(tmp_path: Path) -> Context:
    """A context with native frames and forward flow, which every preset accepts."""
    frames = FramesRecipe()
    return Context("plaza", (tmp_path,), {"frames": frames, "flow": ImportedFlowRecipe(frames=frames)})


@pytest.fixture
def extract(tmp_path: Path, context: Context) -> Iterator[Callable[..., Artifact]]:
    """A function that extracts a video, with optional flow (frames - 1, 2, height, width), to an artifact."""
    store = Store(tmp_path / "store", create=True)
    opened: list[Artifact] = []

    def flow_of(vectors: np.ndarray) -> Artifact:
        recipe = context.recipes["flow"]
        key = artifact_key(recipe.digest, [f"{len(opened):064x}"])
        with store.create("flow", key, recipe=recipe, inputs={}) as out:
            out.add(ArraySpec("flow", "float32", vectors.shape[1:], 1, ("frame", "component", "y", "x"), "px"))
            out.append("flow", vectors.astype(np.float32))
        opened.append(store.open("flow", key))
        return opened[-1]

    def run(
        video: MockVideo, choice: Any = None, *, batch: int = 4, flow: np.ndarray | None = None, progress=None
    ) -> Artifact:
        recipe = ClipsRecipe.resolve(choice or {"backend": "tiny", "weights": "random", **VIEW}, context)
        video.upstream = {} if flow is None else {"flow": flow_of(flow)}
        key = artifact_key(recipe.digest, [f"{len(opened):064x}"])
        with store.create("clips", key, recipe=recipe, inputs={"source": video.digest}) as out:
            recipe.load(Machine(batch=batch)).extract(video, out, progress or (lambda frames: None))
        opened.append(store.open("clips", key))
        return opened[-1]

    yield run
    for artifact in opened:
        artifact.close()
