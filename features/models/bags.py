"""Bags for multiple-instance learning (MIL): the clips of a video form a bag with one video-level label."""

import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np

from features.datasets.base import Annotation
from features.errors import DatasetError
from features.extract.clips.table import read_clips
from features.models.base import BagModelRecipe, Features, ProgressCallback
from features.recipe import Recipe
from features.store.arrays.lazy import LazyArray
from features.store.artifact import ArtifactWriter
from features.store.digest import digest

READ_BATCH_CLIPS = 1024
PreprocessFn = Callable[[LazyArray], np.ndarray]


@dataclass(frozen=True)
class Bags:
    """The clip features of many videos, in one memory-mapped file.

    rows         float32 (rows of all videos, ...): the preprocessed features, concatenated
    offsets      int64 (videos + 1,): the first row of each video
    annotations  the annotation of each video
    keys         the key of each video's `clips` artifact
    """

    rows: np.ndarray
    offsets: np.ndarray
    annotations: tuple[Annotation, ...]
    keys: tuple[str, ...]

    def __len__(self) -> int:
        """Return the number of videos."""
        return len(self.annotations)

    def __getitem__(self, video: int) -> np.ndarray:
        """Return the features of one video, float32 (rows, ...)."""
        return self.rows[self.offsets[video] : self.offsets[video + 1]]

    @property
    def channels(self) -> int:
        """The feature dimension."""
        return int(self.rows.shape[-1])

    @cached_property
    def abnormal(self) -> np.ndarray:
        """Whether each video is anomalous, bool (videos,)."""
        return np.array([annotation.abnormal for annotation in self.annotations])

    def identity(self, recipe: Recipe) -> str:
        """Return a digest that identifies a training run with `recipe` on these videos."""
        return digest("training", [recipe.digest, self.keys, [str(annotation) for annotation in self.annotations]])

    def facts(self) -> dict[str, int]:
        """Return statistics of the training set, for the model artifact."""
        abnormal = int(self.abnormal.sum())
        return {"videos": len(self), "abnormal_videos": abnormal, "rows": len(self.rows), "channels": self.channels}


def sort_by_digest(videos: Sequence[Features]) -> list[Features]:
    """Sort videos by digest, so that a model, like its key, does not depend on the video names."""
    return sorted(videos, key=lambda video: (video.source, str(video.annotation)))


def load_bags(videos: Sequence[Features], prepare: PreprocessFn, folder: Path) -> Bags:
    """Preprocess each video's clip features and collect them into bags, sorted by digest.

    `prepare` maps (clips, crops, channels) to float32 (rows, ...). The backing file in `folder` is anonymous, so
    nothing is left behind if training is killed.

    Raises DatasetError if a video has no annotation, or if its features are not finite or differ in shape from those of
    the first video.
    """
    ordered = sort_by_digest(videos)
    annotations = tuple(require_annotation(video) for video in ordered)

    keys = []
    lengths = []
    shape: tuple[int, ...] = ()
    with tempfile.TemporaryFile(dir=folder) as file:
        for video in ordered:
            with video.open("clips") as artifact:
                rows = np.ascontiguousarray(prepare(read_clips(artifact).features), np.float32)
                keys.append(artifact.key)
            shape = shape or rows.shape[1:]
            _check_features(rows, shape, video)
            file.write(rows.data)
            lengths.append(len(rows))
        file.flush()
        mapped = np.memmap(file, np.float32, "r", shape=(sum(lengths), *shape))
    return Bags(mapped, np.cumsum([0, *lengths]), annotations, tuple(keys))


def mean_over_crops(features: LazyArray) -> np.ndarray:
    """Average clip features (clips, crops, channels) over the crops. Returns float32 (clips, channels)."""
    parts = [
        features[start : start + READ_BATCH_CLIPS].mean(axis=1) for start in range(0, len(features), READ_BATCH_CLIPS)
    ]
    return np.concatenate(parts)


def require_annotation(video: Features) -> Annotation:
    """Return the annotation of a training video, or raise DatasetError if it has none."""
    if video.annotation is None:
        raise DatasetError(
            f"training video {video.name} is not labelled as normal or abnormal, which this model requires; use a "
            "dataset with video-level labels, such as shanghaitech-weak or ucf_crime"
        )
    return video.annotation


def fit_sample_size[BagRecipeT: BagModelRecipe](
    recipe: BagRecipeT, bags: Bags, out: ArtifactWriter, progress: ProgressCallback
) -> BagRecipeT:
    """Return the recipe, with `sample_size` capped at the size of the smaller class if `fit_sample_size` is set."""
    if not recipe.fit_sample_size:
        return recipe
    abnormal = int(bags.abnormal.sum())
    normal = len(bags) - abnormal
    smaller_class = min(abnormal, normal) if normal else abnormal
    size = max(1, min(recipe.sample_size, smaller_class))

    progress(f"sample_size is {size}: {abnormal} of {len(bags)} training videos are abnormal")
    out.note(sample_size=size)
    return recipe.fitted(size)


def split_by_label(bags: Bags, size: int, both: bool = False) -> tuple[np.ndarray, np.ndarray]:
    """Return the indices of the anomalous and of the normal videos. With `both`, every video is in both sets.

    Raises DatasetError if either set is smaller than `size`, the number that each training step samples.
    """
    indices = np.flatnonzero(bags.abnormal | both), np.flatnonzero(~bags.abnormal | both)
    for name, group in zip(("abnormal", "normal"), indices, strict=True):
        if len(group) < size:
            raise DatasetError(
                f"{len(group)} of {len(bags)} training videos are {name}, but each step samples {size} of them; "
                "lower sample_size or check the dataset's labels"
            )
    return indices


def _check_features(rows: np.ndarray, shape: tuple[int, ...], video: Features) -> None:
    """Raise DatasetError unless a video's clip features are finite and have the expected shape."""
    if rows.shape[1:] != shape:
        raise DatasetError(
            f"features of training video {video.name} have shape {rows.shape[1:]}, but those of the first video have "
            f"{shape}; use the same clips recipe for all videos; if they are imported, "
            "'features import clips' names any missing crop files"
        )
    if not np.isfinite(rows).all():
        raise DatasetError(f"features of training video {video.name} are not finite; recompute its clips")
