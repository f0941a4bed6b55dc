"""The maximum supported frame size."""

# 16K UHD (15360x8640) fits. One RGB frame of this size takes 400 MB, and its optical flow 1 GB.
MAX_FRAME_PIXELS = 1 << 27
FRAME_LIMIT = f"the limit of {MAX_FRAME_PIXELS // 10**6} megapixels per frame"


def frame_size_problem(width: int, height: int) -> str:
    """Return an error message if frames of this size exceed the limit, and "" otherwise."""
    return f"frames of {width}x{height} pixels exceed {FRAME_LIMIT}" if width * height > MAX_FRAME_PIXELS else ""
