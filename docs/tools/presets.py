"""The tables of clip feature presets in docs/features/clips.md."""

from collections.abc import Iterator

from features.extract.clips.preprocessing.view import CROP_COUNTS, FlowView, View
from features.extract.clips.presets import ALL_PRESETS, ClipPreset

# Crop scheme -> index of the center crop.
CENTER_CROP = {"torchvision": 4, "gowtham": 2, "centre-first": 0, "vadclip": 0, "centre-corners": 0}
# (mean, std) -> the usual way to write this normalization.
NORMALIZATIONS = {(127.5, 127.5): "2x/255 - 1", (0.0, 1.0): "x", (128.0, 128.0): "(x - 128)/128"}


def _format_resize(view: View) -> str:
    sides, rule = view.resize.size, view.resize.rule
    size = f"{sides[1]} x {sides[0]}" if isinstance(sides, tuple) else f"{rule} {sides}"
    return f"{size}, {view.resize.filter}"


def _format_crops(view: View) -> str:
    if view.side is None:
        return "whole frame"
    center = f", centre at index {CENTER_CROP[view.crops]}" if view.crops in CENTER_CROP else ""
    return f"`{view.crops}`: {CROP_COUNTS[view.crops]} of {view.side}{center}"


def _format_normalization(view: View) -> str:
    mean, std = view.mean, view.std
    if len(set(mean)) == 1:
        return NORMALIZATIONS.get((mean[0], std[0]), f"(x - {mean[0]:g})/{std[0]:g}")
    return "per channel"


def _format_flow(preset: ClipPreset) -> str:
    view = FlowView(**preset.view["flow"])
    backend, *settings = preset.vectors.values()
    details = f" ({', '.join(map(str, settings))})" if settings else ""
    return f"{backend}{details}, {view.at}, {view.levels}, {view.components}"


def settings_table() -> Iterator[str]:
    """Yield the table of each preset's network and preprocessing."""
    yield "| preset | network | fps | resize | crops | normalisation | length, stride, [tail](#tail-rules) |"
    yield "|---|---|---|---|---|---|---|"
    for name, preset in ALL_PRESETS.items():
        if preset.missing:
            continue
        view = View(**{**preset.view, "flow": preset.view.get("flow") if "stream" in preset.view else None})
        network = ", ".join([preset.backend, *(f"`{option}: {value}`" for option, value in preset.network.items())])
        clips = ", ".join(map(str, filter(None, (view.length, view.stride, f"`{view.tail}`"))))
        if view.shown:
            clips += f"; only frame {', '.join(map(str, view.shown))}"
        rate = "native" if view.fps is None else f"{view.fps:g}"
        preprocessing = [_format_resize(view), _format_crops(view), _format_normalization(view)]
        cells = [network, rate, *preprocessing, clips]
        yield f"| `{name}` | {' | '.join(cells)} |"


def flow_table() -> Iterator[str]:
    """Yield the table of the presets that have a flow stream, with one row for equal settings."""
    names: dict[str, list[str]] = {}
    for name, preset in ALL_PRESETS.items():
        if "flow" in preset.view:
            names.setdefault(_format_flow(preset), []).append(f"`{name}`")
    yield "| presets | `backend`, `at`, `levels`, `components` |"
    yield "|---|---|"
    yield from (f"| {', '.join(each)} | {settings} |" for settings, each in names.items())
