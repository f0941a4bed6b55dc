"""Configs that earlier releases left in users' folders, and that rely on the box filter's former defaults.

In a config written up to 0.9.0, `per_class` and `best_class` are false unless stated. With the recipe's defaults, the
default detector would be trained again, and a copy of `falls` would lose people who lie on the floor. These files
record no version, and users copy and edit them, so they are recognised by their settings.
"""

from collections.abc import Mapping
from typing import Any

FORMER_DEFAULTS = {"per_class": False, "best_class": False}

ANYTHING: Mapping[str, Any] = {}
ONNX = {"backend": "onnx"}
DEFAULT_DETECTOR = {
    "motion": ANYTHING,
    "boxes": {"detector": ONNX, "per_class": True},
    "poses": ONNX,
    "tracks": {"track_activation_threshold": 0.5, "high_conf_det_threshold": 0.4},
}
FALLS = {"boxes": {"detector": {"floor": 0.02}, "score": 0.02, "per_class": True}}


def with_former_box_filter(features: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a config's `features`, with the former defaults under `boxes` if it is such a config."""
    if any(_has_settings(features, earlier) for earlier in (DEFAULT_DETECTOR, FALLS)):
        return {**features, "boxes": {**FORMER_DEFAULTS, **features["boxes"]}}
    return features


def _has_settings(entry: Any, settings: Any) -> bool:
    """Return whether a config entry has these nested settings, and perhaps others."""
    if not isinstance(settings, Mapping):
        return bool(entry == settings)

    stated = entry if isinstance(entry, Mapping) else {}
    return all(name in stated and _has_settings(stated[name], value) for name, value in settings.items())
