"""The directory layouts in which LBR-SPR and HF2-VAD expect frames, flow, boxes and cubes."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.datasets.base import Split
from features.errors import ConfigError
from features.exchange.trainers.cubes.dataset import CubeDataset
from features.exchange.trainers.cubes.files import (
    DatasetPaths,
    FrameCubes,
    write_hf2vad_cubes,
    write_hf2vad_labels,
    write_lbrspr_cubes,
    write_lbrspr_labels,
)
from features.exchange.trainers.cubes.hf2vad import HF2VAD
from features.exchange.trainers.cubes.lbrspr import LBRSPR
from features.exchange.trainers.steps import Repository
from features.registry import did_you_mean

# Writes the test labels (1 is abnormal), given in order by video folder name, and returns the path written.
WriteLabels = Callable[[Path, DatasetPaths, Mapping[str, np.ndarray]], Path]
# Writes the cubes of a split under a folder, given the frame (height, width), and returns their number.
WriteCubes = Callable[[Path, DatasetPaths, Split, Iterable[FrameCubes], tuple[int, int]], int]


@dataclass(frozen=True)
class CubeTrainer:
    """The directory layout of a cube-based trainer. `{name}` and `{folder}` in paths come from the `DatasetPaths`.

    Both trainers align boxes, cubes and labels by a frame's index within the split, with videos sorted by name.
    Sources: yuguangnudt/LBR_SPR @256e04a (vad_datasets.py, calc_optical_flow.py, extract_stc.py) and LiUzHiAn/hf2vad
    @5d1c76b (datasets/dataset.py, pre_process/extract_flows.py).

    places   dataset name -> the trainer's paths; other datasets use Avenue's
    of_flow  flow file name; `{frame}` is the frame name and `{suffix}` the image suffix
    boxes    path of the file with a split's boxes
    folders  exported kind -> the folders that are written as a whole
    splits   the splits whose boxes and cubes the trainer reads
    pairing  the flow pairing of the reference code
    cubes    the cube parameters that it requires
    reads    the kinds whose files its code opens, besides the labels
    lengths  where its code hard-codes the lengths of the test videos; "" if it does not
    order    the folder for the list of the test videos, which is written with their cubes; "" for no list
    repositories  the papers' code that reads this layout, each with its steps
    """

    places: Mapping[str, DatasetPaths]
    of_flow: str
    boxes: str
    folders: Mapping[str, Sequence[str]]
    splits: tuple[Split, ...]
    pairing: str
    cubes: Mapping[str, object]
    write_cubes: WriteCubes
    write_labels: WriteLabels
    reads: tuple[str, ...] = ("cubes",)
    lengths: str = ""
    order: str = ""
    repositories: Sequence[Repository[CubeDataset]] = ()

    def place(self, dataset: str) -> DatasetPaths:
        """Return the paths at which the trainer expects a dataset."""
        return self.places.get(dataset, self.places["avenue"])


_AVENUE = DatasetPaths("avenue", "training/frames", "testing/frames")
CUBE_TRAINERS = {
    "lbrspr": CubeTrainer(
        {
            "ucsdped1": DatasetPaths("UCSDped1", "Train", "Test", ".tif"),
            "ucsdped2": DatasetPaths("UCSDped2", "Train", "Test", ".tif"),
            "avenue": _AVENUE,
            "shanghaitech": DatasetPaths("ShanghaiTech", "training/videosFrame", "Testing/frames_part1"),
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
        write_cubes=write_lbrspr_cubes,
        write_labels=write_lbrspr_labels,
        reads=("cubes", "frames"),
        order="raw_datasets/{name}",
        repositories=[LBRSPR],
    ),
    "hf2vad": CubeTrainer(
        {
            "ucsdped2": DatasetPaths("ped2", "training", "testing", ".tif"),
            "avenue": DatasetPaths("avenue", "training", "testing"),
            "shanghaitech": DatasetPaths("shanghaitech", "training", "testing"),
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
        write_cubes=write_hf2vad_cubes,
        write_labels=write_hf2vad_labels,
        lengths="METADATA of eval.py and of ml_memAE_sc_eval.py",
        order="data/{name}",
        repositories=[HF2VAD],
    ),
}


def cube_trainer(name: str) -> CubeTrainer:
    """Look up a cube trainer. Raises ConfigError for an unknown name, and suggests the closest one."""
    if name not in CUBE_TRAINERS:
        raise ConfigError(
            f"unknown cube trainer {name!r}{did_you_mean(name, CUBE_TRAINERS)}; available: {', '.join(CUBE_TRAINERS)}"
        )
    return CUBE_TRAINERS[name]
