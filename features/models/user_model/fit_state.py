"""The outcome of the user's `fit`: how it is kept while the job goes on, and stored in the model."""

import json
import re
import zipfile
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import FeaturesError
from features.extract.user_code import as_numbers
from features.models.user_model.fit_effects import FitEffects, Instance
from features.store.arrays.specs import DTYPES, ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.files.atomic import atomic_write

_ARRAY_NAME = re.compile(r"(?!.*\.json$)[A-Za-z][\w.]{0,99}", re.ASCII)
_CHUNK_VALUES = 1 << 20
RETURNED = "fit_returned"  # a statistic, if `fit` returned None or its instance
TENSORS = "state_tensors"  # a statistic: the top-level values of the state that were tensors


def split_state(result: Any) -> tuple[dict[str, np.ndarray], Any]:
    """Split what `fit` returned into the top-level values that convert to arrays, and the rest; None if there is none.

    In the rest, these values are None, which keeps their order.
    """
    if not isinstance(result, Mapping):
        return {}, result
    arrays = {}
    for name, value in result.items():
        with suppress(TypeError, RuntimeError):  # a tensor that NumPy cannot hold
            array = as_numbers(value)
            if isinstance(name, str) and array is not None and array.dtype.name in (*DTYPES, "bool"):
                arrays[name] = array.copy()  # `score` may change the original
    rest = {name: None if name in arrays else value for name, value in result.items()}
    return arrays, rest if len(arrays) < len(rest) else None


def join_state(arrays: Mapping[str, np.ndarray], rest: Any) -> Any:
    """Undo `split_state`."""
    if rest is None:
        return arrays
    return rest | dict(arrays) if arrays else rest


@dataclass(frozen=True)
class FitOutcome:
    """Everything that a model holds: the top-level arrays of the state, the effects and the statistics."""

    arrays: Mapping[str, np.ndarray]
    effects: FitEffects
    statistics: Mapping[str, Any]

    def state(self, instance: Instance) -> Any:
        """Return what `score` gets as its state: what `fit` returned."""
        if returned := self.statistics.get(RETURNED):
            return instance.value if returned == "self" else None
        rest = None if self.effects.returned is None else self.effects.read_returned(instance.code)
        return join_state(self.arrays, rest)

    def write(self, out: ArtifactWriter) -> None:
        """Write the model. The statistic `state` lists the name, array, dtype and shape of each top-level array."""
        listed = []
        for number, (name, array) in enumerate(self.arrays.items()):
            stored = name if _ARRAY_NAME.fullmatch(name) else f"state-{number}"
            listed.append([name, stored, array.dtype.name, array.shape])
            if array.size:
                values = np.atleast_1d(array.astype("uint8" if array.dtype == bool else array.dtype.name, copy=False))
                rows = min(len(values), max(1, _CHUNK_VALUES * len(values) // values.size))
                out.add(ArraySpec(stored, values.dtype.name, values.shape[1:], rows))
                out.append(stored, values)
        self.effects.write(out, self.arrays)
        out.note(state=listed, **self.statistics)

    @classmethod
    def read(cls, model: Artifact) -> FitOutcome:
        """Read a model."""
        statistics = model.meta["statistics"]
        arrays = {
            name: np.array(model[stored][:], dtype).reshape(shape) if all(shape) else np.empty(shape, dtype)
            for name, stored, dtype, shape in statistics["state"]
        }
        return cls(arrays, FitEffects.read(model, arrays), statistics)

    def save(self, file: Path) -> None:
        """Keep it for the next attempt, in case this job dies before the model is in the store."""
        head = json.dumps([list(self.arrays), self.effects.to_json(), self.statistics]).encode()
        # Without this copy, the model can still be stored.
        with suppress(OSError, FeaturesError), atomic_write(file) as partial, partial.open("wb") as stream:
            np.savez(stream, np.frombuffer(head, np.uint8), *self.arrays.values(), *self.effects.blobs)

    @classmethod
    def load(cls, file: Path) -> FitOutcome | None:
        """Read the file of `save`; None if it is missing or damaged."""
        try:
            with file.open("rb") as stream, np.load(stream) as archive:  # NumPy leaves a damaged file open
                head, *data = (archive[f"arr_{number}"] for number in range(len(archive.files)))
        except OSError, ValueError, EOFError, zipfile.BadZipFile:
            return None
        names, effects, statistics = json.loads(head.tobytes())
        return cls(dict(zip(names, data, strict=False)), FitEffects(blobs=data[len(names) :], **effects), statistics)
