"""Validation videos for any dataset: a seeded, stratified hold-out of its training videos."""

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field, ValidationError

from features.datasets.annotations.labels import FrameLabels
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, DatasetOptions, Split, Video
from features.datasets.notes import HOLDOUT_IS_UNUSED
from features.datasets.splits import VALIDATION
from features.errors import ConfigError, DatasetError
from features.store.digest import digest
from features.utils.text.formatting import format_count
from features.validation import describe_first_error, reject_booleans

DEFAULT_FRACTION = 0.2
# The methods of `Dataset` that must follow a hold-out's own labels and split.
_DERIVED_METHODS = frozenset({"_complete_labels", "_frame_annotation", "_ground_truth_bytes", "trains_on_test"})


class HoldOutOptions(DatasetOptions):
    """Options of every dataset."""

    scored: Literal["test", "validation"] = Field(
        "test", description="`validation` scores the validation videos, and skips the test videos"
    )
    holdout: float | None = Field(
        None,
        gt=0,
        lt=1,
        description="fraction of the training videos that become the validation videos; 0.2 if `scored` is "
        "`validation` and a benchmark has none",
    )
    holdout_seed: int = Field(0, ge=0, description="selects which videos are held out")


def create_dataset(kind: type[Dataset], root: Path | None, work: Path, values: Mapping[str, Any]) -> Dataset:
    """Create a dataset from its config options, with a hold-out if they ask for one."""
    own = kind.offers.model_fields
    # A plug-in keeps its own options of these names. A dataset with a validation split handles `scored` itself.
    names = HoldOutOptions.model_fields.keys() - own.keys()
    if "holdout" in names and values.get("holdout") is not None:
        names.add("scored")
    dataset = kind(root, work, **{name: value for name, value in values.items() if name not in names})
    options = _read_options(dataset.name, {name: value for name, value in values.items() if name in names})
    return HoldOut(dataset, options) if options.holdout or options.scored == VALIDATION else dataset


def _read_options(dataset: str, values: Mapping[str, Any]) -> HoldOutOptions:
    try:
        options = HoldOutOptions.model_validate(values)
    except ValidationError as error:
        option, problem = describe_first_error(error, HoldOutOptions)
        raise ConfigError(f"option {option!r} of dataset {dataset!r}: {problem}") from None
    reject_booleans(f"dataset {dataset!r}", values, options)
    if "holdout_seed" in values and not options.holdout and options.scored != VALIDATION:
        raise ConfigError(f"dataset {dataset!r}: 'holdout_seed' needs a hold-out; set holdout: {DEFAULT_FRACTION}")
    return options


def scored_split(dataset: Dataset) -> str:
    """Return what the videos with the split `test` are to the user: `test` or `validation` videos."""
    return VALIDATION if dataset._scored_option == VALIDATION else "test"


def whole_dataset(dataset: Dataset) -> Dataset:
    """Return the dataset without its hold-out."""
    return dataset.whole if isinstance(dataset, HoldOut) else dataset


def choose_held_out(categories: Mapping[str, str], fraction: float, seed: int) -> set[str]:
    """Choose this fraction of each category (video ID -> category): at least one video, but never all.

    Videos are ranked by the SHA-256 of the seed and their ID, which depends on no order, machine or library.
    Anomaly classes with a single video count as one class.

    >>> sorted(choose_held_out({"a": "normal", "b": "normal", "c": "normal", "d": "Fire", "e": "Theft"}, 0.2, 0))
    ['b', 'e']
    """
    sizes = Counter(categories.values())
    strata = defaultdict(list)
    for video, category in categories.items():
        strata[category if sizes[category] > 1 or category == NORMAL else ABNORMAL].append(video)
    chosen: set[str] = set()
    for videos in strata.values():
        videos.sort(key=lambda video: hashlib.sha256(f"{seed} {video}".encode("utf-8", "surrogatepass")).digest())
        count = int(Fraction(str(fraction)) * len(videos) + Fraction(1, 2))
        chosen.update(videos[: min(max(count, 1), len(videos) - 1)])
    return chosen


class HoldOut(Dataset):
    """A dataset without some of its training videos. With `scored: validation`, these replace its test videos.

    Videos keep their IDs and files, and so their features. Whatever this class does not define comes from the
    `whole` dataset, except the `_DERIVED_METHODS`.
    """

    def __init__(self, whole: Dataset, holdout: HoldOutOptions) -> None:
        self.whole, self.holdout = whole, holdout
        self.fraction = holdout.holdout or DEFAULT_FRACTION
        self._is_scored = holdout.scored == VALIDATION
        self.needs_auc = self._is_scored  # a `fit` can stop early by its loss on normal videos alone
        if self._is_scored:
            whole._skip_test_videos()

    def __getattribute__(self, name: str) -> Any:
        # `__getattr__` would not be asked for a member that has a default in `Dataset`.
        state = object.__getattribute__(self, "__dict__")
        is_own = name in state or name in vars(HoldOut) or name in _DERIVED_METHODS or name.startswith("__")
        if is_own or "whole" not in state:  # a copy starts without attributes
            return object.__getattribute__(self, name)
        return getattr(state["whole"], name)

    @property
    def _scored_option(self) -> str:
        return self.holdout.scored

    @property
    def description(self) -> str:
        """The words that tell this hold-out from others of the same dataset."""
        return f"{100 * self.fraction:g} % held out, seed {self.holdout.holdout_seed}"

    @cached_property
    def held_out(self) -> dict[str, Annotation]:
        """Video ID -> annotation of the held-out videos. Raises DatasetError if they would give no metric."""
        training = [video for video in self.whole.videos() if video.split == "train"]
        known = {video.id: annotation for video in training if (annotation := self._training_annotation(video))}
        categories = {video: annotation.category for video, annotation in known.items()}
        chosen = choose_held_out(categories, self.fraction, self.holdout.holdout_seed)
        if len({known[video].abnormal for video in chosen}) < (2 if self.needs_auc else 1):
            abnormal = sum(annotation.abnormal for annotation in known.values())
            advice = self.whole._video_label_advice() or (
                "put labelled videos into train/normal/ and train/abnormal/, or into val/ without 'holdout'"
                if self.own
                else "tune on a dataset that has them, such as shanghaitech-weak, or on ubnormal's validation videos"
            )
            problem = (
                f"dataset {self.name!r}: held-out videos give an AUC only if at least 2 training videos are abnormal "
                f"and 2 normal, but {abnormal:,} and {len(known) - abnormal:,} are"
            )
            raise DatasetError("; ".join([problem, advice, *self.whole.input_warnings()]))
        return {video: annotation for video, annotation in known.items() if video in chosen}

    def _training_annotation(self, video: Video) -> Annotation | None:
        """Return a training video's ground truth, also where the dataset's own `annotation` derives none."""
        return self.whole.annotation(video) or Dataset.annotation(self.whole, video)

    def official_videos(self) -> Mapping[Split, int]:
        """Return the sizes of the complete splits. Held-out videos count as missing, unless they are scored."""
        whole = self.whole.official_videos()
        train = max(whole.get("train", 0), sum(video.split == "train" for video in self.whole.videos()))
        return {"train": train - len(self.held_out)} if self._is_scored else {**whole, "train": train}

    def videos(self) -> Sequence[Video]:
        """List the remaining training videos, then the videos to score."""
        videos, held_out = self.whole.videos(), self.held_out
        if not self._is_scored:
            return [video for video in videos if video.id not in held_out]
        return [
            *(video for video in videos if video.split == "train" and video.id not in held_out),
            *(replace(video, split="test", annotation=held_out[video.id]) for video in videos if video.id in held_out),
        ]

    @cached_property
    def _unframed(self) -> set[str]:
        """The held-out videos that count by their video-level label alone.

        If no anomaly has frame labels, these are all of them. Frame labels of the normal videos alone give no AUC, and
        a protocol would normalise their scores apart from the others, which gives away the label.
        """
        abnormal = [video for video, annotation in self.held_out.items() if annotation.abnormal]
        unframed = {video for video in abnormal if not self._has_abnormal_frames(video)}
        return set(self.held_out) if abnormal and len(unframed) == len(abnormal) else unframed

    def _has_abnormal_frames(self, video_id: str) -> bool:
        labels = self.whole.labels(video_id)
        return bool(self.held_out[video_id].runs) or (labels is not None and bool((labels == 1).any()))

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """Return the frame-level ground truth of a video, if it counts."""
        return None if video_id in self._unframed else self.whole.published_labels(video_id)

    def labels(self, video_id: str) -> np.ndarray | None:
        """Return the frame labels, int8 (frames,), if they count and their number is known."""
        return None if video_id in self._unframed else self.whole.labels(video_id)

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """Return the frame labels, int8 (frames,), if they count. A normal video has only normal frames."""
        if video_id in self._unframed:
            return None
        labels = self.whole.labels_for(video_id, frames)
        annotation = self.held_out.get(video_id)
        return annotation.labels(frames) if labels is None and annotation else labels

    def masks(self, video_id: str) -> Iterator[np.ndarray] | None:
        """Iterate over the pixel masks, if there are any and they count."""
        return None if video_id in self._unframed else self.whole.masks(video_id)

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """Return the SHA-256 of these videos' IDs and labels."""
        runs = [self.held_out[video].runs for video in video_ids if video in self.held_out]
        whole = self.whole.labels_digest(video_ids)
        return digest("held-out labels", [whole, runs, sorted(self._unframed)]) if runs else whole

    def notes(self) -> list[str]:
        """Add which videos are held out, and what can be measured on them."""
        count = len(self.held_out)
        abnormal = sum(annotation.abnormal for annotation in self.held_out.values())
        use = "abnormal, are the validation videos" if self._is_scored else HOLDOUT_IS_UNUSED
        notes = [*self.whole.notes(), f"{count:,} training videos ({self.description}), {abnormal:,} {use}"]
        if self._is_scored and self._unframed:
            notes.append(
                "the validation videos have no frame labels, so the AUC says how well videos are ranked, not frames"
                if len(self._unframed) == count
                else f"{format_count(len(self._unframed), 'abnormal validation video')} without frame labels will "
                "count only in the video-level AUC"
            )
        return notes

    def labelling(self) -> str:
        """Return instructions for getting frame labels of the scored videos."""
        if not self._is_scored:
            return self.whole.labelling()
        if self.own:
            first = next(video for video, annotation in self.held_out.items() if annotation.abnormal)
            return f"label the frames of each abnormal validation video: {self.whole._frame_label_advice(first)}"
        return "choose a model by these results, and remove scored: validation from the config"

    def truth_digest(self, video_id: str) -> str:
        """Return the SHA-256 of a video's labels and mask files."""
        return "" if video_id in self._unframed else self.whole.truth_digest(video_id)
