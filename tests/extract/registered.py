"""The registered backends that conformance tests run on."""

from typing import Any

from features.extract.feature import Machine
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.registry import find, names

FRAMES = FramesRecipe()
CONTEXT = Context("folder", (), {"frames": FRAMES, "flow": DisRecipe(frames=FRAMES)})


def backends(kind: str, *apart: str) -> list[str]:
    """Return a feature's backend names except those in `apart`, which need files and are tested with mocks."""
    return [name for name in names(kind) if name not in apart]


def load_backend(kind: str, name: str, machine: Machine, **parameters: Any) -> Any:
    """Load a backend with its default parameters and these overrides."""
    return find(kind, name).configured(parameters, CONTEXT).load(machine)
