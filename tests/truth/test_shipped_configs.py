"""Each shipped config measures a walker's true speed, and its detector finds and tracks that walker.

RAFT-small replaces any RAFT, and SimplePose any pose network, at the config's own settings. FlowNet2 and the detectors
whose weights are not in the external data are left out. `pytest -rP` prints the measurements.
"""

from functools import cache
from pathlib import Path

import numpy as np
import pytest

import features
from features.config.defaults import default_features
from features.config.schema import read_config_keys
from features.extract.tracks.recipe import read_detections
from features.plaza import Plaza
from features.plaza.render import add_sensor_noise
from features.plaza.writer import write_video
from features.utils.iou import box_iou
from tests.extract.hub_weights import pretrained_folder
from tests.support.paths import SHARED
from tests.support.shipped import demo_config, shipped_configs

pytestmark = pytest.mark.integration

WIDTH, HEIGHT, FPS = 768, 432, 25
FIRST, FRAMES = 50, 13  # the part of the clip that is encoded
RUNNER, WALKER = 1, 2  # the track IDs of two people whom nothing hides
TRUTH = Plaza(None, Path("unused"), clips=2, frames=100, size=(WIDTH, HEIGHT)).truth("test/2")

CONFIGS = {file.stem: read_config_keys(file).get("features") or {} for file in shipped_configs()}
CONFIGS["demo"] = read_config_keys(demo_config())["features"]
CONFIGS["default"] = default_features([SHARED / "weights"])  # what `features run VIDEOS` chooses
FLOWNET2 = "lbrspr"
DETR = "facebook/detr-resnet-50"
SIMPLEPOSE = {"weights": "onnx/ultralight_simplepose_256x192.onnx"}


def speed_cases():
    for config, chosen in CONFIGS.items():
        for kind in (kind for kind in ("flow", "motion") if chosen.get(kind) not in (None, FLOWNET2)):
            marks = [pytest.mark.shared] if "raft" in str(chosen[kind]) else []
            marks += [pytest.mark.slow] if chosen[kind] == "raft" or "tvl1" in str(chosen[kind]) else []
            yield pytest.param(config, kind, marks=marks)


@cache
def people(frame):
    return {person.track: person for person in TRUTH.people(FIRST + frame)}


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    path = tmp_path_factory.mktemp("walker") / "walker.mp4"
    frames = (add_sensor_noise(TRUTH.image(each), TRUTH.clip, each) for each in range(FIRST, FIRST + FRAMES))
    write_video(path, frames, TRUTH.clip.window(0))
    return path


def compute(video, frames, weights=SHARED / "weights", **chosen):
    """Compute features on sampled frames. Returns them, the source frame of each row, and source pixels per pixel."""
    frames = {"codec": "lossless", **(frames or {})}
    artifacts = features.compute(video, store=video.parent / "store", weights=weights, frames=frames, **chosen)
    stored = artifacts["frames"]
    return artifacts, stored["frame_numbers"][:].tolist(), WIDTH / stored["frames"].shape[2]


def at_torso(flow, person):
    """Return the horizontal flow (2, height, width) at the centre of a person's torso."""
    torso = person.keypoints[[5, 6, 11, 12], :2].mean(axis=0)
    column, row = (torso * flow.shape[2] / WIDTH).astype(int)
    return flow[0, row, column]


def in_fastest_cell(motion, person):
    """Return the largest rightward motion (2, rows, columns) in a person's box. Most cells include some background."""
    x1, y1, x2, y2 = person.box * np.tile(motion.shape[:0:-1], 2) / (WIDTH, HEIGHT, WIDTH, HEIGHT)
    return motion[0, int(y1) : int(np.ceil(y2)), int(x1) : int(np.ceil(x2))].max()


def speed_ratio(video, frames, kind, choice, track):
    """Return a person's measured speed as a multiple of the true one."""
    artifacts, numbers, scale = compute(video, frames, **{kind: choice})
    fields = artifacts[kind][kind][:]
    person = [people(frame)[track] for frame in numbers]
    if kind == "flow":  # pixels to the next frame
        steps = scale * np.array([*map(at_torso, fields, person, strict=False)])
    else:  # frame heights per second since the previous frame
        steps = HEIGHT * np.array([*map(in_fastest_cell, fields[1:], person, strict=False)]) * np.diff(numbers) / FPS

    start, end = (each.keypoints[11:13, 0].mean() for each in (person[0], person[-1]))
    ratio = float(np.sum(steps) / (end - start))
    print(f"{ratio:.2f} of the true speed")
    return ratio


@pytest.mark.parametrize(("config", "kind"), list(speed_cases()))
def test_a_walker_has_about_the_true_speed(video, request, config, kind):
    choice = CONFIGS[config][kind]
    if "raft" in str(choice):
        request.getfixturevalue("shared")
        choice = {**({} if isinstance(choice, str) else choice), "preset": "raft-small"}
    assert 0.7 <= speed_ratio(video, CONFIGS[config].get("frames"), kind, choice, WALKER) <= 1.5


def test_the_default_detector_needs_every_frame_for_a_small_runner(video):
    """The manual states this limit, and the setting that helps."""
    frames, motion = CONFIGS["default"]["frames"], CONFIGS["default"]["motion"]
    assert speed_ratio(video, frames, "motion", motion, RUNNER) < 0.7
    assert 0.7 <= speed_ratio(video, frames | {"fps": 25}, "motion", motion, RUNNER) <= 1.5


def detector_cases():
    for config, chosen in CONFIGS.items():
        if "nano" in str(chosen.get("boxes")):
            yield pytest.param(config, marks=pytest.mark.shared)
        elif DETR in str(chosen.get("boxes")):
            yield pytest.param(config, marks=pytest.mark.slow)


@pytest.mark.parametrize("config", list(detector_cases()))
def test_a_walker_is_found_and_tracked(video, shared, config):
    """A config without tracks gets the default detector's tracker."""
    of_config = CONFIGS[config]
    chosen = {kind: of_config[kind] for kind in ("flow", "boxes", "poses", "tracks") if kind in of_config}
    chosen.setdefault("tracks", CONFIGS["default"]["tracks"] | {"of": "boxes"})
    if "flow" not in str([chosen["boxes"], chosen["tracks"]]):
        chosen.pop("flow", None)
    if "poses" in chosen:
        options = {} if isinstance(chosen["poses"], str) else chosen["poses"]
        chosen["poses"] = {name: value for name, value in options.items() if name != "preset"} | SIMPLEPOSE
        chosen["poses"]["backend"] = "onnx"
    weights = pretrained_folder(DETR) if DETR in str(chosen["boxes"]) else shared / "weights"

    artifacts, numbers, scale = compute(video, of_config.get("frames"), weights, **chosen)
    detections = read_detections(artifacts.get("poses", artifacts["boxes"]))
    ids = []
    for row, frame in enumerate(numbers):
        rows = np.flatnonzero(detections.frames == row)
        iou = box_iou(people(frame)[WALKER].box[None], scale * detections.boxes[rows])[0]
        if iou.max(initial=0) >= 0.5:
            ids.append(int(artifacts["tracks"]["ids"][rows[iou.argmax()]]))

    print(f"found in {len(ids)} of {len(numbers)} frames, with the IDs {ids}")
    tracked = [each for each in ids if each >= 0]
    assert len(tracked) > len(numbers) / 2 and len(set(tracked)) == 1
