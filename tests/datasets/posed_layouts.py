"""Writers of small pose files, masks and lists in the layouts of pose-based datasets."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from PIL import Image

ENDING = "_alphapose_tracked_person.json"
POSE = {"keypoints": [1.0, 2.0, 0.9] * 17, "scores": 2.0}


def tracked(folder: Path, clips: Mapping[str, Sequence[int]]) -> None:
    """Write tracked-person JSON. `clips` maps each clip to the frames in which its one person appears."""
    folder.mkdir(parents=True, exist_ok=True)
    for clip, frames in clips.items():
        persons = {"1": {f"{frame:04d}": POSE for frame in frames}} if frames else {}
        (folder / f"{clip}{ENDING}").write_text(json.dumps(persons))


def frame_masks(folder: Path, clips: Mapping[str, Sequence[int]]) -> None:
    """Write one NumPy file of frame labels per clip."""
    folder.mkdir(parents=True, exist_ok=True)
    for clip, labels in clips.items():
        np.save(folder / f"{clip}.npy", np.array(labels, np.uint8))


def njust_poses(path: Path, frames: Sequence[int]) -> None:
    """Write a list of poses, each with an `image_id`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    entries = [{"image_id": frame, "track_id": 1, "score": 0.9, "keypoints": POSE["keypoints"]} for frame in frames]
    path.write_text(json.dumps(entries))


def persons(folder: Path, *tracks: tuple[int, int]) -> None:
    """Write one trajectory (first frame, frame count) per person, as `0001.csv` and so on."""
    folder.mkdir(parents=True)
    for number, (first, count) in enumerate(tracks, 1):
        rows = np.column_stack([np.arange(first, first + count), np.full((count, 34), 5.0)])
        np.savetxt(folder / f"{number:04d}.csv", rows, fmt="%.18e", delimiter=",")


def instances(folder: Path, name: str, frames: int, number: int, size: tuple[int, int] = (6, 8)) -> None:
    """Write instance masks whose left half belongs to one object."""
    folder.mkdir(parents=True)
    mask = np.zeros(size, np.uint8)
    mask[:, : size[1] // 2] = number
    for frame in range(frames):
        Image.fromarray(mask).save(folder / f"{name}_{frame:04d}_gt.png")


def array_as_text(path: Path, labels: Sequence[float]) -> None:
    """Write a NumPy file with a `.txt` name, as STG-NF does for UBnormal's test labels."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        np.save(file, np.array(labels, np.float64))
