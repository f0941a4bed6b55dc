"""The length of a video's exported labels."""

from features.config.schema import Config, open_store
from features.datasets.base import Video
from features.pipeline.sources import cached_index, scan_cache_for
from features.video.reading import make_index


def count_frames(config: Config, video: Video) -> int:
    """Return a video's number of labels: its frames, with those that cannot be decoded. No store is created."""
    if video.recording:
        return video.recording.frames
    has_store = (config.store[0] / "format").exists()
    index = cached_index(scan_cache_for(config, open_store(config)), video) if has_store else None
    return int((index or make_index(video.path)).whole[-1]) + 1
