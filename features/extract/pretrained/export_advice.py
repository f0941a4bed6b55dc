"""Errors for a PyTorch checkpoint given where an ONNX file is required, with the export command."""

import shlex
from collections.abc import Mapping
from typing import Any

from features.errors import ConfigError
from features.registry import names
from features.user_code.references import is_reference


def export_command(checkpoint: str) -> str:
    """Return the Ultralytics command that exports a checkpoint to ONNX."""
    return f"yolo export model={shlex.quote(checkpoint)} format=onnx"


def reject_checkpoint(kind: str, name: Any) -> None:
    """Raise ConfigError if `name` is a `.pt` file."""
    if isinstance(name, str) and name.lower().endswith(".pt"):
        raise ConfigError(
            f"{kind}: {name} is a PyTorch checkpoint; export it to ONNX (Ultralytics: {export_command(name)}) and set "
            f"{kind}: {name[:-3]}.onnx"
        )


def reject_checkpoint_entry(kind: str, entry: Any) -> None:
    """Raise ConfigError for a config entry that names a `.pt` file without a backend or preset that could load it."""
    reject_checkpoint(kind, entry)
    if not isinstance(entry, Mapping) or is_reference(entry.get("backend")):
        return
    if "preset" not in entry and str(entry.get("backend")) not in names(kind):
        for value in entry.values():
            reject_checkpoint_entry(kind, value)
    detector = entry.get("detector")
    if not isinstance(detector, Mapping) or "backend" in detector:  # else it takes the preset's backend
        reject_checkpoint_entry(kind, detector)
