"""The videos that a model gets, in the form that the PyTorch datasets read.

They are read through `video.open` alone, so a dataset sees what the model's key covers: its videos, its variants of
the features, and the labels that its supervision allows.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

import numpy as np

from features.errors import ConfigError
from features.extract.rows import PARENT_TABLES, ArtifactLocation
from features.store.lookup.video_metadata import VideoMetadata


@dataclass(frozen=True)
class ModelVideo(VideoMetadata):
    """The metadata of a `Features`."""

    features: Any = field(default=None, repr=False, compare=False)

    @cached_property
    def seconds(self) -> np.ndarray:
        """The timestamp of each frame in seconds."""
        return np.asarray(self.features.seconds)

    @property
    def fps(self) -> float:
        """The mean frame rate."""
        return float(self.features.rate)

    @cached_property
    def labels(self) -> np.ndarray | None:
        """The frame labels that the model may see."""
        truth, annotation = self.features.truth, self.features.annotation
        return np.asarray(truth.labels if truth else annotation.labels(self.frames)) if truth or annotation else None

    def locations(self, kind: str) -> tuple[ArtifactLocation, ArtifactLocation]:
        """Return the locations of a feature and of the table that maps its rows to frames."""
        with self.features.open(kind) as artifact:
            address = artifact.address
        return address, self.locations(PARENT_TABLES[kind])[0] if kind in PARENT_TABLES else address


def model_videos(source: Any, **store_options: Any) -> list[ModelVideo] | None:
    """Wrap a model's video or list of videos. Return None if `source` is anything else, such as a store.

    Raises ConfigError if videos come with one of the options that select from a store.
    """
    videos = source if isinstance(source, Sequence) and not isinstance(source, str) else [source]
    if not all(hasattr(video, "open") and hasattr(video, "annotation") for video in videos):
        return None
    if given := [name for name, value in store_options.items() if value is not None]:
        raise ConfigError(f"{given[0]!r} selects from a store, but the config has chosen these videos; remove it")
    return [
        ModelVideo(video.name, video.split, category, video.frames, video.height, video.width, features=video)
        for video in videos
        for category in [video.annotation.category if video.annotation else ""]
    ]
