"""The code, networks and options behind a result, by which a table tells methods with one label apart.

Everything in the recorded recipes counts, except a model's seed and what a preset chooses for each dataset.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, NamedTuple

from features.errors import ConfigError
from features.registry import find, names
from features.report.runs.compare import PATH_FIELDS, models_by_role, read_features
from features.report.runs.rows import KEY_DIGITS, StoredRun
from features.store.digest import digest
from features.store.store import Store
from features.user_code.references import is_reference

if TYPE_CHECKING:
    from features.store.sharing.remote import RemoteStore

# A footnote must fit on a line. A digest stands for what is left out.
MAX_OPTIONS, MAX_VALUE_LENGTH = 3, 40
DIGEST = re.compile("[0-9a-f]{64}")
# A model's `fit_sample_size` only matters on a dataset that is too small without it, and `python` is a local path.
_NOT_OF_METHOD = ("seed", "fit_sample_size", "python")


class Component(NamedTuple):
    """A backend, a weights file, or an option such as `stream=rgb`.

    digest  of a file, or of a backend's code and data. It identifies them under any name
    owner   the backend and its place in the recipe. An option is only compared with those of the same owner
    option  the name of an option
    preset  what chose a value that the user did not. Values from the same preset count as equal
    has_digest  whether its `name` ends with a digest, which stands for what is left out
    """

    name: str
    digest: str = ""
    owner: str = ""
    option: str = ""
    preset: str = ""
    has_digest: bool = False


Networks = dict[str, list[Component]]  # by `model` or a feature's kind


def find_networks(store: "Store | RemoteStore", run: StoredRun) -> Networks:
    """Return the components of a run's model, and of the features that its scores depend on."""
    frozen = run.root.frozen
    networks: Networks = {}
    for role, model in models_by_role(run).items():
        features = read_features(store, run, model).values()
        recipes = filter(None, [frozen.get("models", {}).get(model), *features])
        for kind, component in (pair for recipe in recipes for pair in _components(run, model, recipe, (role,))):
            networks.setdefault(kind, []).append(component)
    networks.pop("validation", None)  # folds have a caveat
    return networks


def describe_differences(own: Networks, line: Sequence[Networks]) -> Iterator[str]:
    """Describe each kind of `own` in which the results of a line differ, as in `flow: dis, quality=fast`."""
    for kind in own:
        if parts := _differing_parts(kind, own, line):
            yield f"{kind}: {', '.join(parts)}"


def readable_differences(own: Networks, line: Sequence[Networks]) -> Iterator[str]:
    """Like `describe_differences`, but with only the parts that need no digest, and only if those differ."""

    def readable(kind: str, networks: Networks) -> list[str]:
        return [text for text, has_digest in _differing_parts(kind, networks, line).items() if not has_digest]

    for kind in own:
        parts = readable(kind, own)
        if parts and any(readable(kind, other) != parts for other in line):
            yield f"{kind}: {', '.join(parts)}"


def unreadable_differences(own: Networks, line: Sequence[Networks]) -> list[str]:
    """Return those of `describe_differences` that `readable_differences` shortens or leaves out."""
    readable = set(readable_differences(own, line))
    return [text for text in describe_differences(own, line) if text not in readable]


def _differing_parts(kind: str, own: Networks, line: Sequence[Networks]) -> dict[str, bool]:
    """Return the text of each part of one kind -> whether it has a digest. Empty if the line's results agree."""
    components = own.get(kind, [])
    versions = [networks.get(kind, []) for networks in line]
    parts = [_named_parts(version) for version in versions]
    varied = _varied_options(versions)
    if not varied and len({frozenset(each.digest or each.name for each in version) for version in parts}) <= 1:
        return {}

    others = [each for version in parts for each in version]
    names = {_distinct_name(each, others): each.name for each in _named_parts(components)}
    options = {each.name: each.has_digest for each in components if (each.owner, each.option) in varied}
    shown = {text: options.get(text, True) for text in _first_options(list(options))}
    return {text: text != name for text, name in names.items()} | shown


def _named_parts(components: Sequence[Component]) -> list[Component]:
    return [each for each in components if each.name and not each.option]


def _varied_options(versions: Sequence[Sequence[Component]]) -> set[tuple[str, str]]:
    """Return (owner, option) of the options that differ. If a recipe omits one, its owner stands for the default."""
    indexed = [{(each.owner, each.option): each for each in version} for version in versions]
    varied = set()
    for owner, option in {(owner, option) for version in indexed for owner, option in version if option}:
        values = [version.get((owner, option), version[owner, ""]) for version in indexed if (owner, "") in version]
        presets = {each.preset for each in values}
        if len({each.name for each in values}) > 1 and (len(presets) > 1 or "" in presets):
            varied.add((owner, option))
    return varied


def _first_options(options: list[str]) -> list[str]:
    rest = options[MAX_OPTIONS:]
    if len(rest) < 2:
        return options
    return [*options[:MAX_OPTIONS], f"{len(rest)} more ({digest('options', sorted(rest))[:KEY_DIGITS]})"]


def _distinct_name(component: Component, others: Sequence[Component]) -> str:
    """Return a component's name, with its digest if another has the same name."""
    is_ambiguous = any(other.name == component.name and other.digest != component.digest for other in others)
    return (
        f"{component.name} ({component.digest[:KEY_DIGITS]})" if is_ambiguous and component.digest else component.name
    )


def _components(
    run: StoredRun, model: str, recipe: Mapping[str, Any], place: tuple[str, ...]
) -> Iterator[tuple[str, Component]]:
    """Yield the components of a frozen recipe and of those in it, each with the kind of the recipe that holds it.

    `place` is the fusion's member or "", then the kind whose config entry sets the recipe, and the path within that.
    """
    kind = recipe["kind"]
    values = dict(_flatten(_parameters(recipe)))
    if len(place) == 1 or kind == "model" or recipe == run.root.features_of(model).get(kind):
        place = (place[0], kind)
    backend = _backend(recipe, values, "/".join(place))._replace(preset=_preset(run, model, place[1]))
    unstated = _preset_options(recipe, values, run.dataset)
    yield kind, backend
    yield kind, Component(f"recipe version {recipe['version']}", owner=backend.owner, option="recipe version")
    for path, value in sorted(values.items(), key=lambda pair: pair[0].count(".")):  # details last
        if _is_recipe(value):
            yield from _components(run, model, value, (*place, path))
        elif _is_weights(value):
            file = value["name"].removesuffix("/model.safetensors")  # a Hub model is named by its folder
            yield kind, Component(PurePosixPath(file).name, value["sha256"])
        elif not _is_digest(value):
            whole = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
            text = f"{path.removeprefix('options.')}={_shorten(whole)}"
            preset = backend.preset if path in unstated else ""
            yield kind, Component(text, "", backend.owner, path, preset, has_digest=len(whole) > MAX_VALUE_LENGTH)


def _backend(recipe: Mapping[str, Any], values: Mapping[str, Any], place: str) -> Component:
    """Return a recipe's backend. It has no name if it only wraps others, or decodes frames."""
    name = PurePosixPath(recipe["backend"]).name
    declared = name.rpartition(":")[2]  # the user's file may have been copied
    contents = sorted(filter(_is_digest, values.values()))
    is_wrapper = any(_is_recipe(part) and part["kind"] == recipe["kind"] for part in values.values())
    if contents:
        return Component(name, digest("code", [declared, *contents]), f"{place}/{declared}")
    return Component("" if is_wrapper or recipe["kind"] == "frames" else name, "", f"{place}/{declared}")


def _parameters(recipe: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters that define a recipe's method."""
    ignored = {*PATH_FIELDS, *(_NOT_OF_METHOD if recipe["kind"] == "model" else ())}
    if is_reference(recipe["backend"]):
        ignored.add("floats")  # it repeats options
        with suppress(ConfigError):  # a kind of a later version
            fields = find(recipe["kind"], recipe["backend"]).model_fields  # an adapter: the file is not read
            ignored.update(name for name, field in fields.items() if field.exclude)
    return {name: value for name, value in recipe["parameters"].items() if name not in ignored}


def _preset(run: StoredRun, model: str, kind: str) -> str:
    """Identify what a recipe was resolved from. Equal entries of a feature can differ only through the dataset."""
    if kind == "model":
        return "defaults"
    asked = run.root.asked.get("features")
    return "" if asked is None else json.dumps([asked.get(kind), run.root.feature(model, kind)], sort_keys=True)


def _preset_options(recipe: Mapping[str, Any], values: Mapping[str, Any], dataset: str) -> set[str]:
    """Return the options that count as chosen by `_preset`. For a model, these equal its defaults on the dataset."""
    if recipe["kind"] != "model":
        return {path for path, value in values.items() if not isinstance(value, str)}  # text may name a network
    if not names("model").get(recipe["backend"], "").startswith("features."):  # reading a store imports no plug-in
        return set()
    declared = find("model", recipe["backend"])
    defaults = {name: field.default for name, field in declared.model_fields.items()}
    defaults.update(declared._dataset_defaults(dataset))
    return {
        path
        for path, value in _flatten(defaults)
        if values.get(path) == (list(value) if isinstance(value, tuple) else value)
    }


def _flatten(values: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield (dotted path, value). Recipes, weights and lists of plain values stay whole."""
    for name, value in values.items():
        if isinstance(value, list) and any(isinstance(entry, Mapping) for entry in value):
            yield from _flatten(dict(enumerate(value)), f"{prefix}{name}.")
        elif isinstance(value, Mapping) and not (_is_recipe(value) or _is_weights(value)):
            yield from _flatten(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", value


def _shorten(text: str) -> str:
    if len(text) <= MAX_VALUE_LENGTH:
        return text
    return f"{text[: MAX_VALUE_LENGTH - KEY_DIGITS]}... ({digest('value', ascii(text))[:KEY_DIGITS]})"


def _is_digest(value: Any) -> bool:
    return isinstance(value, str) and DIGEST.fullmatch(value) is not None


def _is_weights(value: Any) -> bool:
    return isinstance(value, Mapping) and value.keys() >= {"name", "sha256"}


def _is_recipe(value: Any) -> bool:
    return isinstance(value, Mapping) and value.keys() >= {"kind", "backend", "parameters"}
