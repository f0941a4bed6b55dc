"""UBnormal (Acsintoae et al., CVPR 2022), from the official archive or in STG-NF's layout."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field

from features.datasets.annotations.labels import FrameLabels, IntervalLabels, MaskFile
from features.datasets.annotations.object_masks import (
    AbnormalObject,
    is_frame_array,
    list_instance_masks,
    read_instances,
    read_mask_size,
    read_tracks,
)
from features.datasets.annotations.video_lists import read_lines
from features.datasets.base import ABNORMAL, Annotation, OfficialCounts
from features.datasets.benchmarks.base_pose import TRACKED_PERSON_SUFFIX, PoseClip, PoseDataset, SizedOptions
from features.datasets.benchmarks.downloads import STGNF_POSES
from features.datasets.discovery.videos import find_clip_files, find_clip_videos
from features.datasets.sources import DataSource
from features.errors import DatasetError
from features.utils.text.formatting import format_count

NAME = r"(?:normal|abnormal)_scene_\d+_scenario[0-9]*(?:_(?!annotations|tracks|alphapose)[A-Za-z0-9]+)+"
BASES = (".", "UBnormal", "data/UBnormal")
UBnormalSplit = Literal["training", "validation", "test"]
PARTS: tuple[UBnormalSplit, ...] = ("training", "validation", "test")
# STG-NF's folders of poses.
POSE_FOLDERS: Mapping[str, UBnormalSplit] = {
    "train": "training",
    "abnormal_train": "training",
    "validation": "validation",
    "test": "test",
}
LIST_FOLDERS = (".", "scripts", "gt")
_ARCHIVE = DataSource(
    "UBnormal.zip",
    "https://drive.google.com/file/d/1KbfdyasribAMbbKoBU1iywAhtoAt9QI0",
    ("videos", "labels"),
    folder="UBnormal",
    size=16_037_804_331,
    terms="CC BY-NC-ND 4.0",
    note="the link is from the README of lilygeorgescu/UBnormal",
)
_LISTS_URL = "https://raw.githubusercontent.com/lilygeorgescu/UBnormal/8c77642bb72615988ace0451b94ec42f8953a525/scripts"
# In the order of download. One test list is first and the other last, so that an interruption shows.
_LIST_DIGESTS = {
    "normal_test_video_names.txt": "c5adc274b9551773d9c6ebf61e92b56749e69b3a5e6e02de3149303bf44291f8",
    "normal_training_video_names.txt": "329813830c3fe5765ac35bb31a691b7ec69eb9c963174d14e643898aed59dd1e",
    "abnormal_training_video_names.txt": "79bd655775a6a5c24dfa04220f969ebc11790dc293bdea441bbc74f5dd55f145",
    "normal_validation_video_names.txt": "3112a825a325c900f5616c43837c7178bc087290eee35b9d544c61a332c85324",
    "abnormal_validation_video_names.txt": "9de909b5aa35b99f372829efb57326586b99367752c3c150946ed587bc27d580",
    "abnormal_test_video_names.txt": "da4f0655ebfbcbb3123e320d20a97ffbeb81288fcc0a3c784bb9036133877035",
}
_LISTS = [
    DataSource(name, f"{_LISTS_URL}/{name}", ("lists",), sha256=digest, terms=_ARCHIVE.terms)
    for name, digest in _LIST_DIGESTS.items()
]
# The authors' five sample videos are 720 pixels high, and 1080 to 1280 wide.
_DEFAULT_SIZE = (720, 1280)
SOURCE_ARRAYS = "frame arrays of STG-NF"
# Counted in the split lists of lilygeorgescu/UBnormal and the ground truth of orhir/STG-NF @edb5f32.
TOTALS = OfficialCounts(186, 211, frames=92640, abnormal=49650)
SUPERVISED_TOTALS = OfficialCounts(268, 211, frames=92640, abnormal=49650)
ID_PREFIXES: Mapping[UBnormalSplit, str] = {"training": "train", "validation": "validation", "test": "test"}


class UBnormalOptions(SizedOptions):
    """Options of UBnormal."""

    source: Literal["auto", "tracks", "arrays"] = Field(
        "auto",
        description="`tracks`: the archive's masks and object lists; `arrays`: STG-NF's frame arrays; `auto`: "
        "`tracks` if they label all scored clips, else `arrays`",
    )
    supervised: bool = Field(
        False,
        description="add the 82 abnormal training videos, which one-class models do not receive; requires their "
        "masks and object lists",
    )
    scored: Literal["test", "validation"] = Field(
        "test", description="`validation` scores the validation videos instead"
    )
    lists: Path | None = Field(
        None,
        description="folder of `normal_training_video_names.txt` and the other five, if not in `root`, `scripts` or "
        "`gt`",
    )


@dataclass(frozen=True)
class TrackLabels(FrameLabels):
    """Labels from object tracks: a frame is abnormal if a listed object is, including the object's last frame.

    There is one frame per instance mask. `tracks` is the object list, or None for a normal video.
    """

    tracks: Path | None
    folder: Path

    @property
    def objects(self) -> list[AbnormalObject]:
        """The objects in the list."""
        return [] if self.tracks is None else read_tracks(self.tracks)

    def read(self) -> np.ndarray:
        """Return int8 (frames,). Raises DatasetError if an object is abnormal after the last frame."""
        frames = len(list_instance_masks(self.folder))
        objects = self.objects
        for listed in objects:
            if listed.last >= frames:
                raise DatasetError(
                    f"{self.tracks}: object {listed.number} is abnormal up to frame {listed.last}, but {self.folder} "
                    f"has masks of {frames} frames"
                )
        return IntervalLabels(frames, [(listed.first, listed.last + 1) for listed in objects]).read()

    def masks(self) -> Iterator[np.ndarray]:
        """Iterate over the masks, bool (height, width): True for the pixels of currently abnormal objects."""
        return (np.asarray(masks.any(axis=0)) for masks in self._object_masks())

    def _object_masks(self) -> Iterator[np.ndarray]:
        """Iterate over the masks of each line of the list, bool (lines, height, width)."""
        objects = self.objects
        for frame, path in enumerate(list_instance_masks(self.folder)):
            instances = read_instances(path)
            masks = np.zeros((len(objects), *instances.shape), bool)
            for mask, listed in zip(masks, objects, strict=True):
                if listed.first <= frame <= listed.last:
                    np.equal(instances, listed.number, out=mask)
            yield masks

    def mask_files(self) -> Sequence[Path]:
        """Return the instance masks and the list of abnormal objects."""
        return [*list_instance_masks(self.folder), *([] if self.tracks is None else [self.tracks])]


@dataclass(frozen=True)
class SceneFiles:
    """The files under one folder, by clip: video, instance mask folder, poses, split and ground truth."""

    videos: Mapping[str, Path] = field(default_factory=dict)
    annotations: Mapping[str, Path] = field(default_factory=dict)
    poses: Mapping[str, Path] = field(default_factory=dict)
    parts: Mapping[str, UBnormalSplit] = field(default_factory=dict)
    ground_truth: Mapping[str, Path] = field(default_factory=dict)

    def tracks(self, name: str) -> Path | None:
        """Find a clip's list of abnormal objects, next to its masks or in STG-NF's folder; None if missing."""
        own = self.annotations.get(name, Path()) / f"{name}_tracks.txt"
        other = self.ground_truth.get(name)
        if own.is_file() and not is_frame_array(own):
            return own
        return other if other is not None and not is_frame_array(other) else None

    def by_tracks(self, name: str) -> FrameLabels | None:
        """Return labels from a clip's object list; None without the list or the masks, which give the length."""
        folder = self.annotations.get(name)
        tracks = self.tracks(name)
        if folder is None or (tracks is None and is_abnormal(name)) or not list_instance_masks(folder):
            return None
        return TrackLabels(tracks if is_abnormal(name) else None, folder)

    def by_array(self, name: str) -> FrameLabels | None:
        """Return labels from STG-NF's array, in which 1 means normal; None if there is no array."""
        path = self.ground_truth.get(name)
        return MaskFile(path, abnormal=0) if path is not None and is_frame_array(path) else None


class UBnormal(PoseDataset):
    """UBnormal. IDs: `train/normal_scene_3_scenario_1`, `test/abnormal_scene_1_scenario_1_fog`.

    `root` is the folder with `Scene1` to `Scene29`, STG-NF's `data/UBnormal`, or its parent. With the option
    `supervised`, abnormal training videos have the files `masks` (a folder) and `tracks`. Options: `UBnormalOptions`.
    """

    name = "ubnormal"
    offers = UBnormalOptions
    options: UBnormalOptions
    title = "UBnormal"
    expected = (
        "videos, as Scene1/normal_scene_1_scenario_1.mp4 with lists such as normal_training_video_names.txt, or poses, "
        f"as pose/train/normal_scene_1_scenario_1{TRACKED_PERSON_SUFFIX},"
    )
    _label_layout = "SceneN/CLIP_annotations/, with the instance masks and an abnormal clip's CLIP_tracks.txt"

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        test = self.options.scored == "test"
        self.published = ((SUPERVISED_TOTALS if self.options.supervised else TOTALS),) if test else ()
        self._source, self._unlisted = "", 0
        self._scenes = SceneFiles()
        self._assumes_size = False

    def data_sources(self) -> Sequence[DataSource]:
        """Return the official archive and lists, and STG-NF's poses, whose folders define the split without lists.

        Supervised training on those poses needs the archive's masks.
        """
        only_masks = self.options.supervised and self._config_facts.inputs == {"poses"}
        lists = [] if "poses" in self._config_facts.inputs else _LISTS
        return replace(_ARCHIVE, holds=("labels",)) if only_masks else _ARCHIVE, *lists, STGNF_POSES

    def find(self, root: Path) -> Mapping[str, PoseClip]:
        """Find the clips in the first base folder that has any: training clips, then scored clips, by name."""
        for base in (root / inside for inside in BASES):
            self._scenes = scenes = find_scene_files(base)
            if scenes.videos or scenes.poses:
                if "poses" in self._config_facts.inputs and not scenes.poses:  # STG-NF's archive, beside the videos
                    beside = find_scene_files(root / BASES[-1])
                    self._scenes = scenes = replace(scenes, poses=beside.poses, parts=beside.parts)
                parts = self._parts(base)
                train = [
                    name for name in sorted(parts) if parts[name] == "training" and self._is_used_for_training(name)
                ]
                scored = [name for name in sorted(parts) if parts[name] == self.options.scored]
                labels = self._labels_of(scored)
                training = {f"{ID_PREFIXES['training']}/{name}": self._training_clip(name) for name in train}
                return training | {
                    f"{ID_PREFIXES[self.options.scored]}/{name}": PoseClip(
                        "test", scenes.videos.get(name), scenes.poses.get(name), labels.get(name)
                    )
                    for name in scored
                }
        return {}

    def _is_used_for_training(self, name: str) -> bool:
        return self.options.supervised or not is_abnormal(name)

    def _parts(self, base: Path) -> dict[str, UBnormalSplit]:
        """Return clip name -> official split for existing clips, from the lists or else STG-NF's folders.

        Raises DatasetError if there is neither, or if only some of the lists were downloaded.
        """
        scenes = self._scenes
        listed = read_lists([self.options.lists] if self.options.lists else [base / name for name in LIST_FOLDERS])
        if not (listed or scenes.parts or self.options.lists):
            listed = read_lists([self.folder / name for name in LIST_FOLDERS])
        names = {*scenes.videos, *scenes.poses}
        parts = {name: part for name, part in {**scenes.parts, **listed}.items() if name in names}
        self._unlisted = len(names) - len(parts)
        if not parts:
            raise self._missing_data(
                f"dataset {self.name!r}: found {len(names)} videos under {base}, but no list such as "
                "normal_training_video_names.txt that defines the split; add the six lists from the authors' "
                "repository, or set lists: FOLDER",
                "lists",
                "poses",
                folder=self.options.lists,
            )
        if self._unlisted and not self.options.lists and listed == read_lists([self.folder]):
            self._require_all_lists(base)
        return parts

    def _require_all_lists(self, base: Path) -> None:
        """Raise DatasetError if the root has only some lists, which would pass for a smaller split."""
        present = [source._is_in(self.folder) for source in _LISTS]
        # Beside the scenes, a user may have put only the lists of the splits that they want.
        interrupted = present[0] and not present[-1]
        if any(present) and not all(present) and (interrupted or base != self.folder):
            raise self._missing_data(
                f"dataset {self.name!r}: {self.folder} has {sum(present)} of the six lists, which leaves "
                f"{format_count(self._unlisted, 'video')} without a split; add the others, or set lists: FOLDER to use "
                "only these",
                "lists",
            )

    def _labels_of(self, names: Sequence[str]) -> dict[str, FrameLabels]:
        """Return the scored clips' labels from one source: the first complete one, or else the most complete."""
        sources = {"tracks": self._scenes.by_tracks, "arrays": self._scenes.by_array}
        wanted = [kind for kind in sources if self.options.source in ("auto", kind)]
        best: dict[str, FrameLabels] = {}
        for kind in wanted:
            labels = {name: label for name in names if (label := sources[kind](name)) is not None}
            if len(labels) > len(best):
                best, self._source = labels, kind
            if len(best) == len(names):
                break
        return best

    def _training_clip(self, name: str) -> PoseClip:
        """Build a training clip. Raises DatasetError if an abnormal one lacks its masks or object list."""
        scenes = self._scenes
        if not is_abnormal(name):
            return PoseClip("train", scenes.videos.get(name), scenes.poses.get(name))
        masks = scenes.annotations.get(name)
        tracks = scenes.tracks(name)
        if masks is None or tracks is None:
            missing = f"instance masks {name}_annotations" if masks is None else f"list {name}_tracks.txt"
            raise self._missing_data(
                f"dataset {self.name!r}: {name} is a training video with supervised: true, but lacks its {missing}; "
                "add it, or remove 'supervised'",
                "labels",
            )
        labels = scenes.by_tracks(name)
        files = {"masks": masks, "tracks": tracks}
        return PoseClip("train", scenes.videos.get(name), scenes.poses.get(name), labels, files, Annotation(ABNORMAL))

    def _object_masks(self, video_id: str) -> Iterator[np.ndarray] | None:
        source = self.published_labels(video_id)
        return source._object_masks() if isinstance(source, TrackLabels) else None

    def recorded_frames(self, clip: PoseClip) -> int:
        """Return a recording's length. An abnormal training clip has one frame per instance mask."""
        return len(list_instance_masks(clip.files["masks"])) if "masks" in clip.files else super().recorded_frames(clip)

    def picture_size(self, video_id: str) -> tuple[int, int]:
        """Return the size of the instance masks, or else the option `size`, or else 1280x720."""
        name = video_id.split("/", 1)[1]
        masks = list_instance_masks(self._scenes.annotations[name]) if name in self._scenes.annotations else []
        if masks:
            return read_mask_size(masks[0])
        if self.size is None:
            self._assumes_size = True
        return self.size or _DEFAULT_SIZE

    def camera(self, video_id: str) -> str:
        """Return a clip's scene number. Each scene is rendered from one viewpoint."""
        match = re.search(r"_scene_(\d+)_", video_id)
        return match[1] if match else ""

    def notes(self) -> list[str]:
        """Add notes on which labels are used, on an assumed frame size, and on skipped videos."""
        notes = super().notes()
        if self._source and self.options.labels != "none":
            notes.append(f"labels: {'abnormal objects of the archive' if self._source == 'tracks' else SOURCE_ARRAYS}")
        if self._assumes_size:
            notes.append(
                "clips without a video or masks count as 1280x720, though widths vary; dataset.size sets another"
            )
        if self._unlisted:
            notes.append(f"skipped {format_count(self._unlisted, 'video')} not named in any list")
        return notes


def is_abnormal(name: str) -> bool:
    """Return whether a clip is abnormal, from its name."""
    return name.startswith("abnormal_")


def find_scene_files(base: Path) -> SceneFiles:
    """Index the files under a folder: `Scene1/...` or `videos/Scene1/...`, `pose/...` and `gt/...`."""
    folders = sorted([*base.glob("Scene*"), *base.glob("videos/Scene*")])
    poses, parts = {}, {}
    for folder, part in POSE_FOLDERS.items():
        files = find_clip_files([base / "pose" / folder], NAME, TRACKED_PERSON_SUFFIX)
        poses.update(files)
        parts.update(dict.fromkeys(files, part))
    return SceneFiles(
        find_clip_videos(folders, NAME),
        find_clip_files(folders, NAME, "_annotations"),
        poses,
        parts,
        find_clip_files([base / "gt"], NAME, "_tracks.txt"),
    )


def read_lists(folders: Sequence[Path]) -> dict[str, UBnormalSplit]:
    """Read clip name -> split from lists like `normal_training_video_names.txt`, in the first folder with any."""
    for folder in folders:
        parts: dict[str, UBnormalSplit] = {}
        for part in PARTS:
            for kind in ("normal", "abnormal"):
                path = folder / f"{kind}_{part}_video_names.txt"
                if path.is_file():
                    parts.update(dict.fromkeys(" ".join(read_lines(path)).split(), part))
        if parts:
            return parts
    return {}
