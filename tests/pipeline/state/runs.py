"""Runs built without planning: a table of videos and their presence in a store."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from features.config.schema import read_config
from features.datasets.base import Video
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run


def videos_of(
    listed: Sequence[Video], digests: Sequence[str], size: tuple[int, int] = (9, 9), frames: Sequence[int] = ()
) -> RunVideos:
    """Return a table of videos; an empty digest means not yet indexed."""
    indexed = np.array([bool(digest) for digest in digests], bool)
    height, width = (np.where(indexed, side, 0) for side in size)
    counts = np.array(frames or np.where(indexed, 9, 0), np.int64)
    return RunVideos(listed, list(digests), [""] * len(listed), counts, height, width, np.full(len(listed), 25.0))


def run_of(videos: RunVideos, keys: Mapping[str, Sequence[str]], there: bool = True, **more: Any) -> Run:
    """Return a run with these keys, all present in the store or all absent."""
    present = {name: np.full(len(videos), there) for name in keys}
    fields = {"config": read_config({}), "named": "", "dataset": None, "stages": None, "store": None, **more}
    return Run(**fields, videos=videos, keys=keys, present=present, failed={name: {} for name in keys})
