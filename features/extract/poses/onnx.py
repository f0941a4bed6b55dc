"""The `onnx` backend: top-down pose networks that output heatmaps, SimCC or coordinates (MoveNet), and YOLO pose."""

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

# The coordinate of a keypoint for which the network outputs no positive value.
NOWHERE = -1.0
SHIFT = 0.25
FLOOR = 1e-10


def simcc(x: np.ndarray, y: np.ndarray, split: float, score: Literal["min", "mean"]) -> np.ndarray:
    """Decode SimCC outputs (n, joints, bins), with `split` bins per pixel, to float32 (n, joints, 3): x, y, score.

    The score is the smaller of the two maxima, as in mmpose, or their mean, as in rtmlib 0.0.16. See Li et al., ECCV
    2022, and open-mmlab/mmpose 1.3.2, codecs/utils/post_processing.py.
    """
    positions = np.stack([x.argmax(axis=2), y.argmax(axis=2)], axis=2).astype(np.float32)
    maxima = np.stack([x.max(axis=2), y.max(axis=2)], axis=2)
    scores = maxima.min(axis=2) if score == "min" else maxima.mean(axis=2)
    positions[scores <= 0] = NOWHERE
    return np.concatenate([positions / split, scores[..., None]], axis=2, dtype=np.float32)


def shifted(maps: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    """Decode heatmaps (n, joints, h, w) to float32 (n, joints, 3) by argmax and a quarter-cell shift.

    The peak moves towards its higher neighbour, as in `MSRAHeatmap` of mmpose 1.3.2 (Xiao et al., ECCV 2018). `stride`
    is the cell size in input pixels, (width, height). The score is the peak value.
    """
    cells, scores = peaks(maps)
    around = _Neighbourhood(maps, cells)
    # As in the reference code, each axis has its own border rule.
    dx = np.where((around.x > 1) & (around.x < around.width - 1) & (around.y > 0), around(1, 0) - around(-1, 0), 0)
    dy = np.where((around.y > 1) & (around.y < around.height - 1) & (around.x > 0), around(0, 1) - around(0, -1), 0)
    return _to_keypoints(cells + SHIFT * np.sign(np.stack([dx, dy], axis=2)), scores, stride)


def dark(maps: np.ndarray, stride: tuple[float, float], blur: int) -> np.ndarray:
    """Decode heatmaps (n, joints, h, w) to float32 (n, joints, 3) with DARK (Zhang et al., CVPR 2020).

    Takes one Newton step from the peak on the log of the heatmap, after smoothing with a kernel of `blur` cells (11 for
    heatmaps trained with sigma 2, 17 for sigma 3). The score is the unsmoothed peak value. Follows mmpose 1.3.2,
    codecs/utils/refinement.py and gaussian_heatmap.py.
    """
    cells, scores = peaks(maps)
    around = _Neighbourhood(np.log(np.maximum(smoothed(maps, blur), FLOOR)), cells)
    gradient = np.stack([around(1, 0) - around(-1, 0), around(0, 1) - around(0, -1)], axis=2) / 2
    twice_peak = 2 * around(0, 0)
    xx = (around(2, 0) - twice_peak + around(-2, 0)) / 4
    yy = (around(0, 2) - twice_peak + around(0, -2)) / 4
    xy = (around(1, 1) - around(-1, 1) - around(1, -1) + around(-1, -1)) / 4
    determinant = xx * yy - xy**2
    inner = (around.x > 1) & (around.x < around.width - 2) & (around.y > 1) & (around.y < around.height - 2)
    usable = inner & (determinant != 0)
    solved = np.stack(
        [yy * gradient[..., 0] - xy * gradient[..., 1], xx * gradient[..., 1] - xy * gradient[..., 0]], axis=2
    )
    step = np.divide(-solved, determinant[..., None], out=np.zeros_like(solved), where=usable[..., None])
    return _to_keypoints(cells + step, scores, stride)


def peaks(maps: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return each heatmap's argmax as float32 (n, joints, 2) column and row, and its value (n, joints).

    The position is (-1, -1) if no value is positive.
    """
    flat = maps.reshape(*maps.shape[:2], -1)
    rows, columns = np.divmod(flat.argmax(axis=2), maps.shape[3])
    scores = flat.max(axis=2)
    cells = np.stack([columns, rows], axis=2).astype(np.float32)
    cells[scores <= 0] = NOWHERE
    return cells, scores


def smoothed(maps: np.ndarray, kernel: int) -> np.ndarray:
    """Gaussian-blur heatmaps with zero padding, then rescale each to its original maximum."""
    blurred = np.stack(
        [
            [cv2.GaussianBlur(heatmap, (kernel, kernel), 0, borderType=cv2.BORDER_CONSTANT) for heatmap in person]
            for person in maps.astype(np.float32)
        ]
    )
    maxima = np.maximum(blurred.max(axis=(2, 3), keepdims=True), np.finfo(np.float32).tiny)
    return np.asarray(blurred * (maps.max(axis=(2, 3), keepdims=True) / maxima))


class _Neighbourhood:
    """Samples heatmaps (n, joints, h, w) at an offset from cells (n, joints, 2), repeating the border."""

    def __init__(self, maps: np.ndarray, cells: np.ndarray) -> None:
        self.height, self.width = maps.shape[2:]
        self.x, self.y = np.moveaxis(cells.astype(int), 2, 0)
        self._maps = maps
        self._map, self._joint = np.indices(self.x.shape)

    def __call__(self, right: int, below: int) -> np.ndarray:
        rows = (self.y + below).clip(0, self.height - 1)
        columns = (self.x + right).clip(0, self.width - 1)
        values: np.ndarray = self._maps[self._map, self._joint, rows, columns]
        return values


def _to_keypoints(cells: np.ndarray, scores: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    return np.concatenate([cells * np.array(stride, np.float32), scores[..., None]], axis=2, dtype=np.float32)


USUAL_SIZE = (256, 192)
# Crops are small, so a batch holds this many in place of each frame.
CROPS_PER_FRAME = 4
PERSON = 0
Origin = Literal["detector", "motion", "imported"]
ORIGINS: dict[Origin, int] = {"detector": DETECTOR, "motion": MOTION, "imported": IMPORTED}
SCORE, LABEL, ORIGIN = (COLUMNS.index(name) for name in ("score", "label", "origin"))
# One or more origins of person boxes, normalised to the order of ORIGINS.
Origins = Annotated[
    tuple[Origin, ...],
    BeforeValidator(lambda value: (value,) if isinstance(value, str) else value),
    AfterValidator(lambda value: tuple(sorted(set(value), key=ORIGINS.__getitem__))),
    Field(min_length=1),
]

# Maps RGB frames (h, w, 3) and their boxes (k, 4 or more) to keypoints (k, 17, 3) in frame pixels.
Persons = Callable[[np.ndarray, Sequence[np.ndarray]], list[np.ndarray]]


class OnnxRecipe(NetworkRecipe):
    """A top-down pose network that runs on boxes, or a YOLO pose model that runs on whole frames.

    The default mean and std are ImageNet's, as used by mmpose and GluonCV.

    origins    which boxes to use: `detector` (people only), `motion` or `imported`
    min_score  minimum score of a person box; motion and imported boxes have no score
    padding    factor by which boxes are enlarged; 1.25 as in mmpose, AlphaPose and GluonCV
    heatmap    heatmap decoding: `shift` moves the peak a quarter cell towards its higher neighbour; `dark` is more
               accurate
    blur       kernel size for `dark` in cells, odd: 11 for heatmaps trained with sigma 2, 17 for sigma 3
    simcc      keypoint score for SimCC: the `min` of both maxima, as in mmpose, or their `mean`, as in rtmlib
    nms        IoU threshold of non-maximum suppression, for YOLO pose models

    Heatmap networks ignore `simcc`, and SimCC networks ignore `heatmap` and `blur`. MoveNet ignores all three, and the
    input normalisation.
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
        """Build the recipe for the `weights` file. A top-down network uses the config's boxes."""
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
        """The upstream features: boxes, for a top-down network."""
        return () if self.boxes is None else ("boxes",)

    def load(self, machine: Machine) -> PoseBackend:
        """Load the network."""
        return YoloPose(self, machine) if self.boxes is None else TopDown(self, machine)


class TopDown(PoseBackend):
    """Estimates one pose per box with an ONNX network. A warm-up pass checks the output format."""

    recipe: OnnxRecipe

    def __init__(self, recipe: OnnxRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.network = Network(recipe, machine, USUAL_SIZE)
        self.height, self.width = self.network.height, self.network.width
        self.batch = self.network.batch(CROPS_PER_FRAME * machine.batch)
        self.joints(np.zeros((1, self.height, self.width, 3), np.uint8))

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """Yield each frame's poses in the order of its boxes, keeping one block of frames in memory."""
        return in_boxes(self.recipe, video, self.machine.batch, self.persons)

    def joints(self, crops: np.ndarray) -> np.ndarray:
        """Map uint8 RGB crops (n, height, width, 3), n <= batch, to float32 (n, 17, 3): x, y in crop pixels, score.

        Raises WeightsError unless the output is heatmaps, SimCC or coordinates for 17 keypoints.
        """
        outputs = self.network.run(crops)
        shapes = [output.shape[1:] for output in outputs]
        if shapes == [(1, len(COCO17), 3)]:  # MoveNet: y and x as fractions of the input, then score
            return outputs[0][:, 0][:, :, [1, 0, 2]] * np.array([self.width, self.height, 1], np.float32)
        if any(len(shape) < 2 or shape[0] != len(COCO17) for shape in shapes):
            raise WeightsError(f"{self.network.name} outputs {shapes} per person, expected {len(COCO17)} COCO joints")
        if [len(shape) for shape in shapes] == [3]:
            stride = (self.width / shapes[0][2], self.height / shapes[0][1])
            if self.recipe.heatmap == "shift":
                return shifted(outputs[0], stride)
            return dark(outputs[0], stride, self.recipe.blur)
        splits = [shape[1] / side for shape, side in zip(shapes, (self.width, self.height), strict=False)]
        if [len(shape) for shape in shapes] == [2, 2] and splits[0] == splits[1]:
            return simcc(outputs[0], outputs[1], splits[0], self.recipe.simcc)
        raise WeightsError(
            f"{self.network.name} outputs {shapes} per person of {self.height} x {self.width} pixels: neither heatmaps "
            "(17, h, w), SimCC (17, width x split), (17, height x split), nor MoveNet coordinates (1, 17, 3)"
        )

    def persons(self, frames: np.ndarray | Sequence[np.ndarray], boxes: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Return float64 keypoints (k, 17, 3) in frame pixels for each RGB frame and its boxes (k, 4 or more).

        Boxes are batched across frames.
        """
        counts = [len(rows) for rows in boxes]
        frame_indices = np.repeat(np.arange(len(frames)), counts)
        areas = regions(np.concatenate([rows[:, :4] for rows in boxes]), self.width / self.height, self.recipe.padding)
        keypoints = np.empty((len(frame_indices), len(COCO17), 3))
        for start in range(0, len(frame_indices), self.batch):
            part = slice(start, start + self.batch)
            pairs = zip(frame_indices[part], areas[part], strict=True)
            crops = np.stack([cut(frames[index], area, self.height, self.width) for index, area in pairs])
            keypoints[part] = put_back(self.joints(crops), areas[part], self.height, self.width)
        return np.split(keypoints, np.cumsum(counts)[:-1])


class OnBoxes(Protocol):
    """The box selection settings shared by the recipes of top-down networks."""

    @property
    def boxes(self) -> BoxesRecipe | None:
        """The recipe of the boxes."""

    @property
    def origins(self) -> Origins:
        """The origins of the boxes to use."""

    @property
    def min_score(self) -> float:
        """The minimum score of a person box."""


def in_boxes(recipe: OnBoxes, video: VideoInput, batch: int, persons: Persons) -> Iterator[FramePoses]:
    """Yield each frame's poses in the order of its boxes, keeping one block of frames in memory."""
    detector = recipe.boxes and recipe.boxes.detector
    label = detector.person if detector else None
    table, first = video.upstream["boxes"].table("boxes"), 0
    for frames in video.blocks(block_rows(video.height, video.width, batch)):
        tables = [table.frame(first + offset) for offset in range(len(frames))]
        boxes = [shown(rows, recipe.origins, recipe.min_score, label) for rows in tables]
        for rows, joints in zip(boxes, persons(frames, boxes), strict=True):
            yield estimated_rows(rows, joints), None
        first += len(frames)


def boxes_of(context: Context) -> BoxesRecipe:
    """Return the config's `boxes` recipe. Raises ConfigError if there is none."""
    boxes = context.recipes.get("boxes")
    if not isinstance(boxes, BoxesRecipe):
        raise ConfigError("poses needs boxes; add it under 'features' in the config")
    return boxes


def require_origins(origins: Origins, boxes: BoxesRecipe, backend: str) -> None:
    """Raise ConfigError unless the boxes include each origin, and any detector used has a person class."""
    codes = {part.origin for part in boxes.backends}
    available = [origin for origin, code in ORIGINS.items() if code in codes]
    if missing := [origin for origin in origins if origin not in available]:
        raise ConfigError(
            f"poses backend {backend!r}: origins: no boxes come from {', '.join(missing)}; "
            f"available: {', '.join(available)}"
        )
    if "detector" in origins and boxes.detector and boxes.detector.person is None:
        raise ConfigError(
            f"poses backend {backend!r}: the box detector has no person class; use one that has, or name one of its "
            "classes 'person'"
        )


def shown(boxes: np.ndarray, origins: Origins, min_score: float, label: int | None = PERSON) -> np.ndarray:
    """Select the rows of a `boxes` table to estimate poses in, as float32 (k, 5) corners and score.

    `label` is the detector's person label. Boxes with no area are dropped.
    """
    chosen = np.isin(boxes[:, ORIGIN], [ORIGINS[origin] for origin in origins])
    person = (boxes[:, LABEL] == label) & (boxes[:, SCORE] >= min_score)
    nonempty = (boxes[:, 2:4] > boxes[:, :2]).all(axis=1)
    kept: np.ndarray = boxes[chosen & nonempty & (person | (boxes[:, ORIGIN] != DETECTOR)), : SCORE + 1]
    return kept


def regions(boxes: np.ndarray, aspect: float, padding: float) -> np.ndarray:
    """Return the float64 (k, 4) crop regions (left, top, width, height) of boxes (k, 4 or more: x1, y1, x2, y2).

    Each box is scaled about its centre by `padding`, then extended until width / height equals `aspect`, as in
    GetBBoxCenterScale and TopdownAffine of open-mmlab/mmpose 1.3.2.
    """
    corners = boxes[:, :4].astype(np.float64)
    centres = (corners[:, :2] + corners[:, 2:]) / 2
    width, height = ((corners[:, 2:] - corners[:, :2]) * padding).T
    sides = np.stack([np.maximum(width, height * aspect), np.maximum(height, width / aspect)], axis=1)
    return np.concatenate([centres - sides / 2, sides], axis=1)


def cut(frame: np.ndarray, region: np.ndarray, height: int, width: int) -> np.ndarray:
    """Warp a region (4,) of a frame (h, w, 3) to uint8 (height, width, 3), bilinearly and without rotation.

    As in mmpose, pixel centres have integer coordinates and the area outside the frame is black.
    """
    left, top, region_width, region_height = region
    scale_x, scale_y = width / region_width, height / region_height
    matrix = np.array([[scale_x, 0, -left * scale_x], [0, scale_y, -top * scale_y]])
    return np.asarray(cv2.warpAffine(frame, matrix, (width, height), flags=cv2.INTER_LINEAR))


def put_back(joints: np.ndarray, found_in: np.ndarray, height: int, width: int) -> np.ndarray:
    """Map keypoints (k, joints, 3) from crop pixels to float64 frame pixels. `found_in` holds the crop regions."""
    mapped = joints.astype(np.float64)
    mapped[:, :, :2] = mapped[:, :, :2] / (width, height) * found_in[:, None, 2:] + found_in[:, None, :2]
    return mapped
