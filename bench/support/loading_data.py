"""The files that `bench.window_reads` reads: ten videos of each kind, under 330 names that the loader caches apart.

poses, tracks  whole training videos of ShanghaiTech, imported as float64, with random boxes and confidences
objects        one for each of those poses, with a random velocity and a random appearance embedding
cubes          LBR-SPR's, with DIS flow, around the people in parts of a ShanghaiTech test clip
flow           DIS on parts of that clip, at 360x240
clips          RTFM's ten-crop features of ShanghaiTech videos, rounded to float16
"""

import os
import shutil
from collections.abc import Callable
from functools import cache, lru_cache
from itertools import islice, pairwise
from pathlib import Path

import av
import cv2
import numpy as np

from bench.support.machine import shared
from features.extract.boxes.recipe import COLUMNS
from features.extract.clips.table import ClipRows, ClipsWriter
from features.extract.cubes.recipe import CubesRecipe, crop_cubes
from features.extract.flow.backend import flow_array_spec
from features.extract.flow.dis import DisRecipe
from features.extract.objects.recipe import DIRECTIONS, _write_array
from features.extract.poses.table import PosesWriter, write_tracks
from features.store.arrays.table import TableWriter
from features.store.artifact import ArtifactWriter, open_writer, read_artifact
from features.store.layout import SUFFIXES

VIDEOS = 330
DISTINCT_VIDEOS = 10
LOOK_CHANNELS = 512
CUBE_FRAMES = 24
FLOW_FRAMES = 10
CLIP = "shanghaitech_clip/01_0014.mp4"
CLIP_POSES = "hr_shanghaitech_skeletons/testing_01.npz"
TRAINING_POSES = [f"hr_shanghaitech_skeletons/training_{camera:02}.npz" for camera in (1, 2, 4, 7, 8)]
I3D = "shanghaitech_i3d/rtfm_tencrop_sample.npz"
FILES = [CLIP, CLIP_POSES, *TRAINING_POSES, I3D]


def artifact_path(folder: Path, video: int, kind: str, file_format: str) -> Path:
    """Return the path of a video's Zarr or HDF5 file."""
    return folder / f"{video}.{kind}{SUFFIXES[file_format]}"


def write_videos(folder: Path, kind: str) -> list[int]:
    """Write a feature of all videos as Zarr, HDF5 and `VIDEO.KIND.ARRAY.npy`. Return each video's number of frames."""
    frames = [0] * VIDEOS
    for source in range(DISTINCT_VIDEOS):
        paths = {file_format: artifact_path(folder, source, kind, file_format) for file_format in ("zarr", "hdf5")}
        for file_format, path in paths.items():
            with path.open("w+b") as file:
                out = open_writer(file, file_format, f"{source:064}", kind, {})
                frames[source] = WRITERS[kind](out, source)
                out.close()

        with read_artifact(paths["zarr"]) as artifact:
            for name in artifact.names:
                np.save(folder / f"{source}.{kind}.{name}.npy", artifact[name][:])
        files = list(folder.glob(f"{source}.{kind}.*"))
        for video in range(source + DISTINCT_VIDEOS, VIDEOS, DISTINCT_VIDEOS):
            frames[video] = frames[source]
            for path in files:
                repeat = shutil.copy if path == paths["hdf5"] else os.link  # HDF5 would open all links as one file
                repeat(path, folder / f"{video}{''.join(path.suffixes)}")
    return frames


@cache
def _read_skeletons(file: str, position: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the joints (n, 17, 2), track IDs and frame offsets of one of a file's videos."""
    with np.load(shared("data", file)) as data:
        rows = np.flatnonzero(data["video"] == np.unique(data["video"])[position])
        rows = rows[np.argsort(data["frame"][rows], kind="stable")]
        offsets = np.r_[0, np.bincount(data["frame"][rows]).cumsum()]
        return data["xy"].T[rows].reshape(-1, 17, 2), data["person"][rows].astype(np.int64), offsets


def _training_skeletons(video: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    position, camera = divmod(video, len(TRAINING_POSES))
    return _read_skeletons(TRAINING_POSES[camera], position)


def _boxes_around(joints: np.ndarray) -> np.ndarray:
    """Return a table row for each pose. A missing joint is at (0, 0)."""
    boxes = np.zeros((len(joints), len(COLUMNS)), np.float32)
    boxes[:, 2:4] = joints.max(axis=1) + 1
    boxes[:, :2] = np.where(joints > 0, joints, boxes[:, None, 2:4] - 1).min(axis=1)
    return boxes


def _write_poses(out: ArtifactWriter, video: int) -> int:
    joints, ids, offsets = _training_skeletons(video)
    rows = np.random.default_rng(video).random((len(joints), 57), np.float32)
    rows[:, 6::3] = joints[..., 0]
    rows[:, 7::3] = joints[..., 1]
    table = PosesWriter(out, "float64", identified=True)
    for start, stop in pairwise(offsets):
        table.frame(rows[start:stop], ids[start:stop])
    table.close()
    return len(offsets) - 1


def _write_tracks(out: ArtifactWriter, video: int) -> int:
    _, ids, offsets = _training_skeletons(video)
    write_tracks(out, ids, offsets)
    return len(offsets) - 1


def _write_objects(out: ArtifactWriter, video: int) -> int:
    joints, _, offsets = _training_skeletons(video)
    table = TableWriter(out, "boxes", COLUMNS)
    for boxes in np.split(_boxes_around(joints), offsets[1:-1]):
        table.frame(boxes)
    table.close()

    random = np.random.default_rng(video)
    _write_array(out, "posture", joints.reshape(len(joints), -1))
    _write_array(out, "velocity", random.random((len(joints), DIRECTIONS), np.float32))
    _write_array(out, "look", random.standard_normal((len(joints), LOOK_CHANNELS), np.float32))
    return len(offsets) - 1


def _write_cubes(out: ArtifactWriter, video: int) -> int:
    recipe = CubesRecipe.model_construct(flow=DisRecipe.model_construct())
    for spec in recipe.arrays():
        out.add(spec)
    first = video * CUBE_FRAMES
    images, flow = _frames_and_flow(first, CUBE_FRAMES + recipe.length - 1, (856, 480))
    joints, _, offsets = _read_skeletons(CLIP_POSES, 0)

    table = TableWriter(out, "boxes", COLUMNS)
    for frame in range(CUBE_FRAMES):
        centre = first + frame + recipe.context
        boxes = _boxes_around(joints[offsets[centre] : offsets[centre + 1]])
        window = slice(frame, frame + recipe.length)
        out.append("cubes", crop_cubes(images[window], boxes, recipe.patch))
        out.append("flow_cubes", np.moveaxis(crop_cubes(flow[window], boxes, recipe.patch), -1, 2))
        table.frame(boxes)
    table.close()
    return CUBE_FRAMES


def _write_flow(out: ArtifactWriter, video: int) -> int:
    _, flow = _frames_and_flow(video * FLOW_FRAMES, FLOW_FRAMES, (360, 240))
    out.add(flow_array_spec(240, 360, DisRecipe.model_construct().steps_per_pixel))
    out.append("flow", np.moveaxis(np.stack(flow), -1, 1))
    return FLOW_FRAMES


@lru_cache(1)
def _frames_and_flow(first: int, count: int, size: tuple[int, int]) -> tuple[list[np.ndarray], list[np.ndarray]]:
    """Return RGB frames of the clip at this (width, height), and the flow (h, w, 2) from each to the next."""
    with av.open(str(shared("data", CLIP))) as container:
        frames = islice(container.decode(video=0), first, first + count + 1)
        images = [cv2.resize(frame.to_ndarray(format="rgb24"), size) for frame in frames]
    flow = dis([cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in images])
    return images[:-1], list(np.moveaxis(flow, 1, -1))


def dis(frames: list[np.ndarray]) -> np.ndarray:
    """Compute DIS flow with the medium preset, float32 (pairs, 2, h, w) in pixels."""
    method = cv2.DISOpticalFlow_create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    return np.stack([method.calc(a, b, None) for a, b in pairwise(frames)]).transpose(0, 3, 1, 2).copy()


def _write_clips(out: ArtifactWriter, video: int) -> int:
    with np.load(shared("data", I3D)) as data:
        values = data[data.files[video % len(data.files)]]
    starts = 16 * np.arange(len(values))
    ClipsWriter(out, *values.shape[1:]).add(ClipRows(values, starts, starts + 16, np.full(len(values), 16)))
    return 16 * len(values)


# Each writes one of the distinct videos, and returns its number of frames.
WRITERS: dict[str, Callable[[ArtifactWriter, int], int]] = {
    "poses": _write_poses,
    "tracks": _write_tracks,
    "objects": _write_objects,
    "cubes": _write_cubes,
    "flow": _write_flow,
    "clips": _write_clips,
}
