"""Released functions of `features view`."""

from features.datasets.base import Video
from features.pipeline._state.sources import cached_index
from features.store.library import Library
from features.video.index import VideoIndex
from features.video.scan import open_scan_cache


def stored_index(library: Library, dataset: str, video: Video) -> VideoIndex | None:
    """Return the index with which the store's features of a video were computed, if the scan cache has it."""
    source = library.source(dataset, video.id)
    return open_scan_cache(library.store).index_by_digest(source) if source and video.recording is None else None


def find_video_index(library: Library, video: Video) -> VideoIndex | None:
    """Return a video's index from the store's scan cache, or None."""
    return cached_index(open_scan_cache(library.store), video)
