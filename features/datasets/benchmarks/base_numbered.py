"""A benchmark of numbered clips: what UCSD and Avenue have in common."""

import re
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import ClassVar, Literal

from pydantic import Field

from features.datasets.annotations.benchmark_labels import LabelSet, NpzMasks, array_names
from features.datasets.annotations.labels import FrameLabels, IntervalLabels, WithMasks
from features.datasets.base import Dataset, Options, Split, Video
from features.datasets.discovery.videos import is_image_folder, is_video_name, listing, ranges
from features.errors import DatasetError


@dataclass(frozen=True)
class BenchmarkTotals:
    """What is published of a benchmark.

    train_lengths   frames of each training clip, in order; () where they are not known
    test_lengths    frames of each test clip, in order
    height, width   pixels of a frame, and of a mask
    abnormal        name of a label set -> its abnormal test frames
    """

    train_clips: int
    train_lengths: tuple[int, ...]
    test_lengths: tuple[int, ...]
    height: int
    width: int
    abnormal: Mapping[str, int]

    @property
    def clips(self) -> dict[str, int]:
        """The number of clips of each split."""
        return {"training": self.train_clips, "test": len(self.test_lengths)}


@dataclass(frozen=True)
class Layout:
    """One way of laying out clips: a folder for each split, and the names of clips in it.

    Names are regular expressions whose first group is the clip's number. They match whole names, of files without the
    suffix; so `Test001_gt` is no clip.
    """

    example: str
    train_folder: str
    test_folder: str
    train_name: str
    test_name: str
    files: bool


@dataclass(frozen=True)
class FoundClips:
    """The clips that were found: number -> file or folder of images; `base` is the folder the layout begins in."""

    base: Path
    layout: Layout
    train: Mapping[int, Path]
    test: Mapping[int, Path]


class BenchmarkOptions(Options):
    """Options of every benchmark."""

    labels: Literal["auto", "masks", "intervals", "none"] = Field(
        "auto",
        description="`masks`, `intervals` or `none`; `auto`: masks if all test clips found have them, else intervals",
    )
    masks: Path | None = Field(None, description="folder or npz file with the masks, if they do not lie with the clips")


class Benchmark(Dataset):
    """Numbered clips with published lengths. A part of them will do: `notes` says what is missing.

    layouts    the known layouts
    bases      folders below the root in which a layout may begin
    published  what is published of the benchmark
    """

    offers: ClassVar[type[Options]] = BenchmarkOptions
    options: BenchmarkOptions
    layouts: ClassVar[Sequence[Layout]]
    bases: Sequence[str]
    published: BenchmarkTotals

    @abstractmethod
    def video_id(self, split: Split, number: int) -> str:
        """The id of a clip, the same in every layout."""

    @abstractmethod
    def label_places(self) -> Sequence[Path]:
        """Folders in which labels may lie, the likeliest first."""

    @abstractmethod
    def masks_in(self, place: Path) -> LabelSet | None:
        """The masks in a folder, or in a file."""

    @abstractmethod
    def intervals_in(self, place: Path) -> LabelSet | None:
        """The intervals in a folder."""

    @property
    def mask_size(self) -> tuple[int, int]:
        """Height and width of a mask."""
        return self.published.height, self.published.width

    def memory(self, number: int) -> Path:
        """The folder in which the labels of a test clip are remembered."""
        return self.work / "labels" / f"{self.name}-{number}"

    def npz_masks_in(self, place: Path, kind: type[NpzMasks]) -> LabelSet | None:
        """The masks in the first file `masks*.npz` of a folder that has any; or in the file itself."""
        for path in sorted(place.glob("masks*.npz")) if place.is_dir() else [place]:
            names = array_names(path, kind.pattern)
            if names:
                clips = {clip: kind(self.memory(clip), path, name, self.mask_size) for clip, name in names.items()}
                return LabelSet(f"masks in {path.name}", clips)
        return None

    @cached_property
    def mask_labels(self) -> LabelSet | None:
        """The masks that lie with the data, or where the option `masks` says."""
        chosen = self.options.masks
        if chosen is not None and not chosen.exists():
            raise DatasetError(f"dataset {self.name!r}: {chosen} is not there; check the option masks")
        return _first(self.masks_in, [chosen] if chosen else self.label_places())

    @cached_property
    def clips(self) -> FoundClips:
        """The clips that are there.

        Raises DatasetError saying what was expected and found, ConfigError where no root is given.
        """
        root, expected = self.folder, self.published.clips
        found = find_clips(root, self.bases, self.layouts)
        if found is None:
            examples = ", or ".join(layout.example for layout in self.layouts)
            raise DatasetError(
                f"dataset {self.name!r}: expected {expected['training']} training and {expected['test']} test clips "
                f"below {root}, as {examples}; found {listing(root)}; check root"
            )
        for split, numbers in (("training", found.train), ("test", found.test)):
            # More clips than were ever published belong to another data set.
            if [number for number in numbers if not 1 <= number <= expected[split]]:
                raise DatasetError(
                    f"dataset {self.name!r}: expected {split} clips 1-{expected[split]} in {found.base}, "
                    f"found {ranges(sorted(numbers))}; is this {self.title}?"
                )
        return found

    def videos(self) -> Sequence[Video]:
        """Training clips, then test clips, by number; labels are looked for, too, so that mistakes show at once."""
        _ = self.label_set
        found = {"train": self.clips.train, "test": self.clips.test}
        return [Video(name, found[split][number], split) for name, (split, number) in self._numbers.items()]

    @cached_property
    def _numbers(self) -> dict[str, tuple[Split, int]]:
        train: dict[str, tuple[Split, int]] = {self.video_id("train", n): ("train", n) for n in self.clips.train}
        return train | {self.video_id("test", n): ("test", n) for n in self.clips.test}

    @cached_property
    def label_set(self) -> LabelSet | None:
        """The labels of the test clips; None with `labels: none`.

        Raises DatasetError where test clips are left without labels.
        """
        wanted, test = self.options.labels, set(self.clips.test)
        if wanted == "none" or not test:
            return None
        masks = self.mask_labels if wanted in ("auto", "masks") else None
        intervals = _first(self.intervals_in, self.label_places()) if wanted in ("auto", "intervals") else None
        there = [labels for labels in (masks, intervals) if labels is not None]
        whole = next((labels for labels in there if labels.clips.keys() >= test), None)
        if whole is None:
            expected = "masks or intervals" if wanted == "auto" else wanted
            found = [f"{labels.text} for {len(labels.clips.keys() & test)}" for labels in there]
            missing = sorted(test.difference(*(labels.clips for labels in there))) or sorted(test)
            raise DatasetError(
                f"dataset {self.name!r}: expected {expected} for {len(test)} test clips below {self.root}, "
                f"found {' and '.join(found) or 'none'} (missing: {ranges(missing)}); "
                f"add them, say where with masks: FOLDER, or set labels: none"
            )
        return whole

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """The labels of a clip. Training clips are normal; None where their lengths are not published."""
        split, number = self.entry(video_id, self._numbers)
        if split == "train":
            lengths = () if self.options.labels == "none" else self.published.train_lengths
            return IntervalLabels(lengths[number - 1]) if lengths else None
        if self.label_set is None:
            return None
        labels, masks = self.label_set.clips[number], self._further_masks
        return WithMasks(labels, masks.clips[number]) if masks and number in masks.clips else labels

    def notes(self) -> list[str]:
        """What part of the published clips is there, and which labels are used."""
        notes = []
        for split, found in (("training", self.clips.train), ("test", self.clips.test)):
            expected = self.published.clips[split]
            missing = sorted(set(range(1, expected + 1)) - set(found))
            if missing:
                notes.append(
                    f"{self.title}: only {len(found)} of {expected} {split} clips (missing: {ranges(missing)}); "
                    "figures must not be compared with published ones"
                )
        if self.label_set is not None:
            notes.append(f"labels: {self.label_set.text}")
        if masks := self._further_masks:
            test = set(self.clips.test)
            notes[-1] += f", since there are masks for {len(masks.clips.keys() & test)} of {len(test)} test clips only"
        return notes

    @property
    def _further_masks(self) -> LabelSet | None:
        """The masks of some test clips, where intervals are the labels of all."""
        masks = self.mask_labels if self.options.labels == "auto" else None
        return None if masks is self.label_set else masks


def _first(read: Callable[[Path], LabelSet | None], places: Sequence[Path]) -> LabelSet | None:
    """The labels in the first of some places that has any."""
    return next(filter(None, (read(place) for place in dict.fromkeys(places) if place.exists())), None)


def find_clips(root: Path, bases: Sequence[str], layouts: Sequence[Layout]) -> FoundClips | None:
    """The clips below `root`, or below one of the folders `bases` in it: the first layout that matches anything.

    Raises DatasetError where two clips have the same number, or a clip is an empty folder.
    """
    for base in (root / name for name in bases):
        for layout in layouts:
            train = _numbered(base / layout.train_folder, layout.train_name, layout.files)
            test = _numbered(base / layout.test_folder, layout.test_name, layout.files)
            if train or test:
                return FoundClips(base, layout, train, test)
    return None


def _numbered(folder: Path, name: str, files: bool) -> dict[int, Path]:
    """Number -> path of the entries of a folder that are clips, by number."""
    found: dict[int, Path] = {}
    for entry in sorted(folder.iterdir()) if folder.is_dir() else []:
        match = re.fullmatch(name, entry.stem if files else entry.name)
        if match is None or not (is_video_name(entry.name) if files else entry.is_dir()):
            continue
        number = int(match[1])
        if number in found:
            raise DatasetError(f"{folder}: {found[number].name} and {entry.name} are both clip {number}; remove one")
        if not files and not is_image_folder(entry):
            raise DatasetError(f"{entry}: a clip without frames; unpack it again, or remove the folder")
        found[number] = entry
    return dict(sorted(found.items()))
