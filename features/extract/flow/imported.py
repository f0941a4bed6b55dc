"""Flow from pictures, as denseflow writes them: a folder for each video, with two pictures for each pair of frames."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, ClassVar, Literal, Self

import numpy as np
from pydantic import Field

from features.errors import ConfigError, SourceError
from features.extract.feature import VideoInput
from features.extract.flow.backend import FlowBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.alignment import position_of_image
from features.recipe import Context
from features.utils.safe_read import reading
from features.video.images import read_image
from features.video.sampling import frame_size
from features.video.source import FLOW_PICTURE, image_files

# piergiaj/pytorch-i3d @05783d1, charades_dataset.py: `<video>-000001x.jpg`.
CHARADES = re.compile(r".*-(?P<number>\d+)(?P<component>[xy])\.\w+", re.IGNORECASE | re.DOTALL)


class ImportRecipe(FlowRecipe):
    """Pictures of grey levels, one for x and one for y.

    yjxiong/dense_flow and open-mmlab/denseflow, src/common.cpp: 255 (f + bound) / (2 bound), with a bound of 20.

    bound  longest motion in pixels: level 0 is -bound, level 255 is +bound
    """

    backend: ClassVar[str] = "import"
    roles: ClassVar[tuple[str, ...]] = ("flow",)
    decodes: ClassVar[bool] = False
    worker: ClassVar[str] = "features.extract.flow.imported:Imported"

    size: None = None
    pairing: Literal["forward"] = "forward"
    bound: float = Field(20.0, gt=0)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `bound` and `steps_per_pixel`.

        Raises ConfigError if the config leaves frames out: the pictures have the flow from each frame to the next.
        """
        found = super().configured(parameters, context)
        if found.frames.policy != "native":
            raise ConfigError(
                "flow backend 'import' has flow from each frame to the next, and frames policy "
                f"{found.frames.policy!r} leaves frames out; set frames: native, or compute the flow"
            )
        return found


class Imported(FlowBackend):
    """The pictures of each video as vectors. Row i comes from the i-th pair of pictures."""

    recipe: ImportRecipe

    def rows(self, video: VideoInput) -> Iterator[tuple[np.ndarray, int]]:
        """The vectors in the pictures, a few rows at a time."""
        name, batch = video.names[0], self.machine.batch
        if "flow" not in video.files:
            raise SourceError(
                f"{name} has no flow pictures; put them as {name.rsplit('/', 1)[-1]}/flow_x_00001.jpg, ... into the "
                "folder that the config names below 'published' as flow"
            )
        folder = video.files["flow"]
        found = flow_pictures(folder)
        if len(found) != video.frames - 1:
            raise SourceError(
                f"{folder}: {len(found)} pairs of flow pictures, expected {video.frames - 1} for the {video.frames} "
                f"frames of {name}; they are of another version of the video, or some are missing"
            )
        for start in range(0, len(found), batch):
            some = found[start : start + batch]
            flows = [_aligned(vectors(_pair(pair, video), self.recipe.bound), video) for pair in some]
            yield np.stack(flows), start + len(some) + 1


def vectors(levels: np.ndarray, bound: float) -> np.ndarray:
    """float32 vectors in pixels for uint8 grey levels of the same shape. No level is exactly 0 pixels."""
    step = np.float32(2 * bound / 255)
    return np.asarray(levels.astype(np.float32) * step - np.float32(bound))


def flow_pictures(folder: Path) -> list[tuple[Path, Path]]:
    """(x, y) of each pair of frames, in order of their numbers. These may begin anywhere, but have no gap.

    The names are `flow_x_00001.jpg`, as denseflow writes them, or `<video>-000001x.jpg`, as for Charades.

    Raises SourceError if there are none, or if one is missing.
    """
    images = image_files(folder)
    for pattern in (FLOW_PICTURE, CHARADES):
        named = [(match, path) for path in images if (match := pattern.fullmatch(path.name))]
        if named:
            return _pairs(folder, {(m["component"].lower(), int(m["number"])): path for m, path in named}, len(named))
    raise SourceError(
        f"{folder}: no flow pictures, expected flow_x_00001.jpg and flow_y_00001.jpg, and so on; check the path"
    )


def _pairs(folder: Path, found: Mapping[tuple[str, int], Path], count: int) -> list[tuple[Path, Path]]:
    if len(found) < count:
        raise SourceError(f"{folder}: two flow pictures of one number (flow_x_1 and flow_x_01?); keep one of them")
    numbers = sorted({number for _, number in found})
    for number in range(numbers[0], numbers[-1] + 1):
        for component in "xy":
            if (component, number) not in found:
                raise SourceError(f"{folder}: flow picture {component} {number} is missing; compute the folder again")
    return [(found["x", number], found["y", number]) for number in numbers]


def _pair(images: tuple[Path, Path], video: VideoInput) -> np.ndarray:
    """uint8 (2, height, width): the levels of x and y."""
    x, y = (_levels(image, video) for image in images)
    if x.shape != y.shape:
        raise SourceError(f"{images[0]} and {images[1].name} differ in size; compute the folder again")
    return np.stack([x, y])


def _aligned(flow: np.ndarray, video: VideoInput) -> np.ndarray:
    """Return vectors (2, height, width) in the video's frames. Those of the stored frames are rotated or stretched."""
    _, height, width = flow.shape
    if (height, width) == (video.height, video.width):
        return flow
    import cv2

    position = position_of_image(height, width, video.index)
    field = np.ascontiguousarray(position.orient(flow.transpose(1, 2, 0))[..., :: -1 if position.swapped else 1])
    signs = np.where([position.left_right, position.up_down], -1, 1)
    scale = (signs * np.divide([video.width, video.height], field.shape[1::-1])).astype(np.float32)
    resized = cv2.resize(field, (video.width, video.height), interpolation=cv2.INTER_LINEAR)
    return np.asarray(resized * scale).transpose(2, 0, 1)


def _levels(picture: Path, video: VideoInput) -> np.ndarray:
    """uint8 (height, width) of a gray picture."""
    with reading(picture, "picture"):
        found = read_image(picture)[..., 0]
    height, width = found.shape
    stored_size = frame_size(video.index.as_stored(), video.sampling)[:2] if video.index.display else None
    if (height, width) not in ((video.height, video.width), stored_size):
        raise SourceError(
            f"{picture}: {width}x{height} pixels, the frames are {video.width}x{video.height}; vectors of another size "
            f"are not scaled: set frames: {{max_side: {max(height, width)}}} if the pictures are smaller"
        )
    return found
