"""The trackers' option `iou_buffer`: buffered IoU (Yang et al., WACV 2023), which matches boxes that barely overlap."""

from typing import Annotated, Any

from features.recipe import omitted_at_default

IouBuffer = Annotated[float, omitted_at_default(0.0, ge=0, le=2)]


def buffered_iou(buffer: float) -> Any:
    """Return a tracker's `iou` argument; None selects the plain IoU."""
    from trackers.utils.iou import BIoU

    return BIoU(buffer) if buffer else None
