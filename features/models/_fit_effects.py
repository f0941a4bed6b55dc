"""What `fit` leaves on its instance, in the user's modules and in files, and how the scoring job gets it back."""

import json
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from features._user_code.graph_difference import Difference
from features._user_code.graph_patch import Patch
from features.errors import UserCodeError
from features.extract._user_code import UserCode
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

LOGGER = logging.getLogger(__name__)
# The arrays of a model, both uint8. No name of a state has a hyphen and no number.
CHANGES, DATA = "fit-changes", "fit-data"
FILES = "fit_files"  # the statistic of `FitEffects.files`
_CHUNK_BYTES = 1 << 22


@dataclass(frozen=True)
class Instance:
    """An instance of the user's class, and the import of the code that it comes from."""

    code: UserCode
    value: Any

    def graph(self) -> dict[str, Any]:
        """Return the objects from which everything that `score` can read is reached."""
        return {"self": self.value} | {name: each for name, each in self.code.modules().items() if name != "self"}


@dataclass(frozen=True)
class FitEffects:
    """The changes that turn a new instance into the fitted one.

    changes, blobs  as in `Difference`
    modules         the user's modules that the changes name
    files           path -> digest of the files that `fit` wrote and `score` reads
    """

    changes: list[Any] = field(default_factory=list)
    blobs: list[np.ndarray] = field(default_factory=list)
    modules: list[str] = field(default_factory=list)
    files: Mapping[str, str] = field(default_factory=dict)

    def apply(self, instance: Instance) -> None:
        """Change a new instance. Raises UserCodeError if the changes do not fit it."""
        code = instance.code
        if changed := code.changed_files(self.files):
            raise UserCodeError(
                f"score reads {changed[0]}, which fit wrote and something else has replaced, such as another seed; "
                f"return its content from fit instead ({code.where})"
            )
        if self.changes:
            with code.running():
                code.import_modules(self.modules)
                Patch(self.blobs, code.modules(), code.device).apply(instance.graph(), self.changes)

    def write(self, out: ArtifactWriter, state: Mapping[str, np.ndarray]) -> None:
        """Add them to a model. Data that the returned `state` has too is stored once."""
        if self.files:
            out.note(**{FILES: self.files})
        if not self.changes:
            return
        by_size: dict[int, list[str]] = {}
        for name, array in state.items():
            by_size.setdefault(array.nbytes, []).append(name)
        sources: list[str | int] = []
        out.add(ArraySpec(DATA, "uint8", (), _CHUNK_BYTES))
        for blob in self.blobs:
            equal = (name for name in by_size.get(blob.size, ()) if np.array_equal(_as_bytes(state[name]), blob))
            sources.append(next(equal, blob.size))
            if isinstance(sources[-1], int):
                out.append(DATA, blob)
        text = json.dumps({"changes": self.changes, "modules": self.modules, "blobs": sources})
        out.add(ArraySpec(CHANGES, "uint8", (), _CHUNK_BYTES))
        out.append(CHANGES, np.frombuffer(text.encode(), np.uint8))

    @classmethod
    def read(cls, model: Artifact, state: Mapping[str, np.ndarray]) -> "FitEffects":
        """Read what `write` has stored."""
        files = model.meta["statistics"].get(FILES, {})
        if CHANGES not in model.names:
            return cls(files=files)
        stored, data, start, blobs = json.loads(model[CHANGES][:].tobytes()), model[DATA][:], 0, []
        for source in stored["blobs"]:
            blobs.append(_as_bytes(state[source]).copy() if isinstance(source, str) else data[start : start + source])
            start += 0 if isinstance(source, str) else source
        return cls(stored["changes"], blobs, stored["modules"], files)


def _as_bytes(array: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(array).reshape(-1).view(np.uint8)


def find_effects(
    fitted: Instance, create: Callable[[UserCode], Instance], score: Callable[[Instance], np.ndarray]
) -> FitEffects:
    """Find what `fit` changed, and check that a new instance with these changes scores like the fitted one.

    `score` scores one video. Raises UserCodeError if the scores differ.
    """
    fresh = _new_instance(fitted, create, warn=True)
    with fresh.code.running():
        fresh.code.import_modules(fitted.code.modules())
    with fitted.code.running():
        reference = fresh.graph()
        graph = {name: value for name, value in fitted.graph().items() if name in reference}
        difference = Difference(graph, reference, fitted.code.modules(), fitted.code.device)
    text = json.dumps(difference.changes)  # the check must see what the scoring job will read
    effects = FitEffects(json.loads(text), difference.blobs, [name for name in graph if json.dumps(name) in text])
    try:
        expected = score(fitted)
    except UserCodeError as error:  # the scoring job reports it, unless only training videos cause it
        LOGGER.info("score fails on a training video, so the restored model is not checked: %s", error)
        return effects
    problem = None
    for number, candidate in enumerate(_candidates(effects)):
        instance = _new_instance(fitted, create) if number else fresh
        try:
            candidate.apply(instance)
            if _scores_alike(expected, instance, score):
                return replace(candidate, files=instance.code.files_written_since(fitted.code))
        except UserCodeError as error:
            problem = problem or (error if "fit left" in str(error) else None)
    raise problem or UserCodeError(
        "score depends on something that fit changed, but that cannot be stored, such as a cache, a closure or an "
        f"object of a library; return its arrays from fit, and load them in score ({fitted.code.where})"
    )


def _candidates(effects: FitEffects) -> list[FitEffects]:
    """List what to try. A `score` that rebuilds its network from the state may need the new instance's own values."""
    stored = [change for change in effects.changes if change[0] != "lose"]
    partly = [replace(effects, changes=stored)] if len(stored) < len(effects.changes) else []
    return [effects, *partly, *([FitEffects()] if stored else [])]


def _new_instance(fitted: Instance, create: Callable[[UserCode], Instance], warn: bool = False) -> Instance:
    """Create an instance from a new import or, if the file cannot be imported twice, from the same."""
    try:
        return create(fitted.code.reloaded())
    except UserCodeError as error:  # as when it adds a class to a library's registry
        if warn:
            message = "%s: what fit changes outside the instance does not reach score, since a second import fails: %s"
            LOGGER.warning(message, fitted.code.where, error)
        return create(fitted.code)


def _scores_alike(expected: np.ndarray, instance: Instance, score: Callable[[Instance], np.ndarray]) -> bool:
    """Return whether an instance gives these scores, apart from rounding and its own randomness."""
    actual, finite = score(instance), np.isfinite(expected)
    if actual.shape != expected.shape or (np.isfinite(actual) != finite).any():
        return False
    values = expected[finite].astype(np.float64)
    error = np.abs(actual[finite] - values).max(initial=0)
    if error == 0 or error <= 1e-4 * np.ptp(values):
        return True
    noise = np.abs(score(instance)[finite].astype(np.float64) - actual[finite]).max()
    return bool(error <= 10 * noise)
