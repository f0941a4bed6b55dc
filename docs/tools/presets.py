"""The tables of clip feature presets in docs/features/clips.md."""

from collections.abc import Iterator

from features.extract.clips.network import NetworkRecipe
from features.extract.clips.presets import ALL_PRESETS, ClipPreset
from features.extract.clips.view import CROP_COUNTS, FlowView, View

# Tail rule -> number of clips in a video of n frames.
CLIP_COUNTS = {
    "drop": "⌊(n - {length}) / {stride}⌋ + 1",
    "repeat": "⌈n / {stride}⌉",
    "repeat-extra": "⌊n / {stride}⌋ + 1",
    "drop-last": "⌊(n - 1) / {stride}⌋",
    "one-more": "⌊(n - 1 - {length}) / {stride}⌋ + 1",
    "half": "⌈(n - {half}) / {stride}⌉",
    "repeat-long": "⌊n / {stride}⌋; above 20000 frames ⌈n / {stride}⌉",
    "whole": "1",
    "long": "⌈n / 8⌉ - 1",
}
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
    return "per-channel mean and std"


def _format_flow(preset: ClipPreset) -> str:
    if "flow" not in preset.view:
        return "-"
    view = FlowView(**preset.view["flow"])
    backend, *settings = preset.vectors.values()
    details = f" ({', '.join(map(str, settings))})" if settings else ""
    return f"{backend}{details}, {view.at}, {view.levels}, {view.components}"


def settings_table() -> Iterator[str]:
    """Yield the table of each preset's network and preprocessing."""
    yield "| preset | network | fps | resize | crops | normalisation | flow | clips in n frames | labels per clip |"
    yield "|---|---|---|---|---|---|---|---|---|"
    for name, preset in ALL_PRESETS.items():
        if preset.missing:
            yield f"| `{name}` | {preset.missing} | | | | | | | |"
            continue
        view = View(**{**preset.view, "flow": preset.view.get("flow") if "stream" in preset.view else None})
        network = ", ".join([preset.backend, *(str(value) for value in preset.network.values())])
        count = CLIP_COUNTS[view.tail].format(length=view.length, stride=view.stride, half=(view.length or 0) // 2)
        if view.shown:
            count += f"; only frame {', '.join(map(str, view.shown))} of each"
        rate = "native" if view.fps is None else f"{view.fps:g}"
        whole = f"{NetworkRecipe.step}" if "steps" in preset.network.values() else "n"
        labels = whole if view.stride is None else str(view.stride)
        preprocessing = [_format_resize(view), _format_crops(view), _format_normalization(view), _format_flow(preset)]
        cells = [network, rate, *preprocessing, count, labels]
        yield f"| `{name}` | {' | '.join(cells)} |"


def source_table() -> Iterator[str]:
    """Yield the table of each preset's source and caveats."""
    yield "| preset | source | notes |"
    yield "|---|---|---|"
    for name, preset in ALL_PRESETS.items():
        yield f"| `{name}` | {preset.source} | {preset.remark} |"
