"""Traffic: objects that travel through the scene, unlike foliage and noise, which move but get nowhere.

It is the evidence by which the cues of `motion` are calibrated. Local maxima of the speed are linked from frame to
frame while they keep their heading. A chain that gets far enough is an object; one that sways ends at each turn.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.ndimage import maximum_filter, uniform_filter

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.blocks import Block
from features.models.unusual.measurements.camera_motion import remove_camera_motion
from features.models.unusual.measurements.perspective import PEAK_CELLS

MIN_TRAVEL = 0.15  # in shorter frame sides: further than a branch swings
MIN_FLOW_FRACTION = 0.5  # the flow must account for this much of the travel; it underestimates small objects
# A location sways if its net movement within this time is less than this fraction of all its movement.
SWAY_SECONDS, MIN_NET_FRACTION = 4.0, 0.5
# People also come back within this longer time, so there the location must be moving for most of it as well.
SLOW_SWAY_SECONDS, MIN_BUSY_FRACTION = 16.0, 0.5
MAX_TURN = np.pi / 4  # between two frames; noise has a new direction in each
LINK_CELLS = 3.0  # a peak is at most this far from where its chain was heading
MIN_PEAKS = 5  # fewer line up by chance
MAX_GAP_SECONDS = 0.5  # the noise gate drops a walker now and then
# Positions and displacements are x + iy, in shorter frame sides. `flow` is the sum of the velocities over time.
CHAIN = np.dtype(
    [("id", int), ("origin", complex), ("position", complex), ("flow", complex), ("time", float), ("peaks", int)]
)
NEIGHBOURS = np.mgrid[-1:2, -1:2].reshape(2, 1, -1)


class Traffic(NamedTuple):
    """The traffic in n frames.

    seconds  the time in which anything travelled
    peaks    bool (n, rows, columns): the peaks of speed on the paths that it took, including those of who lingers there
    """

    seconds: float
    peaks: np.ndarray


def find_traffic(blocks: Sequence[Block]) -> Traffic:
    """Find the traffic in consecutive blocks that have `motion`."""
    speeds, field = np.concatenate([block.speeds for block in blocks]), np.concatenate(list(map(_velocities, blocks)))
    seconds = np.concatenate([block.seconds for block in blocks])
    fps = blocks[0].fps
    side = min(speeds.shape[1:])
    # What is slower than the camera itself may be parallax, or what is left of its shaking.
    peaks = np.concatenate([block.speeds > block.camera_speeds[:, None, None] for block in blocks])
    peaks &= (speeds >= maximum_filter(speeds, (1, PEAK_CELLS, PEAK_CELLS))) & ~_sways(field, fps)
    frames, rows, columns = np.nonzero(peaks)
    around = _around(field, frames, rows, columns)
    positions, velocities = (columns + 1j * rows) / side, around[np.arange(len(frames)), abs(around).argmax(axis=1)]
    steady = _moved_before(field, frames, positions * side - velocities * side / fps, velocities)
    frames, rows, columns, positions, velocities = (
        each[steady] for each in (frames, rows, columns, positions, velocities)
    )
    linker = _Linker(fps, LINK_CELLS / side)
    ids = np.zeros(len(frames), int)
    for frame, start, count in zip(*np.unique(frames, return_index=True, return_counts=True), strict=True):
        own = slice(start, start + count)
        ids[own] = linker.link(float(seconds[frame]), positions[own], velocities[own])
    travels = np.isin(ids, list(linker.travelled))
    paths = np.zeros(speeds.shape[1:], bool)
    paths[rows[travels], columns[travels]] = True
    return Traffic(len(np.unique(frames[travels])) / fps, peaks & maximum_filter(paths, PEAK_CELLS))


def _velocities(block: Block) -> np.ndarray:
    """Return each cell's velocity without camera motion, complex (n, rows, columns)."""
    assert block.motion is not None
    motion = block.motion.copy()
    if (moves := block.camera_speeds > MIN_CAMERA_SPEED).any():
        motion[moves] = remove_camera_motion(motion[moves])[0]
    return np.asarray((motion[:, 0] + 1j * motion[:, 1]) * (block.speeds > 0), np.complex64)


def _sways(field: np.ndarray, fps: float) -> np.ndarray:
    """Return where the movement is mostly undone within seconds, bool (n, rows, columns)."""
    short, long = (max(1, round(seconds * fps)) for seconds in (SWAY_SECONDS, SLOW_SWAY_SECONDS))
    busy = uniform_filter((field != 0).astype(np.float32), (long, 1, 1)) > MIN_BUSY_FRACTION
    return np.asarray(_is_undone(field, short) | (busy & _is_undone(field, long)))


def _is_undone(field: np.ndarray, frames: int) -> np.ndarray:
    net, gross = (uniform_filter(values, (frames, 3, 3), mode="constant") for values in (field, abs(field)))
    return np.asarray(abs(net) < MIN_NET_FRACTION * gross)


def _moved_before(field: np.ndarray, frames: np.ndarray, origins: np.ndarray, velocities: np.ndarray) -> np.ndarray:
    """Return whether the cells that peaks came from, `origins`, moved the same way in the frame before, bool (k,)."""
    rows, columns = (
        np.clip(np.rint(each), 0, size - 1).astype(int)
        for each, size in zip((origins.imag, origins.real), field.shape[1:], strict=True)
    )
    before = _around(field, np.maximum(frames - 1, 0), rows, columns).sum(axis=1)
    return np.asarray((before != 0) & (abs(np.angle(before * velocities.conj())) <= MAX_TURN))


def _around(field: np.ndarray, frames: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Return the velocities of the 3 x 3 cells around k cells, (k, 9)."""
    padded = np.pad(field, ((0, 0), (1, 1), (1, 1)))
    return np.asarray(padded[frames[:, None], rows[:, None] + 1 + NEIGHBOURS[0], columns[:, None] + 1 + NEIGHBOURS[1]])


class _Linker:
    """Links peaks into chains. `travelled` holds the IDs of the chains that got far enough."""

    def __init__(self, fps: float, radius: float) -> None:
        self.travelled: set[int] = set()
        self._step, self._radius = 1 / fps, radius
        self._chains, self._count = np.zeros(0, CHAIN), 0

    def link(self, time: float, positions: np.ndarray, velocities: np.ndarray) -> np.ndarray:
        """Add the k peaks of the next frame that has any, and return the IDs of their chains, (k,)."""
        chains = self._chains[time - self._chains["time"] <= MAX_GAP_SECONDS + self._step]
        new = np.zeros(len(positions), CHAIN)
        new["id"], new["origin"] = self._count + np.arange(len(new)), positions
        peaks, matched = self._match(chains, time, positions, velocities)
        new[peaks] = chains[matched]
        new["flow"] += velocities * self._step
        new["peaks"] += 1
        new["position"], new["time"] = positions, time
        length = np.maximum(abs(new["flow"]), 1e-9)
        advance = ((positions - new["origin"]) * new["flow"].conj()).real / length
        far = np.minimum(advance, length / MIN_FLOW_FRACTION) >= MIN_TRAVEL
        self.travelled.update(new["id"][far & (new["peaks"] >= MIN_PEAKS)].tolist())
        self._chains, self._count = np.concatenate([np.delete(chains, matched), new]), self._count + len(new)
        return np.asarray(new["id"])

    def _match(
        self, chains: np.ndarray, time: float, positions: np.ndarray, velocities: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Pair peaks with chains of the same heading nearby. Each takes the nearest; the oldest chain has priority."""
        before = positions[:, None] - velocities[:, None] * (time - chains["time"])
        distances = abs(before - chains["position"])
        distances[(velocities[:, None] * chains["flow"].conj()).real <= 0] = np.inf
        near = np.flatnonzero(distances.min(axis=0) <= self._radius)
        near = near[np.argsort(chains["id"][near])]
        peaks, first = np.unique(distances[:, near].argmin(axis=0), return_index=True)
        return peaks, near[first]
