"""Conformance tests for every registered tracker (`backend`), and for those from `trackers` (`online`)."""

import subprocess
import sys
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from features.errors import ConfigError
from features.extract.frames.recipe import FramesRecipe
from features.extract.tracks.backend import Detections
from features.extract.tracks.botsort import BotSortRecipe
from features.extract.tracks.online import bgr_frames, canonical_order, renumber_ids
from features.recipe import Context
from tests.extract.conformance import ArrayVideo, texture
from tests.extract.tracks.scenes import (
    BACKENDS,
    CONTEXT,
    LIBRARY,
    TWO_WAY,
    Pictured,
    UndecodableVideo,
    ids_of,
    table,
    tracker,
    walk,
)


@pytest.fixture(params=[*BACKENDS, *TWO_WAY])
def backend(request):
    return tracker((BACKENDS | TWO_WAY)[request.param])


@pytest.fixture(params=[*LIBRARY, *TWO_WAY])
def online(request):
    return tracker((BACKENDS | TWO_WAY)[request.param])


def boxes():
    """Return a strategy for scored boxes on a coarse grid, so that they often overlap and repeat."""
    position, side = st.integers(0, 12).map(lambda n: 10.0 * n), st.sampled_from([12.0, 25.0, 40.0])
    score = st.sampled_from([0.05, 0.3, 0.65, 0.9])
    return st.builds(lambda x, y, w, h, s: (x, y, x + w, y + h, s), position, position, side, side, score)


def crowds(unique=False):
    """Return a strategy for the boxes of a few frames; `unique` excludes duplicates within a frame."""
    by = (lambda box: box[:4]) if unique else None
    frame = st.lists(boxes(), max_size=5, unique_by=by) if unique else st.lists(boxes(), max_size=5)
    return st.lists(frame, min_size=1, max_size=12)


some = settings(max_examples=40, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])


@pytest.mark.integration
@some
@given(crowd=crowds())
def test_ids_are_unique_within_a_frame(backend, crowd):
    rows = table(crowd)
    ids = ids_of(backend, UndecodableVideo(len(crowd)), rows)
    for start, stop in pairwise(rows.offsets.tolist()):
        frame_ids = ids[start:stop]
        assert len(set(frame_ids[frame_ids >= 0])) == (frame_ids >= 0).sum()


@pytest.mark.integration
@some
@given(crowd=crowds(unique=True), seed=st.integers(0, 99))
def test_ids_do_not_depend_on_row_order(backend, crowd, seed):
    rng = np.random.default_rng(seed)
    orders = [rng.permutation(len(frame)) for frame in crowd]
    shuffled = [[frame[index] for index in order] for frame, order in zip(crowd, orders, strict=True)]
    plain = ids_of(backend, UndecodableVideo(len(crowd)), table(crowd))
    other = ids_of(backend, UndecodableVideo(len(crowd)), table(shuffled))
    parts = np.split(plain, table(crowd).offsets[1:-1])
    expected = [part[order] for part, order in zip(parts, orders, strict=True)]
    assert other.tolist() == np.concatenate(expected).tolist()


@pytest.mark.integration
@some
@given(crowd=crowds())
def test_ids_count_from_0_in_the_order_of_first_appearance(backend, crowd):
    rows = table(crowd)
    ids = ids_of(backend, UndecodableVideo(len(crowd)), rows)
    _, first = np.unique(ids[ids >= 0], return_index=True)
    assert sorted(set(ids[ids >= 0])) == list(range(len(first)))
    assert (np.diff(rows.frames[ids >= 0][first]) >= 0).all()


@pytest.mark.integration
@some
@given(crowd=crowds(), other=crowds())
def test_no_state_is_kept_between_videos(backend, crowd, other):
    rows = table(crowd)
    before = ids_of(backend, UndecodableVideo(len(crowd)), rows)
    ids_of(backend, UndecodableVideo(len(other)), table(other))
    assert ids_of(backend, UndecodableVideo(len(crowd)), rows).tolist() == before.tolist()


@pytest.mark.parametrize("kept", [1, 3])
def test_a_track_ends_at_a_recording_gap(online, kept):
    video = UndecodableVideo(30, kept=kept)
    seconds = np.array(video.index.seconds) + 45 * (np.arange(30 * kept) // (10 * kept))
    video.index, video.numbers = replace(video.index, seconds=tuple(seconds)), np.arange(30) * kept
    assert ids_of(online, video, table([[walk(0)]] * 30)).tolist() == [0] * 10 + [1] * 10 + [2] * 10


@pytest.mark.parametrize("speed", [0.0, 2.0, -3.0])
def test_single_person_keeps_one_id(backend, speed):
    rows = table([[walk(frame, x=150, speed=speed)] for frame in range(40)])
    assert ids_of(backend, UndecodableVideo(40), rows).tolist() == [0] * 40


def test_id_survives_a_few_missed_frames(online):
    rows = table([[walk(frame)] if frame not in range(20, 26) else [] for frame in range(40)])
    assert ids_of(online, UndecodableVideo(40), rows).tolist() == [0] * 34


@pytest.mark.parametrize(("fps", "people"), [(30.0, 1), (8.0, 2)])
def test_lost_track_buffer_is_one_second_at_any_frame_rate(online, fps, people):
    """The recipe's 30 frames refer to 30 fps, so they become 8 frames at 8 fps."""
    rows = table([[walk(0)] if frame not in range(20, 32) else [] for frame in range(40)])
    assert len(set(ids_of(online, UndecodableVideo(40, fps), rows))) == people


def test_lost_track_buffer_uses_the_sampled_frame_rate(online):
    """Every fourth frame at 32 fps gives 8 fps."""
    rows = table([[walk(0)] if frame not in range(20, 32) else [] for frame in range(40)])
    assert len(set(ids_of(online, UndecodableVideo(40, 32.0, kept=4), rows))) == 2


def test_crossing_persons_keep_their_ids(online):
    rows = table([[walk(frame, y=60), walk(frame, x=180, y=75, speed=-2)] for frame in range(80)])
    ids = ids_of(online, UndecodableVideo(80), rows).reshape(80, 2)
    assert (ids == [0, 1]).all()


def test_untracked_rows_get_no_id(online):
    """One box appears in a single frame, and another scores too low to start a track."""
    flare = [200, 20, 240, 90]
    rows = table([[walk(frame), [10, 150, 40, 220, 0.3], *([flare] if frame == 20 else [])] for frame in range(40)])
    ids = ids_of(online, UndecodableVideo(40), rows)
    person = rows.boxes[:, 1] == 60
    assert (ids[person] == 0).all() and (ids[~person] == -1).all()


def test_row_without_a_score_counts_as_confident(backend):
    rows = table([[[*walk(frame), np.nan]] for frame in range(10)])
    assert ids_of(backend, UndecodableVideo(10), rows).tolist() == [0] * 10


@pytest.mark.parametrize("box", [
    (np.nan, np.nan, np.nan, np.nan), (10, 10, np.nan, 30), (10, 10, 10, 30), (30, 30, 10, 10), (0, 0, np.inf, 9),
    (1e300, 1e300, 1.1e300, 1.1e300), (-1e200, 0, 9, 9), (0, 0, 1e-200, 1e-200),
], ids=["nothing", "half", "flat", "inside out", "endless", "absurd", "wide", "tiny"])  # fmt: skip
def test_invalid_box_gets_no_id_and_does_not_affect_others(online, box):
    rows = table([[walk(frame), box] for frame in range(10)])
    tracked = online.track(UndecodableVideo(10), rows, lambda frames: None)
    assert tracked.ids.reshape(10, 2).tolist() == [[0, -1]] * 10
    assert tracked.notes["rows_without_box"] == 10


def test_nan_box_gets_no_id(backend):
    rows = table([[walk(frame), [np.nan] * 4] for frame in range(10)])
    assert ids_of(backend, UndecodableVideo(10), rows).reshape(10, 2).tolist() == [[0, -1]] * 10


@pytest.mark.parametrize("frames", [0, 1, 30])
def test_a_video_without_rows(backend, frames):
    assert ids_of(backend, UndecodableVideo(frames), table([[]] * frames)).tolist() == []


@pytest.mark.parametrize(("name", "ids"), [("bytetrack", [-1]), ("ocsort", [-1]), ("botsort", [0])])
def test_a_single_frame_makes_a_track_only_in_botsort(name, ids):
    assert ids_of(tracker(BACKENDS[name]), UndecodableVideo(1), table([[walk(0)]])).tolist() == ids


def test_identical_boxes_get_different_ids(backend):
    rows = table([[walk(frame), walk(frame)] for frame in range(10)])
    ids = ids_of(backend, UndecodableVideo(10), rows).reshape(10, 2)
    assert (ids[:, 0] != ids[:, 1]).all()


@pytest.mark.parametrize("name", LIBRARY)
def test_ids_agree_with_the_library(name):
    """Our IDs match the library's one to one, and also cover rows that it leaves unassigned."""
    import supervision

    rng = np.random.default_rng(4)
    rows = table([
        [walk(frame + rng.normal(0, 0.3), y=40 * n, speed=n - 2, x=60 * n) for n in range(5) if rng.random() < 0.8]
        for frame in range(60)
    ])  # fmt: skip
    backend = tracker(BACKENDS[name])
    library, order = backend.tracker(25.0), canonical_order(rows)
    library_ids = np.full(len(order), -1)
    for start, stop in pairwise(rows.offsets.tolist()):
        indices = order[start:stop]
        detections = supervision.Detections(rows.boxes[indices], confidence=rows.scores[indices], data={"row": indices})
        # Row numbers travel with the detections, so that the library's output can be mapped back.
        tracked = library.update(detections)
        if len(tracked):
            library_ids[tracked.data["row"]] = tracked.tracker_id
    ours = ids_of(backend, UndecodableVideo(60), rows)
    assigned = library_ids >= 0
    pairs = set(zip(library_ids[assigned].tolist(), ours[assigned].tolist(), strict=True))
    assert len(pairs) == len({one for one, _ in pairs}) == len({other for _, other in pairs})
    assert (ours[assigned] >= 0).all() and (ours >= 0).sum() > assigned.sum()


def test_ids_are_renumbered_by_first_appearance():
    ids, order = np.array([7, 3, -1, 7, 5]), np.array([1, 0, 2, 4, 3])
    assert renumber_ids(ids, order).tolist() == [1, 0, -1, 1, 2]


def test_canonical_order_is_left_to_right_then_by_descending_score():
    rows = Detections(
        np.array([[5, 0, 9, 9], [1, 0, 9, 9], [1, 0, 9, 9], [0, 0, 9, 9]]), np.arange(4.0), np.array([0, 3, 4])
    )
    assert canonical_order(rows).tolist() == [2, 1, 0, 3]


class TestBotSortWithAMovingCamera:
    """The camera jumps back and forth over a static background with one standing person."""

    jumps = np.cumsum([0, *([14, -9, 17, -22, 11, 19, -15, 8, -20, 16, -12] * 3)])

    @pytest.fixture(scope="class")
    def video(self):
        ground = texture(160, 400)
        return Pictured(np.stack([ground[:, 100 + jump : 300 + jump] for jump in self.jumps]))

    @pytest.fixture(scope="class")
    def rows(self):
        return table([[walk(0, x=90 - jump)] for jump in self.jumps])

    @pytest.mark.integration
    @pytest.mark.parametrize("camera", ["flow", "orb"])
    def test_camera_motion_compensation_keeps_one_id(self, video, rows, camera):
        ids = ids_of(tracker({"backend": "botsort", "camera": camera}), video, rows)
        assert set(ids) == {0}

    def test_track_is_often_lost_without_compensation(self, video, rows):
        ids = ids_of(tracker({"backend": "botsort", "camera": "still"}), video, rows)
        assert (ids != 0).mean() > 1 / 3

    def test_textureless_frames_count_as_a_static_camera(self):
        flat = Pictured(np.full((12, 60, 80, 3), 90, np.uint8))
        rows = table([[walk(frame)] for frame in range(12)])
        for camera in ("flow", "orb"):
            assert set(ids_of(tracker({"backend": "botsort", "camera": camera}), flat, rows)) == {0}


@pytest.mark.parametrize(("choice", "problem"), [
    ({"backend": "bytetrack", "lost_track_bufer": 3}, r"no parameter 'lost_track_bufer' \(did you mean 'lost_track_bu"),
    ({"backend": "ocsort", "delta_t": 0}, r"tracks backend 'ocsort': delta_t: .*greater than or equal to 1; found 0"),
    ({"backend": "botsort", "camera": "moving"}, r"camera: .*'flow', 'orb' or 'still'; found 'moving'"),
    ({"backend": "botsort", "camera": "still", "downscale": 2}, r"'downscale' applies only to a moving camera"),
    ({"backend": "botsort", "frames": {}}, r"reads the config's frames; remove its 'frames' parameter"),
    ({"backend": "botsort", "two_way": True}, r"'two_way' cannot read frames backwards; .* or set camera: still$"),
    ({"backend": "botsort", "two_way": True, "camera": "orb"}, r"'two_way' cannot read frames backwards"),
])  # fmt: skip
def test_invalid_parameters_are_rejected(choice, problem):
    with pytest.raises(ConfigError, match=problem):
        tracker(choice)


def test_trackers_get_frames_in_the_channel_order_of_opencv():
    orange = np.full((2, 4, 6, 3), (255, 128, 0), np.uint8)
    assert [frame[0, 0].tolist() for frame in bgr_frames(ArrayVideo(orange))] == [[0, 128, 255]] * 2


def test_recipe_includes_frames_only_for_a_moving_camera():
    moving, still = (BotSortRecipe.configured(entry, CONTEXT) for entry in ({}, {"camera": "still"}))
    jpeg = Context("plaza", (), {"frames": FramesRecipe(codec="jpeg", quality=9)})
    assert (moving.frames, still.frames) == (CONTEXT.recipes["frames"], None)
    assert (moving.reads, still.reads) == ((), ())
    assert BotSortRecipe.configured({}, jpeg).reads == ("frames",)
    assert BotSortRecipe.configured({"camera": "still"}, jpeg).reads == ()


@pytest.mark.integration
def test_planning_imports_no_tracker_and_loading_is_silent_and_offline(project):
    """There is no output, warning or network connection, and torch is not imported."""
    code = """
import socket, sys
def refuse(*address): raise AssertionError(address)
socket.socket.connect = socket.getaddrinfo = refuse
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.extract.feature import Machine
from features.extract.tracks.recipe import TracksRecipe
context = Context("plaza", (), {"frames": FramesRecipe(), "poses": FramesRecipe()})
recipes = [TracksRecipe.resolve(name, context) for name in ("bytetrack", "ocsort", "botsort")]
assert not {"trackers", "supervision", "scipy", "torch"} & set(sys.modules)
for recipe in recipes: recipe.load(Machine()).tracker.tracker(25.0)
assert "trackers" in sys.modules and "torch" not in sys.modules
"""
    result = subprocess.run([sys.executable, "-W", "error", "-c", code], capture_output=True, text=True, cwd=project)
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
