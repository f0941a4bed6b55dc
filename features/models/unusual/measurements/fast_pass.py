"""Keeping the measurement of something that crosses the frame faster than smoothing can follow.

Near an indoor camera, a runner is in view for a few frames. Smoothing would reduce that peak to a walker's, and the
faster the runner, the lower the score.
"""

from collections import deque

import numpy as np

MIN_PASS_SPEED = 1.0  # shorter frame sides per second
MIN_PASS_SECONDS, MIN_PASS_FRAMES = 0.3, 3  # a cut or a flow error lasts a frame or two
HOLD_SECONDS = 1.0


class FastPassHold:
    """Holds the lowest measurement of a fast pass, and its box, for a second."""

    def __init__(self, fps: float) -> None:
        self._recent: deque[float] = deque(maxlen=max(MIN_PASS_FRAMES, round(MIN_PASS_SECONDS * fps)))
        self._hold_frames, self._frame = round(HOLD_SECONDS * fps), 0
        self._held: deque[tuple[int, float, np.ndarray]] = deque()  # last frame, measurement, box

    def push(self, amounts: np.ndarray, boxes: np.ndarray, fastest: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the next frames' measurements (n,) and boxes (n, 4), replaced where a held one is higher.

        fastest  the highest speed in each frame, (n,)
        """
        amounts, boxes = amounts.copy(), boxes.copy()
        for row, speed in enumerate(fastest.tolist()):
            self._advance(float(amounts[row]), boxes[row].copy(), speed)
            if self._held:
                _, amount, box = max(self._held, key=lambda held: held[1])
                if amount > amounts[row]:
                    amounts[row], boxes[row] = amount, box
        return amounts, boxes

    def _advance(self, amount: float, box: np.ndarray, speed: float) -> None:
        self._frame += 1
        if self._held and self._held[0][0] < self._frame:
            self._held.popleft()
        if speed <= MIN_PASS_SPEED:
            self._recent.clear()
            return
        self._recent.append(amount)
        if len(self._recent) == self._recent.maxlen:
            self._held.append((self._frame + self._hold_frames, min(self._recent), box))
