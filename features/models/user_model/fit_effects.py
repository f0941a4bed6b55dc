"""What `fit` leaves on its instance, in the user's modules and in files, and how the scoring job gets it back.

The effects are the difference between the fitted instance and one from a new import. Unlike a pickle, they name no
library function and no path. The job keeps them in the work folder before it calls `score` as a check.

The effects do not depend on `score`, which is not part of a model's key. The check calls `score`, so it records which
code it holds for.
"""

import json
import logging
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import PurePath
from typing import Any, Literal

import numpy as np

from features.errors import Newer, UserCodeError
from features.extract.user_code import UserCode
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.user_code.object_graph.difference import Difference, has_lost_part
from features.user_code.object_graph.nodes import SCALARS, LostValueError, describe_place, find_lost_value
from features.user_code.object_graph.patch import Patch
from features.utils.text.formatting import format_size, printable
from features.utils.text.layout import and_more

LOGGER = logging.getLogger(__name__)
# The arrays of a model, both uint8. No name of a state has a hyphen and no number.
CHANGES, DATA = "fit-changes", "fit-data"
# The version of their format is a statistic, so that adding it changed no model's content. Absent, it is 1.
VERSION, FORMAT_VERSION = "fit_changes_version", 1
LARGE_BYTES = 100_000_000
FILES, CHECK = "fit_files", "fit_check"  # the statistics of a `FitCheck`
_CHUNK_BYTES = 1 << 22
_HIDDEN_STATE = (
    "score depends on something that fit changed, but that cannot be stored, such as a cache, a closure or an object "
    "of a library; return its arrays from fit, and load them in score"
)


class NotRestored(UserCodeError):
    """`score` needs something that `fit` made, but that the stored model lacks."""

    def __str__(self) -> str:
        return Exception.__str__(self)  # shortening would cut its remedy. The error that it quotes is limited already


class NotRebuilt(UserCodeError):
    """The stored objects do not fit their classes any more, as after a library has dropped or changed one."""


@contextmanager
def _rebuilding(code: UserCode) -> Iterator[None]:
    """Raise NotRebuilt for a mismatch in the block. A fault of the machine, such as a missing library, passes."""
    try:
        yield
    except LostValueError:
        raise
    except (ImportError, AttributeError, LookupError, TypeError, ValueError) as error:
        if _lacks_library(error):  # the model is intact, and colleagues may use it
            raise
        reason = f"{type(error).__name__}: {error}"
        problem = f"the stored model of {code.where} cannot be rebuilt with the installed libraries ({reason})"
        raise NotRebuilt._with_remedy(problem, "to train it again, raise its 'version' and run its config") from error


def _lacks_library(error: Exception) -> bool:
    """Return whether a library cannot be imported at all, rather than having lost one of its modules."""
    is_submodule = isinstance(error, ModuleNotFoundError) and "." in (error.name or "")
    return isinstance(error, ImportError) and not is_submodule


@dataclass(frozen=True)
class Instance:
    """An instance of the user's class, and the import of the code that it comes from.

    texts  the strings and paths that the constructor has set, which are not stored
    """

    code: UserCode
    value: Any
    texts: dict[str, str | PurePath] = field(init=False, default_factory=dict)

    def __post_init__(self) -> None:
        attributes = getattr(self.value, "__dict__", {})
        self.texts.update({name: each for name, each in attributes.items() if isinstance(each, str | PurePath)})

    def unconstructed(self) -> Instance:
        """Return an instance with only the `texts`. All other attributes differ from it, and so are stored whole."""
        cls: Any = type(self.value)
        with self.code.running():
            value = cls.__new__(cls)
        getattr(value, "__dict__", {}).update(self.texts)
        return Instance(self.code, value)

    def graph(self) -> dict[str, Any]:
        """Return the objects from which everything that `score` can read is reached."""
        return {"self": self.value} | {name: each for name, each in self.code.modules().items() if name != "self"}


@dataclass(frozen=True)
class FitEffects:
    """The changes that turn a new instance into the fitted one, and the part of the state that is not plain arrays.

    changes, blobs, opaque  as in `Difference`
    modules   the user's modules that the changes and the state name
    returned  the result of `Difference.encode_partly`; None if `fit` returned nothing but arrays
    """

    changes: list[Any] = field(default_factory=list)
    blobs: list[np.ndarray] = field(default_factory=list)
    modules: list[str] = field(default_factory=list)
    opaque: list[Any] = field(default_factory=list)
    returned: Any = None

    def apply(self, instance: Instance) -> None:
        """Change a new instance. Raises NotRebuilt if the changes do not fit it."""
        if self.changes:
            with instance.code.running():
                patch = self._patch(instance.code)
                with _rebuilding(instance.code):
                    patch.apply(instance.graph(), self.changes)

    def read_returned(self, code: UserCode) -> Any:
        """Rebuild what `fit` returned, with the classes of this import."""
        with code.running():
            patch = self._patch(code)
            with _rebuilding(code):
                return patch.decode(self.returned)

    def _patch(self, code: UserCode) -> Patch:
        code.import_modules(self.modules)
        return Patch(self.blobs, code.modules(), code.device)

    def selected(self, restore: str) -> FitEffects:
        """Return the changes for a `FitCheck.restore`."""
        if restore == "failed":  # any use of a suspect must raise
            return replace(self, changes=[*self.changes, *(["lose", at, describe_place(at)] for at in self.opaque)])
        stored = [change for change in self.changes if change[0] != "lose"]
        if restore == "whole":
            return replace(self, changes=[["skip", *each[1:]] if has_lost_part(each) else each for each in stored])
        return replace(self, changes={"stored": stored, "none": []}.get(restore, self.changes))

    @property
    def is_complete(self) -> bool:
        """Whether nothing is known or suspected to be lost."""
        loses = any(change[0] == "lose" for change in self.changes)
        return not (loses or self.opaque or has_lost_part([self.changes, self.returned]))

    def warn_if_large(self, where: str) -> None:
        """Warn if the changes take much space, as when `fit` keeps its training data, and name the largest."""
        sizes = Counter[str]()
        for _, place, value in self.changes:
            blobs = re.findall(r'"(?:array|tensor)": (\d+)', text := json.dumps(value))
            sizes[describe_place(place[:2])] += len(text) + sum(self.blobs[int(number)].size for number in blobs)
        if sizes.total() > LARGE_BYTES:
            LOGGER.warning(
                "%s: fit leaves %s behind, most in %s, and each model stores it; delete what score does not need "
                "before fit returns",
                where,
                format_size(sizes.total()),
                sizes.most_common(1)[0][0],
            )

    def to_json(self) -> dict[str, Any]:
        """Return everything but the blobs."""
        return {name: value for name, value in vars(self).items() if name != "blobs"}

    def write(self, out: ArtifactWriter, state: Mapping[str, np.ndarray]) -> None:
        """Add them to a model. Equal data, such as that of `self.net` and of its `state_dict`, is stored once."""
        if not self.changes and not self.opaque and self.returned is None:
            return
        seen: dict[tuple[int, bytes], list[tuple[Any, np.ndarray]]] = {}
        for name, array in state.items():
            seen.setdefault(_signature(data := _as_bytes(array)), []).append((name, data))
        sources: list[Any] = []  # the name of an array of the state, [number of an earlier blob], or a size in DATA
        out.add(ArraySpec(DATA, "uint8", (), _CHUNK_BYTES))
        for number, blob in enumerate(self.blobs):
            alike = seen.setdefault(_signature(blob), [])
            sources.append(next((source for source, data in alike if np.array_equal(data, blob)), blob.size))
            if isinstance(sources[-1], int):
                out.append(DATA, blob)
                alike.append(([number], blob))
        text = json.dumps({**self.to_json(), "blobs": sources})
        out.add(ArraySpec(CHANGES, "uint8", (), _CHUNK_BYTES))
        out.append(CHANGES, np.frombuffer(text.encode(), np.uint8))
        out.note(**{VERSION: FORMAT_VERSION})

    @classmethod
    def read(cls, model: Artifact, state: Mapping[str, np.ndarray]) -> FitEffects:
        """Read what `write` has stored. Raises Newer if a later version has."""
        if (version := model.meta["statistics"].get(VERSION, 1)) != FORMAT_VERSION:
            raise Newer(
                f"model {model.key[:12]} has {CHANGES} of version {version!r}, but this release reads version "
                f"{FORMAT_VERSION}; upgrade vad-features, or raise the model's option 'version' to train it again"
            )
        if CHANGES not in model.names:
            return cls()
        stored = json.loads(model[CHANGES][:].tobytes())
        data = model[DATA][:]
        start = 0
        blobs: list[np.ndarray] = []
        for source in stored["blobs"]:
            if isinstance(source, int):
                blobs.append(data[start : (start := start + source)])
            else:
                blobs.append(_as_bytes(state[source]).copy() if isinstance(source, str) else blobs[source[0]])
        return cls(stored["changes"], blobs, stored["modules"], stored.get("opaque", []), stored.get("returned"))


def _as_bytes(array: np.ndarray) -> np.ndarray:
    return np.ascontiguousarray(array).reshape(-1).view(np.uint8)


def _signature(data: np.ndarray) -> tuple[int, bytes]:
    return data.size, data[:32].tobytes()


def find_effects(fitted: Instance, fresh: Instance, returned: Any, unused: Collection[tuple[str, str]]) -> FitEffects:
    """Find what `fit` changed, and encode what it `returned`. `unused` are the (module, name) that it cannot reach."""
    with fresh.code.running():
        fresh.code.import_modules(fitted.code.modules())
    with fitted.code.running():
        reference, own = fresh.graph(), fitted.code.modules()
        graph = {name: value for name, value in fitted.graph().items() if name in reference}
        difference = Difference(graph, reference, own, fitted.code.device, _without_aliases(unused, own))
        encoded = difference.encode_partly(returned)
    if difference.lost:
        message = "%s: fit returned %s, which cannot be stored, so score cannot use it"
        LOGGER.warning(message, fitted.code.where, difference.lost[0])
    text = json.dumps([difference.changes, difference.opaque, encoded])  # the check must see what scoring will read
    changes, opaque, encoded = json.loads(text)
    return FitEffects(changes, difference.blobs, [name for name in own if json.dumps(name) in text], opaque, encoded)


def _without_aliases(unused: Collection[tuple[str, str]], own: Mapping[str, Any]) -> set[tuple[str, str]]:
    """Keep the variables whose object has no other name, through which `fit` could change it."""
    values = {(module, name): value for module, each in own.items() for name, value in vars(each).items()}
    used = {id(value) for at, value in values.items() if at not in unused and not isinstance(value, SCALARS)}
    return {at for at in unused if id(values.get(at)) not in used}


@dataclass(frozen=True)
class FitCheck:
    """Whether a restored instance scored like the fitted one.

    recipe   digest of the recipe whose `score` was used; "" if the check did not take place
    restore  the changes that it needed: all, those that can be stored, those that can be stored whole, or none.
             `failed` if nothing helped
    files    path -> digest of the files that `fit` wrote and `score` read
    passed   whether it did. Only the training job knows this
    """

    recipe: str = ""
    restore: Literal["all", "stored", "whole", "none", "failed"] = "all"
    files: Mapping[str, str] = field(default_factory=dict)
    passed: bool = field(default=False, compare=False)

    def statistics(self) -> dict[str, Any]:
        """Return the statistics that record it in a model."""
        return {CHECK: {"recipe": self.recipe, "restore": self.restore}} | ({FILES: self.files} if self.files else {})

    @classmethod
    def read(cls, statistics: Mapping[str, Any], recipe: str) -> FitCheck:
        """Read a model's check. A model without the record has `score` in its key, and was stored only if it passed."""
        record = statistics.get(CHECK, {"recipe": recipe, "restore": "all"})
        return cls(record["recipe"], record["restore"], statistics.get(FILES, {}))

    def restore_instance(self, instance: Instance, effects: FitEffects, recipe: str) -> None:
        """Make a new instance like the fitted one. Raises UserCodeError if this recipe has failed the check."""
        if self.recipe != recipe:
            self._warn_unchecked(instance.code, effects)
        elif self.restore == "failed":
            suspects = ", ".join(map(describe_place, effects.opaque[:3]))
            hint = f"; it may be in {printable(suspects):.200}" if suspects else ""
            raise NotRestored(f"{_HIDDEN_STATE}{hint} ({instance.code.where})")
        effects.selected(self.restore).apply(instance)

    def _warn_unchecked(self, code: UserCode, effects: FitEffects) -> None:
        applied = effects.selected(self.restore).changes
        places = [*effects.opaque, *(change[1] for change in effects.changes if change not in applied)]
        names = ["a library"] if self.restore == "failed" else [describe_place(place) for place in places]
        if names:
            LOGGER.warning(
                "%s: score must not rely on what fit changed in %s, which is not restored; the training did not check "
                "this score, so raise 'version' if in doubt",
                code.where,
                ", ".join(names[:3]) + and_more(names, 3),
            )


def check_effects(
    effects: FitEffects,
    fitted: Instance,
    instances: Iterator[Instance],
    score: Callable[[Instance], np.ndarray],
    recipe: str,
) -> FitCheck:
    """Find the changes with which a new instance scores like the fitted one. `score` scores one video.

    A `score` that rebuilds its network from the state may need the new instance's own values.
    """
    expected = score(fitted)
    needs_lost = False
    tried = list[Any]()
    for restore in ("all", "stored", "whole", "none"):
        if (candidate := effects.selected(restore)).changes in tried:
            continue
        tried.append(candidate.changes)
        try:
            candidate.apply(instance := next(instances))
            if _scores_alike(expected, score(instance), partial(score, fitted)):
                return FitCheck(recipe, restore, instance.code.files_written_since(fitted.code), passed=True)
        except UserCodeError as error:
            needs_lost |= find_lost_value(error) is not None
    return FitCheck(recipe, "all" if needs_lost else "failed")  # scoring names the value that is lost


def new_instance(fitted: Instance, create: Callable[[UserCode], Instance], warn: bool = False) -> Instance:
    """Create an instance from a new import. Code that works only once in a process must not cost the training."""
    try:
        return create(fitted.code.reloaded())
    except Exception as error:  # as when it adds a class to a library's registry
        if warn:
            message = "%s: what fit changes outside the instance does not reach score, since a second set-up fails: %s"
            LOGGER.warning(message, fitted.code.where, error)
    try:
        return create(fitted.code)
    except Exception:  # as when the constructor starts a process group, or a second network does not fit the GPU
        return fitted.unconstructed()


def _scores_alike(expected: np.ndarray, actual: np.ndarray, repeat: Callable[[], np.ndarray]) -> bool:
    """Return whether scores agree, apart from rounding and the randomness that `repeat` shows in the expected ones."""
    finite = np.isfinite(expected)
    if actual.shape != expected.shape or (np.isfinite(actual) != finite).any():
        return False
    values = expected[finite].astype(np.float64)
    error = np.abs(actual[finite] - values).max(initial=0)
    if error == 0 or error <= 1e-4 * np.ptp(values):
        return True
    noise = np.abs(repeat()[finite] - values).max()
    return bool(error <= 10 * noise)
