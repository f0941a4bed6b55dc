"""Validation of a feature's invariants during extraction, so that implausible values are never committed."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from features.errors import Transient
from features.store.arrays.invariants import FRAME_SIDE, Invariant, find_violation
from features.store.arrays.specs import Array, ArraySpec
from features.store.artifact import ArtifactWriter


class CheckedWriter(ArtifactWriter):
    """An `ArtifactWriter` wrapper that checks appended rows against invariants."""

    def __init__(self, writer: ArtifactWriter, invariants: Sequence[Invariant], frame_side: int) -> None:
        self._writer, self._invariants, self._frame_side = writer, invariants, frame_side
        self._specs: dict[str, ArraySpec] = {}
        if any(invariant.near_frame for invariant in invariants):
            writer.note(**{FRAME_SIDE: frame_side})

    def __getattr__(self, name: str) -> Any:
        return getattr(self._writer, name)

    def add(self, spec: ArraySpec) -> None:
        """Declare a new array."""
        self._writer.add(spec)
        self._specs[spec.name] = spec

    def append(self, name: str, rows: Array) -> None:
        """Append rows to an array.

        Raises Transient if they violate an invariant. The video is not at fault, so the store does not record the
        failure.
        """
        self._writer.append(name, rows)  # first, since it rejects wrong names, shapes and types
        if violation := find_violation(self._invariants, self._specs[name], np.asarray(rows), self._frame_side):
            raise Transient(
                f"implausible {self.kind} were not stored: in array {name!r}, {violation}; check the weights and "
                f"options of {self.kind}, or the imported file"
            )

    def note(self, **facts: Any) -> None:
        """Add entries to the artifact's metadata."""
        self._writer.note(**facts)
