"""The `plaza` dataset and its options."""

import sys
from collections.abc import Iterator, Sequence
from itertools import islice
from mimetypes import guess_type
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field, field_validator

from features.datasets.base import NORMAL, Annotation, Dataset, DatasetOptions, Size, Split, Video
from features.errors import ConfigError, DatasetError
from features.plaza.actors import FPS, PlazaClip
from features.plaza.camera import Camera, drone_camera
from features.plaza.truth import Truth
from features.plaza.writer import mask_cache, write_clip, write_in_parallel
from features.utils.files.atomic import atomic_folder, fsync_file
from features.utils.readers.safe_read import reading

# Increment when the same options would render different frames.
VERSION = 1
LAYOUT = ("train/videos", "train/pose", "test/videos", "test/pose", "test/mask")
_MAX_PROCESSES = 6  # each needs memory for its own frames


class PlazaOptions(DatasetOptions):
    """Options of the `plaza` dataset. Each combination is rendered into its own folder."""

    clips: int = Field(6, ge=1, le=999, description="number of normal training clips, and of test clips")
    frames: int = Field(110, ge=2, description="frames per clip, at 25 frames per second")
    size: Size = Field((320, 240), description="width and height in pixels, both even; a list or `320x240`")
    seed: int = Field(0, ge=0, description="random seed for the people and the scene")
    camera: Literal["still", "drone"] = Field(
        "still", description="`still`: fixed on a mast; `drone`: drifting and shaking"
    )
    abnormal: int = Field(
        0, ge=0, le=999, description="additional anomalous training clips, with video-level labels only"
    )

    @field_validator("size")
    @classmethod
    def _validate_size(cls, value: tuple[int, int]) -> tuple[int, int]:
        if min(value) < 64 or max(value) > 4096 or value[0] % 2 or value[1] % 2:
            raise ValueError("expected even numbers from 64 to 4096")
        return value

    @property
    def folder(self) -> str:
        """The name of the folder for these options."""
        suffix = "" if self.camera == "still" else f"-{self.camera}"
        extra = f"+{self.abnormal}" if self.abnormal else ""
        width, height = self.size
        return f"plaza-v{VERSION}-{self.clips}{extra}x{self.frames}-{width}x{height}-seed{self.seed}{suffix}"


def _find_user_media(root: Path) -> Path | None:
    """Return a video or image among the first 1,000 entries under `root`, ignoring other plaza renderings."""
    kinds = ("video/", "image/")
    videos = (path for path in islice(root.rglob("*"), 1000) if (guess_type(path)[0] or "").startswith(kinds))
    return next((path for path in videos if not path.relative_to(root).parts[0].startswith("plaza-v")), None)


def _read_masks(cache: Path, frames: int, width: int, height: int) -> Iterator[np.ndarray]:
    with reading(cache, "cache of masks", DatasetError, "delete it"), np.load(cache, allow_pickle=False) as pixels:
        for frame in range(frames):
            mask = np.zeros((height, width), bool)
            mask.flat[pixels[f"arr_{frame}"]] = True
            yield mask


class Plaza(Dataset):
    """Synthetic videos of people crossing a square, with exact ground truth.

    Training clips contain only walkers; each test clip also contains a cyclist, a runner or a fall. The `abnormal`
    option appends anomalous training clips for weakly supervised models. Files use the NJUST-Anomaly layout.

    Args:
        root: Folder in which to render the videos, or None to use `work`.
        work: The work folder.
        **options: Fields of `PlazaOptions`.

    Raises:
        ConfigError: `root` already contains other videos or images.
    """

    name = "plaza"
    offers = PlazaOptions
    options: PlazaOptions
    ground_truth_roles = ("poses",)
    next_step = (
        "To run RAFT, YOLO, RTMPose and I3D on your own videos (use chain-small on a laptop CPU):",
        "  features run /my/videos --config-file chain",
    )
    _processes = 1

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        if root is not None and not self.ready() and (other := _find_user_media(root)):
            raise ConfigError(
                f"found your own file {other}, but dataset 'plaza' renders synthetic videos; set dataset: folder"
            )
        self._truths = {
            f"{split}/{number}": Truth(self._build_clip(split, number))
            for split in ("train", "test")
            for number in range(1, self._clip_count(split) + 1)
        }

    @property
    def folder(self) -> Path:
        """The folder of the rendered videos. It may not exist yet."""
        return (self.root or self.work) / self.options.folder

    def _clip_count(self, split: Split) -> int:
        return self.options.clips + (self.options.abnormal if split == "train" else 0)

    def _build_clip(self, split: Split, number: int) -> PlazaClip:
        frames, seed, size = self.options.frames, self.options.seed, self.options.size
        is_drone = self.options.camera == "drone"
        camera = drone_camera(*size) if is_drone else Camera(*size)
        abnormal = split == "train" and number > self.options.clips
        return PlazaClip(split, number, frames, seed, camera, size if is_drone else None, abnormal)

    def videos(self) -> Sequence[Video]:
        """List the training clips, then the test clips, with their pose files. They need not be rendered yet."""
        videos = []
        for name, truth in self._truths.items():
            split_folder, number = self.folder / truth.clip.split, truth.clip.number
            files = {"poses": split_folder / "pose" / f"{number}.json"}
            annotation = Annotation(truth.clip.anomaly or NORMAL)
            path = split_folder / "videos" / f"{number}.mp4"
            videos.append(Video(name, path, truth.clip.split, files, annotation=annotation))
        return videos

    def expected_shape(self, video: Video) -> tuple[int, int, int, float]:
        """Return the frame count, height, width and frame rate of a video, without rendering it."""
        width, height = self.options.size
        return self.options.frames, height, width, float(FPS)

    def ready(self) -> bool:
        """Return whether the videos have been rendered. The folder is created atomically."""
        return self.folder.is_dir()

    def _use_cores(self, cores: int) -> None:
        if sys.platform == "linux":  # the system libraries of macOS may crash in a forked process
            self._processes = min(cores, _MAX_PROCESSES)

    def prepare(self) -> None:
        """Render all clips unless they exist. Takes about 15 ms per frame at 320x240.

        The folder is renamed into place when it is complete. If two processes render at the same time, the first to
        finish wins; both write the same bytes.
        """
        if self.ready():
            return
        try:
            with atomic_folder(self.folder) as folder:
                for name in LAYOUT:
                    (folder / name).mkdir(parents=True)
                clips = [truth.clip for truth in self._truths.values()]
                if self._processes > 1:
                    clips = write_in_parallel(clips, folder, self._processes)
                for clip in clips:
                    write_clip(clip, folder)
                for path in (*folder.rglob("*"), folder):
                    fsync_file(path)
        except ConfigError:
            if not self.ready():
                raise

    def truth(self, video_id: str) -> Truth:
        """Return the exact ground truth of a clip. The videos need not be rendered.

        Args:
            video_id: A clip ID, such as "test/1".

        Raises:
            ConfigError: The dataset has no such clip.
        """
        if video_id not in self._truths:
            raise ConfigError(f"plaza has no video {video_id!r}; available: {', '.join(self._truths)}")
        return self._truths[video_id]

    def labels(self, video_id: str) -> np.ndarray | None:
        """Return frame labels, int8 (frames,): 1 where an anomalous person is visible.

        Test labels are read from `mask/` once it is rendered, and computed before that. Anomalous training clips are
        labeled -1 (unknown) throughout.
        """
        truth = self.truth(video_id)
        if truth.clip.split == "train":
            return Annotation(truth.clip.anomaly or NORMAL).labels(truth.frames)
        if self.ready():
            stored: np.ndarray = np.load(self.folder / "test" / "mask" / f"{truth.clip.number}.npy", allow_pickle=False)
            return stored.astype(np.int8)
        return truth.labels()

    def label_frames(self, video_id: str) -> int:
        """Return the number of frames in the clip."""
        return self.truth(video_id).frames

    def masks(self, video_id: str) -> Iterator[np.ndarray]:
        """Yield a bool (height, width) mask of the anomalous person for each frame."""
        truth = self.truth(video_id)
        cache = mask_cache(truth.clip, self.folder)
        if cache.exists():  # it only saves the time to draw them
            return _read_masks(cache, truth.frames, *self.options.size)
        return (truth.mask(frame) for frame in range(truth.frames))

    def _object_masks(self, video_id: str) -> Iterator[np.ndarray]:
        """A clip has one anomalous person."""
        return (mask[None] for mask in self.masks(video_id))

    def notes(self) -> list[str]:
        """Return a line with the number of clips and frames."""
        train, test = self._clip_count("train"), self._clip_count("test")
        return [f"plaza is synthetic: {train} training and {test} test clips of {self.options.frames} frames"]
