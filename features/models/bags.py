"""Bags for weakly supervised training: the clips of one video are a bag, and only the video's label is known."""

import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

import numpy as np

from features.datasets.base import Annotation
from features.errors import DatasetError
from features.extract.clips.table import read_clips
from features.models.base import BagModelRecipe, Features, Say
from features.recipe import Recipe
from features.store.artifact import ArtifactWriter
from features.store.digest import digest
from features.store.lazy import LazyArray

READ_CLIPS = 1024
Prepare = Callable[[LazyArray], np.ndarray]
AnyBagRecipe = TypeVar("AnyBagRecipe", bound=BagModelRecipe)


@dataclass(frozen=True)
class Bags:
    """The features of many videos, in one mapped file.

    rows         float32 (rows of all videos, ...): the prepared features, one video after the other
    offsets      int64 (videos + 1,): where the rows of each video begin
    annotations  the annotation of each video
    keys         the key of each video's clips
    """

    rows: np.ndarray
    offsets: np.ndarray
    annotations: tuple[Annotation, ...]
    keys: tuple[str, ...]

    def __len__(self) -> int:
        """Number of videos."""
        return len(self.annotations)

    def __getitem__(self, video: int) -> np.ndarray:
        """float32 (rows, ...) of one video."""
        return self.rows[self.offsets[video] : self.offsets[video + 1]]

    @property
    def channels(self) -> int:
        """How many numbers a feature has."""
        return int(self.rows.shape[-1])

    @property
    def abnormal(self) -> np.ndarray:
        """bool (videos,): True if something abnormal happens in the video."""
        return np.array([annotation.abnormal for annotation in self.annotations])

    def identity(self, recipe: Recipe) -> str:
        """A digest that names the training by this recipe on these videos."""
        return digest("training", [recipe.digest, self.keys, [str(annotation) for annotation in self.annotations]])

    def facts(self) -> dict[str, int]:
        """Facts about the training videos, for the model artifact."""
        abnormal = int(self.abnormal.sum())
        return {"videos": len(self), "abnormal_videos": abnormal, "rows": len(self.rows), "channels": self.channels}


def in_order(videos: Sequence[Features]) -> list[Features]:
    """The videos sorted by digest. So a model does not depend on the names of its videos, as its key does not."""
    return sorted(videos, key=lambda video: (video.source, str(video.annotation)))


def gather(videos: Sequence[Features], prepare: Prepare, folder: Path) -> Bags:
    """Prepare the features of each video, and collect them in the order of `in_order`.

    `prepare` gets clips (clips, crops, channels) and returns float32 (rows, ...). The file in `folder` has no name, so
    nothing is left behind, however training ends.

    Raises DatasetError if a video has no annotation, or if its features are not numbers or have another shape than
    those of the first video.
    """
    chosen = in_order(videos)
    annotations = tuple(annotation_of(video) for video in chosen)
    keys, lengths, shape = [], [], ()
    with tempfile.TemporaryFile(dir=folder) as file:
        for video in chosen:
            with video.open("clips") as artifact:
                rows = np.ascontiguousarray(prepare(read_clips(artifact).features), np.float32)
                keys.append(artifact.key)
            shape = shape or rows.shape[1:]
            _check(rows, shape, video)
            file.write(rows.data)
            lengths.append(len(rows))
        file.flush()
        mapped = np.memmap(file, np.float32, "r", shape=(sum(lengths), *shape))
    return Bags(mapped, np.cumsum([0, *lengths]), annotations, tuple(keys))


def one_view(features: LazyArray) -> np.ndarray:
    """float32 (clips, channels): the mean over the crops of clips (clips, crops, channels)."""
    parts = [features[start : start + READ_CLIPS].mean(axis=1) for start in range(0, len(features), READ_CLIPS)]
    return np.concatenate(parts)


def annotation_of(video: Features) -> Annotation:
    """The annotation of a training video. Raises DatasetError if it has none."""
    if video.annotation is None:
        raise DatasetError(
            f"training video {video.name} is neither normal nor abnormal, and the model is taught which; use a "
            "data set that says so, such as shanghaitech-weak or ucf_crime"
        )
    return video.annotation


def fit_sample_size(recipe: AnyBagRecipe, bags: Bags, out: ArtifactWriter, progress: Say) -> AnyBagRecipe:
    """The recipe to train with. With `fit_sample_size`, its `sample_size` is at most the size of the smaller class."""
    if not recipe.fit_sample_size:
        return recipe
    abnormal = int(bags.abnormal.sum())
    size = max(1, min(recipe.sample_size, abnormal, len(bags) - abnormal or abnormal))
    progress(f"sample_size is {size}: {abnormal} of {len(bags)} training videos are abnormal")
    out.note(sample_size=size)
    return recipe.fitted(size)


def groups(bags: Bags, size: int, both: bool = False) -> tuple[np.ndarray, np.ndarray]:
    """int64 twice: the abnormal and the normal videos. With `both`, every video counts as both.

    Raises DatasetError if there are fewer than `size` of one kind: each training step draws so many.
    """
    found = np.flatnonzero(bags.abnormal | both), np.flatnonzero(~bags.abnormal | both)
    for name, group in zip(("abnormal", "normal"), found, strict=True):
        if len(group) < size:
            raise DatasetError(
                f"{len(group)} of {len(bags)} training videos are {name}, and {size} of them are drawn in each step; "
                "lower sample_size, or look at the data set's labels"
            )
    return found


def _check(rows: np.ndarray, shape: tuple[int, ...], video: Features) -> None:
    if rows.shape[1:] != shape:
        raise DatasetError(
            f"features of training video {video.name} have the shape {rows.shape[1:]}, those of the first "
            f"{shape}; give all videos features of one recipe"
        )
    if not np.isfinite(rows).all():
        raise DatasetError(f"features of training video {video.name} are not numbers; compute its clips again")
