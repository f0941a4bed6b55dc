"""The COCO and OpenPose keypoint layouts, and conversion between them."""

import numpy as np

# The 17 COCO keypoints, in order.
COCO17 = (
    *("nose", "left_eye", "right_eye", "left_ear", "right_ear"),
    *("left_shoulder", "right_shoulder", "left_elbow", "right_elbow", "left_wrist", "right_wrist"),
    *("left_hip", "right_hip", "left_knee", "right_knee", "left_ankle", "right_ankle"),
)
# The sigmas of COCO's object keypoint similarity (OKS): standard deviations of annotated joints relative to the
# person's size (cocodataset/cocoapi, cocoeval.py).
OKS_SIGMAS = np.array(
    [0.26, 0.25, 0.25, 0.35, 0.35, 0.79, 0.79, 0.72, 0.72, 0.62, 0.62, 1.07, 1.07, 0.87, 0.87, 0.89, 0.89]
) / 10  # fmt: skip
# Skeleton edges for drawing, as pairs of joint indices.
BONES = (
    *((0, 1), (0, 2), (1, 3), (2, 4), (5, 6), (5, 7), (7, 9), (6, 8), (8, 10)),
    *((5, 11), (6, 12), (11, 12), (11, 13), (13, 15), (12, 14), (14, 16)),
)
# The index of each joint after a horizontal flip.
FLIP_INDICES = (0, 2, 1, 4, 3, 6, 5, 8, 7, 10, 9, 12, 11, 14, 13, 16, 15)
SHOULDERS = (5, 6)
# OpenPose's 18 joints, as indices into COCO's 17 with the neck appended (orhir/STG-NF @edb5f32, dataset.py).
OPENPOSE18 = (0, 17, 6, 8, 10, 5, 7, 9, 12, 14, 16, 11, 13, 15, 2, 1, 4, 3)


def bounding_boxes(points: np.ndarray, seen: np.ndarray) -> np.ndarray:
    """Return boxes (n, 4) as x1, y1, x2, y2 around points (n, k, 2).

    Only points where `seen`, bool (n, k), is True count. A box without such points is infinite.
    """
    low = np.where(seen[..., None], points, np.inf).min(axis=1)
    high = np.where(seen[..., None], points, -np.inf).max(axis=1)
    return np.concatenate([low, high], axis=1)


def to_openpose18(keypoints: np.ndarray) -> np.ndarray:
    """Convert COCO keypoints (..., 17, c) to OpenPose order (..., 18, c).

    The neck is the mean of the shoulders in all c values, including the confidence.
    """
    neck = keypoints[..., SHOULDERS, :].mean(axis=-2, keepdims=True)
    return np.concatenate([keypoints, neck], axis=-2)[..., OPENPOSE18, :]
