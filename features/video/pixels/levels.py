"""Conversion of 16-bit video to 8 bits, with one range for all frames so that brightness stays comparable."""

from functools import lru_cache

import numpy as np

UINT16_LEVELS = 1 << 16
# A video whose values span this range keeps at least 64 levels in its high byte and is not adjusted.
WIDE_SPAN = UINT16_LEVELS // 4
# Fraction of pixels at each end of the histogram that is excluded from the bulk of the values.
TAIL_FRACTION = 0.0005
# Thermal cameras write telemetry into the first or last rows of a frame.
TELEMETRY_ROWS = 2


class LevelMeter:
    """A streaming, histogram-based estimator of the value range of a 16-bit video, in constant memory."""

    def __init__(self) -> None:
        self._all = np.zeros(UINT16_LEVELS, np.int64)
        self._smoothed = np.zeros(UINT16_LEVELS, np.int64)

    def add(self, frame: np.ndarray) -> None:
        """Add a frame, uint16 (height, width) or (height, width, 3), to the histograms."""
        import cv2  # imported lazily: most videos are 8-bit

        inner = np.ascontiguousarray(
            frame[TELEMETRY_ROWS:-TELEMETRY_ROWS] if len(frame) > 8 * TELEMETRY_ROWS else frame
        )
        self._all += np.bincount(frame.ravel(), minlength=UINT16_LEVELS)
        # A median filter removes dead and stuck pixels, even on small sensors.
        self._smoothed += np.bincount(cv2.medianBlur(inner, 3)[::2, ::2].ravel(), minlength=UINT16_LEVELS)

    def levels(self) -> tuple[int, int] | None:
        """Return the values that map to 0 and 255, or None if the video needs no adjustment.

        These are the extreme values within one bulk width of the bulk. A small, warm object thus keeps its detail,
        while a spark or dead pixel cannot flatten the contrast of everything else.
        """
        total = np.cumsum(self._smoothed)
        if not total[-1]:
            return None
        first = int(np.searchsorted(total, TAIL_FRACTION * total[-1], side="right"))
        last = int(np.searchsorted(total, (1 - TAIL_FRACTION) * total[-1]))
        reach = max(last - first, 256)
        values = np.flatnonzero(self._all)
        near = values[(values >= first - reach) & (values <= last + reach)]
        low, high = int(near[0]), int(near[-1])
        if low == high:  # flat background: the outliers are the only content
            low, high = int(values[0]), int(values[-1])
        return (low, high) if 0 < high - low < WIDE_SPAN else None


def apply_levels(frame: np.ndarray, levels: tuple[int, int]) -> np.ndarray:
    """Map a uint16 gray or RGB frame to uint8 (height, width, 3), clipping values outside `levels`."""
    mapped: np.ndarray = _lookup_table(*levels)[frame]
    return mapped if mapped.ndim == 3 else np.repeat(mapped[..., None], 3, axis=2)


@lru_cache(maxsize=4)
def _lookup_table(low: int, high: int) -> np.ndarray:
    """Return the table that maps 16-bit levels from `low` to `high` linearly onto 0 to 255."""
    return np.asarray(np.rint(np.clip((np.arange(UINT16_LEVELS) - low) * 255 / (high - low), 0, 255)), np.uint8)
