"""AIHub's CCTV data sets: that of STG-NF's fork, with JSON labels, and that of abnormal behaviour, with XML labels."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Literal
from xml.etree import ElementTree

import numpy as np
from pydantic import Field

from features.datasets.annotations.labels import FrameLabels, IntervalLabels, MaskFile
from features.datasets.annotations.video_lists import frame_count
from features.datasets.base import Split
from features.datasets.benchmarks.base_pose import TRACKED_PERSON, PosedClip, PosedClips, SizedOptions
from features.datasets.discovery.videos import composed, named, videos_by_id
from features.errors import DatasetError
from features.utils.safe_read import reading
from features.video.frame_names import natural_id

BASES = (".", "AIHub", "data/AIHub")
SPLITS: tuple[Split, ...] = ("train", "test")
LABEL_SUFFIXES = (".json", ".xml", ".npy")
# The first folder in the root, with AIHub's usual names: `1.Training`, `2.Validation`, `train`, ...
SPLIT_FOLDER = re.compile(r"\W*(?:\d+\W*)?(?:(train)(?:ing)?|test(?:ing)?|val(?:idation)?)\b.*", re.IGNORECASE)
BLOCKS = "expected file[0].videos.block_information with block_detail, start_frame_index, end_frame_index"


class AihubOptions(SizedOptions):
    """Options of AIHub."""

    label_files: Path | None = Field(None, description="folder of the label files, if they do not lie below root")
    rule: Literal["event", "actions"] = Field(
        "event",
        description="of XML files: `event`, from `starttime` for `duration`; `actions`, the frames of all `action` "
        "entries",
    )
    lead: float = Field(
        0.0,
        ge=0,
        description="seconds before the event of an XML file that are abnormal, too; a converter in use takes 10",
    )


@dataclass(frozen=True)
class BlockLabels(FrameLabels):
    """A JSON file with blocks of frames. Those with `target` as `block_detail` are abnormal, both ends included.

    mininiii/STG-NF-AIHub @38f93f3, gen_gt.py: the last block is the end of the labels.
    """

    path: Path
    target: str

    def read(self) -> np.ndarray:
        """int8 (frames,)."""
        with reading(self.path, "JSON file of blocks", DatasetError, BLOCKS):
            content = json.loads(self.path.read_bytes())
            blocks = [
                (block["block_detail"], int(block["start_frame_index"]), int(block["end_frame_index"]))
                for block in content["file"][0]["videos"]["block_information"]
            ]
            frames = frame_count(blocks[-1][2] + 1, str(self.path))
        for detail, first, last in blocks:
            if not 0 <= first <= last < frames:
                raise DatasetError(f"{self.path}: block {detail} is from frame {first} to {last} of {frames}")
        runs = [(first, last + 1) for detail, first, last in blocks if detail == self.target]
        return IntervalLabels(frames, runs).read()


@dataclass(frozen=True)
class EventLabels(FrameLabels):
    """An XML file with events in seconds and actions in frames.

    rule  `event`: an event is abnormal from its `starttime` for its `duration`, with the header's frames per second;
          `actions`: each action is abnormal from `start` to `end` of its frames, counted from 0, both included
    lead  this many seconds before an event are abnormal, too (callbarian/test, backup/aihub_extract_gt.py: 10)
    """

    path: Path
    rule: Literal["event", "actions"]
    lead: float

    def read(self) -> np.ndarray:
        """int8 (frames,). The header gives the number of frames."""
        root = self._root()
        needed = "action/frame/start and end" if self.rule == "actions" else "event/starttime and duration"
        advice = f"expected header/frames, header/duration and {needed}"
        with reading(self.path, "XML file of events", DatasetError, advice):
            frames = frame_count(int(_text(root, "header/frames")), str(self.path))
            fps = frames / seconds(_text(root, "header/duration"))
            runs = list(_actions(root) if self.rule == "actions" else _events(root, fps, self.lead))
        for first, end in runs:
            if not first < end <= frames:
                raise DatasetError(f"{self.path}: abnormal from frame {first} to {end - 1}, but it has {frames} frames")
        return IntervalLabels(frames, runs).read()

    def _root(self) -> ElementTree.Element:
        with reading(self.path, "XML file", DatasetError):
            content = self.path.read_bytes()
            if b"<!DOCTYPE" in content or b"<!ENTITY" in content:
                raise DatasetError(f"{self.path} declares a document type, which no label file needs; get it again")
            return ElementTree.fromstring(content)  # noqa: S314  (no entity can be declared without a document type)


class Aihub(PosedClips):
    """AIHub's CCTV data sets.

    `root` is any folder with videos, the fork's `data/AIHub` with `pose/train` and `pose/test`, or a folder with
    both. The id of a video is its path in the root without the suffix, in composed Unicode (NFC). Poses without a video
    have the id `train/C021_...` or `test/C021_...`. Poses and labels belong to the video with the same name. If labels
    end before their video, the frames after them are unknown. Options: `AihubOptions`.
    """

    name = "aihub"
    title = "AIHub's CCTV set"
    expected = (
        f"videos in any folders with labels of their names, or pose/test/C021_A20_SY15_P01_S01_01DAS{TRACKED_PERSON},"
    )
    open_ended = True
    offers = AihubOptions
    options: AihubOptions

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        self._split_notes: list[str] = []

    def find(self, root: Path) -> Mapping[str, PosedClip]:
        """Videos by id, then poses without a video; training clips before test clips, each in natural order."""
        videos = videos_by_id(root, self._split_notes)
        poses = {name: (split, path) for split in SPLITS for name, path in _poses(root, split).items()}
        clips = {}
        for name, split in self._splits(videos, poses).items():
            _, path = poses.get(_last(name), (split, None))
            clips[name] = PosedClip(split, videos[name], path, self._labels_of(name))
        seen = set(map(_last, videos))
        for name, (split, path) in poses.items():
            if name not in seen:
                clips[f"{split}/{name}"] = PosedClip(split, None, path, self._labels_of(name))
        return dict(sorted(clips.items(), key=lambda item: (item[1].split == "test", natural_id(item[0]))))

    def _splits(self, videos: Iterable[str], poses: Mapping[str, tuple[Split, Path]]) -> dict[str, Split]:
        """The split of each video: from its poses, or else from its first folder. If none is known, all are `test`."""
        found = {name: poses[_last(name)][0] if _last(name) in poses else split_of(name) for name in videos}
        splits: dict[str, Split] = {name: split for name, split in found.items() if split is not None}
        ignored = [name for name in found if name not in splits]
        if ignored and not splits:
            self._split_notes.append(f"no split is given: all {len(found)} videos are test videos")
            return dict.fromkeys(found, "test")
        if ignored:
            self._split_notes.append(
                f"{len(ignored)} videos lie outside folders of a split and are left out, e.g. {ignored[0]}"
            )
        return splits

    @cached_property
    def _label_files(self) -> dict[str, dict[str, list[Path]]]:
        """Suffix -> name -> label files, anywhere in the root or in the option's folder."""
        place = self.option_folder("label_files") or self.folder
        found: dict[str, dict[str, list[Path]]] = {suffix: {} for suffix in LABEL_SUFFIXES}
        for path in sorted(place.rglob("*")):
            if path.suffix in found and not path.name.startswith(".") and not path.name.endswith(TRACKED_PERSON):
                found[path.suffix].setdefault(composed(path.stem), []).append(path)
        return found

    def _labels_of(self, video_id: str) -> FrameLabels | None:
        """The labels of a clip: a JSON file, or else an XML file, or else an array; None if there are none.

        Raises DatasetError if two files of the same kind could be its labels.
        """
        name = _last(video_id)
        for suffix, files in self._label_files.items():
            fitting = files.get(name, [])
            exact = [path for path in fitting if composed(path.with_suffix("").as_posix()).endswith(f"/{video_id}")]
            chosen = exact if len(fitting) > 1 and exact else fitting
            if len(chosen) > 1:
                raise DatasetError(f"{chosen[0]} and {chosen[1]} may both be labels of {video_id}; keep one")
            if chosen:
                return self._open_labels(suffix, chosen[0], name)
        return None

    def _open_labels(self, suffix: str, path: Path, name: str) -> FrameLabels:
        if suffix == ".npy":
            return MaskFile(path)
        if suffix == ".xml":
            return EventLabels(path, self.options.rule, self.options.lead)
        fields = name.split("_")
        if len(fields) < 2:
            raise DatasetError(f"{path}: the second field of {name!r} would be its target, as A20 in C021_A20_SY15_...")
        return BlockLabels(path, fields[1])

    def recorded_frames(self, clip: PosedClip) -> int:
        """Number of frames in the labels. If a person appears in a later frame, the number of frames up to that one."""
        return max(super().recorded_frames(clip), self.posed_frames(clip))

    def notes(self) -> list[str]:
        """Notes on how videos got their splits, and on the rule of XML labels if there are any."""
        notes = super().notes()
        if any(isinstance(clip.labels, EventLabels) for clip in self.clips.values()):
            before = f", from {self.options.lead:g} s before" if self.options.lead else ""
            notes.append(f"XML labels by the rule {self.options.rule!r}{before}")
        return notes + self._split_notes


def split_of(video_id: str) -> Split | None:
    """The split from the first folder of an id; None if it names none. Validation videos are test videos."""
    match = SPLIT_FOLDER.fullmatch(video_id.split("/", 1)[0]) if "/" in video_id else None
    if match is None:
        return None
    return "train" if match[1] else "test"


def _last(video_id: str) -> str:
    """The last part of an id. Poses and labels belong to the video with the same last part."""
    return video_id.rsplit("/", 1)[-1]


def _poses(root: Path, split: Split) -> dict[str, Path]:
    found = next(filter(None, (named([root / base / "pose" / split], ".+", TRACKED_PERSON) for base in BASES)), {})
    return {composed(name): path for name, path in found.items()}


def seconds(text: str) -> float:
    """The seconds of a time such as `00:02:10.5`. Raises ValueError if it is not one."""
    match = re.fullmatch(r"\s*(\d+):(\d+):(\d+(?:\.\d*)?)\s*", text)
    if match is None:
        raise ValueError(f"{text!r} is no time H:M:S")
    return int(match[1]) * 3600 + int(match[2]) * 60 + float(match[3])


def _events(root: ElementTree.Element, fps: float, lead: float) -> Iterator[tuple[int, int]]:
    """(first frame, frame after the last) of each event. An event cannot end after the video."""
    for event in root.iter("event"):
        start = seconds(_text(event, "starttime"))
        end = start + seconds(_text(event, "duration"))
        yield max(0, round((start - lead) * fps)), min(round(end * fps), int(_text(root, "header/frames")))


def _actions(root: ElementTree.Element) -> Iterator[tuple[int, int]]:
    for action in root.iter("action"):
        for span in action.iter("frame"):
            yield int(_text(span, "start")), int(_text(span, "end")) + 1


def _text(element: ElementTree.Element, path: str) -> str:
    found = element.findtext(path)
    if found is None:
        raise ValueError(f"{path} is missing")
    return found
