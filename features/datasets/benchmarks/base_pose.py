"""Clips that may be there as pictures, as published poses, or as both: what data sets of the pose field share."""

from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Literal

from pydantic import Field

from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.base import Dataset, Options, Recording, Size, Split, Totals, Video
from features.datasets.discovery.videos import listing
from features.datasets.files import remembered_count
from features.datasets.formats import detect
from features.datasets.formats.trajectories import csv_files
from features.errors import ConfigError, DatasetError

# STG-NF loads only files with this ending (orhir/STG-NF @edb5f32, dataset.py).
TRACKED_PERSON = "_alphapose_tracked_person.json"


class PosedOptions(Options):
    """Options of every data set of poses."""

    labels: Literal["auto", "none"] = Field("auto", description="`none` leaves all labels alone")


class SizedOptions(PosedOptions):
    """Options where a picture's size is not the same, or not known, for the whole data set."""

    size: Size | None = Field(
        None, description="width and height in pixels of clips whose pictures are not there, e.g. `1280x720`"
    )
    fps: float = Field(30.0, gt=0, description="frames per second of clips whose pictures are not there")


@dataclass(frozen=True)
class PosedClip:
    """What was found of one clip.

    pictures  the video file or the folder of images; None where they are not there
    poses     the published pose file or folder
    labels    the published labels of its frames
    files     role -> other files that were published beside it
    """

    split: Split
    pictures: Path | None = None
    poses: Path | None = None
    labels: FrameLabels | None = None
    files: Mapping[str, Path] = field(default_factory=dict)


class PosedClips(Dataset):
    """Clips with published poses or pictures. A part of them will do: `notes` says what is missing.

    A clip without pictures is a recording. It is as long as its labels, or ends with its last pose.

    published  the known totals; several where the data were published in several sizes
    expected   what lies where, for messages
    size, fps  height and width in pixels, and frames per second, of recordings; None where the size is not known
    """

    offers: ClassVar[type[Options]] = PosedOptions
    options: PosedOptions
    published: Sequence[Totals] = ()
    expected: ClassVar[str]
    size: tuple[int, int] | None = None
    fps: float

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        if isinstance(self.options, SizedOptions):
            self.fps = self.options.fps
            if self.options.size is not None:
                self.size = self.options.size[1], self.options.size[0]

    @abstractmethod
    def find(self, root: Path) -> Mapping[str, PosedClip]:
        """The clips below the root by video id, in the field's order; empty where the layout is another."""

    def picture_size(self, video_id: str) -> tuple[int, int]:
        """Height and width in pixels of a recording. Raises ConfigError where the size is not known."""
        if self.size is None:
            raise ConfigError(
                f"dataset {self.name!r}: the video of {video_id} is not there, so its size is not known; "
                "set size: WIDTHxHEIGHT"
            )
        return self.size

    def camera(self, video_id: str) -> str:
        """The camera that made a clip, where its name or folder says so; else ""."""
        return ""

    @cached_property
    def clips(self) -> dict[str, PosedClip]:
        """The clips that are there.

        Raises DatasetError saying what was expected and found, ConfigError where no root is given.
        """
        root = self.folder
        found = dict(self.find(root))
        if not found:
            raise DatasetError(
                f"dataset {self.name!r}: expected {self.expected} below {root}; found {listing(root)}; check root"
            )
        sizes: dict[Split, list[int]] = {
            "train": [totals.train for totals in self.published],
            "test": [totals.test for totals in self.published],
        }
        for split, published in sizes.items():
            count = sum(clip.split == split for clip in found.values())
            # More clips than were ever published belong to another data set.
            if published and count > max(published):
                raise DatasetError(
                    f"dataset {self.name!r}: expected at most {max(published)} {split} clips below {root}, found "
                    f"{count}; is this {self.title}?"
                )
        return found

    def videos(self) -> Sequence[Video]:
        """Training clips, then test clips; labels are looked for, too, so that mistakes show at once."""
        test = [name for name, clip in self.clips.items() if clip.split == "test"]
        missing = [name for name in test if self.clips[name].labels is None]
        if missing and self.options.labels != "none":
            raise DatasetError(
                f"dataset {self.name!r}: expected labels for {len(test)} test clips below {self.root}, found "
                f"{len(test) - len(missing)} (missing: {_some(missing)}); add them, or set labels: none"
            )
        return list(self._videos.values())

    @cached_property
    def _videos(self) -> dict[str, Video]:
        listed = {}
        for name, clip in self.clips.items():
            camera = self.camera(name)
            files = {**({} if clip.poses is None else {"poses": clip.poses}), **clip.files}
            if clip.pictures is not None:
                listed[name] = Video(name, clip.pictures, clip.split, files, camera=camera)
            elif clip.poses is not None and (frames := self.recorded_frames(clip)):
                recording = Recording(frames, *self.picture_size(name), self.fps)
                listed[name] = Video(name, clip.poses, clip.split, files, recording, camera=camera)
        return listed

    def recorded_frames(self, clip: PosedClip) -> int:
        """The number of frames of a recording: that of its labels, else up to the last one with a person."""
        if clip.labels is not None and self.options.labels != "none":
            return clip.labels.frames()
        return self.posed_frames(clip)

    def posed_frames(self, clip: PosedClip) -> int:
        """Frames up to the last one in which the poses of a clip have a person; 0 without persons."""
        path = clip.poses
        if path is None:
            return 0

        def sources() -> Iterator[Path]:
            yield from csv_files(path) if path.is_dir() else [path]

        def count() -> int:
            return int(detect(path).read(path).frames.max(initial=-1)) + 1

        return remembered_count(self.work / "pose_frames", sources(), count)

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """The labels of a clip. Training clips without labels are normal; None where their length is not known."""
        clip = self.entry(video_id, self.clips)
        if clip.labels is not None and self.options.labels != "none":
            return clip.labels
        recording = self._videos[video_id].recording if video_id in self._videos else None
        return IntervalLabels(recording.frames) if recording is not None and clip.split == "train" else None

    def notes(self) -> list[str]:
        """What part of the published clips is there, and what is not known of clips without pictures."""
        videos = self.videos()
        notes = self._total_notes()
        recorded = [video for video in videos if video.recording is not None]
        if recorded:
            notes.append(
                f"{len(recorded)} of {len(videos)} clips are there as poses only, at {self.fps:g} frames per second; a "
                "training clip then ends with its last pose"
            )
        nobody = [name for name in self.clips if name not in self._videos]
        if nobody:
            notes.append(f"{len(nobody)} clips have neither pictures nor a person, and are left out: {_some(nobody)}")
        return notes

    def _total_notes(self) -> list[str]:
        """How the clips found, and their labels, differ from what is published."""
        test = [name for name, clip in self.clips.items() if clip.split == "test"]
        train, notes = len(self.clips) - len(test), []
        if self.published and (train, len(test)) not in [(totals.train, totals.test) for totals in self.published]:
            there_are = ", or ".join(f"{totals.train} and {totals.test}" for totals in self.published)
            notes.append(
                f"{self.title}: found {train} training and {len(test)} test clips of {there_are}; "
                "figures must not be compared with published ones"
            )
        for totals in self.published:
            if totals.test == len(test) and totals.frames:
                labels = [found for name in test if (found := self.labels(name)) is not None]
                differing = totals.compare(self.title, labels) if labels else []
                notes += [f"{note}, so figures must not be compared with published ones" for note in differing]
        return notes


def both_splits(
    ids: Mapping[Split, str],
    pictures: Mapping[Split, Mapping[str, Path]],
    poses: Mapping[Split, Mapping[str, Path]],
    labels: Mapping[str, FrameLabels],
) -> dict[str, PosedClip]:
    """Video id -> clip, joined by name: training clips, then test clips, each sorted by name.

    `ids` is the folder in the ids of each split; `labels` are those of test clips.
    """
    found: dict[str, PosedClip] = {}
    for split, folder in ids.items():
        for name in sorted({*pictures[split], *poses[split]}):
            known = labels.get(name) if split == "test" else None
            found[f"{folder}/{name}"] = PosedClip(split, pictures[split].get(name), poses[split].get(name), known)
    return found


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
