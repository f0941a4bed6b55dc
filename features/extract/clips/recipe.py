"""The recipe of `clips`: frames, and the backend that turns clips into features."""

import logging
from collections.abc import Mapping
from typing import Any, ClassVar

from pydantic import SerializeAsAny

from features.errors import ConfigError
from features.extract.clips.backend import ClipBackendRecipe
from features.extract.clips.presets import NETWORK_PRESETS, PRESETS
from features.extract.clips.table import FEATURES
from features.extract.feature import Machine
from features.extract.frames.recipe import OnFrames, pixels_of
from features.extract.parameters import entry_of
from features.recipe import Context
from features.registry import find
from features.store.invariants import NO_INFINITY, Invariant
from features.validation import only_known
from features.video.rate import rounding_matters

LOGGER = logging.getLogger(__name__)

USUAL_CHANNELS = 2048
# Parameters that have parameters of their own. A config entry changes these one by one.
GROUPED = ("resize", "flow")


class ClipsRecipe(OnFrames):
    """One vector for each clip, or one for each crop of it. `source` is the backend's recipe."""

    kind: ClassVar[str] = "clips"
    backend: ClassVar[str] = "clips"
    memory: ClassVar[int] = 4000

    source: SerializeAsAny[ClipBackendRecipe]

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "ClipsRecipe":
        """The recipe for a config entry: `rtfm`, `import`, `{preset: urdmu, weights: i3d_rgb.pt}`, `{backend: import}`.

        Other parameters of the entry change the preset. Another backend than the preset's gets the same view, but takes
        nothing else from the preset.
        """
        entry = entry_of("clips", choice, NETWORK_PRESETS | PRESETS)
        preset = entry.pop("preset", None)
        parameters = merged(_published(preset, entry), entry) if preset is not None else entry
        if "backend" not in parameters:
            raise ConfigError(
                f"clips names no preset; there are: {', '.join(sorted(NETWORK_PRESETS | PRESETS))}, and backend: import"
            )
        backend: type[ClipBackendRecipe] = find("clips", str(parameters.pop("backend")))
        return cls(frames=pixels_of(context), source=backend.configured(parameters, context))

    def mistimed(self, rate: float) -> bool:
        """As of its frames, or of those that the network sees."""
        view = getattr(self.source, "view", None)
        return super().mistimed(rate) or bool(view and view.fps and rounding_matters(rate, view.fps))

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Embeddings are finite; imported ones may have NaN."""
        return (NO_INFINITY,) if self.roles else (Invariant(FEATURES),)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """float32 for every clip, crop and channel, and three numbers for a clip's place in time."""
        numbers = (self.source.crops or 1) * (self.source.channels or USUAL_CHANNELS)
        return self.source.usual_clips(frames) * (4 * numbers + 24)

    def load(self, machine: Machine) -> Any:
        """The backend. The log says if its weights are random."""
        if self.untrained:
            LOGGER.warning("clips: the network has random weights, so its features mean nothing; name a weights file")
        return self.source.load(machine)


def merged(published: Mapping[str, Any], entry: Mapping[str, Any]) -> dict[str, Any]:
    """A preset with the changes of an entry. Parameters of `resize` and `flow` change one by one, too."""
    parts = {
        name: {**published[name], **entry[name]}
        for name in GROUPED
        if isinstance(entry.get(name), Mapping) and published.get(name) is not None
    }
    return {**published, **entry, **parts}


def _published(name: str, entry: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters of a preset, without those of flow or of its network if they are not used."""
    only_known("clips", [name], sorted(NETWORK_PRESETS | PRESETS), "preset")
    preset = (NETWORK_PRESETS | PRESETS)[name]
    if preset.missing:
        raise ConfigError(f"clips: preset {name!r} {preset.missing}")
    other = entry.get("backend", preset.backend) != preset.backend
    parameters = {"backend": preset.backend, **preset.view, **({} if other else preset.network)}
    if entry.get("stream", parameters.get("stream", "rgb")) == "rgb":
        parameters.pop("flow", None)
    if "flow" in parameters:
        parameters["flow"] = {"backend": preset.vectors["backend"], **parameters["flow"]}
    return parameters
