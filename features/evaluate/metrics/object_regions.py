"""The ground-truth regions of a dataset that knows its objects.

The rule is that of UBnormal's authors: lilygeorgescu/UBnormal @1ecf3db, scripts/create_tracks_for_tbdc_rbdc.py.
"""

import numpy as np

VERSION = 1  # part of the keys of the evaluations that use this rule
NOTE = (
    "each abnormal object is one region, the box of its largest visible piece, as UBnormal's authors define it, and "
    "object scores are not post-processed; for TBDC, a track is an interval in which one object is abnormal"
)


def object_regions(objects: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the boxes, float64 (k, 4), of the visible ones among masks, bool (objects, h, w), and their indices (k,).

    Of an object's connected pieces, the one with the largest box counts. As in the authors' script, x2 and y2 are one
    past the piece's last pixel.
    """
    import cv2  # slow to import, and not needed for planning

    visible = np.flatnonzero(objects.any(axis=(1, 2)))
    boxes = np.empty((len(visible), 4))
    for row, index in enumerate(visible):
        pieces, _ = cv2.findContours(objects[index].astype(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE)
        x, y, width, height = max(map(cv2.boundingRect, pieces), key=lambda box: box[2] * box[3])
        boxes[row] = x, y, x + width, y + height
    return boxes, visible
