"""Precomputed flow as the scripts of LBR-SPR, VEC and HF2-VAD save it: one `.npy` file per frame.

A file holds (height, width, 2) with x before y, at the size of its frame but in pixels of the network's input. For the
frame `001.tif`, it is `001.npy` in yuguangnudt/LBR_SPR and VEC_VAD (calc_optical_flow.py), and `001.tif.npy` in
LiUzHiAn/hf2vad (pre_process/extract_flows.py).
"""

import re
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

import numpy as np

from features.errors import SourceError
from features.extract.feature import VideoInput
from features.utils.readers.safe_read import reading
from features.utils.text.formatting import format_count
from features.video.image_folders.frame_names import natural_sort_key
from features.video.source import image_files, is_image_name, list_images


def find_flow_arrays(video: VideoInput) -> list[Path]:
    """Return the file of each frame, in order. Raises SourceError unless there is exactly one per frame."""
    name = video.names[0]
    folder = video.files.get("flow")
    if folder is None or not folder.is_dir():
        raise SourceError(
            f"{name} has no flow; put a folder {name.rsplit('/', 1)[-1]} with one .npy file per frame, and nothing "
            "else, in the folder set as 'flow' under 'published' in the config"
        )
    if image_files(folder):  # the folder's digest would cover only these
        raise SourceError(
            f"{folder} has images, expected only one .npy file of flow per frame; check 'published', or for "
            "denseflow's images set flow: import"
        )

    paths = _in_frame_order(list_arrays(folder), video)
    if len(paths) != video.frames:
        raise SourceError(
            f"{folder} has {format_count(len(paths), '.npy file')}, expected one for each of the {video.frames} "
            f"frames of {name}; they are from another version of the video, or some are missing"
        )
    return paths


def list_arrays(folder: Path) -> list[Path]:
    """List a folder's visible `.npy` files in natural order."""
    return sorted(folder.glob("[!.]*.npy"), key=lambda path: natural_sort_key(path.name))


def read_flow_array(path: Path, sizes: Sequence[tuple[int, int]]) -> np.ndarray:
    """Read one field, float32 (2, height, width). Raises SourceError unless its (height, width) is among `sizes`."""
    with reading(path, "npy file"):
        field = np.lib.format.open_memmap(path, mode="r")  # a damaged header must not allocate memory
        if field.shape not in [(*size, 2) for size in sizes] or field.dtype.kind != "f":
            raise SourceError(
                f"{path} holds {field.dtype} {field.shape}, expected floats {(*sizes[0], 2)} for the frame's height, "
                "its width, and x and y; import flow that was computed from this video"
            )
        if not np.isfinite(field).all():
            raise SourceError(f"{path} has values that are not finite; compute the flow of this frame again")
        return np.array(field, np.float32).transpose(2, 0, 1)


def check_names(paths: Sequence[Path], pairing: str) -> None:
    """Raise SourceError if the names of a video's files show that its flow has other frame pairs than `pairing`."""
    writer = "hf2vad" if is_image_name(paths[0].stem) else "lbrspr"
    if writer != pairing:
        raise SourceError(
            f"{paths[0]} is named like the flow of {writer}, which has other frame pairs and units; set preset: "
            f"{writer}, or restore the names that the script of {pairing} gave"
        )
    if list(paths) != sorted(paths):
        padded = "1".zfill(len(str(len(paths))) + 1)  # wide enough for the last frame
        raise SourceError(
            f"{paths[0].parent} has unpadded numbers, with which the authors' scripts pair the wrong frames, such as 1 "
            f"and 10; replace it with flow from images named like {padded}, or if it paired the right frames, rename "
            "its files like that"
        )


def _in_frame_order(paths: list[Path], video: VideoInput) -> list[Path]:
    """Order files like the images that they are named after. Other files must be numbered consecutively."""
    frames = [image.stem for image in list_images(video.path)] if video.path.is_dir() else []
    if sorted(frames) == sorted(map(_frame_name, paths)):
        by_frame = {_frame_name(path): path for path in paths}
        return [by_frame[frame] for frame in frames]

    for before, path in pairwise(paths):
        if _frame_number(path) != _frame_number(before) + 1:
            raise SourceError(f"{path} follows {before.name}, so a file is missing or extra; keep one for each frame")
    return paths


def _frame_name(path: Path) -> str:
    return Path(path.stem).stem if is_image_name(path.stem) else path.stem


def _frame_number(path: Path) -> int:
    numbers = re.findall("[0-9]+", _frame_name(path))
    if not numbers:
        raise SourceError(f"{path} has no frame number in its name; move it out of the folder")
    return int(numbers[-1])
