"""A released metric of poses."""

import numpy as np

from features.forensics.compare.poses import _squared_distances

# Yang & Ramanan (PAMI 2013): a joint is correct if its error is at most 0.2 times the longer side of the person's box.
PCK_THRESHOLD = 0.2


def pck(
    found: np.ndarray, truth: np.ndarray, visible: np.ndarray, sizes: np.ndarray, share: float = PCK_THRESHOLD
) -> float:
    """Compute the percentage of correct keypoints (PCK) as a fraction, or NaN without visible keypoints.

    A keypoint is correct if its error is at most `share` times `sizes` (n,), the longer box side in pixels. See `oks`
    for the other arguments. Sources: Yang & Ramanan, PAMI 2013; open-mmlab/mmpose 1.3.2, PCKAccuracy with norm_item
    `bbox`.
    """
    near = _squared_distances(found, truth) <= (share * np.asarray(sizes, np.float64)[:, None]) ** 2
    visible = np.asarray(visible, bool)
    return float(near[visible].mean()) if visible.any() else float("nan")
