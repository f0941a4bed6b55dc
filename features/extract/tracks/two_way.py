"""The trackers' option `two_way`: merges the IDs of a forward and a backward pass.

Tracks are extended by the rows that only the backward pass tracked, and cut into tracklets where the passes disagree.
Tracklets are then linked by their motion. The constants were chosen on MOT17-02, 05, 09 and 13, and on TUD-Campus,
KITTI-17 and MOT16-09 with YOLOX-nano.
"""

from collections.abc import Iterator

import numpy as np

from features.datasets.people import NO_TRACK_ID

MAX_GAP_SECONDS = 1.0  # between linked tracklets
FIT_SECONDS = 0.7  # the part of a tracklet that gives the velocity at its end
TOLERANCE = 0.25  # the largest error of a link, in box heights
TOLERANCE_PER_SECOND = 0.4  # what a gap adds to it
DAMPING = 0.01  # in square seconds; it shrinks the velocity of a very short tracklet

# The state of a tracklet at its start or end, in seconds and pixels.
ENDPOINT = np.dtype([("time", float), ("centre", float, 2), ("velocity", float, 2), ("height", float)])


def merge_passes(
    frames: np.ndarray, boxes: np.ndarray, forward: np.ndarray, backward: np.ndarray, fps: float
) -> np.ndarray:
    """Return int64 (n,) IDs below n, given those of both passes. Rows are sorted by frame and span no recording gap."""
    ids = np.full(len(frames), NO_TRACK_ID, np.int64)
    tracklets = cut_tracks(extend_tracks(frames, forward, backward), backward)
    if not tracklets:
        return ids

    seconds = frames / fps
    starts = np.fromiter((fit_endpoint(rows, seconds, boxes) for rows in tracklets), ENDPOINT)
    ends = np.fromiter((fit_endpoint(rows[::-1], seconds, boxes) for rows in tracklets), ENDPOINT)
    predecessors = dict(choose_links(*find_links(ends, starts)))

    track_ids = list(range(len(tracklets)))
    for number, rows in enumerate(tracklets):
        track_ids[number] = track_ids[predecessors.get(number, number)]
        ids[rows] = track_ids[number]
    return ids


def group_indices(labels: np.ndarray) -> list[np.ndarray]:
    """Return the increasing indices of each label but -1, in the order of the labels."""
    order = np.argsort(labels, kind="stable")
    order = order[labels[order] != NO_TRACK_ID]
    return np.split(order, np.flatnonzero(np.diff(labels[order], prepend=NO_TRACK_ID)))[1:]


def extend_tracks(frames: np.ndarray, forward: np.ndarray, backward: np.ndarray) -> np.ndarray:
    """Give a row that only the backward pass tracked the next forward ID on that track, unless its frame has the ID."""
    ids = forward.copy()
    for rows in group_indices(backward):
        next_id = NO_TRACK_ID
        for row in rows[::-1]:
            if forward[row] != NO_TRACK_ID:
                next_id = forward[row]
                continue
            start, stop = np.searchsorted(frames, [frames[row], frames[row] + 1])
            if next_id not in ids[start:stop]:
                ids[row] = next_id
    return ids


def cut_tracks(ids: np.ndarray, backward: np.ndarray) -> list[np.ndarray]:
    """Cut each track where its backward ID changes. Return the rows of each tracklet, sorted by their first."""
    tracklets = []
    for rows in group_indices(ids):
        in_both = np.flatnonzero(backward[rows] != NO_TRACK_ID)
        changes = np.diff(backward[rows[in_both]]) != 0
        tracklets += np.split(rows, in_both[1:][changes])
    return sorted(tracklets, key=lambda rows: rows[0])


def fit_endpoint(rows: np.ndarray, seconds: np.ndarray, boxes: np.ndarray) -> tuple[object, ...]:
    """Return the `ENDPOINT` at the first of these rows, from a ridge regression of the box centres on time."""
    time = seconds[rows[0]]
    nearby = rows[np.abs(seconds[rows] - time) <= FIT_SECONDS]
    times = seconds[nearby] - seconds[nearby].mean()
    centres = (boxes[nearby, :2] + boxes[nearby, 2:]) / 2

    velocity = times @ centres / (times @ times + DAMPING)
    centre = centres.mean(axis=0) + velocity * times[0]
    height = np.mean(boxes[nearby, 3] - boxes[nearby, 1])
    return time, centre, velocity, height


def find_links(ends: np.ndarray, starts: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the earlier tracklet, the later one and the weight of each plausible link. `starts` are sorted by time."""
    spans = np.searchsorted(starts["time"], ends["time"][:, None] + [0, MAX_GAP_SECONDS], side="right")
    earlier = []
    later = []
    weights = []
    for number, (first, stop) in enumerate(spans):
        candidates = weigh_links(ends[number], starts[first:stop])
        plausible = np.flatnonzero(candidates > 0)
        earlier += [number] * len(plausible)
        later += (first + plausible).tolist()
        weights += candidates[plausible].tolist()
    return np.array(earlier, np.int64), np.array(later, np.int64), np.array(weights)


def weigh_links(end: np.void, starts: np.ndarray) -> np.ndarray:
    """Weigh the links from an end to (k,) later starts. A plausible link is positive, and heavier if it is short."""
    gap = starts["time"] - end["time"]
    step = starts["centre"] - end["centre"]
    forward_miss = np.linalg.norm(step - end["velocity"] * gap[:, None], axis=1)
    backward_miss = np.linalg.norm(step - starts["velocity"] * gap[:, None], axis=1)

    position_error = (forward_miss + backward_miss) / (end["height"] + starts["height"])
    height_error = np.abs(np.log(end["height"] / starts["height"]))
    limit = TOLERANCE + TOLERANCE_PER_SECOND * gap
    return np.asarray((1 - (position_error + height_error) / limit) / limit)


def choose_links(earlier: np.ndarray, later: np.ndarray, weights: np.ndarray) -> Iterator[tuple[int, int]]:
    """Yield (later, earlier) tracklets for the heaviest set of links that share no end and no start.

    The solver takes quadratic time even on a sparse graph, so it gets one connected component at a time.
    """
    from scipy.sparse import csr_array
    from scipy.sparse.csgraph import connected_components

    count = 1 + later.max(initial=0)
    graph = csr_array((weights, (earlier, count + later)), shape=(2 * count, 2 * count))
    _, components = connected_components(graph, directed=False)
    for links in group_indices(components[earlier]):
        yield from match_component(earlier[links], later[links], weights[links])


def match_component(earlier: np.ndarray, later: np.ndarray, weights: np.ndarray) -> Iterator[tuple[int, int]]:
    """Yield the (later, earlier) tracklets of a maximum-weight matching."""
    from scipy.sparse import csr_array, eye, hstack
    from scipy.sparse.csgraph import min_weight_full_bipartite_matching

    ends, rows = np.unique(earlier, return_inverse=True)
    starts, columns = np.unique(later, return_inverse=True)
    # The solver matches every end, so each gets a spare column. It reads 0 as no edge, so all weights are raised by 1.
    graph = hstack([csr_array((1 + weights, (rows, columns))), eye(len(ends))], "csr")
    for row, column in zip(*min_weight_full_bipartite_matching(graph, maximize=True), strict=True):
        if column < len(starts):
            yield int(starts[column]), int(ends[row])
