"""The data set `plaza`: its options, and the making of its videos, poses and masks in the layout of NJUST-Anomaly."""

import json
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from mimetypes import guess_type
from pathlib import Path
from typing import Any, Literal

import av
import numpy as np
from pydantic import Field, field_validator

from features.datasets.base import NORMAL, Annotation, Dataset, DatasetOptions, Size, Split, Video
from features.errors import ConfigError
from features.plaza.camera import Camera, Window, camera_over
from features.plaza.cast import FPS, PlazaClip
from features.plaza.render import draw, noisy
from features.plaza.truth import ABSENT, HIDDEN, VISIBLE, Person, Truth, people_of
from features.utils.atomic import atomic_folder, fsync_file

# Raised when the same options would give other frames.
VERSION = 1
LAYOUT = ("train/videos", "train/pose", "test/videos", "test/pose", "test/mask")


class PlazaOptions(DatasetOptions):
    """The options of a plaza. Other options give other videos, in a folder of their own."""

    clips: int = Field(6, ge=1, le=999, description="training clips, and as many test clips")
    frames: int = Field(110, ge=2, description="frames of each clip, at 25 frames per second")
    size: Size = Field((320, 240), description="width and height in pixels, even; a list or `320x240`")
    seed: int = Field(0, ge=0, description="another seed, other people on another square")
    camera: Literal["still", "drone"] = Field(
        "still", description="`still`: on a mast; `drone`: in the air, drifting and shaking"
    )
    abnormal: int = Field(
        0, ge=0, le=999, description="more training clips, in which something abnormal happens and nobody says when"
    )

    @field_validator("size")
    @classmethod
    def _even(cls, value: tuple[int, int]) -> tuple[int, int]:
        if min(value) < 64 or max(value) > 4096 or value[0] % 2 or value[1] % 2:
            raise ValueError("expected even numbers from 64 to 4096")
        return value

    @property
    def folder(self) -> str:
        """Name of the folder of these videos."""
        flown = "" if self.camera == "still" else f"-{self.camera}"
        more = f"+{self.abnormal}" if self.abnormal else ""
        width, height = self.size
        return f"plaza-v{VERSION}-{self.clips}{more}x{self.frames}-{width}x{height}-seed{self.seed}{flown}"


def _video_in(root: Path) -> Path | None:
    """A video, or a picture of one, among the first files below a folder. Those of another plaza do not count."""
    kinds = ("video/", "image/")
    videos = (path for path in islice(root.rglob("*"), 1000) if (guess_type(path)[0] or "").startswith(kinds))
    return next((path for path in videos if not path.relative_to(root).parts[0].startswith("plaza-v")), None)


class Plaza(Dataset):
    """People who cross a square, rendered: training clips hold walkers, test clips also a cyclist, a runner or a fall.

    So do the last training clips, where the option `abnormal` asks for such: models that are taught learn from them.
    Options: `PlazaOptions`. The videos are made below `root`, or below `work` where no root is given, in the layout of
    NJUST-Anomaly.
    """

    name = "plaza"
    offers = PlazaOptions
    options: PlazaOptions
    ground_truth_roles = ("poses",)  # files that hold the renderer's exact values; the report points this out
    next_step = (  # the last lines of a run's summary
        "To run the real chain (RAFT, YOLO, RTMPose, I3D) on your own videos, with chain-small for a laptop CPU:",
        "  features run /my/videos --config-file chain",
    )

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        if root is not None and not self.ready() and (other := _video_in(root)):
            raise ConfigError(f"{other} is yours, and dataset 'plaza' renders videos of its own; say dataset: folder")
        self._truths = {
            f"{split}/{number}": Truth(self._clip(split, number))
            for split in ("train", "test")
            for number in range(1, self._count(split) + 1)
        }

    @property
    def folder(self) -> Path:
        """The folder of these videos, which may not be there yet."""
        return (self.root or self.work) / self.options.folder

    def _count(self, split: Split) -> int:
        return self.options.clips + (self.options.abnormal if split == "train" else 0)

    def _clip(self, split: Split, number: int) -> PlazaClip:
        frames, seed, size = self.options.frames, self.options.seed, self.options.size
        flown = self.options.camera == "drone"
        camera = camera_over(*size) if flown else Camera(*size)
        abnormal = split == "train" and number > self.options.clips
        return PlazaClip(split, number, frames, seed, camera, size if flown else None, abnormal)

    def videos(self) -> Sequence[Video]:
        """Training clips, then test clips, by number, with their poses; whether they have been rendered or not."""
        listed = []
        for name, truth in self._truths.items():
            place, number = self.folder / truth.clip.split, truth.clip.number
            files = {"poses": place / "pose" / f"{number}.json"}
            annotation = Annotation(truth.clip.anomaly or NORMAL)
            path = place / "videos" / f"{number}.mp4"
            listed.append(Video(name, path, truth.clip.split, files, annotation=annotation))
        return listed

    def expected_shape(self, video: Video) -> tuple[int, int, int, float]:
        """Frames, height, width and frame rate of a video, known before it is rendered."""
        width, height = self.options.size
        return self.options.frames, height, width, float(FPS)

    def ready(self) -> bool:
        """Whether the videos have been rendered; a folder appears under its name only when it is whole."""
        return self.folder.is_dir()

    def prepare(self) -> None:
        """Render all clips, about 15 ms a frame at 320x240; nothing where they are there already.

        The folder gets its name when it is whole. If two processes render at the same time, the first to finish wins;
        both write the same bytes.
        """
        if self.ready():
            return
        try:
            with atomic_folder(self.folder) as folder:
                for name in LAYOUT:
                    (folder / name).mkdir(parents=True)
                for truth in self._truths.values():
                    film(truth.clip, folder)
                for path in (*folder.rglob("*"), folder):
                    fsync_file(path)
        except ConfigError:
            if not self.ready():
                raise

    def truth(self, video_id: str) -> Truth:
        """The exact truth of a clip, e.g. `test/1`. The videos need not be rendered."""
        if video_id not in self._truths:
            raise ConfigError(f"plaza has no video {video_id!r}; there are {', '.join(self._truths)}")
        return self._truths[video_id]

    def labels(self, video_id: str) -> np.ndarray | None:
        """int8 (frames,): 1 where an abnormal person is seen; from `mask/` if it is rendered, else from the truth.

        -1 throughout the abnormal training clips.
        """
        truth = self.truth(video_id)
        if truth.clip.split == "train":
            return Annotation(truth.clip.anomaly or NORMAL).labels(truth.frames)
        if self.ready():
            written: np.ndarray = np.load(
                self.folder / "test" / "mask" / f"{truth.clip.number}.npy", allow_pickle=False
            )
            return written.astype(np.int8)
        return truth.labels()

    def label_frames(self, video_id: str) -> int:
        """Frames of the clip."""
        return self.truth(video_id).frames

    def masks(self, video_id: str) -> Iterator[np.ndarray]:
        """For each frame bool (height, width): pixels of an abnormal person."""
        truth = self.truth(video_id)
        return (truth.mask(frame) for frame in range(truth.frames))

    def notes(self) -> list[str]:
        """The number of clips and frames."""
        train, test = self._count("train"), self._count("test")
        return [f"plaza is rendered: {train} training and {test} test clips of {self.options.frames} frames"]


# Closed groups of one second and few B-frames: every reader decodes such files right. Macroblock trees are off: with
# them and B-frames, x264 gave other bytes for equal frames in 21 of 60 runs of a clip, even on one thread; without them
# in none. A plaza that is rendered again must keep its digests.
X264 = {
    "preset": "veryfast",
    "crf": "20",
    "g": str(FPS),
    "bf": "2",
    "x264-params": "open-gop=0:threads=1:mbtree=0:log-level=none",
}
# COCO's mark -> confidence. Readers of this layout count a joint as visible above 0.6.
CONFIDENCE = {ABSENT: 0.0, HIDDEN: 0.3, VISIBLE: 0.95}
# A person is listed where at least this share is seen.
LEAST_VISIBLE = 0.1


def film(clip: PlazaClip, folder: Path) -> None:
    """Render a clip below `folder`: `<split>/videos/<n>.mp4`, `<split>/pose/<n>.json`, `test/mask/<n>.npy`."""
    place = folder / clip.split
    poses: list[dict[str, Any]] = []
    labels = np.zeros(clip.frames, np.int64)

    def filmed() -> Iterator[np.ndarray]:
        for frame in range(clip.frames):
            drawn = draw(clip, frame)
            found = people_of(drawn, frame)
            poses.extend(pose_record(person, frame) for person in found if person.visible >= LEAST_VISIBLE)
            labels[frame] = any(person.abnormal and person.visible > 0 for person in found)
            yield noisy(drawn.image, clip, frame)

    write_video(place / "videos" / f"{clip.number}.mp4", filmed(), clip.window(0))
    (place / "pose" / f"{clip.number}.json").write_text(json.dumps(poses), encoding="utf-8")
    if clip.split == "test":
        np.save(place / "mask" / f"{clip.number}.npy", labels)


def write_video(path: Path, images: Iterable[np.ndarray], view: Camera | Window) -> None:
    """An H.264 file of images uint8 (h, w, 3) RGB, as large as the view; equal images give equal bytes."""
    with av.open(str(path), "w", options={"fflags": "+bitexact"}) as container:
        stream = container.add_stream("libx264", rate=FPS, options=X264)
        stream.width, stream.height, stream.pix_fmt = view.width, view.height, "yuv420p"
        stream.codec_context.thread_count = 1
        for image in images:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode(None))


def pose_record(person: Person, frame: int) -> dict[str, Any]:
    """One person in one frame, with the fields of NJUST-Anomaly; `image_id` counts from 0, coordinates are pixels.

    The score grows with the visible share of the person. So readers' usual limit of 0.6 drops persons of whom less than
    a fifth is seen. The reference point of motion decomposition, `point_x`, `point_y`, is the middle of the
    hips.
    """
    x1, y1, x2, y2 = (round(float(value), 3) for value in person.box)
    # The middle of the hips that are inside the frame, else of the box.
    inside = [joint[:2] for joint in person.keypoints[11:13] if joint[2] != ABSENT]
    hips = np.mean(inside or [person.box[:2], person.box[2:]], axis=0)
    confident = [(x, y, CONFIDENCE[int(mark)]) for x, y, mark in person.keypoints]
    return {
        "image_id": frame,
        "track_id": person.track,
        "category_id": 1,
        "score": round(0.5 + 0.5 * person.visible, 4),
        "keypoints": [round(float(value), 3) for joint in confident for value in joint],
        "point_x": round(float(hips[0]), 3),
        "point_y": round(float(hips[1]), 3),
        "center": [round((x1 + x2) / 2, 3), round((y1 + y2) / 2, 3)],
        "w": round(x2 - x1, 3),
        "h": round(y2 - y1, 3),
        "s_area": round((x2 - x1) * (y2 - y1)),
    }
