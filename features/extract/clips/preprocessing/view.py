"""Views: the input preprocessing of a clip network (frame sampling, resizing, cropping and normalisation)."""

import logging
from collections.abc import Mapping
from typing import Annotated, Any, Literal, Self, get_args

from pydantic import Field, ValidationInfo, field_validator, model_validator

from features.errors import ConfigError
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import input_frames_recipe
from features.extract.parameters import RecipePart, validate_options
from features.recipe import Context, omitted_at_default
from features.registry import require_name
from features.video.resampling import Resampling
from features.video.windows import TailPolicy

_LOGGER = logging.getLogger(__name__)

ResizeRule = Literal["none", "exact", "shorter", "at-least"]
ResizeFilter = Literal[
    "pil-bilinear", "pil-bicubic", "pil-lanczos", "cv2-bilinear", "torch-bilinear", "torch-antialiased"
]
CropOrder = Literal[
    "whole", "centre", "centre-rounded", "torchvision", "gowtham", "centre-first", "vadclip", "centre-corners"
]  # fmt: skip
Side = Annotated[int, Field(ge=16)]
Channels = tuple[float, float, float]

# Crop orders with fewer than ten crops. `preprocessing.transforms.make_crops` defines the positions.
FEWER_THAN_TEN_CROPS: dict[CropOrder, int] = {"whole": 1, "centre": 1, "centre-rounded": 1, "centre-corners": 5}
CROP_COUNTS: dict[CropOrder, int] = dict.fromkeys(get_args(CropOrder), 10) | FEWER_THAN_TEN_CROPS


class Resize(RecipePart):
    """How frames are resized.

    rule    `none`: no resizing; `exact`: resize to `size`, ignoring the aspect ratio; `shorter`: resize the shorter
            side to `size`, keeping the aspect ratio and rounding down; `at-least`: the same, but only enlarges, and
            rounds to the nearest pixel
    size    side length in pixels, or `[height, width]` for `exact`
    filter  library and interpolation method; Pillow and `torch-antialiased` can differ from OpenCV by many grey levels
    """

    rule: ResizeRule
    size: Side | tuple[Side, Side] | None = None
    filter: ResizeFilter = "cv2-bilinear"

    @model_validator(mode="after")
    def _check_consistency(self) -> Self:
        expected = {"none": "no size", "exact": "size: [height, width]"}.get(self.rule, "one number as size")
        actual = {type(None): "no size", tuple: "size: [height, width]"}.get(type(self.size), "one number as size")
        if actual != expected:
            raise ValueError(f"rule {self.rule!r} takes {expected}, found {self.size!r}")
        return self


class FlowView(RecipePart):
    """How optical flow is converted to a network's two input channels.

    backend     the `flow` backend that the network's authors used; any other except `import` is rejected. None accepts
                any
    at          `source`: quantise to grey levels, then resize like an image, as denseflow does; `resized`: resize and
                rescale the vectors, then quantise
    levels      `rounded`: round(255 (f + bound) / (2 bound)) in 0..255, as denseflow stores it, with 128 for no motion;
                `float`: round(128 + 255 / (2 bound) f), as in video_features, with 256 for +bound
    bound       maximum motion in pixels per frame; larger values are clipped
    max_side    with `at: source`, the motion in larger frames is measured in pixels of a frame with this longer side
    components  `xy`, or `xx` as in AR-Net's released extractor
    resize      resize rule for flow, if it differs from the rule for RGB frames
    multiple    edge-pad to a multiple of this size before cropping, as for RAFT
    mean, std   input normalisation, (level - mean) / std
    revision    set automatically: 2 for `float` levels at `source`, which end at 255
    """

    backend: str | None = None
    at: Literal["source", "resized"] = "resized"
    levels: Literal["rounded", "float"] = "rounded"
    bound: float = Field(20.0, gt=0)
    max_side: int | None = omitted_at_default(None, ge=1)
    components: Literal["xy", "xx"] = "xy"
    resize: Resize | None = None
    multiple: int = Field(1, ge=1)
    mean: float = 127.5
    std: float = Field(127.5, gt=0)
    revision: int = omitted_at_default(1, ge=1, le=2)

    @model_validator(mode="before")
    @classmethod
    def _set_revision(cls, values: Any) -> Any:
        """Keep the keys apart from those of revision 1, in which level 256 wrapped around to 0."""
        affected = isinstance(values, Mapping) and (values.get("at"), values.get("levels")) == ("source", "float")
        return {**values, "revision": 2} if affected else values

    @model_validator(mode="before")
    @classmethod
    def _drop_unused_side(cls, values: Any) -> Any:
        return {**values, "max_side": None} if isinstance(values, Mapping) and values.get("at") != "source" else values


class View(RecipePart):
    """The input preprocessing of a clip network.

    stream     `rgb`, `flow`, or `both` to concatenate the RGB and flow features
    fps        frame rate to resample to, using the true timestamps; None uses every frame
    resampling  which frames `fps` chooses: `previous` takes the last one at or before k / fps; `ffmpeg` follows
               FFmpeg's `fps` filter, and `mediapipe` MediaPipe's packet resampler
    length     clip length in frames; the tails `whole` and `long` need None here and for `stride`
    stride     frames between the starts of consecutive clips
    tail       rule for the frames after the last full clip
    shown      zero-based indices of the clip's frames to pass to the network, e.g. `[0]` for only the first; fewer
               frames run faster. None uses all
    resize     how frames are resized: `rule`, `size`, `filter`
    crops      which crops to take, and in what order
    side       crop size in pixels; not set for `whole`
    colour     channel order; no effect on the flow stream
    mean, std  input normalisation, (value - mean) / std, for values from 0 to 255; three numbers each, in the order of
               `colour`; no effect on the flow stream
    flow       preprocessing of the flow stream
    """

    stream: Literal["rgb", "flow", "both"] = "rgb"
    fps: float | None = Field(None, gt=0, le=1000)
    length: int | None = Field(16, ge=1, le=2000)
    stride: int | None = Field(16, ge=1)
    tail: TailPolicy = "drop"
    shown: tuple[Annotated[int, Field(ge=0)], ...] | None = omitted_at_default(None, min_length=1)
    resize: Resize
    crops: CropOrder = "centre"
    side: Side | None = 224
    colour: Literal["rgb", "bgr"] = "rgb"
    mean: Channels = (127.5, 127.5, 127.5)
    std: Channels = (127.5, 127.5, 127.5)
    flow: FlowView | None = None
    resampling: Resampling = omitted_at_default("previous")

    @field_validator("resampling")
    @classmethod
    def _only_with_fps(cls, rule: Resampling, info: ValidationInfo) -> Resampling:
        """Reset the rule if nothing is resampled. Presets set it for users who add `fps`; it must not alter keys."""
        return "previous" if info.data.get("fps") is None else rule

    @model_validator(mode="after")
    def _check_consistency(self) -> Self:
        """Reject parameters that have no effect, because they would give the same values a different key."""
        whole = self.tail in ("whole", "long")
        if (self.length is None) != whole or (self.stride is None) != whole:
            raise ValueError(f"tail {self.tail!r} {'does not take' if whole else 'needs'} 'length' and 'stride'")
        if self.shown is not None:
            self._check_shown(self.shown)
        if (self.side is None) != (self.crops == "whole"):
            raise ValueError(f"crops {self.crops!r} {'need' if self.side is None else 'do not take'} the option 'side'")
        if (self.flow is None) == ("flow" in self.streams):
            raise ValueError(f"stream {self.stream!r} {'needs' if self.flow is None else 'does not take'} 'flow'")
        if min(self.std) <= 0:
            raise ValueError("std: expected numbers above 0")
        return self

    def _check_shown(self, shown: tuple[int, ...]) -> None:
        """Check that `shown` lists increasing frame indices within a clip."""
        if self.length is None:
            raise ValueError(
                f"'shown' selects frames within a clip, but tail {self.tail!r} has no length; remove 'shown'"
            )
        if list(shown) != sorted({*shown}) or shown[-1] >= self.length:
            raise ValueError(f"shown: expected increasing indices from 0 to {self.length - 1}, found {list(shown)}")
        if len(shown) == self.length:
            raise ValueError("'shown' lists all frames of a clip; remove it")

    @property
    def streams(self) -> tuple[str, ...]:
        """The input streams: `rgb`, `flow`, or both."""
        return stream_names(self.stream)


def stream_names(stream: str) -> tuple[str, ...]:
    """Expand a `stream` setting to the names of its streams."""
    return ("rgb", "flow") if stream == "both" else (stream,)


def resolve_view(parameters: Mapping[str, Any], what: str, context: Context) -> View:
    """Build a view from a config entry's parameters. `what` names the backend in error messages.

    If the sampled frames already have the view's frame rate, `fps` is set to None and all of them are used.

    Raises ConfigError for invalid parameters.
    """
    if "resize" not in parameters:
        raise ConfigError(f"{what} has no preprocessing settings; choose a preset and override what differs")
    view = validate_options(View, what, parameters)
    if view.fps is not None and view.fps == (frames := input_frames_recipe(context)).fps:
        if view.resampling not in ("previous", frames.resampling):
            _LOGGER.warning(
                "%s: 'frames' chooses other frames than the preset's reference; to reproduce it, set frames: %s",
                what,
                _frames_entry(view),
            )
        view = view.model_copy(update={"fps": None, "resampling": "previous"})
    _check_flow(view, what, context)
    return view


def _frames_entry(view: View) -> str:
    """Format the `frames` entry that samples the same frames as the view."""
    return f"{{fps: {view.fps:g}{'' if view.resampling == 'previous' else f', resampling: {view.resampling}'}}}"


def _check_flow(view: View, label: str, context: Context) -> None:
    """Raise ConfigError if the configured optical flow is not what the clip network expects."""
    flow = context.recipes.get("flow")
    if view.flow is None or not isinstance(flow, FlowRecipe):
        return
    if view.fps is not None:
        raise ConfigError(
            f"{label}: flow is computed between consecutive frames, but {view.fps:g} fps skips frames; "
            f"set frames: {_frames_entry(view)}, or fps: null here"
        )
    if flow.pairing != "forward":
        raise ConfigError(f"{label} reads flow with pairing 'forward', found {flow.pairing!r}; change it under 'flow'")
    if view.flow.backend is not None:
        require_name("flow", view.flow.backend)
    # Imported flow may come from any backend; only the config's author knows which.
    if view.flow.backend not in (None, flow.backend) and flow.backend != "import":
        raise ConfigError(
            f"{label} expects flow from {view.flow.backend!r}, but the config uses {flow.backend!r}; set "
            f"flow: {view.flow.backend}, or set flow: {{backend: {flow.backend}}} here to accept different features"
        )
