"""Detectors as ONNX files: YOLOX, NanoDet, and the exports of Ultralytics and mmdeploy."""

from collections.abc import Sequence
from typing import ClassVar, Literal

import numpy as np
from pydantic import Field

from features.errors import WeightsError
from features.extract.boxes import ultralytics
from features.extract.boxes.backend import DETECTOR, Block, BoxBackend, BoxBackendRecipe
from features.extract.boxes.decode import (
    cells,
    decode_nanodet,
    decode_raw,
    letterbox,
    nanodet_cells,
    network_input,
    suppressed,
)
from features.extract.devices import NETWORKS
from features.extract.feature import Machine
from features.extract.onnx_session import OnnxFileRecipe, open_session, run_session
from features.extract.weights import weights_path

Kind = Literal["yolox", "nanodet", "boxes", "ultralytics", "end-to-end"]
ULTRALYTICS = ("ultralytics", "end-to-end")
MAX_EXTENT = 1000  # no detection reaches this many input sizes beyond the frame
ANY_SIZE = (320, 320)
RTMDET_MEAN = (103.53, 116.28, 123.675)
RTMDET_STD = (57.375, 57.12, 58.395)


class OnnxRecipe(OnnxFileRecipe, BoxBackendRecipe):
    """A detector network. Where the file takes any size, it sees 320 x 320 pixels; Ultralytics' 640 x 640.

    input  values of the pictures: `plain` (0 to 255), `normalised` (by the mean and std of RTMDet's and NanoDet's
           training), or `auto`: plain for YOLOX, RGB from 0 to 1 for Ultralytics' exports, else normalised
    floor  boxes with this score or a lower one are dropped
    nms    of boxes of one class that overlap by more, the best is kept; files that do so themselves ignore it
    limit  most boxes of a frame
    """

    backend: ClassVar[str] = "onnx"
    origin: ClassVar[int] = DETECTOR
    example: ClassVar[str] = "yolox_nano.onnx"
    worker: ClassVar[str] = "features.extract.boxes.onnx:Detector"

    input: Literal["auto", "plain", "normalised"] = "auto"
    floor: float = Field(0.05, ge=0, lt=1)
    nms: float = Field(0.45, gt=0, le=1)
    limit: int = Field(100, ge=1)


class Detector(BoxBackend):
    """Detections of an ONNX network.

    batch       frames per forward pass
    kind        the layout of its outputs
    normalised  whether its input is less the mean and over the standard deviation
    """

    def __init__(self, recipe: OnnxRecipe, machine: Machine) -> None:
        self.recipe = recipe
        self.session = open_session(str(weights_path(recipe.weights)), recipe.weights.name, machine)
        inputs = self.session.get_inputs()
        shape = inputs[0].shape
        if len(inputs) != 1 or len(shape) != 4:
            raise WeightsError(f"{recipe.weights.name} takes {len(inputs)} inputs of shape {shape}, expected one image")
        self.input_name: str = inputs[0].name
        self.batch = machine.batch if not isinstance(shape[0], int) else shape[0]
        self.height, self.width = recipe.input_size(shape[2:], ANY_SIZE, "frames")
        self.kind = self._kind(shape[0] if isinstance(shape[0], int) else 1)
        self.normalised = self.kind in ("nanodet", "boxes") if recipe.input == "auto" else recipe.input == "normalised"
        if self.kind in ULTRALYTICS:
            self.height, self.width = recipe.input_size(shape[2:], ultralytics.USUAL_SIZE, "frames")

    def _kind(self, batch: int) -> Kind:
        """Identify the layout of the outputs by their shapes."""
        shapes = [output.shape for output in self.session.get_outputs()]
        if len(shapes) == 1 and len(shapes[0]) == 3:
            if not all(isinstance(length, int) for length in shapes[0][1:]):
                blank = {self.input_name: np.zeros((batch, 3, self.height, self.width), np.float32)}
                shapes = [list(run_session(self.session, self.recipe.weights.name, blank)[0].shape)]
            if kind := single_output_kind(shapes[0][1], shapes[0][2], self.height, self.width):
                return kind
        levels = {*nanodet_cells(self.height, self.width).values()}
        if len(shapes) > 2 and {shape[1] for shape in shapes if len(shape) == 3} <= levels:
            return "nanodet"
        # mmdeploy's exports may name the last axis instead of giving its length.
        if [len(shape) for shape in shapes] == [3, 2] and (shapes[0][2] == 5 or isinstance(shapes[0][2], str)):
            return "boxes"
        raise WeightsError(
            f"{self.recipe.weights.name} gives outputs {shapes} for {self.height} x {self.width} pixels: neither raw "
            "YOLOX (1, cells, 5 + classes), nor NanoDet's, nor Ultralytics' (1, 4 + classes, cells) or (1, n, 6), nor "
            "boxes and labels (batch, n, 5), (batch, n); use a detector with one of these layouts"
        )

    def boxes(self, block: Block, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """One table for each frame, best score first."""
        return self.detect(list(block.frames))

    def detect(self, frames: Sequence[np.ndarray]) -> list[np.ndarray]:
        """float32 (k, 6) for each frame (h, w, 3) RGB: corners in the frame, score, label; best score first."""
        found: list[np.ndarray] = []
        for start in range(0, len(frames), self.batch):
            some = [self._letterbox(frame) for frame in frames[start : start + self.batch]]
            images = self._input(np.stack([canvas for canvas, _, _ in some]))
            with NETWORKS.running():
                outputs = self.session.run(None, {self.input_name: images})
            for row, (_, ratio, offset) in enumerate(some):
                with np.errstate(over="ignore", invalid="ignore"):  # reported below
                    table = self._boxes([output[row] for output in outputs])
                self._require_valid(table)
                table[:, :4] = (table[:, :4] - offset) / ratio
                found.append(table)
        return found

    def _letterbox(self, frame: np.ndarray) -> tuple[np.ndarray, float, np.ndarray]:
        if self.kind in ULTRALYTICS:
            return ultralytics.centred_letterbox(frame, self.height, self.width)
        return *letterbox(frame, self.height, self.width), np.zeros(4, np.float32)

    def _input(self, canvases: np.ndarray) -> np.ndarray:
        if self.kind in ULTRALYTICS and self.recipe.input == "auto":
            return ultralytics.unit_rgb_input(canvases)
        mean, std = (np.array(RTMDET_MEAN), np.array(RTMDET_STD)) if self.normalised else (None, None)
        return network_input(canvases, mean, std)

    def _boxes(self, outputs: Sequence[np.ndarray]) -> np.ndarray:
        recipe = self.recipe
        if self.kind == "yolox":
            return suppressed(decode_raw(outputs[0], self.height, self.width, recipe.floor), recipe.nms, recipe.limit)
        if self.kind == "nanodet":
            return suppressed(decode_nanodet(outputs, self.height, self.width, recipe.floor), recipe.nms, recipe.limit)
        if self.kind == "ultralytics":
            return suppressed(ultralytics.decode_ultralytics(outputs[0], recipe.floor), recipe.nms, recipe.limit)
        labels = [outputs[1][:, None]] if self.kind == "boxes" else []
        table = np.concatenate([outputs[0], *labels], axis=1, dtype=np.float32)
        # A batch's tables are padded with zero rows to the longest; the floor takes them out.
        table = table[table[:, 4] > recipe.floor]
        return table[np.argsort(-table[:, 4], kind="stable")[: recipe.limit]]

    def _require_valid(self, table: np.ndarray) -> None:
        """Raise WeightsError for values that show a misread output: networks of other kinds have the same shapes."""
        plausible = np.abs(table[:, :4]) < MAX_EXTENT * max(self.height, self.width)
        if not plausible.all() or (table[:, 4] > 1.001).any() or (table[:, 5] % 1 != 0).any():
            raise WeightsError(
                f"{self.recipe.weights.name} has the output shape of the layout {self.kind!r}, but its values are not "
                "boxes with scores from 0 to 1; export a detection model with its default options"
            )


def single_output_kind(rows: int, columns: int, height: int, width: int) -> Kind | None:
    """The layout of a lone output (batch, rows, columns) for an input of this size; None if it fits none.

    >>> [single_output_kind(*shape, 640, 640) for shape in ((8400, 85), (84, 8400), (300, 6), (25200, 85), (25200, 6))]
    ['yolox', 'ultralytics', 'end-to-end', None, None]
    """
    count = len(cells(height, width)[0])
    if columns > 5 and rows == sum(nanodet_cells(height, width).values()):
        return "nanodet"
    if columns > 5 and rows == count:
        return "yolox"
    if rows > 4 and columns == count:
        return "ultralytics"
    return "end-to-end" if columns == 6 and rows < count else None
