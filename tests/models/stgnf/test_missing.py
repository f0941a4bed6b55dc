"""What the network receives where joints or frames are missing."""

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import read_config, read_config_keys
from features.datasets.keypoints import to_openpose18
from features.datasets.people import make_people
from features.errors import ConfigError
from features.extract.feature import Machine
from features.installation import find_config_file
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import window_rule
from features.models.stgnf.tracks import fill_missing_joints, split_into_tracks
from features.recipe import Context
from tests.support.skeletons import skeletons

FRAMES = np.arange(100)
PATH = 100 + 3 * FRAMES + 200j
# The height in pixels and the angle in degrees.
MOTIONS = {
    "walks": (80.0, 0),
    "lies": (80.0, 90),
    "falls": (80.0, np.interp(FRAMES, [40, 55], [0, -90])),
    "recedes": (np.linspace(200, 50, 100), 0),
}
HIDDEN = {
    "face": np.s_[10:, :5],
    "legs": np.s_[10:, 13:],
    "legs at first": np.s_[:90, 13:],
    "an arm for a while": np.s_[10:90, [7, 9]],
    "ankles always": np.s_[:, 15:],
}


def resolved(**options):
    return StgnfRecipe.resolve({"name": "stgnf", **options}, Context("folder", (), {}))


def track(joints, frames=FRAMES):
    return split_into_tracks(make_people(frames, np.zeros(len(frames)), joints))[0]


def without(joints, hidden):
    joints = joints.copy()
    joints[hidden] = 0
    return joints


@pytest.mark.parametrize("hidden", HIDDEN)
@pytest.mark.parametrize("motion", MOTIONS)
def test_filled_joints_are_where_the_body_is(motion, hidden):
    truth, heights = skeletons(PATH, *MOTIONS[motion]), np.broadcast_to(MOTIONS[motion][0], 100)
    for recipe in (resolved(), resolved(windows="published", fill=True)):
        windows = window_rule(recipe).cut(track(without(truth, HIDDEN[hidden])), 24, 1)
        frames = windows.starts[:, None] + np.arange(24)
        errors = np.linalg.norm(windows.joints.transpose(0, 2, 3, 1) - to_openpose18(truth)[frames, :, :2], axis=-1)
        assert (errors / heights[frames, None]).max() < (0.16 if hidden == "ankles always" else 0.08)


def test_any_pattern_of_missing_joints_stays_near_the_body_and_keeps_the_detected_ones():
    random, truth = np.random.default_rng(0), skeletons(PATH)
    for _ in range(100):
        hidden = (random.random(17) < random.random()) | (random.random((100, 17)) < random.random())
        filled = fill_missing_joints(track(without(truth, hidden)), follow_body=True)
        errors = np.linalg.norm(filled.joints[..., :2] - truth[filled.frames, :, :2], axis=-1)
        assert not errors[~hidden[filled.frames]].any() and (errors < 2 * 80).all()


def test_a_recipe_without_the_field_keeps_the_released_rule_and_key():
    stored, truth = StgnfRecipe(), skeletons(PATH)
    assert resolved(follow_body=False).digest == stored.digest != resolved().digest
    assert not {"follow_body", "max_missing"} & resolved(windows="published").content()["parameters"].keys()
    nose = window_rule(stored).cut(track(without(truth, HIDDEN["face"])), 24, 1).joints[-1, :, -1, 0]
    np.testing.assert_allclose(nose, truth[9, 0, :2])


@pytest.mark.parametrize("hidden", ["face", "legs"])
def test_the_pose_attribute_of_objects_follows_a_fall_too(hidden):
    def last_pose(joints, **options):
        entries = {"poses": "import", "tracks": "import", "objects": {"look": "off", **options}}
        recipe = resolve(read_config({"features": entries, "models": []}), "plaza").feature("objects")
        return recipe.load(Machine())._normalised_poses(make_people(FRAMES, np.zeros(100), joints), [])[-1]

    truth = skeletons(PATH, *MOTIONS["falls"])
    partial = without(truth, HIDDEN[hidden])
    np.testing.assert_allclose(last_pose(partial), last_pose(truth), atol=0.03)
    assert np.abs(last_pose(partial, follow_body=False) - last_pose(truth)).max() > 0.4


@pytest.mark.parametrize("config", ["chain", "chain-small", "wide-view"])
def test_a_short_gap_keeps_its_windows_in_the_shipped_configs(config):
    (entry,) = (each for each in read_config_keys(find_config_file(config))["models"] if "stgnf" in str(each))
    frames = np.r_[0:20, 23:43]
    person = track(skeletons(PATH[frames]), frames)
    assert not window_rule(resolved()).cut(person, 24, 1)
    windows = window_rule(resolved(**entry)).cut(person, 24, 1)
    assert len(windows) == 20
    np.testing.assert_allclose(windows.joints[0, 0, :, 0], PATH[:24].real)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"windows": "published", "max_missing": 8}, "requires 'windows: sound'"),
        ({"seg_len": 8, "max_missing": 7}, "at most 6"),
        ({"windows": "published", "follow_body": True}, "set 'fill: true'"),
    ],
)
def test_options_without_an_effect_are_rejected(options, message):
    with pytest.raises(ConfigError, match=message):
        resolved(**options)
