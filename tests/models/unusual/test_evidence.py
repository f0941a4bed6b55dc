"""A cue is calibrated by what its footage shows, not by how long that is."""

from dataclasses import replace

import numpy as np
import pytest

from features.models.unusual.blocks import Block
from features.models.unusual.camera_model import CameraModel
from features.models.unusual.cue import CueContext
from features.models.unusual.cues.speed_cue import SpeedCue
from features.models.unusual.evidence import ranking_weight
from features.models.unusual.measurements.traffic import find_traffic
from features.models.unusual.recipe import CUES, cue_class
from features.models.unusual.return_period import ReturnPeriodModel
from features.models.unusual.score_scale import can_alarm, score_scales
from features.models.unusual.scorer import Detector
from features.models.unusual.statistics import describe_sensitivity
from features.models.unusual.views.camera_signature import CameraSignature

FPS, GRID, SECONDS = 10, (32, 48), 12
TIMES = np.arange(SECONDS * FPS) / FPS


def still():
    return np.zeros((len(TIMES), 2, *GRID), np.float32)


def walker(speed=0.1):
    motion = still()
    for field, time in zip(motion, TIMES, strict=True):
        field[0, 22:28, round(time * speed * GRID[0]) % 44 :][:, :3] = speed
    return motion


def foliage(period=2.0, swing=0.04):
    """Branches that swing by this much to either side, each with its own phase."""
    motion, phases = still(), np.kron(np.random.default_rng(0).uniform(0, 7, (4, 5)), np.ones((4, 4)))
    motion[:, 0, :16, :20] = swing * 2 * np.pi / period * np.sin(2 * np.pi * TIMES[:, None, None] / period + phases)
    return motion


def noise():
    random = np.random.default_rng(0)
    return (random.normal(0, 0.3, still().shape) * (random.random((len(TIMES), 1, *GRID)) < 0.02)).astype(np.float32)


def blocks(motion):
    return [Block(0, TIMES, FPS, (320, 480), motion=motion, gated=True)]


@pytest.mark.parametrize("motion", [still(), noise(), foliage(), foliage(0.7, 0.02), foliage(8, 0.03)])
def test_what_gets_nowhere_is_not_traffic(motion):
    traffic = find_traffic(blocks(motion))
    assert traffic.seconds == 0 and not traffic.peaks.any()


@pytest.mark.parametrize("speed", [0.04, 0.1, 0.6])
def test_a_walker_is_traffic(speed):
    assert find_traffic(blocks(walker(speed) + foliage())).seconds > 0.9 * SECONDS


def test_foliage_does_not_set_the_usual_speed():
    alone, windy = (SpeedCue.learn(blocks(each), True) for each in (walker(), walker() + foliage(8, 0.03)))
    assert SpeedCue(windy, CueContext(SECONDS)).usual == pytest.approx(SpeedCue(alone, CueContext(SECONDS)).usual)


def test_movement_without_evidence_does_not_lower_the_tail():
    empty, windy = (ReturnPeriodModel.of([np.full(600, level)], SpeedCue.prior, evidence=0) for level in (0, 0.3))
    assert windy == empty and windy.high == SpeedCue.prior.high and windy.excess >= SpeedCue.prior.excess


def camera(traffic, poses=0, seconds=3600.0):
    statistics = {name: {"heights": np.ones(poses), "moving": np.array([traffic])} for name in CUES}
    return CameraModel(CameraSignature("", None, (320, 480)), statistics, seconds, [], traffic=traffic)


def alarming(model):
    return {name for name in CUES if can_alarm(model, name)}


def test_each_cue_waits_for_its_own_evidence():
    assert not alarming(camera(0))
    assert alarming(camera(10, poses=60)) == {"speed", "persons"}
    assert alarming(camera(60)) == {"speed", "stationary", "surge", "appearance"}
    assert alarming(camera(200, poses=600)) == set(CUES) - {"glimpse"}
    assert all(cue_class(name).min_evidence for name in set(CUES) - {"glimpse"})


def test_a_waiting_cue_says_what_it_needs():
    sentences = describe_sensitivity(Detector([camera(1.0, seconds=60)], 8.2))
    assert any("'too fast' need normal footage with people or vehicles passing for 3 s" in each for each in sentences)
    assert len(sentences) == len(CUES) - 1 and not any("times the usual" in each for each in sentences)


def test_an_earlier_model_alarms_as_before_unless_nothing_moved():
    busy, empty = (replace(camera(moving), traffic=None, version=3) for moving in (5, 0))
    assert alarming(busy) == set(CUES) - {"glimpse"} and not alarming(empty)


def test_movement_without_a_usual_speed_ranks_below_the_usual_speed_of_a_busy_camera():
    empty, busy = (score_scales(camera(traffic, seconds=0), None)["speed"] for traffic in (0, 30))
    assert 0 < empty(np.array(2.0)) < empty(np.array(100.0)) < busy(np.array(1.0))


def test_only_cameras_without_normal_footage_are_ranked_by_their_traffic():
    weights = [ranking_weight(camera(traffic, seconds=0)) for traffic in (0, 10, 60, 3600)]
    assert 0 < weights[0] < weights[1] < weights[2] < 0.99 < weights[3] < 1
    assert ranking_weight(camera(0)) == ranking_weight(replace(camera(0, seconds=0), traffic=None)) == 1
