"""The recipes that `match` tries: presets that give features of the right shape, and common changes to them."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property
from pathlib import Path
from typing import Any

from features.errors import ConfigError, WeightsError
from features.extract.clips.image_text import WIDTHS, ImageTextRecipe, Network
from features.extract.clips.network import ROLES
from features.extract.clips.presets import PRESETS
from features.extract.clips.recipe import ClipsRecipe, merged
from features.extract.clips.view import CROPS
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import RANDOM, find_weights, load_torch
from features.forensics.compare.vectors import Half, halves
from features.forensics.match_files import ClipRule
from features.recipe import Context
from features.registry import find
from features.utils.formatting import count

# Changes for networks that see single pictures (CLIP): how often, which frame, which part of it. The number of rows is
# looked at first, before any network runs: it settles the length of clips.

# The rules by which files of CLIP's features are cut, if they follow none of the presets.
ROWS = (
    ClipRule(16, 16, "drop"),
    ClipRule(16, 16, "repeat"),
    ClipRule(1, 1, "drop"),
    ClipRule(8, 8, "half"),
    ClipRule(64, 64, "drop"),
)
# Which frames of a clip are seen; of several, the mean of their vectors counts.
FRAMES: Mapping[str, Mapping[str, Any]] = {
    "frame 0 of each clip": {"shown": (0,)},
    "frame 8 of each clip": {"shown": (8,)},
    "frame 7 of each clip": {"shown": (7,)},
    "mean of all frames": {"shown": None},
    "mean of frames 0, 4, 8 and 12": {"shown": (0, 4, 8, 12)},
    "frame 15 of each clip": {"shown": (15,)},
}
_TEN = {"crops": "vadclip", "side": 224}
PICTURES: Mapping[str, Mapping[str, Any]] = {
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
    # VadCLIP's published script, which did not make its published files.
    "squeezed to 340x256, ten crops": {
        "resize": {"rule": "exact", "size": (256, 340), "filter": "cv2-bilinear"},
        **_TEN,
    },
    "squeezed to 256x256, ten crops": {
        "resize": {"rule": "exact", "size": (256, 256), "filter": "cv2-bilinear"},
        **_TEN,
    },
}
GELU = "exact GELU"
JPEG = "JPEG files in between"
# Width and patch of a network's first layer -> the network, as OpenAI trained it.
_LAYERS: Mapping[tuple[int, int], Network] = {
    (768, 16): "ViT-B-16-quickgelu",
    (768, 32): "ViT-B-32-quickgelu",
    (1024, 14): "ViT-L-14-quickgelu",
}


def sees_pictures(backend: str) -> bool:
    """Whether a backend is CLIP's."""
    return issubclass(find("clips", backend), ImageTextRecipe)


def networks_of(channels: int) -> list[Network]:
    """OpenAI's networks that give so many numbers."""
    return [model for model in _LAYERS.values() if WIDTHS[model] == channels]


@cache
def network_in(path: Path) -> Network | None:
    """Which of OpenAI's networks a weights file holds; None if it is another one, or cannot be read."""
    try:
        layer = load_torch(find_weights(str(path), [path.parent])).get("visual.conv1.weight")
    except WeightsError:
        return None  # the attempt to use it says why
    return None if layer is None else _LAYERS.get((layer.shape[0], layer.shape[-1]))


def fits(rule: ClipRule, rows: Mapping[str, tuple[int, int]]) -> bool:
    """Whether most videos have as many rows as the rule gives. `rows`: video -> (frames, rows)."""
    return 2 * sum(rule.count(frames) == found for frames, found in rows.values()) > len(rows)


# Programs often differ from the recipe that they follow. Each change replaces some parameters of the preset.
# For pictures, as all networks see them:
PICTURE_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "values 0..255": {"mean": (0.0,) * 3, "std": (1.0,) * 3},
    "values 0..1": {"mean": (0.0,) * 3, "std": (255.0,) * 3},
    "values -1..1": {"mean": (127.5,) * 3, "std": (127.5,) * 3},
    "ImageNet's mean and std": {"mean": (123.675, 116.28, 103.53), "std": (58.395, 57.12, 57.375)},
    "mean 114.75, std 57.375": {"mean": (114.75,) * 3, "std": (57.375,) * 3},
    "channels in the order BGR": {"colour": "bgr"},
}
# For flow:
FLOW_CHANGES: Mapping[str, Mapping[str, Any]] = {
    "flow levels 0..255": {"flow": {"mean": 0.0, "std": 1.0}},
    "flow levels -1..1": {"flow": {"mean": 127.5, "std": 127.5}},
    "flow x in place of y": {"flow": {"components": "xx"}},
    "flow x and y": {"flow": {"components": "xy"}},
    "levels of resized flow": {"flow": {"at": "resized"}},
    "levels of the source's flow": {"flow": {"at": "source"}},
}
# For both:
CHANGES: Mapping[str, Mapping[str, Any]] = {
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
class Attempt:
    """One recipe to try.

    name    the preset; with the weights, if there are several
    choice  the config's entry for `clips`
    folder  the folder of the weights
    half    the published channels to compare with, if only one of two streams is computed
    jpeg    whether frames are written as JPEG files before the network sees them
    """

    name: str
    choice: Mapping[str, Any]
    folder: Path
    half: Half | None = None
    jpeg: bool = False

    def recipe(self) -> ClipsRecipe:
        """The recipe. Raises ConfigError, WeightsError."""
        return ClipsRecipe.resolve(self.choice, self._context)

    @property
    def backend(self) -> str:
        """The backend of the preset."""
        return PRESETS[self.choice["preset"]].backend

    @property
    def rule(self) -> ClipRule:
        """How it cuts clips."""
        view = {**PRESETS[self.choice["preset"]].view, **self.choice}
        return ClipRule(view["length"], view["stride"], view["tail"])

    @property
    def flow(self) -> FlowRecipe | None:
        """The recipe of the flow that its network needs, if any. Raises ConfigError, WeightsError."""
        found = self._context.recipes.get("flow")
        assert found is None or isinstance(found, FlowRecipe)
        return found

    @property
    def weights(self) -> tuple[str, Path]:
        """The preset, and the weights file."""
        stream = str(self.choice["stream"])
        return str(self.choice["preset"]), self.folder / str(self.choice[ROLES[stream]])

    @property
    def features(self) -> dict[str, Any]:
        """The config's `features` that give the same."""
        frames: dict[str, Any] = {} if self._fps is None else {"frames": {"fps": self._fps}}
        frames = {"frames": "jpeg"} if self.jpeg else frames
        flow = {"flow": self._vectors} if self._vectors else {}
        return {**frames, **flow, "clips": dict(self.choice)}

    @property
    def _vectors(self) -> dict[str, Any]:
        """The config's entry for `flow`; empty if the network sees only pictures."""
        return dict(PRESETS[self.choice["preset"]].vectors) if self.choice["stream"] == "flow" else {}

    @property
    def _fps(self) -> float | None:
        """The frame rate, which the flow needs, too: it leads from each frame to the next."""
        own = PRESETS[self.choice["preset"]].view.get("fps")
        return self.choice.get("fps", own) if self._vectors else None

    @cached_property
    def _context(self) -> Context:
        frames = FramesRecipe.resolve("native" if self._fps is None else {"fps": self._fps})
        context = Context("match", (self.folder,), {"frames": frames})
        if not self._vectors:
            return context
        return replace(context, recipes={**context.recipes, "flow": FlowRecipe.resolve(self._vectors, context)})


def by_rows(possible: Sequence[Attempt], rows: Mapping[str, tuple[int, int]]) -> tuple[list[Attempt], dict[str, str]]:
    """The attempts whose numbers of rows fit, and name -> reason for the others. `rows`: video -> (frames, rows).

    This is only done for CLIP, which sees single pictures. If no preset fits, their clips are cut by a rule that does.
    """
    pictures = [attempt for attempt in possible if sees_pictures(attempt.backend)]
    if any(fits(attempt.rule, rows) for attempt in pictures):
        video, (frames, found) = next(iter(rows.items()))
        others = [attempt for attempt in pictures if not fits(attempt.rule, rows)]
        reasons = {
            attempt.name: f"not possible, {attempt.rule.count(frames)} rows of {frames} frames, and {video} has {found}"
            for attempt in others
        }
        return [attempt for attempt in possible if attempt not in others], reasons
    rule = next((rule for rule in ROWS if fits(rule, rows)), None)
    if rule is None:
        return list(possible), {}
    cut = {"length": rule.length, "stride": rule.stride, "tail": rule.tail, "shown": (0,) if rule.length > 1 else None}
    return [
        replace(attempt, name=f"{attempt.name}, {rule}", choice={**attempt.choice, **cut})
        if attempt in pictures
        else attempt
        for attempt in possible
    ], {}


def attempts(shape: tuple[int, ...], weights: Sequence[Path]) -> tuple[list[Attempt], dict[str, str]]:
    """Every preset that gives features of this shape (clips, crops, channels), with each of the weights.

    Also returns name -> reason for the presets that are left out.
    """
    possible: list[Attempt] = []
    impossible: dict[str, str] = {}
    for name, preset in PRESETS.items():
        if preset.missing:
            impossible[name] = preset.missing
            continue
        fitting = [stream for stream in _streams(name) if _misfit(name, stream, shape) is None]
        if not fitting:
            impossible[name] = str(_misfit(name, _streams(name)[0], shape))
        elif not weights:
            impossible[name] = "may fit, and has no weights; name them: --weights FILE"
        possible += [
            _attempt(name, stream, "both" in fitting, path, shape, len(weights))
            for path in weights
            for stream in ("rgb", "flow")
            if {stream, "both"} & set(fitting)
        ]
    return possible, impossible


def changes(attempt: Attempt, crops: int | None = None) -> Iterator[Attempt]:
    """The attempt with one thing changed. Changes without an effect are left out.

    `crops` is the number of published ones. A single one may be any of those that CLIP is shown.
    """
    former = attempt.recipe()
    known, fitting = {former.digest}, {former.source.crops}
    pictures = sees_pictures(attempt.backend)
    if pictures and crops == 1:
        fitting |= {*CROPS.values()}
    if pictures and not attempt.jpeg:
        yield replace(attempt, name=f"{attempt.name}, {JPEG}", jpeg=True)
    for words, change in _changes(attempt, pictures).items():
        changed = replace(attempt, name=f"{attempt.name}, {words}", choice=merged(attempt.choice, change))
        with suppress(ConfigError):
            found = changed.recipe()
            if found.digest not in known and found.source.crops in fitting:
                known.add(found.digest)
                yield changed


def _changes(attempt: Attempt, pictures: bool) -> Mapping[str, Mapping[str, Any]]:
    """Words -> changed parameters."""
    if not pictures:
        return {**(FLOW_CHANGES if attempt.flow else PICTURE_CHANGES), **CHANGES}
    model = str(attempt.choice.get("model", "")).removesuffix("-quickgelu")
    return {**FRAMES, **PICTURES, **PICTURE_CHANGES, **({GELU: {"model": model}} if model else {})}


def _streams(name: str) -> list[str]:
    """The streams that the network of a preset can see; first the one that was published."""
    view = PRESETS[name].view
    own = str(view.get("stream", "rgb"))
    return [own, *(stream for stream in ("rgb", "flow", "both") if stream != own)] if "flow" in view else [own]


def _misfit(name: str, stream: str, shape: tuple[int, ...]) -> str | None:
    """Why a preset cannot give features of this shape (clips, crops, channels); None if it can.

    A single crop may be any crop of the preset.
    """
    choice = {"preset": name, "stream": stream, "weights": RANDOM}  # the shape is the same by any weights
    if sees_pictures(PRESETS[name].backend) and (models := networks_of(shape[2])):
        choice["model"] = models[0]
    source = ClipsRecipe.resolve(choice, Context("match", (), {"frames": FramesRecipe.resolve("native")})).source
    crops, channels = source.crops, source.channels
    if channels != shape[2]:
        return f"not possible, {channels}-d"
    return None if shape[1] in (1, crops) else f"not possible, {count(crops or 0, 'crop')}"


def _attempt(name: str, stream: str, halved: bool, path: Path, shape: tuple[int, ...], weights: int) -> Attempt:
    """One stream of a preset with one of so many weights. Of two streams side by side, rgb is the first half."""
    half = halves(shape[2])[stream == "flow"] if halved else None
    shown = f"{name}, {stream}" if halved or stream == "flow" else name
    choice = {"preset": name, "stream": stream, ROLES[stream]: path.name}
    if sees_pictures(PRESETS[name].backend):
        choice["model"] = network_in(path) or PRESETS[name].network.get("model", networks_of(shape[2])[0])
    return Attempt(f"{shown} ({path.name})" if weights > 1 else shown, choice, path.parent, half)
