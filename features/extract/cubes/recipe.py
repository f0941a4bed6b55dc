"""The `cubes` recipe and extractor, which crop each box from the surrounding frames and their optical flow."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, repeat
from typing import Any, ClassVar

import numpy as np
from pydantic import Field

from features.errors import ConfigError
from features.extract.boxes.backend import COLUMNS, DETECTOR, TYPICAL_BOXES_PER_FRAME
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.cubes.crop import Border, crop_cubes, is_nonempty, sliding_windows
from features.extract.cuts import Cuts
from features.extract.feature import Extractor, Machine, PlainRecipe, Progress, VideoInput, frames_per_block
from features.extract.flow.backend import FILL_VALUE, frame_flows
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FrameBasedRecipe, input_frames_recipe
from features.extract.parameters import option_names, validate_options
from features.extract.row_sizes import BOX_ROWS, RowArray, RowPerObject
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.artifact import Artifact, ArtifactWriter
from features.store.chunks.tables import with_small_chunks
from features.validation import FeatureMissing, require_known

PRESETS: dict[str, dict[str, Any]] = {
    "lbrspr": {"context": 2, "border": "hard", "patch": 32},
    "vec": {"context": 4, "border": "predict", "patch": 32},
    "hf2vad": {"context": 4, "border": "predict", "patch": 32},
}
CHUNK_ROWS = 8  # consecutive cubes that a size forecast compresses as one sample
# A checksum covers the cubes that fit in a block, in whole units if one fits. The content digest depends on both.
_BLOCK_UNIT_ROWS = 64
_BLOCK_BYTES = 16 * 2**20
_DETECTIONS_PER_FRAME = 2.5  # mean of YOLOX-nano on 17 surveillance clips, which have from 0 to 11


class CubesRecipe(PlainRecipe, FrameBasedRecipe, Extractor, RowPerObject):
    """Spatio-temporal cubes cropped from the frames around each box, and from the flow if there is a flow recipe.

    context  number of frames before and after the box's frame; with `predict`, only before it
    border   how windows are handled at the ends of the video: `hard`, `elastic` or `predict`
    patch    side length of a cube in pixels; LBR-SPR's network needs 32
    """

    kind: ClassVar[str] = "cubes"
    backend: ClassVar[str] = "cut"
    image_arrays: ClassVar[tuple[str, ...]] = ("cubes",)
    segmentable: ClassVar[bool] = True

    boxes: BoxesRecipe
    flow: FlowRecipe | None
    context: int = Field(2, ge=0)
    border: Border = "hard"
    patch: int = Field(32, ge=1)

    @classmethod
    def _expand_name(cls, name: str) -> dict[str, Any]:
        return {"preset": name}

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> CubesRecipe:
        """Build the recipe from a preset name or a mapping such as `{preset: lbrspr, with_flow: false}`.

        Flow cubes are included if the config has the `flow` feature, unless `with_flow` is false.
        """
        entry = cls._expand_name(choice) if isinstance(choice, str) else dict(choice)
        require_known("cubes", entry, ["preset", *option_names(cls), "with_flow"])

        preset = entry.pop("preset", "lbrspr")
        require_known("cubes", [preset], PRESETS, "preset")

        with_flow = entry.pop("with_flow", "flow" in context.recipes)
        if with_flow not in (True, False):
            raise ConfigError(f"cubes: 'with_flow' is {with_flow!r}, expected true or false")

        upstream = _upstream_recipes(context, with_flow)
        return validate_options(cls, "cubes", upstream | PRESETS[preset] | entry)

    @property
    def length(self) -> int:
        """The number of frames in a cube."""
        return self.context + 1 if self.border == "predict" else 2 * self.context + 1

    @property
    def reads(self) -> tuple[str, ...]:
        """The upstream features: boxes, and flow if there are flow cubes."""
        upstream = ("boxes", "flow") if self.flow else ("boxes",)
        return (*super().reads, *upstream)

    @property
    def _row_arrays(self) -> list[RowArray]:
        pixels = self.length * self.patch**2
        arrays = [BOX_ROWS, RowArray("cubes", pixels * 3, 2.0 / 3)]
        if self.flow:
            arrays.append(RowArray("flow_cubes", pixels * 4, 0.7 / 4))
        return arrays

    @property
    def _row_source(self) -> str:
        return "boxes"

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size. With flow, a pixel takes 2.7 bytes in colour, and 1.6 on UCSD Ped2."""
        pixels = frames * self.typical_cubes_per_frame * self.length * self.patch**2
        return int(pixels * (2.7 if self.flow else 2.0))

    @property
    def typical_cubes_per_frame(self) -> float:
        """The usual number of cubes per frame: few from a detector alone, and many more with motion boxes."""
        detected = all(backend.origin == DETECTOR for backend in self.boxes.backends)
        return _DETECTIONS_PER_FRAME if detected else TYPICAL_BOXES_PER_FRAME

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write one cube per non-empty box, in frame order, keeping one window in memory.

        Flow is stored in frame pixels. Multiply it by the `flow_grid` statistic to get pixels at the flow's working
        size, as in the reference code.
        """
        for array in self.arrays():
            out.add(array)
        table = TableWriter(out, "boxes", COLUMNS)
        boxes = video.upstream["boxes"].table("boxes")

        empty = 0
        total = 0
        for frame, (images, flows) in enumerate(self._windows(video)):
            frame_boxes = boxes.frame(frame)
            nonempty = frame_boxes[is_nonempty(frame_boxes, video.height, video.width)]
            empty += len(frame_boxes) - len(nonempty)
            total += len(nonempty)

            out.append("cubes", crop_cubes(images, nonempty, self.patch))
            if flows is not None:
                flow_cubes = crop_cubes(flows, nonempty, self.patch)
                out.append("flow_cubes", np.moveaxis(flow_cubes, -1, 2))  # components are stored before y and x
            table.frame(nonempty)
            progress(frame + 1)
        table.close()

        out.note(cubes=total, boxes_without_pixels=empty, frame_size=[video.height, video.width])
        if self.flow is not None:
            x, y = self.flow.scale(video.height, video.width).tolist()
            out.note(flow_grid={"x": x, "y": y})

    def cuts(self, video: VideoInput, machine: Machine) -> Cuts:
        """Overlap by a cube's length, which also covers the windows that `elastic` shifts at the ends of the video."""
        return Cuts(before=self.length, after=self.length)

    def finish_join(self, video: VideoInput, segments: Sequence[Artifact], out: ArtifactWriter) -> None:
        """Count the cubes of all segments, and the boxes that have none."""
        total = sum(len(segment["cubes"]) for segment in segments)
        boxes = video.upstream["boxes"]["boxes"]
        out.note(cubes=total, boxes_without_pixels=len(boxes) - total)

    def arrays(self) -> list[ArraySpec]:
        """Return the specs of the artifact's arrays, excluding the table of boxes."""
        pixels = self.length * self.patch**2
        cubes = ArraySpec(
            "cubes",
            "uint8",
            (self.length, self.patch, self.patch, 3),
            dims=("cube", "frame", "y", "x", "channel"),
            level=4,  # level 5 takes twice as long and saves 2 %
            block_rows=_block_rows(pixels * 3),
        )
        if self.flow is None:
            return [with_small_chunks(cubes)]

        flow_cubes = ArraySpec(
            "flow_cubes",
            "int16",
            (self.length, 2, self.patch, self.patch),
            dims=("cube", "frame", "component", "y", "x"),
            units="pixel",
            scale_factor=1 / self.flow.steps_per_pixel,
            fill_value=FILL_VALUE,
            block_rows=_block_rows(pixels * 2 * np.dtype(np.int16).itemsize),
        )
        return [with_small_chunks(cubes), with_small_chunks(flow_cubes)]

    def _windows(self, video: VideoInput) -> Iterator[tuple[list[np.ndarray], list[np.ndarray] | None]]:
        """Return the window of frames and of flow around each frame."""

        def around(rows: Iterable[np.ndarray]) -> Iterator[list[np.ndarray]]:
            """Yield each frame's temporal context window of rows."""
            return sliding_windows(rows, video.frames, self.context, self.border)

        blocks = video.blocks(frames_per_block(video.height, video.width, 1))
        images = chain.from_iterable(blocks)
        if self.flow is None:
            return zip(around(images), repeat(None))

        flows = frame_flows(video.upstream["flow"]["flow"], range(video.frames))
        return zip(around(images), around(flows), strict=True)


def _upstream_recipes(context: Context, with_flow: bool) -> dict[str, Any]:
    """Return the recipes of the features that cubes are cropped from. Raises ConfigError if the config lacks one."""
    needed = ["boxes", "flow"] if with_flow else ["boxes"]
    missing = [repr(kind) for kind in needed if kind not in context.recipes]
    if missing:
        raise FeatureMissing(f"the feature 'cubes' needs {' and '.join(missing)}")

    return {
        "flow": context.recipes["flow"] if with_flow else None,
        "boxes": context.recipes["boxes"],
        "frames": input_frames_recipe(context),
    }


def _block_rows(cube_bytes: int) -> int:
    """Return the number of cubes per checksum."""
    fitting = max(1, _BLOCK_BYTES // cube_bytes)
    if fitting < _BLOCK_UNIT_ROWS:
        return fitting
    return fitting // _BLOCK_UNIT_ROWS * _BLOCK_UNIT_ROWS
