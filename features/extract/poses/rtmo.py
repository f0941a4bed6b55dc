"""One-stage poses: RTMO gets the whole frame, and gives boxes and joints at once (Lu et al., CVPR 2024).

Conventions of the exported files as in rtmlib 0.0.16 (tools/pose_estimation/rtmo.py): the frame in the upper left of a
canvas of grey 114, 0..255 in the order B, G, R; boxes (batch, n, 5) and joints (batch, n, 17, 3) in pixels of the
input. There are two differences: boxes are kept, and a frame without a detection has no person.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Literal

import numpy as np
from pydantic import Field

from features.datasets.people import COCO17
from features.errors import WeightsError
from features.extract.boxes.decode import letterbox, suppressed
from features.extract.feature import Machine, VideoInput, block_rows
from features.extract.poses.backend import FramePoses, PoseBackend, estimated_rows
from features.extract.poses.network import Channels, Network, NetworkRecipe

USUAL_SIZE = (640, 640)
BOX = 5


class RtmoRecipe(NetworkRecipe):
    """A network for whole frames. The defaults are rtmlib's.

    min_score  least score of a person
    nms        of persons that overlap by more, the best is kept
    limit      most persons of a frame
    """

    backend: ClassVar[str] = "rtmo"
    example: ClassVar[str] = "rtmo-s_8xb32-600e_body7-640x640-dac2bf74_20231211.onnx"
    worker: ClassVar[str] = "features.extract.poses.rtmo:Rtmo"

    colour: Literal["rgb", "bgr"] = "bgr"
    mean: Channels = (0.0, 0.0, 0.0)
    std: Channels = (1.0, 1.0, 1.0)
    min_score: float = Field(0.7, ge=0, lt=1)
    nms: float = Field(0.45, gt=0, le=1)
    limit: int = Field(100, ge=1)


class Rtmo(PoseBackend):
    """Poses of an RTMO network. It needs no boxes."""

    recipe: RtmoRecipe

    def __init__(self, recipe: RtmoRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.network = Network(recipe, machine, USUAL_SIZE)
        self.batch = self.network.batch(machine.batch)
        self.persons([np.zeros((self.network.height, self.network.width, 3), np.uint8)])

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Persons in order of falling box scores. One block of frames is in memory."""
        for frames in video.blocks(block_rows(video.height, video.width, self.machine.batch)):
            for start in range(0, len(frames), self.batch):
                for boxes, joints in self.persons(list(frames[start : start + self.batch])):
                    yield estimated_rows(boxes, joints), None

    def persons(self, frames: Sequence[np.ndarray]) -> list[tuple[np.ndarray, np.ndarray]]:
        """Boxes (k, 5) and joints (k, 17, 3) in pixels of each frame (h, w, 3) RGB; not more than `batch` frames.

        Raises WeightsError if the network's output has another form.
        """
        size = self.network.height, self.network.width
        canvases, ratios = zip(*(letterbox(frame, *size) for frame in frames), strict=True)
        outputs = self.network.run(np.stack(canvases))
        shapes = [output.shape[1:] for output in outputs]
        if [shape[1:] for shape in shapes] != [(BOX,), (len(COCO17), 3)] or shapes[0][0] != shapes[1][0]:
            raise WeightsError(
                f"{self.network.name} gives {shapes} per frame, expected boxes (n, 5) and joints (n, {len(COCO17)}, 3)"
            )
        found = zip(*outputs, ratios, strict=True)
        return [self._best(boxes, joints, ratio) for boxes, joints, ratio in found]

    def _best(self, boxes: np.ndarray, joints: np.ndarray, ratio: float) -> tuple[np.ndarray, np.ndarray]:
        sure = boxes[:, BOX - 1] >= self.recipe.min_score
        # All rows have the same label, so a person suppresses any other.
        label = np.zeros((len(boxes), 1), np.float32)
        flat = joints.reshape(len(joints), 3 * len(COCO17))
        rows = np.concatenate([boxes, label, flat], axis=1)[sure]
        rows = suppressed(rows, self.recipe.nms, self.recipe.limit)
        placed = rows[:, BOX + 1 :].reshape(-1, len(COCO17), 3) / np.array([ratio, ratio, 1])
        return rows[:, :BOX] / np.array([ratio] * 4 + [1]), placed
