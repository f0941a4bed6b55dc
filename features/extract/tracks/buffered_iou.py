"""The trackers' option `iou_buffer`: buffered IoU (Yang et al., WACV 2023), which matches boxes that barely overlap."""

from typing import Annotated, Any

from pydantic import Field

IouBuffer = Annotated[float, Field(ge=0, le=2, exclude_if=lambda buffer: not buffer)]


def buffered_iou(buffer: float) -> Any:
    """Return a tracker's `iou` argument; None selects the plain IoU."""
    from trackers.utils.iou import BIoU

    return BIoU(buffer) if buffer else None
