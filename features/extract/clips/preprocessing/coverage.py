"""How much of a frame a centre crop shows, and the settings that show all of it."""

from collections.abc import Mapping
from typing import Any

from features.extract.clips.networks.warnings import CROP_ADVICE
from features.extract.clips.preprocessing.resize_entry import sets_geometry
from features.extract.clips.preprocessing.view import CROP_COUNTS, View

MIN_COVERAGE = 0.75  # the usual 224 of 256 pixels cover slightly more of a square frame


def crop_note(view: View, height: int, width: int) -> tuple[str, ...]:
    """Return a note if the view's only crop discards much of a frame of this size."""
    if view.side is None or CROP_COUNTS[view.crops] > 1 or not height or not width:
        return ()
    from features.extract.clips.preprocessing.transforms import target_size  # imports Pillow

    rows, columns, _ = target_size(view.resize, height, width)
    coverage = view.side**2 / (rows * columns)
    if coverage >= MIN_COVERAGE:
        return ()
    return (
        f"the centre crop shows the network only {100 * coverage:.0f} % of a {width} x {height} frame; " + CROP_ADVICE,
    )


def uncropped_view(defaults: Mapping[str, Any], entry: Mapping[str, Any]) -> dict[str, Any]:
    """Return the further view fields that `crops: whole` implies: the frame is resized to the size of the crop."""
    side = defaults.get("side", View.model_fields["side"].default)
    if entry.get("crops") != "whole" or "side" in entry or side is None or "resize" not in defaults:
        return {}
    if sets_geometry(entry):
        return {"side": None}
    return {"side": None, "resize": {**defaults["resize"], "rule": "exact", "size": (side, side)}}
