"""What a trainer of clip features declares."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Literal

from features.datasets.clip_formats.base import ClipFormat
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.steps import Repository


def _accept_all(videos: Sequence[ClipVideo]) -> None:
    """Do nothing: the check for trainers that place no requirements on the videos."""


@dataclass(frozen=True)
class TrainerLayout:
    """The export layout for one trainer.

    format    the format of the feature files
    finish    writes the lists and labels; returns a summary line per file
    features  the feature folder; `{}` is the modality: rgb, flow, combine
    segments  whether it reads 32 L2-normalised segments, pooled by Sultani's rule
    place     returns a video's path within the feature folder
    check     raises ConfigError for videos that the trainer cannot use
    timing    how it maps rows to frames: as `clips` of 16, as single `frames`, or `spread` evenly over the video
    repositories  the papers' code that reads this layout, each with its steps
    """

    format: ClipFormat
    finish: Callable[[ClipExport], list[str]]
    features: str = "features"
    segments: bool = False
    place: Callable[[ClipVideo], str] = attrgetter("name")
    check: Callable[[Sequence[ClipVideo]], None] = _accept_all
    timing: Literal["clips", "frames", "spread"] = "clips"
    repositories: Sequence[Repository[ClipExport]] = ()
