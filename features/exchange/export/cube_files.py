"""Cubes as LBR-SPR and HF2-VAD read them: a file for each cube and frame, or samples in large pickles.

yuguangnudt/LBR_SPR @256e04a: extract_stc.py. LiUzHiAn/hf2vad @b378d4f: pre_process/extract_samples.py.
"""

import io
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import IO

import joblib
import numpy as np
from scipy.io import savemat

from features.datasets.base import Split
from features.datasets.clip_formats.lists import pickled, write_objects
from features.errors import ConfigError
from features.models.lbrspr.recipe import PRESETS
from features.registry import nearest
from features.store.artifact import Artifact
from features.store.table import OFFSETS
from features.utils.atomic import written, written_folder

FRAMES = 64  # whose cubes are read at a time
CUBE = (5, 32, 32)  # frames, height, width
MATLAB = b"MATLAB 5.0 MAT-file".ljust(116)  # what a file begins with


@dataclass(frozen=True)
class Place:
    """Where a trainer looks for a data set.

    name    of the data set, as the trainer's commands take it
    train, test   the folder of each split
    suffix  of images
    """

    name: str
    train: str
    test: str
    suffix: str = ".jpg"

    def folder(self, split: Split) -> str:
        """The folder of a split."""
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


def frame_cubes(cubes: Artifact) -> Iterator[FrameCubes]:
    """The cubes of each frame of a video, also of frames without any."""
    grid = cubes.meta["statistics"]["flow_grid"]
    factors = np.array([grid["x"], grid["y"]], np.float32)
    offsets = cubes[OFFSETS][:]
    for first in range(0, len(offsets) - 1, FRAMES):
        ends = offsets[first : first + FRAMES + 1]
        rows = slice(int(ends[0]), int(ends[-1]))
        images = cubes["cubes"][rows][..., ::-1]
        flow = np.moveaxis(cubes["flow_cubes"][rows], 2, -1) * factors
        parts = (np.split(part, ends[1:-1] - ends[0]) for part in (images, flow, cubes["boxes"][rows, :4]))
        yield from map(FrameCubes, *parts)


def lbrspr_cubes(out: Path, place: Place, split: Split, frames: Iterable[FrameCubes], size: tuple[int, int]) -> int:
    """A file for each cube, to train on; and one for each frame, to test on. Both are cut into blocks of the frame."""
    from features.models.lbrspr.network import block_of  # it needs torch

    blocks = PRESETS.get(place.name.lower(), {}).get("blocks", (1, 1))
    data, total = out / "data", 0
    boxes: list[list[list[np.ndarray]]] = []
    with (
        written_folder(data / f"{place.name}_{split}_set_for_training") as training,
        written_folder(data / f"{place.name}_{split}_set_for_testing") as testing,
    ):
        for block in np.ndindex(blocks):
            for part in ("raw", "of"):
                (training / "block_{}_{}".format(*block) / part).mkdir(parents=True)
                (testing / part).mkdir(exist_ok=True)
        for number, found in enumerate(frames):
            cells = block_of(found.boxes, *size, blocks)
            for cell, *cube in zip(cells.tolist(), found.images, found.flow, strict=True):
                for part, values in zip(("raw", "of"), cube, strict=True):
                    np.save(training / "block_{}_{}".format(*cell) / part / f"{total}.npy", values)
                total += 1
            for part, values in (("raw", found.images), ("of", found.flow)):
                if blocks == (1, 1):
                    np.save(testing / part / f"{number}.npy", values[None, None])
                else:
                    write_objects(testing / part / f"{number}.npy", _by_block(values, cells, blocks))
            boxes.append(_by_block(found.boxes, cells, blocks))
        write_objects(testing / "foreground_bbox.npy", boxes)
    return total


def _by_block(values: np.ndarray, cells: np.ndarray, blocks: tuple[int, int]) -> list[list[np.ndarray]]:
    """The rows of each block: [row][column]."""
    rows, columns = blocks
    return [[values[(cells == (row, column)).all(axis=1)] for column in range(columns)] for row in range(rows)]


# Samples in a file to train on. All samples to test on are in one file: the evaluation reads no other.
CHUNKS = {"ped2": 100_000, "avenue": 20_000, "shanghaitech": 100_000}


def hf2vad_cubes(out: Path, place: Place, split: Split, frames: Iterable[FrameCubes], size: tuple[int, int]) -> int:
    """`chunked_samples_00.pkl` and so on."""
    numbered = enumerate(frames)
    limit = CHUNKS[place.name] if split == "train" else sys.maxsize
    total = 0
    with written_folder(out / "data" / place.name / place.folder(split) / "chunked_samples") as folder:
        for chunk in count():
            added = _write_chunk(folder / f"chunked_samples_{chunk:02d}.pkl", numbered, total, limit)
            total += added
            if added < limit:
                break
    return total


def _write_chunk(path: Path, frames: Iterator[tuple[int, FrameCubes]], first: int, limit: int) -> int:
    """Write the samples of the next frames, until there are `limit` or more; returns their number.

    `first` is the number of the first sample. Pictures and flow wait on the disk: a chunk can have 6 GB.
    """
    numbers: list[int] = []
    boxes: list[np.ndarray] = []
    with tempfile.TemporaryFile(dir=path.parent) as appearance, tempfile.TemporaryFile(dir=path.parent) as motion:
        for number, found in frames:
            appearance.write(np.ascontiguousarray(found.images).data)
            motion.write(np.ascontiguousarray(found.flow, np.float32).data)
            numbers += [number] * len(found.boxes)
            boxes.append(found.boxes)
            if len(numbers) >= limit:
                break
        if numbers:
            samples = {
                "sample_id": np.arange(first, first + len(numbers)),
                "appearance": _mapped(appearance, np.uint8, (len(numbers), *CUBE, 3)),
                "motion": _mapped(motion, np.float32, (len(numbers), *CUBE, 2)),
                "bbox": np.concatenate(boxes),
                "pred_frame": np.array(numbers)[:, None],
            }
            with Unaligned(path, "w") as file:
                joblib.dump(samples, file, protocol=4)
    return len(numbers)


def _mapped(file: IO[bytes], dtype: type, shape: tuple[int, ...]) -> np.ndarray:
    file.flush()
    return np.asarray(np.memmap(file, dtype, "r", shape=shape))


def lbrspr_labels(out: Path, place: Place, labels: Mapping[str, np.ndarray]) -> Path:
    """Avenue's `1_label.mat`, ...: a mask for each frame. The trainer asks for its largest value, so one pixel will do.

    Raises ConfigError for the other data sets: their masks were published beside the frames, as the trainer reads them.
    """
    if place.name != "avenue":
        raise ConfigError(f"lbrspr reads the masks of {place.name} as they were published; copy them beside the frames")
    path = out / "raw_datasets" / place.name / "ground_truth_demo/testing_label_mask"
    with written_folder(path) as folder:
        for number, found in enumerate(labels.values(), start=1):
            masks = np.empty((1, len(found)), object)
            masks[0] = list(found.astype(np.uint8)[:, None, None])
            savemat(content := io.BytesIO(), {"volLabel": masks}, do_compression=True)
            # It begins with the time. Without that, the same labels make the same file.
            (folder / f"{number}_label.mat").write_bytes(MATLAB + content.getvalue()[len(MATLAB) :])
    return path


def hf2vad_labels(out: Path, place: Place, labels: Mapping[str, np.ndarray]) -> Path:
    """`gt_label.json`, which is a pickle: video -> labels."""
    path = out / "data" / place.name / "ground_truth_demo/gt_label.json"
    with written(path) as partial:
        partial.write_bytes(pickled({name: found.astype(np.uint8) for name, found in labels.items()}))
    return path


class Unaligned(io.FileIO):
    """A file that does not say where it is. So joblib leaves out padding, which its versions before 1.2 cannot read."""

    def tell(self) -> int:
        """Not supported."""
        raise io.UnsupportedOperation


# How LBR-SPR and HF2-VAD lay out the frames, flow, boxes and cubes of a data set.
#
# yuguangnudt/LBR_SPR @256e04a: vad_datasets.py, calc_optical_flow.py, extract_stc.py. LiUzHiAn/hf2vad @5d1c76b:
# datasets/dataset.py, pre_process/extract_flows.py. Both join boxes, cubes and labels by the place of a frame among all
# frames of a split. Videos are sorted by name.

# Writes the labels of the test videos, 1 abnormal, by the names of their folders in order; returns what was written.
WriteLabels = Callable[[Path, Place, Mapping[str, np.ndarray]], Path]
# Writes the cubes of all frames of a split below a folder, for frames of (height, width); returns their number.
WriteCubes = Callable[[Path, Place, Split, Iterable[FrameCubes], tuple[int, int]], int]


@dataclass(frozen=True)
class CubeTrainer:
    """The layout of a trainer. In paths `{name}` and `{folder}` are those of the `Place`.

    places   our name of a data set -> its place; any other data set takes that of Avenue
    of_flow  the name of a file of flow; `{frame}` is the frame's, `{suffix}` that of images
    boxes    the file with the boxes of a split
    folders  what is exported -> the folders that are written whole
    splits   whose boxes and cubes it reads
    pairing  of the flow that it was published with
    cubes    `context` and `border` of its cubes
    lengths  where its code holds the numbers of frames of test videos; "" if it does not
    """

    places: Mapping[str, Place]
    of_flow: str
    boxes: str
    folders: Mapping[str, Sequence[str]]
    splits: tuple[Split, ...]
    pairing: str
    cubes: Mapping[str, object]
    write_cubes: WriteCubes
    write_labels: WriteLabels
    lengths: str = ""

    def place(self, dataset: str) -> Place:
        """Where the trainer looks for a data set."""
        return self.places.get(dataset, self.places["avenue"])


_AVENUE = Place("avenue", "training/frames", "testing/frames")
TRAINERS = {
    "lbrspr": CubeTrainer(
        {
            "ucsdped1": Place("UCSDped1", "Train", "Test", ".tif"),
            "ucsdped2": Place("UCSDped2", "Train", "Test", ".tif"),
            "avenue": _AVENUE,
            "shanghaitech": Place("ShanghaiTech", "training/videosFrame", "Testing/frames_part1"),
        },
        of_flow="{frame}.npy",
        boxes="raw_datasets/{name}/{name}_{split}_bboxes.npy",
        folders={
            "frames": ["raw_datasets/{name}/{folder}"],
            "flow": ["optical_flow/{name}/{folder}"],
            "cubes": ["data/{name}_{split}_set_for_training", "data/{name}_{split}_set_for_testing"],
            "labels": ["raw_datasets/{name}/ground_truth_demo/testing_label_mask"],
        },
        splits=("test",),
        pairing="lbrspr",
        cubes={"context": 2, "border": "hard", "patch": 32},
        write_cubes=lbrspr_cubes,
        write_labels=lbrspr_labels,
    ),
    "hf2vad": CubeTrainer(
        {
            "ucsdped2": Place("ped2", "training", "testing", ".tif"),
            "avenue": Place("avenue", "training", "testing"),
            "shanghaitech": Place("shanghaitech", "training", "testing"),
        },
        of_flow="{frame}{suffix}.npy",
        boxes="data/{name}/{name}_bboxes_{split}.npy",
        folders={
            "frames": ["data/{name}/{folder}/frames"],
            "flow": ["data/{name}/{folder}/flows"],
            "cubes": ["data/{name}/{folder}/chunked_samples"],
        },
        splits=("train", "test"),
        pairing="hf2vad",
        cubes={"context": 4, "border": "predict", "patch": 32},
        write_cubes=hf2vad_cubes,
        write_labels=hf2vad_labels,
        lengths="METADATA of eval.py and of ml_memAE_sc_eval.py",
    ),
}


def cube_trainer(name: str) -> CubeTrainer:
    """The trainer of a name. Raises ConfigError naming the nearest known name."""
    if name not in TRAINERS:
        raise ConfigError(f"{name!r} is no trainer of cubes{nearest(name, TRAINERS)}; there are: {', '.join(TRAINERS)}")
    return TRAINERS[name]
