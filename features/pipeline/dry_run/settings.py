"""How a recipe differs from an earlier one, under the names that the user types in a config."""

import ast
import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache
from typing import Any, Literal

from features.extract.feature import FeatureRecipe
from features.extract.pretrained.weights import is_placeholder
from features.extract.user_code import UserCodeRecipe, read_source
from features.models.folds import FoldsRecipe
from features.pipeline.state.backend_names import own_backends
from features.recipe import SOURCE, Recipe, Weights
from features.registry import names
from features.store.inspection.backend_names import backend_name
from features.store.inspection.recipe_diff import ABSENT, diff_mappings, format_value
from features.store.lookup.omitted_defaults import installed_defaults, is_recipe, restore_defaults
from features.user_code.hashing.declarations import member
from features.user_code.references import is_reference, split_reference

# Groups of a recipe's parameters that a config does not have: their options are typed beside the others.
UNTYPED_GROUPS = ("keep", "estimator", "source", "view", "tracker", "options")
# The parameters of the user's code that map files to digests, and those that follow from its code or options.
FILE_PARAMETERS = ("code", "contents", SOURCE)
DERIVED_PARAMETERS = ("floats", "inputs", "supervision", "has_fit", "parses_arguments")
MAX_VALUE_LENGTH = 60
DEFAULT = "its default"

Location = tuple[str, ...]
ReadDefaults = Callable[[], Mapping[str, str]]


@dataclass(frozen=True)
class Difference:
    """One difference between an earlier recipe and the current one.

    path         where it is in the recipe; for a file, its name comes last
    topic        a `value`, a recipe's `version`, a `file`'s content, what is `added` to the key, `missing` weights,
                 or a change in a `release`, which the path describes
    before, now  the formatted values; "" for a file
    """

    path: Location
    topic: Literal["value", "version", "file", "added", "missing", "found", "release"]
    before: str = ""
    now: str = ""

    def as_edit(self) -> str:
        """Describe it as a change since the last run."""
        if self.topic == "file":
            return f"{self.path[-1]} changed"
        if self.topic == "added":
            return f"the key now covers {self.path[-1]}"
        if self.topic == "missing":
            return f"{self.path[-1]} is missing, so it cannot be compared"
        if self.topic == "found":
            return f"{self.path[-1]} is now available"
        if self.topic == "release":
            return f"an earlier release {self.path[-1]}"
        return f"{self._subject} changed from {self.before} to {self.now}"

    def as_contrast(self) -> str:
        """Describe it as a difference from another config."""
        if self.topic == "file":
            return f"{self.path[-1]} differs"
        if self.topic in ("added", "missing", "found", "release"):
            return self.as_edit()
        return f"{self._subject} is {self.before} there and {self.now} here"

    @property
    def _subject(self) -> str:
        return f"the recipe version of {self.path[-1]}" if self.topic == "version" else ".".join(self.path)


_NOW_ISOLATED = Difference(("isolated",), "value", "false", "true")
_WITHOUT_TIMES = Difference(("stored its files without their times",), "release")
# A script's parameters that are set automatically, and what a user knows them as.
_NAMED_BY_COMMANDS = {
    "named_files": "what 'command' names by an absolute path",
    "seed_files": "what it names by an absolute path with {seed}",
    "score_files": "what 'score' names by an absolute path",
}


def feature_differences(before: Any, recipe: FeatureRecipe, earlier_entry: Any, entry: Any) -> list[Difference]:
    """Compare a feature's own parameters with a stored recipe. Those of the features that it reads are left out.

    The feature's earlier and current config entries show what the user typed.
    """
    found = list(_compare(_with_defaults(before), _with_defaults(recipe.content()), (), recipe.reads))
    differences = _with_declared_defaults(found, lambda: _defaults_of(own_backends(recipe)))
    own = [each for each in differences if each.path[0] != "frames"]
    of_frames = [each for each in differences if each.path[0] == "frames"]
    return _without_implied_policy([*_as_typed(own, recipe.kind, earlier_entry, entry), *of_frames])


def model_differences(before: Any, recipe: Recipe) -> list[Difference]:
    """Compare a model's options with a stored recipe."""
    return model_comparison(recipe)(before)


def model_comparison(recipe: Recipe) -> Callable[[Any], list[Difference]]:
    """Return `model_differences` for one model and many stored recipes. Its code is read once at most."""
    current = _with_folds_as_option(_with_defaults(recipe.content()))
    model = recipe.model if isinstance(recipe, FoldsRecipe) else recipe
    read_defaults = cache(lambda: _declared_defaults(model))
    return lambda before: _compare_models(before, current, read_defaults)


def _compare_models(before: Any, current: Any, read_defaults: ReadDefaults) -> list[Difference]:
    earlier = _with_folds_as_option(_with_defaults(before))
    differences = _with_declared_defaults(list(_compare(earlier, current, (), ())), read_defaults)
    if _NOW_ISOLATED in differences:  # it is not an option, so it is named only if nothing else explains the training
        differences.remove(_NOW_ISOLATED)
        differences = differences or [Difference(("the isolation of its folds",), "added")]
    if earlier["backend"] == current["backend"] == "script":
        differences = list(_in_terms_of_script(differences, earlier["parameters"]))
    return [replace(each, path=("name",)) if each.path == ("backend",) else _untyped(each) for each in differences]


def _in_terms_of_script(differences: Iterable[Difference], earlier: Mapping[str, Any]) -> Iterator[Difference]:
    """Reword or leave out the values that a script's entry does not have."""
    for each in differences:
        name = each.path[0] if each.topic == "value" else ""
        if name in _NAMED_BY_COMMANDS:
            yield Difference((_NAMED_BY_COMMANDS[name],), "file" if earlier.get(name) else "added")
        elif name != "training_code":
            yield each
        elif earlier.get("score") and not earlier.get(name):  # otherwise it follows from `score` or `code`
            yield _WITHOUT_TIMES


def _with_declared_defaults(differences: list[Difference], read_defaults: ReadDefaults) -> list[Difference]:
    """Fill in the defaults of the user's code. After an edit of that code, the earlier ones are unknown."""
    if not any(DEFAULT in (each.before, each.now) for each in differences):
        return differences
    defaults = read_defaults()
    is_edited = any(each.topic == "file" for each in differences)
    filled = []
    for each in differences:
        default = defaults.get(each.path[-1], DEFAULT) if each.path[-2:-1] == ("options",) else DEFAULT
        before = default if each.before == DEFAULT and not is_edited else each.before
        now = default if each.now == DEFAULT else each.now
        filled.append(replace(each, before=before, now=now))
    return filled


def _defaults_of(recipes: Iterable[Recipe]) -> dict[str, str]:
    return {name: value for recipe in recipes for name, value in _declared_defaults(recipe).items()}


def _declared_defaults(recipe: Recipe) -> dict[str, str]:
    """Return option -> formatted default, for the literal ones of the user's function or constructor."""
    if not isinstance(recipe, UserCodeRecipe) or recipe.file is None:
        return {}
    source = read_source(f"{recipe.file}:{split_reference(recipe.backend)[1]}", recipe.options)
    declared = source.declared
    if declared and isinstance(declared.node, ast.ClassDef):
        declared = member(source.program, declared, "__init__")
    if declared is None or not isinstance(declared.node, ast.FunctionDef):
        return {}
    signature = declared.node.args
    positional = zip(reversed([*signature.posonlyargs, *signature.args]), reversed(signature.defaults), strict=False)
    defaults = {}
    for parameter, node in (*positional, *zip(signature.kwonlyargs, signature.kw_defaults, strict=True)):
        with suppress(ValueError, TypeError):  # an expression, or no value that a config could have
            defaults[parameter.arg] = f"{_format(ast.literal_eval(node))} (its default)" if node else DEFAULT
    return defaults


def _with_defaults(content: Any) -> Any:
    return restore_defaults(content, installed_defaults(content))


def _with_folds_as_option(content: Any) -> Any:
    """Undo the wrapping of a cross-validated model, since a config has `folds` beside the model's options."""
    parameters = content["parameters"]
    is_wrapped = content["kind"] == "validation" and is_recipe(parameters.get("model"))
    if not is_wrapped:
        return {**content, "parameters": {"folds": None, **parameters}}
    model = parameters["model"]
    own = {name: value for name, value in parameters.items() if name != "model"}
    return {**model, "parameters": {**model["parameters"], **own}}


def _compare(before: Any, now: Any, path: Location, reads: Collection[str]) -> Iterator[Difference]:
    """Yield the differences between two values of a recipe."""
    is_input = bool(path) and is_recipe(now) and now["kind"] in reads
    if is_input:
        return
    if is_recipe(before) and is_recipe(now):
        yield from _compare_recipes(before, now, path, reads)
    elif _is_weights(before) and _is_weights(now):
        yield from _compare_weights(before, now, path)
    elif _is_group(before) and _is_group(now):
        for name in {**now, **before}:
            yield from _compare(before.get(name, ABSENT), now.get(name, ABSENT), (*path, name), reads)
    elif isinstance(before, list) and isinstance(now, list) and _are_parallel_groups(before, now):
        for earlier, current in zip(before, now, strict=True):
            yield from _compare(earlier, current, path, reads)
    elif _values_differ(before, now, path):
        yield Difference(path, "value", _format(before), _format(now))


def _compare_recipes(
    before: Mapping[str, Any], now: Mapping[str, Any], path: Location, reads: Collection[str]
) -> Iterator[Difference]:
    """Compare the parameters that both have. A manifest also holds paths on its machine, which no key covers."""
    same_backend = before["backend"] == now["backend"]
    if not same_backend:
        yield Difference((*path, "backend"), "value", _format(before), _format(now))
    elif before.get("version") != now["version"]:
        name = now["backend"] if now["backend"] in names(now["kind"]) or is_reference(now["backend"]) else now["kind"]
        yield Difference((*path, name), "version", _format(before.get("version")), _format(now["version"]))
    earlier, current = before["parameters"], now["parameters"]
    is_own_code = is_reference(now["backend"])
    hidden = (*FILE_PARAMETERS, *DERIVED_PARAMETERS) if is_own_code else (SOURCE,)
    if same_backend:
        yield from _compare_files(earlier, current, path, FILE_PARAMETERS if is_own_code else (SOURCE,))
    for name in current:
        if name in earlier and name not in hidden:
            yield from _compare(earlier[name], current[name], (*path, name), reads)


def _compare_files(
    before: Mapping[str, Any], now: Mapping[str, Any], path: Location, parameters: Collection[str]
) -> Iterator[Difference]:
    """Yield the edited files among the user's code and the data that its options name."""
    same_options = before.get("options") == now.get("options")
    for parameter in parameters:
        for each in diff_mappings(before.get(parameter) or {}, now.get(parameter) or {}):
            in_both = ABSENT not in (each.kin, each.this)
            if each.path and (in_both or parameter != "contents"):
                yield Difference((*path, each.path), "file")
            elif each.path and same_options and each.kin == ABSENT:  # after an upgrade, or once no code writes it
                yield Difference((*path, each.path), "added")


def _compare_weights(before: Mapping[str, Any], now: Mapping[str, Any], path: Location) -> Iterator[Difference]:
    if before["sha256"] == now["sha256"]:
        return
    if is_placeholder(Weights(**before)) and not is_placeholder(Weights(**now)):  # a target did not need them
        yield Difference((*path, now["name"]), "found")
    elif before["name"] != now["name"]:
        yield Difference(path, "value", _format(before), _format(now))
    elif is_placeholder(Weights(**now)):
        yield Difference((*path, now["name"]), "missing")
    else:
        yield Difference((*path, now["name"]), "file")


def _is_weights(value: Any) -> bool:
    return isinstance(value, Mapping) and value.keys() - {"path"} == {"name", "sha256"}


def _is_group(value: Any) -> bool:
    return isinstance(value, Mapping) and not is_recipe(value) and not _is_weights(value)


def _are_parallel_groups(before: list[Any], now: list[Any]) -> bool:
    return len(before) == len(now) and all(is_recipe(each) or _is_weights(each) for each in (*before, *now))


def _values_differ(before: Any, now: Any, path: Location) -> bool:
    """Return whether two values give different keys. Only the user's code tells 2 from 2.0."""
    if "options" in path:
        return json.dumps(before, sort_keys=True) != json.dumps(now, sort_keys=True)
    return bool(before != now)


def _format(value: Any) -> str:
    """Format a value as in a config. Only an option of the user's code can be absent; the code then has its default."""
    if value == ABSENT:
        return DEFAULT
    if is_recipe(value) or _is_weights(value):
        value = backend_name(value) if is_recipe(value) else value["name"]
    text = format_value(value) or '""'
    is_long = len(text) > MAX_VALUE_LENGTH and not isinstance(value, str)
    return f"{text[:MAX_VALUE_LENGTH]}..." if is_long else text


def _without_implied_policy(differences: list[Difference]) -> list[Difference]:
    """Leave out the `policy` of frames if `fps` or `every`, which imply it, are named."""
    is_implied = any(each.path[-1] in ("fps", "every") for each in differences)
    return [each for each in differences if not (is_implied and each.path[-1] == "policy")]


def _as_typed(differences: list[Difference], kind: str, before: Any, now: Any) -> list[Difference]:
    """Name differences as the config does. Values that merely follow from an edited entry are left out."""
    if not differences or not all(isinstance(entry, str | Mapping) for entry in (before, now)):
        return [*map(_untyped, differences)]
    choice = list(_choice_difference(kind, before, now))
    edited = _edited_keys(before, now)
    named = []
    others = []
    explained = set()
    for each in differences:
        keys = [key for key in edited if _is_typed_as(each.path, key)]
        explained.update(keys)
        if each.topic != "value":
            named.append(each)
        elif keys:
            named.append(replace(each, path=max(keys, key=len)))
        else:
            others.append(_untyped(each))
    follow_from_edits = bool(choice) or (bool(edited) and explained == set(edited))
    return list(dict.fromkeys([*choice, *named, *([] if follow_from_edits else others)]))


def _choice_difference(kind: str, before: Any, now: Any) -> Iterator[Difference]:
    """Yield the change of an entry's preset or backend. A plain name may be either."""
    earlier, current = _choices(before), _choices(now)
    if earlier and current and earlier != current:
        plain_names = all(name in names(kind) or is_reference(name) for name in (*earlier, *current))
        says_preset = any(isinstance(entry, Mapping) and "preset" in entry for entry in (before, now))
        key = "backend" if plain_names and not says_preset else "preset"
        yield Difference((key,), "value", " with ".join(earlier), " with ".join(current))


def _choices(entry: str | Mapping[str, Any]) -> list[str]:
    if isinstance(entry, str):
        return [entry]
    return [str(entry[key]) for key in ("preset", "backend") if key in entry]


def _edited_keys(before: Any, now: Any) -> list[Location]:
    """Return the keys in which two config entries differ, other than their preset, backend and label."""
    earlier, current = (entry if isinstance(entry, Mapping) else {} for entry in (before, now))
    paths = (each.path for each in diff_mappings(earlier, current))
    return [tuple(path.split(".")) for path in paths if path not in ("", "preset", "backend", "label")]


def _is_typed_as(path: Location, key: Location) -> bool:
    """Return whether a config key sets a recipe's parameter, which may be inside further groups.

    >>> _is_typed_as(("keep", "score"), ("score",)), _is_typed_as(("detector", "backend"), ("detector",))
    (True, True)
    """
    if path[-1:] == ("backend",) and key[-1] != "backend":
        path = path[:-1]
    groups = iter(path)
    return path[-1:] == key[-1:] and all(name in groups for name in key)


def _untyped(difference: Difference) -> Difference:
    """Name a difference that no config entry shows."""
    *groups, name = difference.path
    return replace(difference, path=(*(group for group in groups if group not in UNTYPED_GROUPS), name))
