"""Each network with random weights is initialised from its `seed`."""

import pytest
import torch

from features.extract.feature import Machine
from features.recipe import Context
from features.registry import find
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES
from tests.support.hub_folders import saved

pytestmark = pytest.mark.integration


class Seeded(BaseException):
    """Ends the loading before a large network is built."""


def stop_with_seed(seed):
    raise Seeded(seed)


@pytest.mark.parametrize(
    ("kind", "entry"),
    [
        *(("clips", {"preset": name}) for name in ("mist", "rtfm", "r2plus1d", "s3d", "clip", "mobilenet")),
        ("clips", {"backend": "timm", "model": "test_vit"}),
        ("clips", {"backend": "transformers", "model": "tiny/vit"}),
        ("poses", {"backend": "transformers", "model": "tiny/vitpose"}),
    ],
)
def test_the_seed_reaches_the_generator(kind, entry, tmp_path, monkeypatch):
    if entry.get("backend") == "transformers":
        saved(tmp_path, entry["model"].removeprefix("tiny/"))
    context = Context("plaza", (tmp_path,), {"frames": FRAMES, "boxes": DETECTOR_BOXES})
    recipe = find("feature", kind).resolve({**entry, "weights": "random", "seed": 7}, context)

    monkeypatch.setattr(torch, "manual_seed", stop_with_seed)
    with pytest.raises(Seeded, match=r"^7$"):
        recipe.load(Machine())
