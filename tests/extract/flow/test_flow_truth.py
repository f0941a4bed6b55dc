"""Each backend's error against the plaza's ground-truth flow, on noisy colour frames of pedestrians."""

import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.flow.backend import flow_geometry
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.plaza.dataset import Plaza
from features.recipe import Context

FRAMES = (5, 15, 25)
NOISE = 3  # standard deviation of the sensor noise, in grey levels
MOVING = 0.5  # px per frame

# Upper bounds on the mean end-point error in px: over all pixels, and over moving ones (2.4 px per frame on average).
# Measured: ultrafast 0.20 and 1.09, fast 0.16 and 1.33, medium 0.12 and 0.79, TV-L1 0.08 and 0.66, RAFT-small 0.12 and
# 1.65 (thin limbs are lost at 1/8 resolution). Zero flow scores 0.06 and 2.35.
BOUNDS = [
    ({"backend": "dis", "quality": "ultrafast"}, 0.3, 1.5),
    ({"backend": "dis", "quality": "fast"}, 0.25, 1.7),
    ({"backend": "dis", "quality": "medium"}, 0.2, 1.2),
    ({"backend": "tvl1"}, 0.15, 1.0),
    ({"backend": "tvl1", "variant": "tsn"}, 0.08, 0.8),
    ({"backend": "tvl1", "variant": "denseflow"}, 0.08, 0.8),
    pytest.param("raft-small", 0.2, 2.2, marks=pytest.mark.shared),
]


def frame(truth, number):
    noise = np.random.default_rng(number).normal(0, NOISE, (*truth.image(number).shape,))
    return np.clip(truth.image(number) + noise, 0, 255).astype(np.uint8)[None]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("choice", "everywhere", "moving"),
    BOUNDS,
    ids=["ultrafast", "fast", "medium", "tvl1", "tsn", "denseflow", "raft-small"],
)
def test_end_point_error_is_within_bounds(tmp_path, request, record_property, choice, everywhere, moving):
    folders = () if isinstance(choice, dict) else (request.getfixturevalue("shared") / "weights",)
    recipe = FlowRecipe.resolve(choice, Context("plaza", folders, {"frames": FramesRecipe()}))
    backend = recipe.load(Machine())
    truth = Plaza(None, tmp_path, clips=1, frames=40).truth("test/1")
    errors, on_people = [], []
    for number in FRAMES:
        expected, valid = truth.flow(number)
        size = flow_geometry(*expected.shape[1:], None, backend.min_side, backend.multiple)
        first, second = (size.frames(frame(truth, n)) for n in (number, number + 1))
        error = np.hypot(*(size.vectors(backend.pairs(first, second))[0] - expected))
        errors.append(error[valid].mean())
        on_people.append(error[valid & (np.hypot(*expected) > MOVING)].mean())
    record_property("end_point_error_px", [float(np.mean(errors)), float(np.mean(on_people))])
    assert np.mean(errors) < everywhere
    assert np.mean(on_people) < moving
