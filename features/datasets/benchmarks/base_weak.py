"""Videos with one label for the whole, from lists: what the data sets of weakly supervised detection share.

A video is there as pictures, as a file of published clip features, or as both. Of a training video it is known whether
something abnormal happens, and in some data sets what. Of a test video it is also known when.
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
from pydantic import Field

from features.datasets.annotations.video_lists import frame_count
from features.datasets.base import Annotation, Dataset, Options, Recording, Split, Totals, Video, numbered_files
from features.datasets.clip_formats import detect
from features.datasets.discovery.videos import listing, videos_by_name
from features.datasets.files import remembered_count
from features.datasets.precomputed.matching import PublishedFiles
from features.errors import DatasetError
from features.store.digest import digest

CLIPS = "clips"
# Where files of features lie below the root, unless the option `clips` says otherwise.
FEATURE_FOLDERS = (CLIPS, "features")
LIST_FOLDERS = (".", "list", "lists", "data", "annotation", "annotations")
# Frames of a clip, where only its features say how long a video is.
CLIP_FRAMES = 16


class WeakOptions(Options):
    """Options of every data set with labels of whole videos."""

    labels: Literal["auto", "none"] = Field("auto", description="`none` leaves the labels of test videos alone")
    clips: Path | None = Field(
        None, description="folder of published clip features, if they do not lie in `clips` or `features` below root"
    )
    lists: Path | None = Field(None, description="folder of the lists and annotation files, if not below root")


@dataclass(frozen=True)
class ListedVideo:
    """What lists and annotation files say of one video.

    name        as in the lists; pictures and features are found by it
    annotation  what happens in it; None where no labels are wanted
    frames      its number of frames, where a list or labels give it
    exact       whether there is one label for each frame; a video of another length is then another video
    """

    name: str
    split: Split
    annotation: Annotation | None
    frames: int | None = None
    exact: bool = False

    @property
    def id(self) -> str:
        """`train/01_0014`."""
        return f"{self.split}/{self.name}"


def known_frames(said: Any, where: str) -> int | None:
    """The number of frames that a list gives for a video; None for none, and for -1, which means that nobody counted.

    Raises DatasetError for any other number that no video has.
    """
    return None if said is None or said == -1 else frame_count(said, where)


class WeakVideos(Dataset):
    """Videos by published lists, as pictures or as features. A part of them will do: `notes` says what is missing.

    A video without pictures is a recording. Its length is that of lists or labels, or else 16 frames for each clip.
    Training videos come first. Then the order is that of the lists, which published ground truth follows.

    expected   the usual names of the lists, for messages
    published  the known totals
    size, fps  height and width in pixels, and frames per second, of recordings
    """

    offers: ClassVar[type[Options]] = WeakOptions
    expected: ClassVar[str]
    published: Totals | None = None
    size: tuple[int, int]
    fps: float
    options: WeakOptions

    @abstractmethod
    def listed(self, places: Sequence[Path]) -> Sequence[ListedVideo]:
        """All videos of the lists in these folders, in their order; empty where there are no lists.

        Raises DatasetError for a list that cannot be read, and for test videos without labels.
        """

    def feature_folders(self, root: Path) -> Sequence[Path]:
        """Where files of features may lie; the first that is there is taken."""
        return [root / inside for inside in FEATURE_FOLDERS]

    def pictures(self, root: Path) -> Mapping[str, Path]:
        """Name -> video file or folder of images, wherever they lie below the root."""
        return videos_by_name(root, {entry.name: self.folder_of(entry) for entry in self.entries.values()})

    def folder_of(self, entry: ListedVideo) -> str:
        """The folder in which the published lists have a video. It matters where several videos have one name."""
        return ""

    def camera(self, video_id: str) -> str:
        """The camera that made a video, where its name or folder says so; else ""."""
        return ""

    def list_folders(self, root: Path) -> Sequence[Path]:
        """Where lists may lie."""
        return [root / inside for inside in LIST_FOLDERS]

    @cached_property
    def entries(self) -> dict[str, ListedVideo]:
        """All videos of the lists by id, whether they are there or not.

        Raises DatasetError saying which lists were expected, ConfigError where no root is given.
        """
        root, chosen = self.folder, self.option_folder("lists")
        places = [chosen] if chosen else self.list_folders(root)
        found = self._by_id(self.listed(places))
        if not found:
            where = chosen or root
            raise DatasetError(
                f"dataset {self.name!r}: expected {self.expected} in {where}; found {listing(where)}; add them, or say "
                "where with lists: FOLDER"
            )
        return found

    def _by_id(self, listed: Sequence[ListedVideo]) -> dict[str, ListedVideo]:
        """The videos by id. Raises DatasetError where lists contradict each other."""
        found: dict[str, ListedVideo] = {}
        splits: dict[str, str] = {}
        for entry in listed:
            if found.setdefault(entry.id, entry) != entry:
                raise DatasetError(
                    f"dataset {self.name!r}: lists name {entry.id} twice, and say two things of it; leave one"
                )
            if splits.setdefault(entry.name, entry.split) != entry.split:
                raise DatasetError(
                    f"dataset {self.name!r}: lists have {entry.name} in training and in testing; leave it out of one"
                )
        return found

    def videos(self) -> Sequence[Video]:
        """Training videos, then test videos, each in the order of their list.

        Raises DatasetError where none of the listed videos is there.
        """
        return list(self._videos.values())

    @cached_property
    def _videos(self) -> dict[str, Video]:
        root = self.folder
        pictures, features = self.pictures(root), self._features(root)
        in_order = sorted(self.entries.values(), key=lambda entry: entry.split == "test")
        found = {entry.id: self._video(entry, pictures, features) for entry in in_order}
        there = {name: video for name, video in found.items() if video is not None}
        if not there:
            places = " or ".join(str(place.relative_to(root)) for place in self.feature_folders(root))
            raise DatasetError(
                f"dataset {self.name!r}: none of {len(found)} listed videos, the first is {in_order[0].name}, lies "
                f"below {root} as a video, a folder of images, or features in {places}; check root, or say where "
                "features are with clips: FOLDER"
            )
        return there

    def _features(self, root: Path) -> PublishedFiles | None:
        chosen = self.option_folder("clips")
        places = [chosen] if chosen else self.feature_folders(root)
        place = next((place for place in places if place.is_dir()), None)
        return None if place is None else PublishedFiles(CLIPS, place, list(self.entries))

    def _video(self, entry: ListedVideo, pictures: Mapping[str, Path], features: PublishedFiles | None) -> Video | None:
        """A listed video as it is found; None where it is not there."""
        path = pictures.get(entry.name)
        published = features.of(entry.id) if features else []
        files, camera = numbered_files(CLIPS, published), self.camera(entry.id)
        if path is not None:
            return Video(entry.id, path, entry.split, files, annotation=entry.annotation, camera=camera)
        if features is None or not published:
            return None
        if features.holds_many(published[0]):
            raise DatasetError(
                f"dataset {self.name!r}: {published[0]} holds features of many videos, which only pictures tell apart; "
                "put the features of each video into a file of its own"
            )
        frames = entry.frames
        if frames is None:
            frames = CLIP_FRAMES * self._clips_in(published, entry.name)
        recording = Recording(frames, *self.size, self.fps)
        return Video(entry.id, published[0], entry.split, files, recording, entry.annotation, camera=camera)

    def _clips_in(self, paths: Sequence[Path], video: str) -> int:
        """The number of clips, or segments, in files of features."""

        def count() -> int:
            return detect(paths).load(paths, video).rows

        # Text has to be read whole; of other files a header is enough.
        memory = self.work / "clip_counts" if paths[0].suffix.lower() == ".txt" else None
        return remembered_count(memory, paths, count)

    def labels(self, video_id: str) -> np.ndarray | None:
        """int8 (frames,); None where the length of the video is not known. `labels_for` then takes it."""
        entry = self.entry(video_id, self.entries)
        frames = self._known_frames(entry)
        return None if frames is None else self._labels(entry, frames)

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """int8 (frames,) for a video of so many frames."""
        return self._labels(self.entry(video_id, self.entries), frames)

    def _labels(self, entry: ListedVideo, frames: int) -> np.ndarray | None:
        """int8 (frames,). Raises DatasetError where something abnormal begins more than a clip behind the end."""
        if entry.annotation is None:
            return None
        first = max((first for first, _ in entry.annotation.runs or ()), default=0)
        if first >= frames + CLIP_FRAMES:
            raise DatasetError(
                f"dataset {self.name!r}: {entry.id} has {frames:,} frames, and by its annotation something begins at "
                f"frame {first:,}; is it another video, or cut short? where nobody says how long videos are, their "
                "pictures do, or the frames in the annotation file"
            )
        return entry.annotation.labels(frames)

    def label_frames(self, video_id: str) -> int | None:
        """For how many frames there are labels, where there is one for each; intervals fit any length."""
        entry = self.entry(video_id, self.entries)
        return entry.frames if entry.exact and entry.annotation else None

    def _known_frames(self, entry: ListedVideo) -> int | None:
        video = self._videos.get(entry.id)
        return video.recording.frames if video and video.recording else entry.frames

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """sha256 over the names of these videos, their annotations and their lengths."""
        known = []
        for video_id in video_ids:
            entry = self.entry(video_id, self.entries)
            found = entry.annotation
            known.append([video_id, *([found.category, found.runs, self._known_frames(entry)] if found else [])])
        return digest("annotated videos", known)

    def notes(self) -> list[str]:
        """What part of the listed videos is there, what is known of those without pictures, and what labels sum to."""
        videos = self.videos()
        notes = []
        if len(videos) < len(self.entries):
            missing = [name for name in self.entries if name not in self._videos]
            notes.append(
                f"{self.title}: {len(missing)} of {len(self.entries)} listed videos are not there, the first is "
                f"{missing[0]}; figures must not be compared with published ones"
            )
        recorded = [video for video in videos if video.recording is not None]
        if recorded:
            notes.append(f"{len(recorded)} of {len(videos)} videos are there as published features only")
        nominal = [video for video in recorded if self.entries[video.id].frames is None]
        if nominal:
            notes.append(
                f"of {len(nominal)} videos nobody says how long they are: they count as {CLIP_FRAMES} frames for each "
                "clip or segment of their features"
            )
        return [*notes, *self._total_notes()]

    def _total_notes(self) -> list[str]:
        """How the lists, and the labels of all test videos, differ from what is published."""
        if self.published is None:
            return []
        test = [entry for entry in self.entries.values() if entry.split == "test"]
        train, totals = len(self.entries) - len(test), self.published
        if (train, len(test)) != (totals.train, totals.test):
            return [
                f"{self.title}: the lists name {train} training and {len(test)} test videos of {totals.train} and "
                f"{totals.test}"
            ]
        labels = [found for entry in test if (found := self.labels(entry.id)) is not None]
        return totals.compare(self.title, labels) if len(labels) == len(test) else []
