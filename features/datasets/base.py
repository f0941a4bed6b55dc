"""What a data set is: its videos, their splits and labels. It is read from the official layout and never written."""

import hashlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal, TypeVar

import numpy as np
from pydantic import BaseModel, BeforeValidator, ConfigDict, ValidationError

from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.files import remembered
from features.errors import ConfigError, DatasetError
from features.registry import nearest
from features.store.digest import file_digest
from features.validation import only_known, refusal, refuse_switches

Split = Literal["train", "test"]
NORMAL = "normal"
ABNORMAL = "abnormal"
T = TypeVar("T")


@dataclass(frozen=True)
class Recording:
    """A video of which only other files were published: what is known of its pictures.

    frames          how many there were
    height, width   pixels of a frame
    fps             frames per second
    """

    frames: int
    height: int
    width: int
    fps: float


@dataclass(frozen=True)
class Annotation:
    """What is published of what happens in a video. Supervised models learn from it; figures by class need it.

    category  `NORMAL`, or the name of the anomaly, e.g. `Fighting`; `ABNORMAL` where it has no name
    runs      abnormal stretches of frames, (first, one after the last); None where they are not published
    """

    category: str
    runs: tuple[tuple[int, int], ...] | None = None

    @property
    def abnormal(self) -> bool:
        """Whether anything abnormal happens."""
        return self.category != NORMAL

    def labels(self, frames: int) -> np.ndarray:
        """int8 (frames,): 1 abnormal, 0 normal; all -1 where the abnormal frames of an abnormal video are unknown."""
        if self.abnormal and self.runs is None:
            return np.full(frames, -1, np.int8)
        return IntervalLabels(frames, self.runs or ()).read()


# Nobody changes a video. It is not frozen since that takes four times as long, and there may be millions.
@dataclass
class Video:
    """One video of a data set.

    id          its name in the data set, e.g. `Test/Test001`: any Unicode, with `/` on every system
    path        the file, or the folder of images; for a recording, the published file
    split       `train` or `test`
    files       role (`poses`, `masks`, ...) -> the file or folder that was published beside the video. Where a role has
                several files, the others are called `clips/1`, `clips/2`, ... (`files_of`)
    recording   what is known of the pictures; None where they are there
    annotation  what happens in it; None where nothing is published
    truth       digest of its labels and masks, if a model learns from pixels
    before      role -> number of frames of other videos that stand before its own in a file of many videos; it is known
                when all lengths are (`features.datasets.precomputed.boxes`)
    camera      the camera that made it; "" where the data set does not say
    began       the local time at which it began, such as `2026-12-24T08:53:00`, if a model asks for it; "" if not known
    """

    id: str
    path: Path
    split: Split
    files: Mapping[str, Path] = field(default_factory=dict)
    recording: Recording | None = None
    annotation: Annotation | None = None
    before: Mapping[str, int] = field(default_factory=dict)
    truth: str = ""
    camera: str = ""
    began: str = ""


def files_of(files: Mapping[str, Path], role: str) -> list[Path]:
    """All files of a role in order, from `Video.files`."""
    found = [files[role]] if role in files else []
    while (further := f"{role}/{len(found)}") in files:
        found.append(files[further])
    return found


def numbered_files(role: str, paths: Sequence[Path]) -> dict[str, Path]:
    """The files of one role as `Video.files` has them: `{"clips": ..., "clips/1": ..., ...}`."""
    return {f"{role}/{number}" if number else role: path for number, path in enumerate(paths)}


@dataclass(frozen=True)
class Totals:
    """Published numbers of a benchmark: clips or videos of each split, test frames, abnormal ones (0: not known)."""

    train: int
    test: int
    frames: int = 0
    abnormal: int = 0

    def compare(self, title: str, labels: Sequence[np.ndarray]) -> list[str]:
        """A note where the labels of all test videos have other sums."""
        frames, abnormal = sum(map(len, labels)), sum(int((found == 1).sum()) for found in labels)
        if (frames, abnormal) == (self.frames, self.abnormal):
            return []
        return [
            f"{title}: labels hold {frames} frames, {abnormal} of them abnormal; published are {self.frames} and "
            f"{self.abnormal}"
        ]


class Options(BaseModel):
    """The options of one data set, as a config writes them beside its `name`. Each has a default."""

    model_config = ConfigDict(frozen=True, extra="forbid")


# Width and height in pixels: a list, or a text such as `320x240`.
Size = Annotated[tuple[int, int], BeforeValidator(lambda size: size.split("x") if isinstance(size, str) else size)]


class Dataset(ABC):
    """A data set below one folder. A subclass reads one official layout.

    name        the data set with its part, e.g. `ucsdped2`; presets choose their published settings by it
    title       its usual name, for messages
    offers      the type of its options
    own         whether these are the user's own videos; the data set is then called like their folder
    classes     names of its anomalies in their published order, by which trainers number them
    open_ended  whether labels may end before their video does; the frames after them are then unknown
    """

    name: str
    title: str = "the videos"
    offers: ClassVar[type[Options]] = Options
    own: ClassVar[bool] = False
    classes: Sequence[str] = ()
    open_ended: ClassVar[bool] = False
    options: Options

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        """`root` is the data set's folder, `work` a folder for what the data set itself has to make.

        Raises ConfigError for an option that the data set does not have, or a wrong value.
        """
        self.root = root
        self.work = work
        self.options = self._read_options(options)

    def _read_options(self, given: Mapping[str, Any]) -> Options:
        only_known(f"dataset {self.name!r}", given, self.offers.model_fields, "option")
        try:
            options = self.offers.model_validate(dict(given))
        except ValidationError as error:
            where, what = refusal(error, self.offers)
            raise ConfigError(f"option {where!r} of dataset {self.name!r}: {what}") from None
        refuse_switches(f"dataset {self.name!r}", given, options)
        return options

    @property
    def folder(self) -> Path:
        """The root, checked. Raises ConfigError where the config names none, DatasetError where it is no folder."""
        if self.root is None:
            raise ConfigError(f"dataset {self.name!r} needs root, the folder of {self.title}; set root: FOLDER")
        if not self.root.is_dir():
            raise DatasetError(f"dataset {self.name!r}: {self.root} is no folder; check root")
        return self.root

    def option_folder(self, option: str) -> Path | None:
        """The folder that an option names, or None. Raises DatasetError where it is no folder."""
        chosen: Path | None = getattr(self.options, option)
        if chosen is not None and not chosen.is_dir():
            raise DatasetError(f"dataset {self.name!r}: {chosen} is no folder; check the option {option}")
        return chosen

    def entry(self, video_id: str, known: Mapping[str, T]) -> T:
        """The entry of a video. Raises DatasetError naming the nearest id where there is none."""
        if video_id not in known:
            raise DatasetError(
                f"dataset {self.name!r} has no video {video_id!r}{nearest(video_id, known)}; check the id"
            )
        return known[video_id]

    @abstractmethod
    def videos(self) -> Sequence[Video]:
        """All videos in the field's order: training before testing, then by name or number.

        Raises DatasetError saying what was expected, what was found, and what is missing.
        """

    def ready(self) -> bool:
        """Whether the videos are there; False only for a data set that makes its own."""
        return True

    def prepare(self) -> None:  # noqa: B027  (most data sets have nothing to make)
        """Make the videos, where the data set makes its own."""

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """The labels of a video, with their masks; None where nothing is published."""
        return None

    def labels(self, video_id: str) -> np.ndarray | None:
        """int8 (frames,): 1 abnormal, 0 normal, -1 unknown; None where nothing is published."""
        published = self.published_labels(video_id)
        return None if published is None else published.read()

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """The labels of a video that has so many frames, int8 (frames,); -1 after the end of open-ended labels."""
        found = self.labels(video_id)
        if found is None or not self.open_ended:
            return found
        return np.concatenate([found, np.full(max(0, frames - len(found)), -1, np.int8)])

    def label_frames(self, video_id: str) -> int | None:
        """The number of labels, found cheaply; None where nothing is published."""
        published = self.published_labels(video_id)
        return None if published is None else published.frames()

    def check_frames(self, frames: Mapping[str, int], fits: Callable[[str, int], bool] = lambda *_: False) -> None:
        """Compare the frames of videos, by id, with their labels. Open-ended labels may be fewer, never more.

        `fits(id, labels)` says whether so many labels fit a video all the same, e.g. because it is damaged.

        Raises DatasetError naming the first video that differs, both counts, and how many others differ.
        """
        labelled = {video_id: self.label_frames(video_id) for video_id in frames}
        wrong = [
            name
            for name, count in labelled.items()
            if count is not None and (count > frames[name] or (count < frames[name] and not self.open_ended))
            if not fits(name, count)
        ]
        if wrong:
            first, others = wrong[0], f" (and {len(wrong) - 1} more videos differ)" if len(wrong) > 1 else ""
            raise DatasetError(
                f"dataset {self.name!r}: {first} has {frames[first]} frames but its labels have "
                f"{labelled[first]}{others}; check the video and its labels, or set labels: none"
            )

    def masks(self, video_id: str) -> Iterator[np.ndarray] | None:
        """For each frame bool (height, width), True where abnormal, read one by one; None where none are published."""
        published = self.published_labels(video_id)
        return None if published is None else published.masks()

    def annotation(self, video: Video) -> Annotation | None:
        """The annotation of any video. A dataset may leave those of test videos out of `videos()`."""
        return video.annotation

    def trains_on_test(self) -> bool:
        """Whether models may train on the test videos: they have video-level labels, and no split is given."""
        return False

    def began(self, video: Video) -> str:
        """When a video began, see `Video.began`; "" if that is not known."""
        return ""

    def labelling(self) -> str:
        """How to give labels to test videos without labels, as an instruction."""
        return "take labels: none out of the data set's options"

    def notes(self) -> list[str]:
        """What a reader of the results must know: only a part of the videos is there, a choice of labels, ..."""
        return []

    def truth_digest(self, video_id: str) -> str:
        """sha256 over the labels and mask files of a video; "" if nothing is published."""
        return "" if self.labels(video_id) is None else hashlib.sha256(self._truth(video_id)).hexdigest()

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """sha256 over the names, labels and mask files of these videos: what an evaluation depends on."""
        whole = hashlib.sha256(b"labels\0")
        for video_id in video_ids:
            name = video_id.encode("utf-8", "surrogateescape")
            whole.update(b"%d %s %s" % (len(name), name, self._truth(video_id)))
        return whole.hexdigest()

    def _truth(self, video_id: str) -> bytes:
        """The number of labels of a video, its labels, and the digests of its mask files."""
        found, published = self.labels(video_id), self.published_labels(video_id)
        whole = b"-1 " if found is None else b"%d %s" % (len(found), np.ascontiguousarray(found, np.int8).tobytes())
        if published and (files := published.mask_files()):
            whole += remembered(self.work / "masks", files, partial(_digests, files)).tobytes()
        return whole


def _digests(files: Sequence[Path]) -> np.ndarray:
    """uint8 (64 * files,): the digests of files, as text."""
    return np.frombuffer("".join(map(file_digest, files)).encode(), np.uint8)
