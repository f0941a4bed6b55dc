"""Signs that labels are in seconds instead of frames."""

# In frames per second. Intervals that would also fit their video as seconds at this rate may be seconds.
MIN_FPS = 5


def seconds_hint(labels: int, frames: int) -> str:
    """Return the end of a message on a wrong number of labels, if there may be one label per second; else ""."""
    return ". If the labels are in seconds, multiply them by the frame rate" if labels * MIN_FPS <= frames else ""
