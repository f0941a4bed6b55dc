"""`stabilise` removes the ground's flow under a moving camera, and leaves people their own."""

import cv2
import numpy as np
import pytest

from features.errors import ConfigError
from features.extract.flow.camera import camera_shift, stabilise
from features.extract.flow.dis import DisRecipe
from features.extract.flow.recipe import FlowRecipe
from features.extract.motion.recipe import MotionRecipe
from features.store.store import Store
from tests.extract.flow.test_flow_feature import extract_flow
from tests.extract.flow.test_stored_size import CONTEXT, compute, resolve

SHAPE = 120, 200
OBLIQUE_FLIGHT = np.array([[1.01, -0.03, 2], [0.01, 1.02, -1], [1e-4, -4e-4, 1]])


def ground(homography=OBLIQUE_FLIGHT):
    points = np.dstack(np.meshgrid(np.arange(SHAPE[1]), np.arange(SHAPE[0]))).astype(np.float32)
    return (cv2.perspectiveTransform(points, homography) - points).transpose(2, 0, 1)


def walkers():
    """A fifth of the frame moves on its own."""
    flow = np.zeros((2, *SHAPE), np.float32)
    flow[0, 30:90, 40:120], flow[1, 30:90, 40:120] = 3, -1
    return flow


def stored(folder, recipe):
    with compute(Store(folder, create=True), recipe) as artifact:
        return artifact["flow"][:]


@pytest.mark.parametrize("size", [(200, 120), (50, 60)])
def test_only_the_peoples_motion_is_left(size):
    def resized(flow):
        return np.stack([cv2.resize(plane, size) for plane in flow])

    found = stabilise(resized(ground() + walkers()), SHAPE)
    np.testing.assert_allclose(found, resized(walkers()), atol=0.005, strict=True)


def test_missing_vectors_stay_missing_and_do_not_count_as_still():
    own = np.zeros((2, *SHAPE), np.float32)
    own[:, :80] = np.nan
    np.testing.assert_allclose(stabilise(ground() + own, SHAPE), own, atol=0.005)


@pytest.mark.parametrize(
    "flow",
    [
        pytest.param(walkers() + 0.01, id="still camera"),
        pytest.param(walkers() * np.nan, id="no vectors"),
        pytest.param(ground()[:, :2, :2], id="no grid"),
        pytest.param(ground()[:, :3], id="points on a line"),
        pytest.param(ground(np.array([[1, 0, 0], [0, 1, 0], [-0.0049, 0, 1]])), id="scene cut"),
    ],
)
def test_a_field_without_a_fit_is_unchanged(flow):
    assert stabilise(flow, SHAPE) is flow


def test_only_coherent_motion_of_most_of_the_frame_is_the_cameras():
    pan = np.float32([3, 4])[:, None, None]
    leaves = np.random.default_rng(0).normal(0, 2, (2, *SHAPE)).astype(np.float32)
    assert [camera_shift(flow, SHAPE) for flow in (walkers() + pan, walkers(), leaves)] == pytest.approx([5, 0, 0])


def test_the_result_does_not_depend_on_earlier_fields():
    flow = ground() + np.random.default_rng(0).normal(0, 0.5, (2, *SHAPE)).astype(np.float32)
    assert np.array_equal(stabilise(flow, SHAPE), stabilise(flow, SHAPE))


@pytest.mark.parametrize("stored_size", ["frame", "working"])
def test_a_pan_is_not_stored(stored_size, tmp_path):
    assert np.median(np.abs(stored(tmp_path, resolve(stabilise=True, stored_size=stored_size)))) < 0.1


def test_an_oblique_flight_is_not_stored(tmp_path, monkeypatch):
    """Unlike a pan, it is a homography only if the height and width are right."""
    rows = (ground() + walkers())[None]
    monkeypatch.setattr("features.extract.flow.dis.DisBackend.rows", lambda self, video: [(rows, 2)])
    recipe = FlowRecipe.resolve({"backend": "dis", "stabilise": True}, CONTEXT)
    with extract_flow(tmp_path, recipe, np.zeros((2, *SHAPE, 3), np.uint8)) as artifact:
        np.testing.assert_allclose(artifact["flow"][0], walkers(), atol=0.01)


def test_it_enters_the_key_only_when_set():
    assert "stabilise" not in resolve(stabilise=False).model_dump()
    assert resolve(stabilise=True).digest != resolve().digest


def test_the_advice_on_a_cheaper_backend_keeps_it():
    assert (
        resolve(backend="tvl1", variant="tsn", stabilise=True).cheaper_choice == "flow: {backend: dis, stabilise: true}"
    )


def test_motion_rejects_it():
    with pytest.raises(ConfigError, match="set 'stabilise' only under 'flow'"):
        MotionRecipe.resolve({"stabilise": True}, CONTEXT)


@pytest.mark.parametrize(
    ("parameter", "options", "expected"),
    [("", {"stabilise": True}, 0), ("stabilise=False", {"stabilise": True}, 3), ("stabilise=True", {}, 3)],
)
def test_an_own_function_is_stabilised_unless_the_option_is_its_own(parameter, options, expected, tmp_path):
    (tmp_path / "idea.py").write_text(
        f"import numpy as np\ndef flow(a, b, {parameter}):\n"
        f"    return np.full((len(a), 2, *a.shape[1:3]), 2.0 + {'stabilise' if parameter else 0})\n"
    )
    recipe = FlowRecipe.resolve({"backend": f"{tmp_path}/idea.py:flow", **options}, CONTEXT)
    assert (stored(tmp_path / "store", recipe) == expected).all()


def test_a_plugins_option_of_that_name_keeps_its_meaning(tmp_path):
    class Plugin(DisRecipe):
        stabilise: bool = True

    flow = stored(tmp_path, Plugin(frames=CONTEXT.recipes["frames"]))
    assert np.median(flow, axis=(0, 2, 3)) == pytest.approx([4, 2], abs=0.1)
