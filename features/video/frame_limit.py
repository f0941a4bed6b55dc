"""The largest frame that is read."""

# 16K UHD (15360x8640) fits. One RGB frame of this size takes 400 MB, and its optical flow 1 GB.
MAX_FRAME_PIXELS = 1 << 27
FRAME_LIMIT = f"the limit of {MAX_FRAME_PIXELS // 10**6} megapixels per frame"


def oversize(width: int, height: int) -> str:
    """Return why frames of this size are rejected; "" if they are within the limit."""
    return f"frames of {width}x{height} pixels exceed {FRAME_LIMIT}" if width * height > MAX_FRAME_PIXELS else ""
