"""A pose network in an onnxruntime session: pictures in, finite numbers out."""

from typing import Literal

import numpy as np
from pydantic import field_validator

from features.errors import WeightsError
from features.extract.feature import Machine
from features.extract.poses.backend import PoseBackendRecipe
from features.extract.pretrained.weights import weights_path
from features.extract.runtime.onnx_session import FLOAT_INPUTS, OnnxFileRecipe, Size, open_session, run_padded

Channels = tuple[float, float, float]


class NetworkRecipe(OnnxFileRecipe, PoseBackendRecipe):
    """A network and what it takes.

    colour     order of the colours with which the network was trained: `rgb` by mmpose and GluonCV, `bgr` by rtmlib
    mean, std  the network sees (value - mean) / std of values from 0 to 255, in the order of `colour`
    """

    colour: Literal["rgb", "bgr"]
    mean: Channels
    std: Channels

    @field_validator("std")
    @classmethod
    def _positive(cls, value: Channels) -> Channels:
        if min(value) <= 0:
            raise ValueError("expected numbers above 0")
        return value


class Network:
    """A network with one image input: floats (batch, 3, height, width), or MoveNet's int32 (batch, height, width, 3).

    MoveNet sees RGB from 0 to 255, whatever the recipe says of colours.

    Raises WeightsError for a file that is no such network, or of another size than the recipe says.
    """

    def __init__(self, recipe: NetworkRecipe, machine: Machine, usual: Size) -> None:
        self.name = recipe.weights.name
        self.session = open_session(str(weights_path(recipe.weights)), self.name, machine)
        inputs = self.session.get_inputs()
        shape = inputs[0].shape
        self._plain = inputs[0].type == "tensor(int32)"
        channels = shape[3 if self._plain else 1] if len(shape) == 4 else 0
        typed = self._plain or inputs[0].type in FLOAT_INPUTS
        if len(inputs) != 1 or not typed or (isinstance(channels, int) and channels != 3):
            found = ", ".join(f"{entry.type} {entry.shape}" for entry in inputs)
            raise WeightsError(f"{self.name} takes {found}, expected one float32 image (batch, 3, height, width)")
        self._fixed: int | None = shape[0] if isinstance(shape[0], int) else None
        stated = shape[1:3] if self._plain else shape[2:]
        self.height, self.width = recipe.input_size(stated, usual, "images")
        self._colour = recipe.colour
        self._mean, self._std = (np.array(values, np.float32)[:, None, None] for values in (recipe.mean, recipe.std))

    def batch(self, wished: int) -> int:
        """How many images to give it at a time: the file's own number, or the wished one where it takes any."""
        return self._fixed or wished

    def run(self, images: np.ndarray) -> list[np.ndarray]:
        """All outputs for uint8 (n, height, width, 3) RGB, n up to `batch`; the first axis of each is n.

        Raises WeightsError if an output has other rows, or numbers that are not finite.
        """
        outputs = run_padded(self.session, self.name, self._given(images))
        if not all(np.isfinite(output).all() for output in outputs):
            raise WeightsError(f"{self.name} gives numbers that are not finite; export it again, in float32")
        return outputs

    def _given(self, images: np.ndarray) -> np.ndarray:
        if self._plain:
            return images.astype(np.int32)
        channels = images.transpose(0, 3, 1, 2)
        ordered = channels if self._colour == "rgb" else channels[:, ::-1]
        return np.ascontiguousarray((ordered - self._mean) / self._std)
