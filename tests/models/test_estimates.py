"""What the published models tell the plan: their cost, and a schedule that lowers it.

The seconds per unit are calibrations. These tests check the units that they are multiplied by.
"""

import numpy as np
import pytest

from features.models.arnet.recipe import ArNetRecipe
from features.models.base import Workload
from features.models.gru.recipe import GruRecipe
from features.models.lad.recipe import LadRecipe
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.rtfm.recipe import RtfmRecipe
from features.models.stgnf.recipe import StgnfRecipe

CLIPS = np.array([70, 10, 50, 20, 90, 40, 30])  # 310 in all. The longest of four videos is expected to have 70
WORKLOAD = Workload(frames=16 * CLIPS, abnormal=3, clips=CLIPS, channels=100, objects_per_frame=2.5)
FRAMES = 4960
OBJECTS = 12_400


@pytest.mark.parametrize(
    ("recipe", "training", "scoring"),
    [
        (ArNetRecipe(epochs=3, sample_size=2), 3 * 7 * (0.00214 + 4 * 70 * 1.45e-6), 310 * 1.45e-6 / 2),
        (
            ArNetRecipe(epochs=3, max_seqlen=25, network="mean", snapshots=5),
            3 * 7 * (0.00326 + 6 * 25 * 5.05e-6),
            5 * 310 * 5.05e-6 / 2,
        ),
        (LadRecipe(max_epoch=3, max_seqlen=9, sample_size=2), 3 * 7 * 9 * (0.012 + 4 * 0.0015), 9 * 0.186 + 0.07),
        (LadRecipe(max_steps=11, snapshots=4), 11 * 5 * (0.012 + 6 * 0.0015), 4 * (5 * 0.186 + 0.07)),
        (GruRecipe(steps=11, batch=3, frames=5, hidden=16), 11 * 3 * 5 * 0.0014, FRAMES * 0.0007),
        (GruRecipe(steps=11, batch=3, frames=5, hidden=192), 11 * 3 * 5 * 0.0042, FRAMES * 0.0021),
        (LbrsprRecipe(epochs=7), OBJECTS * (7 * 0.02 + 0.006), OBJECTS * 0.006),
        (LbrsprRecipe(epochs=7, use_flow=False), OBJECTS * (7 * 0.01 + 0.003), OBJECTS * 0.003),
        (
            StgnfRecipe(epochs=7, num_transform=3, seg_stride=4, seg_len=20, K=5),
            OBJECTS * (7 * 3 / 4 * 6.3e-5 + 2.1e-5),
            OBJECTS * 2.1e-5,
        ),
    ],
)
def test_seconds_follow_the_schedule_and_the_workload(recipe, training, scoring):
    assert recipe.estimated_training_seconds(WORKLOAD) == pytest.approx(training)
    assert recipe.estimated_scoring_seconds(WORKLOAD) == pytest.approx(scoring)


@pytest.mark.parametrize(("supported", "seconds"), [(True, 0.01), (False, 0.02)])
def test_bfloat16_lowers_the_estimate_only_on_a_cpu_that_supports_it(monkeypatch, supported, seconds):
    monkeypatch.setattr("features.models.lbrspr.recipe.cpu_has_bfloat16", lambda: supported)
    recipe = LbrsprRecipe(epochs=7, precision="bfloat16")
    assert recipe.estimated_training_seconds(WORKLOAD) == pytest.approx(OBJECTS * 7.3 * seconds)
    assert recipe.estimated_scoring_seconds(WORKLOAD) == pytest.approx(OBJECTS * 0.3 * seconds)


@pytest.mark.parametrize("use_flow", [False, True])
def test_lbrspr_needs_the_memory_of_its_cubes(use_flow):
    cube = np.empty((32, 32, 15), np.uint8).nbytes + use_flow * np.empty((32, 32, 10), np.int16).nbytes
    assert LbrsprRecipe(use_flow=use_flow).estimated_training_memory(WORKLOAD) == OBJECTS * cube


def test_rtfm_needs_the_memory_of_all_segments_and_of_the_longest_ones_clips():
    workload = Workload(frames=16 * CLIPS, abnormal=3, clips=CLIPS, crops=5, channels=100)
    expected = np.empty((7 * 4 + 23, 5, 100), np.float32).nbytes
    assert RtfmRecipe(segments=4).estimated_training_memory(workload) == expected


@pytest.mark.parametrize(
    ("recipe", "advice"),
    [
        (ArNetRecipe(epochs=23), "epochs: 5"),
        (ArNetRecipe(epochs=2), "epochs: 1"),
        (ArNetRecipe(epochs=1), ""),
        (StgnfRecipe(epochs=23), "epochs: 5"),
        (StgnfRecipe(epochs=2), "epochs: 1"),
        (StgnfRecipe(epochs=1), ""),
        (LbrsprRecipe(epochs=23, warmup=10), "epochs: 5, warmup: 2"),
        (LbrsprRecipe(epochs=2, warmup=1), "epochs: 1, warmup: 0"),
        (LbrsprRecipe(epochs=1), ""),
        (LadRecipe(max_epoch=23, max_steps=3), "max_epoch: 5, max_steps: 1"),
        (LadRecipe(max_epoch=3, max_steps=90), "max_epoch: 1, max_steps: 22"),
        (GruRecipe(steps=90), "steps: 22"),
    ],
)
def test_a_quarter_of_the_schedule(recipe, advice):
    assert recipe.shorter_schedule(0.25) == advice


@pytest.mark.parametrize(
    ("options", "settings"),
    [
        ({"seg_len": 4}, []),
        ({"seg_len": 8, "max_missing": 5}, ["a lower seg_len", "a higher max_missing"]),
        ({"windows": "published"}, ["a lower seg_len", "windows: sound"]),
    ],
)
def test_stgnf_advises_only_settings_that_can_give_more_windows(options, settings):
    assert StgnfRecipe(**options).window_advice.split(", or ")[1:] == settings
