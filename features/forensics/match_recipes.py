"""Candidate recipes for `match`: presets with the right output shape, and common variations of them."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property
from pathlib import Path
from typing import Any

from features.errors import ConfigError, WeightsError
from features.extract.clips.image_text import EMBEDDING_DIMS, ClipModelName, ImageTextRecipe
from features.extract.clips.networks.base import WEIGHTS_FIELDS
from features.extract.clips.preprocessing.view import CROP_COUNTS
from features.extract.clips.presets import PRESETS
from features.extract.clips.recipe import ClipsRecipe, merge_parameters
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights, load_state_dict
from features.forensics.compare.vectors import ChannelHalf, channel_halves
from features.forensics.match_files import ClipCountRule
from features.recipe import Context
from features.registry import find
from features.utils.files.hashing import file_version
from features.utils.text.formatting import format_count

# Variations for image encoders (CLIP): the sampling rate, the frame within a clip, and the crop. The row count is
# checked before any network runs, because it determines the clip length.

# Clip rules to try for CLIP features that fit none of the presets.
CLIP_RULES = (
    ClipCountRule(16, 16, "drop"),
    ClipCountRule(16, 16, "repeat"),
    ClipCountRule(1, 1, "drop"),
    ClipCountRule(8, 8, "half"),
    ClipCountRule(64, 64, "drop"),
)
# Which frames of a clip are encoded. The embeddings of several frames are averaged.
FRAME_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "frame 0 of each clip": {"shown": (0,)},
    "frame 8 of each clip": {"shown": (8,)},
    "frame 7 of each clip": {"shown": (7,)},
    "mean of all frames": {"shown": None},
    "mean of frames 0, 4, 8 and 12": {"shown": (0, 4, 8, 12)},
    "frame 15 of each clip": {"shown": (15,)},
}
_TEN = {"crops": "vadclip", "side": 224}
CROP_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "enlarged to 256, ten crops": {"resize": {"rule": "at-least", "size": 256, "filter": "cv2-bilinear"}, **_TEN},
    "shorter side 224, its centre": {
        "resize": {"rule": "shorter", "size": 224, "filter": "pil-bicubic"},
        "crops": "centre-rounded",
        "side": 224,
    },
    "squeezed to 224x224": {
        "resize": {"rule": "exact", "size": (224, 224), "filter": "torch-antialiased"},
        "crops": "whole",
        "side": None,
    },
    # The preprocessing in VadCLIP's released script, which differs from that of its released features.
    "squeezed to 340x256, ten crops": {
        "resize": {"rule": "exact", "size": (256, 340), "filter": "cv2-bilinear"},
        **_TEN,
    },
    "squeezed to 256x256, ten crops": {
        "resize": {"rule": "exact", "size": (256, 256), "filter": "cv2-bilinear"},
        **_TEN,
    },
}
GELU_CHANGE = "exact GELU"
JPEG_CHANGE = "JPEG files in between"
SHAPE_DIFFERS = "not possible"  # starts the reason for a preset that the shape of the files rules out
# OpenAI's CLIP models by the (width, patch size) of their first layer.
_LAYERS: Mapping[tuple[int, int], ClipModelName] = {
    (768, 16): "ViT-B-16-quickgelu",
    (768, 32): "ViT-B-32-quickgelu",
    (1024, 14): "ViT-L-14-quickgelu",
}


def is_image_encoder(backend: str) -> bool:
    """Return whether a backend is an image-text encoder such as CLIP."""
    return issubclass(find("clips", backend), ImageTextRecipe)


def clip_models_with_dimension(channels: int) -> list[ClipModelName]:
    """Return OpenAI's CLIP models with this embedding dimension."""
    return [model for model in _LAYERS.values() if EMBEDDING_DIMS[model] == channels]


def detect_clip_model(path: Path) -> ClipModelName | None:
    """Identify the OpenAI CLIP model in a weights file. Returns None for other or unreadable files."""
    return _clip_model_of_version(path, path.is_file() and file_version(path))


@cache
def _clip_model_of_version(path: Path, version: object) -> ClipModelName | None:
    try:
        layer = load_state_dict(find_weights(str(path), [path.parent])).get("visual.conv1.weight")
    except WeightsError:
        return None  # the error is reported when the weights are used
    return None if layer is None else _LAYERS.get((layer.shape[0], layer.shape[-1]))


def rule_fits(rule: ClipCountRule, rows: Mapping[str, tuple[int, int]]) -> bool:
    """Return whether a rule predicts the row count of most videos. `rows` maps each video to (frames, rows)."""
    return 2 * sum(rule.count(frames) == row_count for frames, row_count in rows.values()) > len(rows)


# Implementations often deviate from the recipe that they follow. Each change overrides some preset parameters.
# For RGB input to any network:
RGB_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "values 0..255": {"mean": (0.0,) * 3, "std": (1.0,) * 3},
    "values 0..1": {"mean": (0.0,) * 3, "std": (255.0,) * 3},
    "values -1..1": {"mean": (127.5,) * 3, "std": (127.5,) * 3},
    "ImageNet's mean and std": {"mean": (123.675, 116.28, 103.53), "std": (58.395, 57.12, 57.375)},
    "mean 114.75, std 57.375": {"mean": (114.75,) * 3, "std": (57.375,) * 3},
    "channels in the order BGR": {"colour": "bgr"},
}
# For flow input:
FLOW_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "flow levels 0..255": {"flow": {"mean": 0.0, "std": 1.0}},
    "flow levels -1..1": {"flow": {"mean": 127.5, "std": 127.5}},
    "flow x in place of y": {"flow": {"components": "xx"}},
    "flow x and y": {"flow": {"components": "xy"}},
    "levels of resized flow": {"flow": {"at": "resized"}},
    "levels of the source's flow": {"flow": {"at": "source"}},
}
# For both:
COMMON_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "resized to 340x256": {"resize": {"rule": "exact", "size": (256, 340), "filter": "pil-bilinear"}},
    "resized to 256x256": {"resize": {"rule": "exact", "size": (256, 256), "filter": "pil-bilinear"}},
    "shorter side 256": {"resize": {"rule": "shorter", "size": 256, "filter": "pil-bilinear"}},
    "padding and epsilon slash": {"variant": "slash"},
    "padding and epsilon port_head": {"variant": "port_head"},
    "padding and epsilon port_old": {"variant": "port_old"},
    "crops in torchvision's order": {"crops": "torchvision"},
    "crops in gowtham's order": {"crops": "gowtham"},
    "crops in centre-first's order": {"crops": "centre-first"},
    "25 frames per second": {"fps": 25.0},
    "30 frames per second": {"fps": 30.0},
}


@dataclass(frozen=True)
class CandidateRecipe:
    """A candidate recipe.

    name    the preset, plus the weights file if there are several
    choice  the config's `clips` entry
    folder  folder that contains the weights
    half    the precomputed channels to compare with, if only one of two streams is computed
    jpeg    whether frames are JPEG-compressed before they reach the network
    """

    name: str
    choice: Mapping[str, Any]
    folder: Path
    half: ChannelHalf | None = None
    jpeg: bool = False

    def recipe(self) -> ClipsRecipe:
        """Resolve the recipe. Raises ConfigError or WeightsError."""
        return ClipsRecipe.resolve(self.choice, self._recipe_context)

    @property
    def backend(self) -> str:
        """The backend of the preset."""
        return PRESETS[self.choice["preset"]].backend

    @property
    def rule(self) -> ClipCountRule:
        """The rule for cutting clips."""
        view = {**PRESETS[self.choice["preset"]].view, **self.choice}
        return ClipCountRule(view["length"], view["stride"], view["tail"])

    @property
    def flow(self) -> FlowRecipe | None:
        """The flow recipe that the network needs, if any. Raises ConfigError or WeightsError."""
        recipe = self._recipe_context.recipes.get("flow")
        assert recipe is None or isinstance(recipe, FlowRecipe)
        return recipe

    @property
    def weights(self) -> tuple[str, Path]:
        """The preset name and the weights file."""
        stream = str(self.choice["stream"])
        return str(self.choice["preset"]), self.folder / str(self.choice[WEIGHTS_FIELDS[stream]])

    @property
    def features(self) -> dict[str, Any]:
        """The `features` config section that reproduces this candidate."""
        frames: dict[str, Any] = {"frames": self._sampling} if self._sampling else {}
        frames = {"frames": "jpeg"} if self.jpeg else frames
        flow = {"flow": self._flow_config} if self._flow_config else {}
        return {**frames, **flow, "clips": dict(self.choice)}

    @property
    def _flow_config(self) -> dict[str, Any]:
        """The config's `flow` entry; empty for RGB networks."""
        return dict(PRESETS[self.choice["preset"]].vectors) if self.choice["stream"] == "flow" else {}

    @property
    def _sampling(self) -> dict[str, Any]:
        """The `frames` options for the flow, which must match the clips' because flow is between consecutive frames."""
        view = {**PRESETS[self.choice["preset"]].view, **self.choice}
        if not self._flow_config or view.get("fps") is None:
            return {}
        return {name: view[name] for name in ("fps", "resampling") if name in view}

    @cached_property
    def _recipe_context(self) -> Context:
        frames = FramesRecipe.resolve(self._sampling)
        context = Context("match", (self.folder,), {"frames": frames})
        if not self._flow_config:
            return context
        return replace(context, recipes={**context.recipes, "flow": FlowRecipe.resolve(self._flow_config, context)})


def filter_by_row_count(
    possible: Sequence[CandidateRecipe], rows: Mapping[str, tuple[int, int]]
) -> tuple[list[CandidateRecipe], dict[str, str]]:
    """Filter candidates by row count. Also returns the reasons for those excluded, by name.

    `rows` maps each video to (frames, rows). Only CLIP candidates are filtered. If none of them fits, they are switched
    to a clip rule that does.
    """
    image_encoders = [attempt for attempt in possible if is_image_encoder(attempt.backend)]
    if any(rule_fits(attempt.rule, rows) for attempt in image_encoders):
        video, (frames, row_count) = next(iter(rows.items()))
        excluded = [attempt for attempt in image_encoders if not rule_fits(attempt.rule, rows)]
        reasons = {
            attempt.name: (
                f"{SHAPE_DIFFERS}, {attempt.rule.count(frames)} rows for {frames} frames, but {video} has {row_count}"
            )
            for attempt in excluded
        }
        return [attempt for attempt in possible if attempt not in excluded], reasons
    rule = next((rule for rule in CLIP_RULES if rule_fits(rule, rows)), None)
    if rule is None:
        return list(possible), {}
    cut = {"length": rule.length, "stride": rule.stride, "tail": rule.tail, "shown": (0,) if rule.length > 1 else None}
    return [
        replace(attempt, name=f"{attempt.name}, {rule}", choice={**attempt.choice, **cut})
        if attempt in image_encoders
        else attempt
        for attempt in possible
    ], {}


def candidate_recipes(shape: tuple[int, ...], weights: Sequence[Path]) -> tuple[list[CandidateRecipe], dict[str, str]]:
    """Build a candidate for each weights file and each preset that yields this shape (clips, crops, channels).

    Also returns the reasons for the excluded presets, by name.
    """
    possible: list[CandidateRecipe] = []
    impossible: dict[str, str] = {}
    for name, preset in PRESETS.items():
        if preset.missing:
            impossible[name] = preset.missing
            continue
        fitting = [stream for stream in _streams(name) if _shape_mismatch(name, stream, shape) is None]
        if not fitting:
            impossible[name] = str(_shape_mismatch(name, _streams(name)[0], shape))
        elif not weights:
            impossible[name] = "may fit, but needs weights; pass --weights FILE"
        possible += [
            _attempt(name, stream, "both" in fitting, path, shape, len(weights))
            for path in weights
            for stream in ("rgb", "flow")
            if {stream, "both"} & set(fitting)
        ]
    return possible, impossible


def recipe_variations(attempt: CandidateRecipe, crops: int | None = None) -> Iterator[CandidateRecipe]:
    """Yield variations of a candidate that differ in one setting, skipping those without effect.

    `crops` is the number of precomputed crops. For CLIP, a single crop may be any one of a multi-crop scheme.
    """
    original = attempt.recipe()
    seen_digests, allowed_crops = {original.digest}, {original.source.crops}
    image_encoder = is_image_encoder(attempt.backend)
    if image_encoder and crops == 1:
        allowed_crops |= {*CROP_COUNTS.values()}
    if image_encoder and not attempt.jpeg:
        yield replace(attempt, name=f"{attempt.name}, {JPEG_CHANGE}", jpeg=True)
    for description, change in _changes(attempt, image_encoder).items():
        changed = replace(
            attempt, name=f"{attempt.name}, {description}", choice=merge_parameters(attempt.choice, change)
        )
        with suppress(ConfigError):
            recipe = changed.recipe()
            if recipe.digest not in seen_digests and recipe.source.crops in allowed_crops:
                seen_digests.add(recipe.digest)
                yield changed


def _changes(attempt: CandidateRecipe, image_encoder: bool) -> Mapping[str, Mapping[str, Any]]:
    """Return the applicable parameter overrides by description."""
    if not image_encoder:
        return {**(FLOW_CHANGES if attempt.flow else RGB_CHANGES), **COMMON_CHANGES}
    model = str(attempt.choice.get("model", "")).removesuffix("-quickgelu")
    return {**FRAME_CHANGES, **CROP_CHANGES, **RGB_CHANGES, **({GELU_CHANGE: {"model": model}} if model else {})}


def _streams(name: str) -> list[str]:
    """Return the input streams that a preset's network supports, starting with the preset's own."""
    view = PRESETS[name].view
    own = str(view.get("stream", "rgb"))
    return [own, *(stream for stream in ("rgb", "flow", "both") if stream != own)] if "flow" in view else [own]


def _shape_mismatch(name: str, stream: str, shape: tuple[int, ...]) -> str | None:
    """Return why a preset cannot yield this shape (clips, crops, channels), or None if it can.

    A single crop may be any of the preset's crops.
    """
    choice = {"preset": name, "stream": stream, "weights": RANDOM_WEIGHTS}  # the shape does not depend on the weights
    if is_image_encoder(PRESETS[name].backend) and (models := clip_models_with_dimension(shape[2])):
        choice["model"] = models[0]
    source = ClipsRecipe.resolve(choice, Context("match", (), {"frames": FramesRecipe.resolve("native")})).source
    crops, channels = source.crops, source.channels
    if channels != shape[2]:
        return f"{SHAPE_DIFFERS}, {channels}-d"
    return None if shape[1] in (1, crops) else f"{SHAPE_DIFFERS}, {format_count(crops or 0, 'crop')}"


def _attempt(name: str, stream: str, halved: bool, path: Path, shape: tuple[int, ...], weights: int) -> CandidateRecipe:
    """Build the candidate for one stream and one of `weights` files. In concatenated features, RGB comes first."""
    half = channel_halves(shape[2])[stream == "flow"] if halved else None
    label = f"{name}, {stream}" if halved or stream == "flow" else name
    choice = {"preset": name, "stream": stream, WEIGHTS_FIELDS[stream]: path.name}
    if is_image_encoder(PRESETS[name].backend):
        choice["model"] = detect_clip_model(path) or PRESETS[name].network.get(
            "model", clip_models_with_dimension(shape[2])[0]
        )
    return CandidateRecipe(f"{label} ({path.name})" if weights > 1 else label, choice, path.parent, half)
