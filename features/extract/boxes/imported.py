"""Reads published boxes from a file."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.datasets.precomputed.boxes import ROLE, read_frames
from features.errors import ConfigError, SourceError, WeightsError
from features.extract.boxes.backend import IMPORTED, Block, BoxBackend, BoxBackendRecipe, plain_rows
from features.extract.feature import Machine, VideoInput
from features.extract.frames.alignment import Coordinates, position_to_apply, upright_boxes
from features.extract.pretrained.weights import find_weights, weights_path
from features.recipe import Context, Weights
from features.utils.safe_read import reading
from features.video.display import Position


class ImportRecipe(BoxBackendRecipe):
    """Published boxes, in pixels of the source. They come from the video's published file, which holds many videos.

    files        npz files to read instead: `<clip>_boxes` (n, 4) and `<clip>_offsets` (frames + 1) for each clip; frame
                 i of a clip has the rows offsets[i] to offsets[i + 1]
    coordinates  for images with an EXIF orientation: the boxes refer to the `upright` or to the `stored` image; `auto`:
                 upright, unless they fit the stored image better
    """

    backend: ClassVar[str] = "import"
    origin: ClassVar[int] = IMPORTED
    decodes: ClassVar[bool] = False
    worker: ClassVar[str] = "features.extract.boxes.imported:Imported"

    files: tuple[Weights, ...] = ()
    coordinates: Coordinates = Field("auto", exclude_if=lambda coordinates: coordinates == "auto")

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe. `files` is the name of an npz file in one of the `weights` folders, or a list of names.

        Raises ConfigError for a file with many videos in a row: the recipe does not say where a video begins.
        """
        files = parameters.get("files", ())
        names = files if isinstance(files, list | tuple) else [files]
        if rows := [name for name in names if str(name).endswith(".npy")]:
            raise ConfigError(
                f"boxes backend 'import': {rows[0]} is not an npz file; leave out files, name it below 'published' as "
                "boxes"
            )
        found = tuple(find_weights(name, context.weights) for name in names)
        return super().configured({**parameters, "files": found}, context)

    @property
    def roles(self) -> tuple[str, ...]:
        """The role of published boxes, unless the recipe names files itself."""
        return () if self.files else (ROLE,)


def read_clips(path: Path) -> dict[str, tuple[np.ndarray, np.ndarray]]:
    """Boxes (n, 4) and offsets (frames + 1) of each clip in an npz file, by the clip's name.

    Raises WeightsError if the file is damaged or has no boxes.
    """
    with reading(path, "npz file of plain arrays", WeightsError), np.load(path, allow_pickle=False) as file:
        arrays = {name: np.asarray(file[name]) for name in file.files}
    clips = [name.removesuffix("_boxes") for name in arrays if name.endswith("_boxes")]
    found = {
        clip: (arrays[f"{clip}_boxes"], arrays[f"{clip}_offsets"]) for clip in clips if f"{clip}_offsets" in arrays
    }
    if not found:
        raise WeightsError(f"{path} has no boxes: expected arrays <clip>_boxes and <clip>_offsets")
    for clip, (boxes, offsets) in found.items():
        sound = boxes.ndim == 2 and boxes.shape[1] == 4 and offsets.ndim == 1 and len(offsets) > 0
        if not sound or offsets[0] != 0 or offsets[-1] != len(boxes) or (np.diff(offsets) < 0).any():
            raise WeightsError(f"{path}: {clip}_offsets does not cut {clip}_boxes {boxes.shape} into frames")
    return found


class Imported(BoxBackend):
    """Published boxes, with unchanged values."""

    def __init__(self, recipe: ImportRecipe, machine: Machine) -> None:
        self.files = ", ".join(file.name for file in recipe.files)
        self.clips = {clip: rows for file in recipe.files for clip, rows in read_clips(weights_path(file)).items()}
        # Most videos of a batch are in the same file.
        self._read_frames = lru_cache(maxsize=1)(read_frames)
        self._coordinates = recipe.coordinates
        self._oriented: tuple[VideoInput, Position] | None = None

    def boxes(self, block: Block, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """One table for each frame; no scores."""
        video = block.video
        boxes, offsets = self._of_clip(video) if self.clips else self._of_role(video)
        position = self._position(video, boxes[offsets[0] : offsets[-1]])
        height, width = video.index.unstretched_size
        scale = np.array([video.width / width, video.height / height] * 2, np.float32)
        numbers = video.numbers[block.numbers.start : block.numbers.stop]
        of_frames = (boxes[offsets[frame] : offsets[frame + 1]] for frame in numbers)
        return [plain_rows(upright_boxes(rows, position, video.index) * scale) for rows in of_frames]

    def _position(self, video: VideoInput, boxes: np.ndarray) -> Position:
        """The transform that makes all boxes of a video upright. It is decided once for all blocks."""
        if self._oriented is None or self._oriented[0] is not video:
            corners = boxes.reshape(-1, 2)
            self._oriented = video, position_to_apply(corners, video.index, self._coordinates, video.names[0])
        return self._oriented[1]

    def _of_clip(self, video: VideoInput) -> tuple[np.ndarray, np.ndarray]:
        """Boxes and offsets of the clip whose name is the last part of the video's name."""
        name, frames = video.names[0], video.index.frames
        clip = name.rsplit("/", 1)[-1]
        if clip not in self.clips:
            some = ", ".join(list(self.clips)[:3])
            raise SourceError(
                f"{self.files} has no boxes for {clip}; it has {some}{', ...' if len(self.clips) > 3 else ''}"
            )
        boxes, offsets = self.clips[clip]
        if len(offsets) - 1 != frames:
            raise SourceError(
                f"{name} has {frames} frames, but {self.files} has boxes for {len(offsets) - 1}; import boxes made "
                "from this very video"
            )
        return boxes, offsets

    def _of_role(self, video: VideoInput) -> tuple[np.ndarray, np.ndarray]:
        """The boxes of a published file of many videos, and the offsets of this video's frames."""
        if ROLE not in video.files:
            raise SourceError(
                f"{video.names[0]} has no published boxes: the config names only a file of the other split; put both "
                "into a folder, and name that"
            )
        boxes, offsets = self._read_frames(video.files[ROLE])
        first = video.before[ROLE]
        return boxes, offsets[first : first + video.index.frames + 1]
