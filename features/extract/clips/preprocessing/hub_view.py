"""Translation of a Hugging Face model's preprocessing config into the fields of a view.

transformers has an image processor per model family, whose results depend on the installed packages. The rules are
therefore reproduced here, and frames are preprocessed by the same code as for all other networks.
"""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from features.errors import ConfigError
from features.extract.clips.preprocessing.resize_entry import sets_geometry
from features.extract.clips.preprocessing.view import View

BACKEND_LABEL = "clips backend 'transformers'"
# Pillow's resampling codes, as used in the models' config files.
FILTERS = {1: "pil-lanczos", 2: "pil-bilinear", 3: "pil-bicubic"}
REQUIRED_STEPS = ("do_resize", "do_rescale", "do_normalize")

HALF = ((0.5, 0.5, 0.5), (0.5, 0.5, 0.5))
IMAGENET = ((0.485, 0.456, 0.406), (0.229, 0.224, 0.225))
CLIP = ((0.48145466, 0.4578275, 0.40821073), (0.26862954, 0.26130258, 0.27577711))


def _processor_defaults(size: int | tuple[int, int], resample: int, values: Any, crop: int = 0) -> dict[str, Any]:
    """Build default preprocessing settings in the format of a Hugging Face image processor config."""
    sides = {"shortest_edge": size} if isinstance(size, int) else dict(zip(("height", "width"), size, strict=True))
    normalisation = dict(zip(("image_mean", "image_std"), values, strict=True))
    return {"size": sides, "resample": resample, **normalisation, "do_center_crop": crop > 0, "crop_size": crop}


# The image processors of transformers 5.27 that a view can express, with their defaults.
PROCESSOR_DEFAULTS = {
    "Beit": _processor_defaults((224, 224), 3, HALF),
    "Bit": _processor_defaults(224, 3, CLIP, 224),  # also used by DINOv2
    "CLIP": _processor_defaults(224, 3, CLIP, 224),
    "ConvNext": {**_processor_defaults(384, 3, HALF), "crop_pct": 0.875},  # also used by ResNet
    "DINOv3ViT": _processor_defaults((224, 224), 2, IMAGENET),
    "DeiT": _processor_defaults((256, 256), 3, HALF, 224),
    "Siglip": _processor_defaults((224, 224), 3, HALF),
    "VJEPA2": _processor_defaults(292, 2, IMAGENET, 256),
    "ViT": _processor_defaults((224, 224), 2, HALF),
    "VideoMAE": _processor_defaults(224, 2, HALF, 224),
}
# ConvNext's processor crops only below this size.
CONVNEXT_UNCROPPED_SIZE = 384


def image_view_fields(stated: Mapping[str, Any], parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the view fields for a model's preprocessing config, except those that `parameters` set.

    Setting only `crops: whole` resizes the whole frame to the network's input size, ignoring its aspect ratio.

    Raises ConfigError if a view cannot express the preprocessing.
    """
    processor = next(
        (stated[key] for key in stated if re.fullmatch(r"(image|video)_processor_type|feature_ex.*", key)), ""
    )
    kind = re.sub(r"(Image|Video)Processor(Fast|Pil)?$|FeatureExtractor$", "", str(processor)) or "ViT"
    rule = PROCESSOR_DEFAULTS.get(kind, {}) | {key: value for key, value in stated.items() if value is not None}
    custom_resize = sets_geometry(parameters)
    if not custom_resize and (
        not stated or kind not in PROCESSOR_DEFAULTS or not all(rule.get(step, True) for step in REQUIRED_STEPS)
    ):
        raise _unsupported_error(str(processor) or "unnamed image processor")
    scale = 1 / rule.get("rescale_factor", 1 / 255)
    defaults = dict(zip(("image_mean", "image_std"), HALF, strict=True))
    values = {
        name: tuple(round(scale * value, 6) for value in rule.get(f"image_{name}", defaults[f"image_{name}"]))
        for name in ("mean", "std")
    }
    if custom_resize:
        return values
    size = _size_fields(rule, square="height" in PROCESSOR_DEFAULTS[kind]["size"])
    if parameters.get("crops") == "whole" and size["crops"] != "whole":
        size = {"resize": {**size["resize"], "rule": "exact", "size": [size["side"]] * 2}, "side": None}
    return values | size


def _unsupported_error(details: str) -> ConfigError:
    return ConfigError(
        f"{BACKEND_LABEL} cannot reproduce this model's preprocessing ({details}); set 'resize', 'crops' and 'side'"
    )


def _size_fields(rule: Mapping[str, Any], square: bool) -> dict[str, Any]:
    """Return a view's `resize`, `crops` and `side`. With `square`, a scalar size applies to both sides."""
    size = _parse_size(rule["size"], square)
    resample = FILTERS.get(rule["resample"])
    crop = _parse_size(rule["crop_size"], True) if rule["do_center_crop"] else []
    if crop_pct := rule.get("crop_pct"):
        side = size[0]
        size, crop = ([int(side / crop_pct)], [side]) if side < CONVNEXT_UNCROPPED_SIZE else ([side, side], [])
    if resample is None or not size or (crop and crop[0] != crop[-1]) or (len(size) == 1 and not crop):
        raise _unsupported_error(f"size {rule['size']}, crop {rule['crop_size']}, filter {rule['resample']}")
    resize = {"rule": "shorter", "size": size[0]} if len(size) == 1 else {"rule": "exact", "size": size}
    crops = {"crops": "centre", "side": crop[0]} if crop else {"crops": "whole", "side": None}
    return {"resize": resize | {"filter": resample}, **crops}


def _parse_size(size: Any, square: bool) -> list[int]:
    """Parse a size as `[shorter]` or `[height, width]`, or [] if unsupported. Older files have a scalar."""
    if isinstance(size, int):
        return [size, size] if square else [size]
    if "shortest_edge" in size:
        return [int(size["shortest_edge"])]
    return [int(size["height"]), int(size["width"])] if {"height", "width"} <= size.keys() else []


class VideoModelFamily(NamedTuple):
    """The input shape of a family of video networks.

    frames, side  the config.json key and the default of the input's frame count and side length
    length        clip length used by the authors; None if it equals the input's frame count
    """

    frames: tuple[str, int]
    side: tuple[str, int]
    length: int | None = None


# Keyed by `model_type`.
VIDEO_FAMILIES = {
    "vjepa2": VideoModelFamily(("frames_per_clip", 64), ("crop_size", 256), length=64),
    "videomae": VideoModelFamily(("num_frames", 16), ("image_size", 224)),
    "xclip": VideoModelFamily(("num_frames", 8), ("image_size", 224)),
}
PROBE_FRAMES = 16  # frames that V-JEPA 2's authors pass to a model without a classification head


def clip_view_fields(stated: Mapping[str, Any], parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the temporal view fields for a model's config.json: its authors' clips, or single frames.

    V-JEPA 2   16 of 64 frames, or as many as its classification head was trained with (facebookresearch/vjepa2
               @c2963a4, configs/eval)
    VideoMAE   16 consecutive frames (OpenGVLab/VideoMAEv2 @aee2fad, extract_tad_feature.py)
    X-CLIP     as many consecutive frames as it was trained with, as in the example of transformers

    Raises ConfigError for any other video network.
    """
    family = VIDEO_FAMILIES.get(str(stated.get("model_type")))
    stated = _with_vision_config(stated)
    if family is None:
        if {"num_frames", "frames_per_clip"} & stated.keys():
            kind = stated.get("model_type")
            raise ConfigError(
                f"{BACKEND_LABEL} cannot use the video network {kind}; supported: {', '.join(VIDEO_FAMILIES)}"
            )
        return {"length": 1, "stride": 1}
    input_frames = stated.get(*family.frames)
    length = parameters.get("length", family.length or input_frames)
    view = {"length": length, "stride": length, "tail": "repeat"}
    if family.length is None or parameters.keys() & {"length", "shown"}:
        return view
    input_frames = input_frames if has_classifier(stated) else min(input_frames, PROBE_FRAMES)
    return view | (
        {"shown": [index * length // input_frames for index in range(input_frames)]} if input_frames < length else {}
    )


def _with_vision_config(stated: Mapping[str, Any]) -> dict[str, Any]:
    """Add the settings of the vision encoder, which a model with a text encoder nests, to the top level."""
    return {**(stated.get("vision_config") or {}), **stated}


def has_classifier(stated: Mapping[str, Any]) -> bool:
    """Return whether the config describes a video network with a classification head."""
    return any(name.endswith("ForVideoClassification") for name in stated["architectures"])


def require_compatible_view(view: View, stated: Mapping[str, Any]) -> None:
    """Raise ConfigError unless the view fits a video network's input; V-JEPA 2 would silently give wrong values."""
    family = VIDEO_FAMILIES.get(str(stated.get("model_type")))
    if family is None:
        return
    stated = _with_vision_config(stated)
    count = len(view.shown or ()) or view.length
    frames = stated.get(*family.frames)
    side = stated.get(*family.side)
    tubelet = stated.get("tubelet_size", 2)
    if count is None or (count % tubelet if family.length else count != frames):
        expected = f"a multiple of {tubelet}" if family.length else frames
        raise ConfigError(
            f"{BACKEND_LABEL}: this network takes {expected} frames per clip, not {count}; change 'length' or 'shown'"
        )
    if (view.side or view.resize.size) not in (side, (side, side)):
        raise ConfigError(f"{BACKEND_LABEL}: this network takes {side} x {side} pixels; remove 'resize' and 'side'")
