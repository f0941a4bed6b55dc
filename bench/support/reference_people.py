"""Videos whose people are known, for `bench.small_people`."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import av
import numpy as np
from scipy.optimize import linear_sum_assignment

from bench.support.machine import ped2_folder, shared
from bench.support.tracking_metrics import Trajectories
from features.plaza import Plaza
from features.utils.iou import box_iou

SCENES = ((14, 10), (15, 10), (15, 220), (16, 10))  # the clip and first frame of each quarter of the wide view
HEIGHT, WIDTH = 480, 856  # of ShanghaiTech
MIN_JOINTS = 10


@dataclass(frozen=True)
class Reference:
    """The people in one frame.

    boxes   (k, 4)
    joints  (k, 17, 2) with NaN where unknown, or None if the source has no keypoints
    others  (m, 4): further objects and doubtful people. They need no box, but a box on them is not false
    """

    boxes: np.ndarray
    joints: np.ndarray | None
    others: np.ndarray


Clips = Iterator[tuple[Path, list[Reference]]]


def ped2(folder: Path) -> Clips:
    """Yield the 12 clips with VEC's boxes. Those with fractional corners are its detector's."""
    root = ped2_folder("vec_boxes_train.npz", "vec_boxes_test.npz")
    for clip in sorted(root.glob("clips/*.mkv")):
        with np.load(root / f"vec_boxes_{clip.stem[:-3].lower()}.npz") as file:
            frames = np.split(file[f"{clip.stem}_boxes"], file[f"{clip.stem}_offsets"][1:-1])
        detected = [(boxes % 1 != 0).any(axis=1) for boxes in frames]
        yield clip, [Reference(boxes[rows], None, boxes[~rows]) for boxes, rows in zip(frames, detected, strict=True)]


def shanghaitech(folder: Path) -> Clips:
    """Yield three test clips with their published skeletons."""
    for clip in (14, 15, 16):
        with av.open(str(clip_file(clip))) as file:
            skeletons = _skeletons(clip, range(file.streams.video[0].frames))
        yield clip_file(clip), [_from_joints(joints) for joints in skeletons]


def wide_view(folder: Path, frames: int = 200) -> Clips:
    """Write four ShanghaiTech scenes into one lossless video of 1712 x 960 pixels, and yield it."""
    path, scenes = folder / "wide.mkv", [_decode(clip, first, frames) for clip, first in SCENES]
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264rgb", 24, {"qp": "0", "preset": "ultrafast"}, width=2 * WIDTH)
        stream.height, stream.pix_fmt = 2 * HEIGHT, "rgb24"
        for quarters in zip(*scenes, strict=True):
            image = np.vstack([np.hstack(quarters[:2]), np.hstack(quarters[2:])])
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        file.mux(stream.encode())
    shifted = [
        [
            joints + np.array([cell % 2 * WIDTH, cell // 2 * HEIGHT])
            for joints in _skeletons(clip, range(at, at + frames))
        ]
        for cell, (clip, at) in enumerate(SCENES)
    ]
    yield path, [_from_joints(np.concatenate(quarters)) for quarters in zip(*shifted, strict=True)]


def plaza_drone(folder: Path) -> Clips:
    """Render two normal and two anomalous drone clips, and yield them with the people who are mostly visible."""
    plaza = Plaza(None, folder, clips=2, size=(640, 480), camera="drone")
    plaza.prepare()
    for video in plaza.videos():
        truth, references = plaza.truth(video.id), []
        for people in map(truth.people, range(truth.frames)):
            boxes = np.reshape([person.box for person in people], (-1, 4))
            keypoints = np.reshape([person.keypoints for person in people], (-1, 17, 3))
            joints = np.where(keypoints[..., 2:] > 0, keypoints[..., :2], np.nan)
            clear = np.array([person.visible > 0.5 for person in people], bool) & _is_whole(joints)
            references.append(Reference(boxes[clear], joints[clear], boxes[~clear]))
        yield video.path, references


def rider(clip: int, track: int) -> tuple[Path, dict[int, np.ndarray]]:
    """Return a ShanghaiTech clip, and frame -> the box (1, 4) of a published track, as fractions of the frame."""
    mask = frame_labels(clip)
    references = map(_from_joints, _skeletons(clip, range(len(mask)), track))
    boxes = [np.vstack([each.boxes, each.others]) / ([WIDTH, HEIGHT] * 2) for each in references]
    return clip_file(clip), {frame: boxes[frame] for frame in np.flatnonzero(mask).tolist()}


def frame_labels(clip: int) -> np.ndarray:
    """Return the published labels (frames,) of a ShanghaiTech clip."""
    return np.load(shared("data", "hr_shanghaitech_skeletons", "test_frame_mask", f"01_{clip:04}.npy"))


def trajectories(clip: int) -> Trajectories:
    """Return the published tracks of a ShanghaiTech clip, as boxes around their skeletons."""
    frames, ids, joints = _read_skeletons(clip)
    return Trajectories(frames, ids, _boxes_around(joints))


def match(known: np.ndarray, boxes: np.ndarray, threshold: float) -> tuple[np.ndarray, np.ndarray]:
    """Match boxes one to one, so that a box around two people counts once. Returns the indices of the pairs."""
    iou = box_iou(known, boxes)
    rows, columns = linear_sum_assignment(np.where(iou >= threshold, 1 + iou, 0), maximize=True)
    good = iou[rows, columns] >= threshold
    return rows[good], columns[good]


def clip_file(clip: int) -> Path:
    """Return the video of a ShanghaiTech clip."""
    return shared("data", "shanghaitech_clip", f"01_{clip:04}.mp4")


def _decode(clip: int, first: int, count: int) -> Iterator[np.ndarray]:
    with av.open(str(clip_file(clip))) as file:
        yield from (frame.to_ndarray(format="rgb24") for frame in islice(file.decode(video=0), first, first + count))


def _skeletons(clip: int, frames: range, track: int | None = None) -> list[np.ndarray]:
    """Return the published joints (k, 17, 2) of each frame, with NaN for missing ones."""
    numbers, ids, joints = _read_skeletons(clip)
    return [joints[(numbers == frame) & (track is None or ids == track)] for frame in frames]


def _read_skeletons(clip: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the frame, track ID and joints of each skeleton that has any."""
    with np.load(shared("data", "hr_shanghaitech_skeletons", "testing_01.npz")) as file:
        joints = file["xy"].T.reshape(-1, 17, 2).astype(np.float64)
        joints[(joints <= 0).any(axis=2)] = np.nan
        rows = (file["video"] == clip) & ~np.isnan(joints).all(axis=(1, 2))
        return file["frame"][rows].astype(np.int64), file["person"][rows].astype(np.int64), joints[rows]


def _is_whole(joints: np.ndarray) -> np.ndarray:
    return (~np.isnan(joints[..., 0])).sum(axis=1) >= MIN_JOINTS


def _boxes_around(joints: np.ndarray) -> np.ndarray:
    """Put a box around each skeleton, with a margin for the head, hands and feet."""
    boxes = np.hstack([np.nanmin(joints, axis=1), np.nanmax(joints, axis=1)])
    return boxes + (boxes[:, 3:] - boxes[:, 1:2]) * [-0.06, -0.10, 0.06, 0.06]


def _from_joints(joints: np.ndarray) -> Reference:
    boxes, whole = _boxes_around(joints), _is_whole(joints)
    return Reference(boxes[whole], joints[whole], boxes[~whole])
