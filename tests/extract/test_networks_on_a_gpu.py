"""Every registered GPU backend keeps its tensors on the GPU and can process several videos concurrently."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from torch import Tensor

from features.extract.feature import Machine
from features.pipeline.steps.extraction.worker_pool import WorkerPool
from features.recipe import Context
from features.registry import find
from features.store.store import Store
from tests.extract.boxes.boxes_conformance import ArrayVideo, MockFlow
from tests.extract.gpu_networks import COMMON_OPTIONS, ENTRIES, NOT_TORCH, gpu_backends
from tests.extract.gpu_networks import context as context
from tests.extract.gpu_networks import weights as weights
from tests.extract.poses.alphapose_inputs import checkout, folder_video  # noqa: F401
from tests.extract.poses.poses_conformance import Boxes, spot_box, spots
from tests.support.mock_gpu import GPU, gpu

pytestmark = pytest.mark.integration

# One backend per kind of runtime. The others take seconds just to initialise random weights.
QUICK = {("flow", "raft"), ("boxes", "onnx"), ("poses", "mmpose"), ("clips", "mobilenet"), ("maps", "mobilenet")}


@pytest.fixture
def video(tmp_path: Path) -> ArrayVideo:
    """A three-frame video with one person per frame."""
    source = folder_video(tmp_path / "video", spots(3))
    boxes, flow = Boxes([[spot_box(number)] for number in range(3)]), MockFlow(np.zeros((2, 2, 96, 128), np.float32))
    source.upstream = {"boxes": boxes, "flow": flow}
    return source


@pytest.fixture(autouse=True)
def _mmengine(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let mmengine index with mock GPU tensors; it accepts only CPU and CUDA ones."""
    monkeypatch.setattr("mmengine.structures.instance_data.IndexType", Tensor | str | slice)


def steps(kind: str, choice: dict[str, Any], context: Context, video: ArrayVideo, folder: Path) -> int:
    """Return the number of GPU operations needed to extract a feature from a video."""
    recipe, store = find("feature", kind).resolve(choice, context), Store(folder / "store", create=True)
    with gpu() as mock, store.create(kind, "0" * 64, recipe=recipe, inputs={}) as out:
        recipe.load(GPU).extract(video, out, lambda frames: None)
    return mock.steps


@pytest.mark.parametrize(("kind", "name"), gpu_backends())
def test_a_backend_computes_on_the_gpu(
    kind: str, name: str, context: Context, video: ArrayVideo, tmp_path: Path
) -> None:
    entry = COMMON_OPTIONS.get(kind, {}) | ENTRIES.get((kind, name), {})
    operations = steps(kind, {"backend": name, **entry}, context, video, tmp_path)
    assert (operations == 0) == ((kind, name) in NOT_TORCH)


@pytest.mark.parametrize(
    ("kind", "name"), [pytest.param(*each, marks=() if each in QUICK else pytest.mark.slow) for each in gpu_backends()]
)
def test_concurrent_videos_give_the_same_results(
    kind: str, name: str, context: Context, video: ArrayVideo, tmp_path: Path
) -> None:
    """A GPU job processes several videos in threads that share one network."""
    recipe = find("feature", kind).resolve(
        {"backend": name, **COMMON_OPTIONS.get(kind, {}), **ENTRIES.get((kind, name), {})}, context
    )
    extractor, backwards = recipe.load(Machine(batch=2)), replace(video, pixels=video.pixels[::-1].copy())
    backwards.path = video.path
    videos = [video, backwards]

    def digests(store: Store, workers: WorkerPool) -> list[str]:
        def compute(row: int) -> bool:
            with store.create(kind, f"{row:064}", recipe=recipe, inputs={}) as out:
                extractor.extract(videos[row], out, lambda frames: None)
            return True

        assert all(workers.each(compute, range(len(videos))))
        return [store.open(kind, f"{row:064}").meta["digest"] for row in range(len(videos))]

    one_by_one = digests(Store(tmp_path / "one", create=True), WorkerPool())
    assert digests(Store(tmp_path / "both", create=True), WorkerPool(2)) == one_by_one


def test_object_embeddings_are_computed_on_the_gpu(context: Context, video: ArrayVideo, tmp_path: Path) -> None:
    assert steps("objects", {"look": {"preset": "mobilenet", "weights": "random"}}, context, video, tmp_path)


def test_excluded_backends_are_registered() -> None:
    assert set(gpu_backends()) >= NOT_TORCH.keys()
