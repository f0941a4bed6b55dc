"""The tables of the presets of clips in docs/features/clips.md."""

from collections.abc import Iterator

from features.extract.clips.network import NetworkRecipe
from features.extract.clips.presets import ALL_PRESETS, ClipPreset
from features.extract.clips.view import CROP_COUNTS, FlowView, View

CLIPS = {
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
MIDDLE = {"torchvision": 4, "gowtham": 2, "centre-first": 0, "vadclip": 0, "centre-corners": 0}
SEEN = {(127.5, 127.5): "2x/255 - 1", (0.0, 1.0): "x", (128.0, 128.0): "(x - 128)/128"}


def _size(view: View) -> str:
    sides, rule = view.resize.size, view.resize.rule
    said = f"{sides[1]} x {sides[0]}" if isinstance(sides, tuple) else f"{rule} {sides}"
    return f"{said}, {view.resize.filter}"


def _crops(view: View) -> str:
    if view.side is None:
        return "whole picture"
    where = f", centre at {MIDDLE[view.crops]}" if view.crops in MIDDLE else ""
    return f"`{view.crops}`: {CROP_COUNTS[view.crops]} of {view.side}{where}"


def _values(view: View) -> str:
    mean, std = view.mean, view.std
    if len(set(mean)) == 1:
        return SEEN.get((mean[0], std[0]), f"(x - {mean[0]:g})/{std[0]:g}")
    return "its mean and std"


def _flow(preset: ClipPreset) -> str:
    if "flow" not in preset.view:
        return "-"
    view = FlowView(**preset.view["flow"])
    whose, *settings = preset.vectors.values()
    asked = f" ({', '.join(map(str, settings))})" if settings else ""
    return f"{whose}{asked}, {view.at}, {view.levels}, {view.components}"


def rows() -> Iterator[str]:
    """What each preset is."""
    yield "| preset | network | fps | picture | crops | values | flow | clips of n frames | labels each |"
    yield "|---|---|---|---|---|---|---|---|---|"
    for name, preset in ALL_PRESETS.items():
        if preset.missing:
            yield f"| `{name}` | {preset.missing} | | | | | | | |"
            continue
        view = View(**{**preset.view, "flow": preset.view.get("flow") if "stream" in preset.view else None})
        network = ", ".join([preset.backend, *(str(value) for value in preset.network.values())])
        count = CLIPS[view.tail].format(length=view.length, stride=view.stride, half=(view.length or 0) // 2)
        if view.shown:
            count += f"; only frame {', '.join(map(str, view.shown))} of each"
        rate = "own" if view.fps is None else f"{view.fps:g}"
        whole = f"{NetworkRecipe.step}" if "steps" in preset.network.values() else "n"
        labels = whole if view.stride is None else str(view.stride)
        cells = [network, rate, _size(view), _crops(view), _values(view), _flow(preset), count, labels]
        yield f"| `{name}` | {' | '.join(cells)} |"


def remarks() -> Iterator[str]:
    """Where each comes from, and what one must know of it."""
    yield "| preset | from | know this |"
    yield "|---|---|---|"
    for name, preset in ALL_PRESETS.items():
        yield f"| `{name}` | {preset.source} | {preset.remark} |"
