"""Reading and writing the per-video scores of one job. `features.store.parts` describes their place in the store."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.errors import Damaged, NotStored
from features.pipeline.jobs.job_logging import LOGGER
from features.recipe import Recipe
from features.store.arrays.specs import ArraySpec
from features.store.artifact import ArtifactWriter
from features.store.digest import artifact_key
from features.store.inspection.damage import discard_damaged
from features.store.parts import PART_KIND, PARTS
from features.store.store import Store

CHUNK_VALUES = 2**18


@dataclass(frozen=True)
class Part:
    """The identity of one video's scores. `inputs` maps roles to keys or digests; `name` is the video's ID."""

    recipe: Recipe
    inputs: Mapping[str, str]
    name: str

    @property
    def key(self) -> str:
        """The key in the store."""
        return artifact_key(self.recipe.digest, self.inputs.values())


class PartStore:
    """The per-video scores that one job reads and writes.

    repaired  names of the parts that were damaged, and so reported as missing
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._used: dict[str, None] = {}
        self.repaired: list[str] = []

    def load(self, part: Part) -> tuple[dict[str, np.ndarray], dict[str, Any]] | None:
        """Return a part's arrays and facts, or None if it has to be computed. A damaged part goes to the trash."""
        key = part.key
        try:
            with self._store.open(PART_KIND, key) as artifact:
                statistics = artifact.meta["statistics"]
                arrays = {
                    name: np.asarray(artifact[name][:]).astype(dtype, copy=False).reshape(shape)
                    for name, (dtype, shape) in statistics["layout"].items()
                }
        except NotStored:
            return None
        except Damaged as error:
            discard_damaged(self._store, PART_KIND, key, error)
            LOGGER.warning("%s; scoring %s again", error, part.name)
            self.repaired.append(f"{PART_KIND} of {part.name}")
            return None
        self._used[key] = None
        return arrays, statistics["facts"]

    def save(self, part: Part, arrays: Mapping[str, np.ndarray], facts: Mapping[str, Any]) -> None:
        """Store a part. Arrays are flattened, because the store has no booleans, scalars or empty rows."""
        key = part.key
        with self._store.create(PART_KIND, key, recipe=part.recipe, inputs=part.inputs, names=[part.name]) as out:
            for name, array in arrays.items():
                values = array.astype(np.uint8).ravel() if array.dtype == bool else array.ravel()
                out.add(ArraySpec(name, values.dtype.name, (), min(max(1, len(values)), CHUNK_VALUES)))
                out.append(name, values)
            out.note(layout={name: [array.dtype.name, array.shape] for name, array in arrays.items()}, facts=facts)
        self._used[key] = None

    def keep(self, part: Part) -> None:
        """Count a part as used without reading it, if it is stored."""
        if self._store.has(PART_KIND, part.key):
            self._used[part.key] = None

    def add_uses(self, other: PartStore) -> None:
        """Count what another thread has used and repaired. The caller's order keeps the list of parts reproducible."""
        self._used |= other._used
        self.repaired += other.repaired

    def list_in(self, out: ArtifactWriter) -> None:
        """Record the parts that were used in the artifact assembled from them, which protects them from `gc`."""
        if self._used:
            out.note(**{PARTS: list(self._used)})
