"""Top-down poses: each box is cut out and shown to a network, which gives heat maps, SimCC, or places (MoveNet).

Conventions of top-down estimators (open-mmlab/mmpose 1.3.2: GetBBoxCenterScale, TopdownAffine): the box grown about its
centre, widened to the network's aspect, scaled without turning. The centre of a pixel lies at whole coordinates, beyond
the frame all is black.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Annotated, Any, ClassVar, Literal, Protocol, Self

import cv2
import numpy as np
from pydantic import AfterValidator, BeforeValidator, Field, field_validator

from features.datasets.people import COCO17
from features.errors import ConfigError, WeightsError
from features.extract.boxes.backend import COLUMNS, DETECTOR, IMPORTED, MOTION
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine, VideoInput, block_rows
from features.extract.poses.backend import FramePoses, PoseBackend, estimated_rows
from features.extract.poses.network import Channels, Network, NetworkRecipe
from features.extract.poses.yolo import DEFAULTS as YOLO_DEFAULTS
from features.extract.poses.yolo import YoloPose, is_yolo_pose
from features.extract.pretrained.weights import is_placeholder
from features.extract.runtime.onnx_session import header_of
from features.recipe import Context

# From the output of a network to joints in pixels of its input. Functions of arrays.
#
# As in open-mmlab/mmpose 1.3.2 (codecs/utils/post_processing.py, refinement.py, gaussian_heatmap.py): SimCC (Li et
# al., ECCV 2022), heat maps with a shift of a quarter pixel (`MSRAHeatmap`, after Xiao et al., ECCV 2018), and DARK
# (Zhang et al., CVPR 2020).

# The position of a joint for which the network gives no positive value.
NOWHERE = -1.0
SHIFT = 0.25
FLOOR = 1e-10


def simcc(x: np.ndarray, y: np.ndarray, split: float, score: Literal["min", "mean"]) -> np.ndarray:
    """float32 (n, joints, 3): x, y, score from one row of values per axis, (n, joints, bins), `split` bins per pixel.

    The score is the smaller of both maxima, as in mmpose, or their mean, as in rtmlib 0.0.16.
    """
    places = np.stack([x.argmax(axis=2), y.argmax(axis=2)], axis=2).astype(np.float32)
    tops = np.stack([x.max(axis=2), y.max(axis=2)], axis=2)
    scores = tops.min(axis=2) if score == "min" else tops.mean(axis=2)
    places[scores <= 0] = NOWHERE
    return np.concatenate([places / split, scores[..., None]], axis=2, dtype=np.float32)


def shifted(maps: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    """float32 (n, joints, 3) from heat maps (n, joints, h, w): the highest cell, moved 1/4 to its higher neighbour.

    `stride` is the size of a cell in pixels of the input, (width, height). The score is the highest value.
    """
    cells, scores = peaks(maps)
    around = _Around(maps, cells)
    # As published, each axis has its own rule at the border.
    across = np.where((around.x > 1) & (around.x < around.width - 1) & (around.y > 0), around(1, 0) - around(-1, 0), 0)
    down = np.where((around.y > 1) & (around.y < around.height - 1) & (around.x > 0), around(0, 1) - around(0, -1), 0)
    return _placed(cells + SHIFT * np.sign(np.stack([across, down], axis=2)), scores, stride)


def dark(maps: np.ndarray, stride: tuple[float, float], blur: int) -> np.ndarray:
    """float32 (n, joints, 3) from heat maps (n, joints, h, w): the top of a Gaussian through the highest cell.

    It takes one Newton step on the logarithm of the maps, smoothed with a kernel of `blur` cells (11 for maps that
    were trained with a sigma of 2 cells, 17 for 3). The score is the highest value of the original map.
    """
    cells, scores = peaks(maps)
    around = _Around(np.log(np.maximum(smoothed(maps, blur), FLOOR)), cells)
    slope = np.stack([around(1, 0) - around(-1, 0), around(0, 1) - around(0, -1)], axis=2) / 2
    here = 2 * around(0, 0)
    xx = (around(2, 0) - here + around(-2, 0)) / 4
    yy = (around(0, 2) - here + around(0, -2)) / 4
    xy = (around(1, 1) - around(-1, 1) - around(1, -1) + around(-1, -1)) / 4
    curvature = xx * yy - xy**2
    inner = (around.x > 1) & (around.x < around.width - 2) & (around.y > 1) & (around.y < around.height - 2)
    usable = inner & (curvature != 0)
    solved = np.stack([yy * slope[..., 0] - xy * slope[..., 1], xx * slope[..., 1] - xy * slope[..., 0]], axis=2)
    step = np.divide(-solved, curvature[..., None], out=np.zeros_like(solved), where=usable[..., None])
    return _placed(cells + step, scores, stride)


def peaks(maps: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Column and row of the highest cell, float32 (n, joints, 2), or (-1, -1) if none is > 0; its value (n, joints)."""
    flat = maps.reshape(*maps.shape[:2], -1)
    rows, columns = np.divmod(flat.argmax(axis=2), maps.shape[3])
    scores = flat.max(axis=2)
    cells = np.stack([columns, rows], axis=2).astype(np.float32)
    cells[scores <= 0] = NOWHERE
    return cells, scores


def smoothed(maps: np.ndarray, kernel: int) -> np.ndarray:
    """The maps after a Gaussian with this kernel size (zero outside), each scaled to its old maximum."""
    soft = np.stack(
        [
            [cv2.GaussianBlur(one, (kernel, kernel), 0, borderType=cv2.BORDER_CONSTANT) for one in person]
            for person in maps.astype(np.float32)
        ]
    )
    tops = np.maximum(soft.max(axis=(2, 3), keepdims=True), np.finfo(np.float32).tiny)
    return np.asarray(soft * (maps.max(axis=(2, 3), keepdims=True) / tops))


class _Around:
    """Values of maps (n, joints, h, w) at an offset from cells (n, joints, 2). Outside, the border is repeated."""

    def __init__(self, maps: np.ndarray, cells: np.ndarray) -> None:
        self.height, self.width = maps.shape[2:]
        self.x, self.y = np.moveaxis(cells.astype(int), 2, 0)
        self._maps = maps
        self._map, self._joint = np.indices(self.x.shape)

    def __call__(self, right: int, below: int) -> np.ndarray:
        rows = (self.y + below).clip(0, self.height - 1)
        columns = (self.x + right).clip(0, self.width - 1)
        found: np.ndarray = self._maps[self._map, self._joint, rows, columns]
        return found


def _placed(cells: np.ndarray, scores: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    return np.concatenate([cells * np.array(stride, np.float32), scores[..., None]], axis=2, dtype=np.float32)


USUAL_SIZE = (256, 192)
# Crops are small: so many go through the network where one frame would.
CROPS_PER_FRAME = 4
PERSON = 0
Origin = Literal["detector", "motion", "imported"]
ORIGINS: dict[Origin, int] = {"detector": DETECTOR, "motion": MOTION, "imported": IMPORTED}
SCORE, LABEL, ORIGIN = (COLUMNS.index(name) for name in ("score", "label", "origin"))
# Where boxes of persons may come from: one origin or several, kept in the order of ORIGINS.
Origins = Annotated[
    tuple[Origin, ...],
    BeforeValidator(lambda value: (value,) if isinstance(value, str) else value),
    AfterValidator(lambda value: tuple(sorted(set(value), key=ORIGINS.__getitem__))),
    Field(min_length=1),
]

# Joints (k, 17, 3) for each frame (h, w, 3) RGB and its boxes (k, 4 or more), in pixels of the frame.
Persons = Callable[[np.ndarray, Sequence[np.ndarray]], list[np.ndarray]]


class OnnxRecipe(NetworkRecipe):
    """A network for one person at a time with the boxes it is shown, or a YOLO pose model for whole frames.

    By default, mean and std are ImageNet's, as mmpose and GluonCV train with.

    origins    which boxes are used: those of a `detector` (persons alone), of `motion`, `imported` ones
    min_score  least score of a person's box; boxes of motion and imported ones have none
    padding    how much the box is enlarged; 1.25 as in mmpose, AlphaPose and GluonCV
    heatmap    how a joint is read from a heat map: `shift`, a quarter cell towards the higher neighbour; `dark` is more
               exact
    blur       cells of the kernel of `dark`, odd: 11 for maps trained with a sigma of 2, 17 for 3
    simcc      score of a SimCC joint: `min`, the smaller of both maxima, as in mmpose; `mean` as in rtmlib
    nms        of persons that a YOLO pose model finds and that overlap by more, the best is kept

    Networks with heat maps ignore `simcc`, those with SimCC the other two. MoveNet ignores all three, and the colours.
    """

    backend: ClassVar[str] = "onnx"
    example: ClassVar[str] = "movenet-lightning.onnx"

    boxes: BoxesRecipe | None
    origins: Origins = ("detector",)
    min_score: float = Field(0.3, ge=0, le=1)
    padding: float = Field(1.25, ge=1)
    colour: Literal["rgb", "bgr"] = "rgb"
    mean: Channels = (123.675, 116.28, 103.53)
    std: Channels = (58.395, 57.12, 57.375)
    heatmap: Literal["shift", "dark"] = "shift"
    blur: int = Field(11, ge=3)
    simcc: Literal["min", "mean"] = "min"
    nms: float = Field(0.7, gt=0, le=1, exclude_if=lambda nms: nms == 0.7)

    @field_validator("blur")
    @classmethod
    def _odd(cls, value: int) -> int:
        if value % 2 == 0:
            raise ValueError("expected an odd number")
        return value

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `weights` (a file's name) and what else `parameters` say, with the config's boxes."""
        recipe = super().configured({**parameters, "boxes": None}, context)
        if is_yolo_pose(header_of(recipe.weights)):
            return super().configured({**YOLO_DEFAULTS, **parameters, "boxes": None}, context)
        if is_placeholder(recipe.weights) and "yolo" in recipe.weights.name.lower():
            return recipe  # so that the run reports the missing file, not missing boxes
        boxes = boxes_of(context)
        require_origins(recipe.origins, boxes, cls.backend)
        return recipe.model_copy(update={"boxes": boxes})

    @property
    def reads(self) -> tuple[str, ...]:
        """Boxes, for a top-down network."""
        return () if self.boxes is None else ("boxes",)

    def load(self, machine: Machine) -> PoseBackend:
        """The network with its weights."""
        return YoloPose(self, machine) if self.boxes is None else TopDown(self, machine)


class TopDown(PoseBackend):
    """Poses in the boxes of each frame. Where there is no box, there is nobody.

    A first pass finds out what the network puts out.
    """

    recipe: OnnxRecipe

    def __init__(self, recipe: OnnxRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.network = Network(recipe, machine, USUAL_SIZE)
        self.height, self.width = self.network.height, self.network.width
        self.batch = self.network.batch(CROPS_PER_FRAME * machine.batch)
        self.joints(np.zeros((1, self.height, self.width, 3), np.uint8))

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Persons in the order of their boxes; a block of frames in memory at a time."""
        return in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def joints(self, crops: np.ndarray) -> np.ndarray:
        """float32 (n, 17, 3): x, y in pixels of the crops and score, for uint8 (n, height, width, 3) RGB, n <= batch.

        Raises WeightsError where the output is neither heat maps, nor SimCC, nor places of 17 joints.
        """
        outputs = self.network.run(crops)
        shapes = [output.shape[1:] for output in outputs]
        if shapes == [(1, len(COCO17), 3)]:  # MoveNet: y, x in parts of the picture, score
            return outputs[0][:, 0][:, :, [1, 0, 2]] * np.array([self.width, self.height, 1], np.float32)
        if any(len(shape) < 2 or shape[0] != len(COCO17) for shape in shapes):
            raise WeightsError(f"{self.network.name} gives {shapes} per person, expected {len(COCO17)} joints (COCO's)")
        if [len(shape) for shape in shapes] == [3]:
            stride = (self.width / shapes[0][2], self.height / shapes[0][1])
            if self.recipe.heatmap == "shift":
                return shifted(outputs[0], stride)
            return dark(outputs[0], stride, self.recipe.blur)
        splits = [shape[1] / side for shape, side in zip(shapes, (self.width, self.height), strict=False)]
        if [len(shape) for shape in shapes] == [2, 2] and splits[0] == splits[1]:
            return simcc(outputs[0], outputs[1], splits[0], self.recipe.simcc)
        raise WeightsError(
            f"{self.network.name} gives {shapes} per person of {self.height} x {self.width} pixels: neither heat maps "
            "(17, h, w) nor SimCC (17, width x split), (17, height x split), nor MoveNet's places (1, 17, 3)"
        )

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float64 (k, 17, 3) for each frame (h, w, 3) RGB and its boxes (k, 4 or more), in pixels of the frame.

        Boxes of all frames share the batches.
        """
        counts = [len(rows) for rows in boxes]
        owners = np.repeat(np.arange(len(frames)), counts)
        places = regions(np.concatenate([rows[:, :4] for rows in boxes]), self.width / self.height, self.recipe.padding)
        found = np.empty((len(owners), len(COCO17), 3))
        for start in range(0, len(owners), self.batch):
            part = slice(start, start + self.batch)
            pairs = zip(owners[part], places[part], strict=True)
            crops = np.stack([cut(frames[owner], place, self.height, self.width) for owner, place in pairs])
            found[part] = put_back(self.joints(crops), places[part], self.height, self.width)
        return np.split(found, np.cumsum(counts)[:-1])


class OnBoxes(Protocol):
    """What the recipes of top-down networks say of the boxes that these are shown."""

    @property
    def boxes(self) -> BoxesRecipe | None:
        """How they are found."""

    @property
    def origins(self) -> Origins:
        """Which of them are used."""

    @property
    def min_score(self) -> float:
        """The least score of a person's box."""


def in_boxes(recipe: OnBoxes, video: VideoInput, batch: int, persons: Persons) -> Iterator[FramePoses]:
    """The poses of each frame, in the order of its boxes; a block of frames in memory at a time."""
    detector = recipe.boxes and recipe.boxes.detector
    label = detector.person if detector else None
    table, first = video.upstream["boxes"].table("boxes"), 0
    for frames in video.blocks(block_rows(video.height, video.width, batch)):
        tables = [table.frame(first + number) for number in range(len(frames))]
        boxes = [shown(rows, recipe.origins, recipe.min_score, label) for rows in tables]
        for rows, joints in zip(boxes, persons(frames, boxes), strict=True):
            yield estimated_rows(rows, joints), None
        first += len(frames)


def boxes_of(context: Context) -> BoxesRecipe:
    """The recipe of the config's boxes. Raises ConfigError where it has none."""
    boxes = context.recipes.get("boxes")
    if not isinstance(boxes, BoxesRecipe):
        raise ConfigError("poses stands on boxes; add it below 'features' in the config")
    return boxes


def require_origins(origins: Origins, boxes: BoxesRecipe, backend: str) -> None:
    """Raise ConfigError unless there are boxes from each of the origins, and a detector finds persons."""
    numbers = {part.origin for part in boxes.backends}
    there = [origin for origin, number in ORIGINS.items() if number in numbers]
    if missing := [origin for origin in origins if origin not in there]:
        raise ConfigError(
            f"poses backend {backend!r}: origins: no box comes from {', '.join(missing)}; boxes are {', '.join(there)}"
        )
    if "detector" in origins and boxes.detector and boxes.detector.person is None:
        raise ConfigError(
            f"poses backend {backend!r}: the detector of boxes knows no persons; name one that does, or give one of "
            "its classes the name 'person'"
        )


def shown(boxes: np.ndarray, origins: Origins, min_score: float, label: int | None = PERSON) -> np.ndarray:
    """float32 (k, 5): corners and score of the rows of the table `boxes` that the network is shown.

    `label` is that of the detector's persons. Boxes without an inside hold nobody.
    """
    chosen = np.isin(boxes[:, ORIGIN], [ORIGINS[origin] for origin in origins])
    person = (boxes[:, LABEL] == label) & (boxes[:, SCORE] >= min_score)
    solid = (boxes[:, 2:4] > boxes[:, :2]).all(axis=1)
    kept: np.ndarray = boxes[chosen & solid & (person | (boxes[:, ORIGIN] != DETECTOR)), : SCORE + 1]
    return kept


def regions(boxes: np.ndarray, aspect: float, padding: float) -> np.ndarray:
    """float64 (k, 4): left, top, width, height of what is cut for boxes (k, 4 or more: x1, y1, x2, y2).

    Sides are grown to `padding` times theirs, then the shorter one until width is `aspect` times height.
    """
    corners = boxes[:, :4].astype(np.float64)
    centres = (corners[:, :2] + corners[:, 2:]) / 2
    width, height = ((corners[:, 2:] - corners[:, :2]) * padding).T
    sides = np.stack([np.maximum(width, height * aspect), np.maximum(height, width / aspect)], axis=1)
    return np.concatenate([centres - sides / 2, sides], axis=1)


def cut(frame: np.ndarray, region: np.ndarray, height: int, width: int) -> np.ndarray:
    """uint8 (height, width, 3): a region (4,) of a frame (h, w, 3), bilinear."""
    left, top, wide, tall = region
    across, down = width / wide, height / tall
    matrix = np.array([[across, 0, -left * across], [0, down, -top * down]])
    return np.asarray(cv2.warpAffine(frame, matrix, (width, height), flags=cv2.INTER_LINEAR))


def put_back(joints: np.ndarray, found_in: np.ndarray, height: int, width: int) -> np.ndarray:
    """float64 (k, joints, 3): joints in pixels of the network's input, in pixels of the frame; scores as they are."""
    placed = joints.astype(np.float64)
    placed[:, :, :2] = placed[:, :, :2] / (width, height) * found_in[:, None, 2:] + found_in[:, None, :2]
    return placed
