"""Writers for the cube and label files of LBR-SPR (a file per cube and frame) and HF2-VAD (chunked pickles).

yuguangnudt/LBR_SPR @256e04a: extract_stc.py. LiUzHiAn/hf2vad @b378d4f: pre_process/extract_samples.py.
"""

import io
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import count, product
from pathlib import Path
from typing import IO

import cv2
import numpy as np

from features.datasets.base import Split
from features.datasets.files import dumps_for_numpy1
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.lists import write_objects
from features.models.lbrspr.recipe import PRESETS
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact
from features.utils.files.atomic import atomic_folder, atomic_write
from features.utils.files.output_files import OutputFile, save_array

FRAMES_PER_BLOCK = 64  # frames whose cubes are read at a time
CUBE_SHAPE = (5, 32, 32)  # frames, height, width
MAT_HEADER = b"MATLAB 5.0 MAT-file".ljust(116)  # the text header of a MAT-file


@dataclass(frozen=True)
class DatasetPaths:
    """The paths at which a trainer expects a dataset.

    name         the dataset's name on the trainer's command line
    train, test  the folder of each split
    suffix       the image file suffix
    """

    name: str
    train: str
    test: str
    suffix: str = ".jpg"

    def folder(self, split: Split) -> str:
        """Return the folder of a split."""
        return self.train if split == "train" else self.test


@dataclass(frozen=True)
class FrameCubes:
    """The cubes of one frame.

    images  uint8 (k, frames, side, side, 3) BGR
    flow    float32 (k, frames, side, side, 2): x, y in pixels of the flow's working size
    boxes   float32 (k, 4): x1, y1, x2, y2
    """

    images: np.ndarray
    flow: np.ndarray
    boxes: np.ndarray


def iter_frame_cubes(cubes: Artifact) -> Iterator[FrameCubes]:
    """Yield the cubes of each frame of a video, including frames that have none."""
    grid = cubes.meta["statistics"]["flow_grid"]
    factors = np.array([grid["x"], grid["y"]], np.float32)
    offsets = cubes[OFFSETS][:]
    for first in range(0, len(offsets) - 1, FRAMES_PER_BLOCK):
        ends = offsets[first : first + FRAMES_PER_BLOCK + 1]
        rows = slice(int(ends[0]), int(ends[-1]))
        images = _to_bgr(cubes["cubes"][rows])
        flow = _interleave(cubes["flow_cubes"][rows], factors)
        parts = (np.split(part, ends[1:-1] - ends[0]) for part in (images, flow, cubes["boxes"][rows, :4]))
        yield from map(FrameCubes, *parts, strict=True)


def _to_bgr(images: np.ndarray) -> np.ndarray:
    """Reverse the last axis of uint8 (..., 3). NumPy is several times slower along such a short one."""
    if not images.size:
        return images
    return np.reshape(cv2.cvtColor(images.reshape(len(images), -1, 3), cv2.COLOR_RGB2BGR), images.shape)


def _interleave(flow: np.ndarray, factors: np.ndarray) -> np.ndarray:
    """Scale float32 (k, frames, 2, side, side) plane by plane, and return it as (k, frames, side, side, 2)."""
    vectors = np.empty((*flow.shape[:2], *flow.shape[3:], 2), np.float32)
    for axis, factor in enumerate(factors):
        np.multiply(flow[:, :, axis], factor, out=vectors[..., axis])
    return vectors


def write_lbrspr_cubes(
    out: Path, place: DatasetPaths, split: Split, frames: Iterable[FrameCubes], size: tuple[int, int]
) -> int:
    """Write LBR-SPR's files, one per cube for training and one per frame for testing, grouped by spatial block."""
    from features.models.lbrspr.samples import assign_blocks  # imports torch

    blocks = PRESETS.get(place.name.lower(), {}).get("blocks", (1, 1))
    data, total = out / "data", 0
    boxes: list[list[list[np.ndarray]]] = []
    with (
        atomic_folder(data / f"{place.name}_{split}_set_for_training") as training,
        atomic_folder(data / f"{place.name}_{split}_set_for_testing") as testing,
    ):
        # Paths are text in the loop, which writes two small files for each cube.
        folders = {block: "{}/block_{}_{}".format(training, *block) for block in np.ndindex(blocks)}
        for folder, part in product([*folders.values(), str(testing)], ("raw", "of")):
            Path(folder, part).mkdir(parents=True)
        for number, cubes in enumerate(frames):
            cells = assign_blocks(cubes.boxes, *size, blocks)
            for cell, *cube in zip(cells.tolist(), cubes.images, cubes.flow, strict=True):
                for part, values in zip(("raw", "of"), cube, strict=True):
                    save_array(f"{folders[tuple(cell)]}/{part}/{total}.npy", values)
                total += 1
            for part, values in (("raw", cubes.images), ("of", cubes.flow)):
                if blocks == (1, 1):
                    save_array(f"{testing}/{part}/{number}.npy", values[None, None])
                else:
                    write_objects(testing / part / f"{number}.npy", _by_block(values, cells, blocks))
            boxes.append(_by_block(cubes.boxes, cells, blocks))
        write_objects(testing / "foreground_bbox.npy", boxes)
    return total


def _by_block(values: np.ndarray, cells: np.ndarray, blocks: tuple[int, int]) -> list[list[np.ndarray]]:
    """Group rows by spatial block, as nested lists [row][column]."""
    rows, columns = blocks
    return [[values[(cells == (row, column)).all(axis=1)] for column in range(columns)] for row in range(rows)]


# Samples per training file. Test samples all go in one file, because HF2-VAD's evaluation reads only one.
HF2VAD_CHUNK_SIZES = {"ped2": 100_000, "avenue": 20_000, "shanghaitech": 100_000}


def write_hf2vad_cubes(
    out: Path, place: DatasetPaths, split: Split, frames: Iterable[FrameCubes], size: tuple[int, int]
) -> int:
    """Write HF2-VAD's `chunked_samples_00.pkl`, ... and return the number of cubes."""
    numbered = enumerate(frames)
    limit = HF2VAD_CHUNK_SIZES[place.name] if split == "train" else sys.maxsize
    total = 0
    with atomic_folder(out / "data" / place.name / place.folder(split) / "chunked_samples") as folder:
        for chunk in count():
            added = _write_chunk(folder / f"chunked_samples_{chunk:02d}.pkl", numbered, total, limit)
            total += added
            if added < limit:
                break
    return total


def _write_chunk(path: Path, frames: Iterator[tuple[int, FrameCubes]], first: int, limit: int) -> int:
    """Write the samples of the next frames until there are at least `limit`, and return their number.

    `first` is the ID of the first sample. Images and flow are buffered on disk, since a chunk can reach 6 GB.
    """
    import joblib  # lazy, like SciPy below: every plan and training with a trainer imports this module

    numbers: list[int] = []
    boxes: list[np.ndarray] = []
    with tempfile.TemporaryFile(dir=path.parent) as appearance, tempfile.TemporaryFile(dir=path.parent) as motion:
        for number, cubes in frames:
            appearance.write(np.ascontiguousarray(cubes.images).data)
            motion.write(np.ascontiguousarray(cubes.flow, np.float32).data)
            numbers += [number] * len(cubes.boxes)
            boxes.append(cubes.boxes)
            if len(numbers) >= limit:
                break
        if numbers:
            samples = {
                "sample_id": np.arange(first, first + len(numbers)),
                "appearance": _memory_map(appearance, np.uint8, (len(numbers), *CUBE_SHAPE, 3)),
                "motion": _memory_map(motion, np.float32, (len(numbers), *CUBE_SHAPE, 2)),
                "bbox": np.concatenate(boxes),
                "pred_frame": np.array(numbers)[:, None],
            }
            with UnalignedFile(path, "w") as file:
                joblib.dump(samples, file, protocol=4)
    return len(numbers)


def _memory_map(file: IO[bytes], dtype: type, shape: tuple[int, ...]) -> np.ndarray:
    file.flush()
    return np.asarray(np.memmap(file, dtype, "r", shape=shape))


def write_lbrspr_labels(out: Path, place: DatasetPaths, labels: Mapping[str, np.ndarray]) -> Path:
    """Write Avenue's `1_label.mat`, ... with a 1x1 mask per frame; LBR-SPR only uses each mask's maximum.

    Raises ConfigError for other datasets, whose original masks LBR-SPR reads from next to the frames.
    """
    from scipy.io import savemat

    if place.name != "avenue":
        raise ConfigError(f"lbrspr reads the original masks of {place.name}; copy them next to the frames")
    path = out / "raw_datasets" / place.name / "ground_truth_demo/testing_label_mask"
    with atomic_folder(path) as folder:
        for number, frame_labels in enumerate(labels.values(), start=1):
            masks = np.empty((1, len(frame_labels)), object)
            masks[0] = list(frame_labels.astype(np.uint8)[:, None, None])
            savemat(content := io.BytesIO(), {"volLabel": masks}, do_compression=True)
            # The header contains a timestamp; replace it to make the file reproducible.
            (folder / f"{number}_label.mat").write_bytes(MAT_HEADER + content.getvalue()[len(MAT_HEADER) :])
    return path


def write_hf2vad_labels(out: Path, place: DatasetPaths, labels: Mapping[str, np.ndarray]) -> Path:
    """Write HF2-VAD's `gt_label.json`, which despite its name is a pickle of video -> labels."""
    path = out / "data" / place.name / "ground_truth_demo/gt_label.json"
    with atomic_write(path) as partial:
        partial.write_bytes(dumps_for_numpy1({name: values.astype(np.uint8) for name, values in labels.items()}))
    return path


class UnalignedFile(OutputFile):
    """A file without `tell`, so that joblib omits the alignment padding that versions before 1.2 cannot read."""

    def tell(self) -> int:
        """Raise `io.UnsupportedOperation`, so that joblib writes no alignment padding."""
        raise io.UnsupportedOperation
