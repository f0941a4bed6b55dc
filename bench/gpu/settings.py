"""The settings of one run, which all its processes share, and the sizes of its inputs."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Size = tuple[int, int]  # width, height
Row = dict[str, Any]
# A case does its slow work while other groups do theirs, and returns the function that is called in its turn.
Case = Callable[[], Callable[[], Row]]


@dataclass(frozen=True)
class Sizes:
    """How much work is measured.

    frames           the frame size of `480p` and `1080p`
    video_lengths    frames of a stage's videos. Each has one more than whole clips and blocks, so they share shapes
    network_seconds  how long a network or a training is timed
    stage_seconds    how long a stage of ours is timed
    options          what replaces the options of a feature or model
    detector_side    input size of the detector
    onnx_width       channels of the first stage of the ONNX networks
    people           detections per frame
    warm_steps       training steps before the timing, which leave time to capture a CUDA graph
    epoch_steps      steps of an epoch; a timing stays within the first
    channels         dimension of the clip features that models train on
    """

    frames: dict[str, Size]
    video_lengths: tuple[int, ...]
    network_seconds: float
    stage_seconds: float
    options: dict[str, dict[str, Any]]
    detector_side: int
    onnx_width: int
    people: int
    warm_steps: int
    epoch_steps: int
    channels: int


FULL = Sizes(
    frames={"480p": (856, 480), "1080p": (1920, 1080)},
    video_lengths=(33, 129, 513),
    network_seconds=0.3,
    stage_seconds=3.0,
    options={},
    detector_side=640,
    onnx_width=64,
    people=8,
    warm_steps=8,
    epoch_steps=300,
    channels=2048,
)
TINY = Sizes(
    frames={"480p": (136, 128), "1080p": (144, 128)},
    video_lengths=(17,),
    network_seconds=0.0,
    stage_seconds=0.0,
    options={
        "flow": {"model": "small", "iterations": 2},
        "clips": {"resize": {"rule": "shorter", "size": 36, "filter": "pil-bilinear"}, "side": 32, "pooling": "mean"},
        "stgnf": {"batch_size": 8},
        "lbrspr": {"batch": 2},
        "arnet": {"sample_size": 2},
        "rtfm": {"sample_size": 2},
        "lad": {"sample_size": 2},
    },
    detector_side=128,
    onnx_width=8,
    people=3,
    warm_steps=1,
    epoch_steps=4,
    channels=32,
)


@dataclass(frozen=True)
class Settings:
    """What a group needs to know.

    device    `cpu` or `cuda:N`
    folder    a temporary folder for the inputs and outputs of all groups
    cores     cores of a stage; None for those that its job requests
    compiles  whether there is a peer with `torch.compile`
    """

    device: str
    folder: Path
    cores: int | None = None
    compiles: bool = True

    @property
    def on_gpu(self) -> bool:
        return self.device != "cpu"

    @property
    def sizes(self) -> Sizes:
        return FULL if self.on_gpu else TINY

    def options(self, name: str) -> dict[str, Any]:
        """Return the options that shrink a feature or model on a CPU."""
        return self.sizes.options.get(name, {})
