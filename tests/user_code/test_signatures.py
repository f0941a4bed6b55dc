"""A user's code may annotate with names that only a type checker imports."""

from functools import partial

import pytest

import features
from features.user_code.signatures import read_parameters
from tests.support.own_code import VIDEO, steps
from tests.support.own_models import CONFIG, scores, statistics, write

SOURCE = """
import dataclasses, typing

if typing.TYPE_CHECKING:
    from not_installed import Tensor, Video

def embed(clips: Tensor, gain: Tensor = 2, *, device: Tensor) -> Tensor:
    return np.full((len(clips), 1), gain)

@dataclasses.dataclass
class Model:
    reads = ("clips",)
    offset: Tensor = 1

    def fit(self, videos: list[Video], log: Tensor.Log) -> None:
        log(loss=0.5)
        self.mean: Tensor = stack(videos).mean()

    def score(self, video: Video) -> Tensor:
        return np.full(video.frames, self.mean + self.offset)
"""


def defined():
    exec(f"import numpy as np\n{SOURCE}", scope := {"__name__": "__main__"})
    return scope


@pytest.mark.parametrize(
    ("select", "names"),
    [
        (lambda scope: scope["embed"], ["clips", "gain", "device"]),
        (lambda scope: partial(scope["embed"], None), ["gain", "device"]),
        (lambda scope: scope["Model"], ["offset"]),
        (lambda scope: scope["Model"]().fit, ["videos", "log"]),
    ],
    ids=["function", "partial", "dataclass", "method"],
)
def test_the_parameters_are_read(select, names):
    assert [*read_parameters(select(defined()))] == names


@pytest.mark.integration
def test_a_file_trains_and_scores(lab):
    write(SOURCE)
    steps(lab, **CONFIG)
    assert set(scores(lab)) == {3} and statistics(lab)["history"][0]["loss"] == 0.5


@pytest.mark.integration
def test_a_function_object_is_computed_once(lab):
    first, second = (features.compute(VIDEO, clips={"backend": defined()["embed"], "length": 4}) for _ in range(2))
    assert first["clips"].key == second["clips"].key and first["clips"]["features"][0] == 2
