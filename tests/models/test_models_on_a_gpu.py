"""Every torch model trains and scores on a GPU without leaving tensors on the CPU."""

from collections.abc import Callable
from pathlib import Path

import pytest

from features.models import training
from features.models.base import Features
from features.registry import names
from features.store.store import Store
from tests.models.gpu_models import LEFT_OUT, short
from tests.models.gpu_models import videos as videos
from tests.models.lbrspr.conftest import video as video_with_cubes  # noqa: F401
from tests.models.stgnf.conftest import video as video_with_poses  # noqa: F401
from tests.models.training import Stop, score, train
from tests.support.mock_gpu import GPU, gpu

pytestmark = pytest.mark.integration


@pytest.mark.filterwarnings("ignore:.*copying from a non-meta parameter")
@pytest.mark.parametrize("name", sorted(names("model").keys() - LEFT_OUT))
def test_model_trains_resumes_and_scores_on_the_gpu(
    name: str,
    videos: Callable[[str], list[Features]],
    store: Store,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(training, "SAVE_SECONDS", 0)
    monkeypatch.setattr(training, "REPORT_STEPS", 1)
    recipe = short(name)
    known = videos(recipe.reads[0])
    with gpu() as device:
        try:
            trained = train(store, "a", recipe, known, tmp_path / "resume", stop_after=2, machine=GPU)
        except Stop:
            trained = train(store, "a", recipe, known, tmp_path / "resume", machine=GPU)
        score(store, "b", trained, recipe, known, GPU)
    assert device.steps


def test_excluded_models_are_registered() -> None:
    assert names("model").keys() >= LEFT_OUT
