"""The option `two_way`. The conformance tests in test_trackers.py cover it too."""

from dataclasses import replace

import numpy as np
import pytest
from scipy.optimize import linear_sum_assignment

from features.extract.tracks.backend import Detections
from features.extract.tracks.bytetrack import ByteTrackRecipe
from features.extract.tracks.online import OnlineTrackerRecipe
from features.extract.tracks.two_way import choose_links, extend_tracks, merge_passes
from tests.extract.tracks.scenes import BACKENDS, TWO_WAY, UndecodableVideo, ids_of, table, tracker, walk

FPS = 25


@pytest.fixture(params=TWO_WAY)
def two_way(request):
    return tracker(TWO_WAY[request.param])


def video_with_gaps(frames, starts):
    """Return a video in which a recording gap precedes each of the frames `starts`."""
    video = UndecodableVideo(frames)
    seconds = np.array(video.index.seconds) + 45 * np.searchsorted(starts, np.arange(frames), side="right")
    video.index = replace(video.index, seconds=tuple(seconds))
    video.numbers = np.arange(frames)
    return video


def noisy_crowd(seed, frames=45):
    """Return each frame's boxes of six people who cross. Some are missed, weak or flat, and some frames are empty."""
    rng = np.random.default_rng(seed)
    people = rng.uniform([60, 40, -3], [140, 80, 3], (6, 3))
    crowd = []
    for frame in range(frames):
        boxes = np.array([walk(frame, *person) for person in people]) + rng.normal(0, 1.5, (6, 4))
        boxes[:, 2] = np.where(rng.random(6) < 0.05, boxes[:, 0], boxes[:, 2])
        scored = np.column_stack([boxes, rng.choice([0.3, 0.65, 0.9], 6, p=[0.2, 0.1, 0.7])])
        crowd.append(scored[rng.random(6) < rng.choice([0, 0.85], p=[0.05, 0.95])])
    return crowd


@pytest.mark.integration
@pytest.mark.parametrize("seed", range(6))
def test_ids_are_sound_in_a_noisy_crowd_with_recording_gaps(two_way, seed):
    starts = [1 + 3 * seed, 30]
    video = video_with_gaps(45, starts)
    rows = table(noisy_crowd(seed))
    ids = ids_of(two_way, video, rows)
    tracked = ids >= 0
    assert tracked.mean() > 0.3 and not tracked[rows.boxes[:, 0] == rows.boxes[:, 2]].any()

    assert len(set(zip(rows.frames[tracked], ids[tracked], strict=True))) == tracked.sum()

    parts = np.searchsorted(starts, rows.frames, side="right")
    assert len(set(zip(parts[tracked], ids[tracked], strict=True))) == len(set(ids[tracked]))

    order = np.lexsort([np.random.default_rng(seed).random(len(ids)), rows.frames])
    shuffled = Detections(rows.boxes[order], rows.scores[order], rows.offsets)
    np.testing.assert_array_equal(ids_of(two_way, video, shuffled), ids[order])


@pytest.mark.integration
@pytest.mark.parametrize("seed", range(3))
def test_every_row_that_one_pass_tracks_stays_tracked(two_way, seed):
    rows = table(noisy_crowd(seed))
    one_way = two_way.model_copy(update={"two_way": False})
    forward, merged = (ids_of(backend, UndecodableVideo(45), rows) for backend in (one_way, two_way))
    assert (merged[forward >= 0] >= 0).all() and (merged != forward).any()


@pytest.mark.parametrize("name", ["bytetrack", "botsort"])
@pytest.mark.parametrize(("starts", "expected"), [
    ([], [0] * 40), ([30], [0] * 30 + [1] * 10), ([12], [-1] * 12 + [0] * 28),
])  # fmt: skip
def test_weak_first_boxes_join_their_track_but_not_across_a_recording_gap(name, starts, expected):
    rows = table([[[*walk(frame), 0.35 if frame < 20 else 0.9]] for frame in range(40)])
    video = video_with_gaps(40, starts)
    assert ids_of(tracker(BACKENDS[name]), video, rows)[:20].tolist() == [-1] * 20
    assert ids_of(tracker(TWO_WAY[f"{name}-two-way"]), video, rows).tolist() == expected


def test_progress_covers_both_passes(two_way):
    reported = []
    two_way.track(video_with_gaps(9, [4]), table([[walk(frame)] for frame in range(9)]), reported.append)
    assert reported == [done // 2 for done in range(1, 19)]


def test_a_plugin_that_passes_on_all_its_options_can_track_both_ways():
    class Plugin(OnlineTrackerRecipe):
        backend = "plugin"

        def tracker(self, fps):
            assert self.model_dump() == {"lost_track_buffer": 30}
            return ByteTrackRecipe().tracker(fps)

    rows = table([[[*walk(frame), score]] for frame, score in enumerate([0.3, 0.3, 0.9, 0.9, 0.9])])
    assert ids_of(Plugin(two_way=True), UndecodableVideo(5), rows).tolist() == [0] * 5


def test_a_row_does_not_get_an_id_that_its_frame_already_has():
    frames = np.array([0, 1, 1, 2, 3])
    forward = np.array([-1, 4, -1, 4, -1])
    backward = np.array([2, -1, 2, 2, 2])
    assert extend_tracks(frames, forward, backward).tolist() == [4, 4, -1, 4, -1]


@pytest.mark.parametrize("wrong_pass", [0, 1])
def test_a_swap_in_either_pass_is_undone(wrong_pass):
    rows = table([[walk(frame), walk(frame, x=100, y=64, speed=-2)] for frame in range(40)])
    people = np.tile([0, 1], 40)
    passes = [people, people]
    passes[wrong_pass] = np.where(rows.frames > 20, 1 - people, people)
    np.testing.assert_array_equal(merge_passes(rows.frames, rows.boxes, *passes, FPS), people)


@pytest.mark.parametrize(("missed", "change", "tracks"), [
    (23, [0, 0, 0, 0], 1), (25, [0, 0, 0, 0], 2),
    (4, [15, 0, 15, 0], 1), (4, [25, 0, 25, 0], 2), (4, [0, -25, 0, -25], 2), (23, [25, 0, 25, 0], 1),
    (4, [0, -7, 0, 7], 1), (4, [0, -15, 0, 15], 2), (4, [0, 12, 0, -12], 2),
])  # fmt: skip
def test_tracklets_are_linked_within_a_second_if_position_and_height_fit(missed, change, tracks):
    """The person is 60 pixels tall, so the tolerance is 20 pixels after four missed frames, and 38 after 23."""
    frames = np.r_[0:20, 20 + missed : 40 + missed]
    later = (frames >= 20).astype(int)
    boxes = np.array([walk(frame) for frame in frames]) + np.outer(later, change)
    assert len(set(merge_passes(frames, boxes, later, later, FPS))) == tracks


@pytest.mark.parametrize("seed", range(5))
def test_links_weigh_as_much_as_those_of_a_dense_assignment(seed):
    rng = np.random.default_rng(seed)
    weights = np.triu(rng.uniform(0, 4, (40, 40)) * (rng.random((40, 40)) < 0.07), 1)
    earlier, later = np.nonzero(weights)
    starts, ends = np.transpose(list(choose_links(earlier, later, weights[earlier, later])))
    assert len(set(starts)) == len(set(ends)) == len(ends)
    assert weights[ends, starts].sum() == pytest.approx(weights[linear_sum_assignment(weights, maximize=True)].sum())
