"""The backends, networks and streams behind a result, by which a table tells experiments with one label apart."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, NamedTuple

from features.errors import StoreError
from features.report.runs import StoredRun
from features.store.store import Store

if TYPE_CHECKING:
    from features.store.remote import RemoteStore

# The parameters that select a network or its input. Others, such as thresholds, often differ between datasets.
NETWORK_PARAMETERS = ("model", "detector", "checkpoint", "weights", "flow_weights", "provenance")
INPUT_PARAMETERS = ("variant", "stream", "use_flow")
DIGEST_DIGITS = 8


class Component(NamedTuple):
    """A backend, network or stream. A file has a digest, which identifies it under any name."""

    name: str
    digest: str = ""


Networks = dict[str, list[Component]]  # by `model` or a feature's kind


def find_networks(store: "Store | RemoteStore", run: StoredRun) -> Networks:
    """Return the components of a run's model, and of the features that its scores depend on."""
    label = run.models[0]
    members = run.root.frozen.get("members", {}).get(label, {}).values()
    recipes = [recipe for model in members or [label] for recipe in _recipes(store, run, model)]
    networks: Networks = {}
    for kind, component in dict.fromkeys(_components(recipes, "")):
        if kind not in ("frames", "validation"):  # sampling and folds have caveats
            networks.setdefault(kind, []).append(component)
    return networks


def describe_differences(own: Networks, line: Sequence[Networks]) -> Iterator[str]:
    """Describe each kind of `own` in which the results of a line differ, as in `flow: dis`."""
    for kind, components in own.items():
        versions = [networks.get(kind, []) for networks in line]
        if len({frozenset(each.digest or each.name for each in version) for version in versions}) > 1:
            others = [each for version in versions for each in version]
            yield f"{kind}: {', '.join(_distinct_name(each, others) for each in components)}"


def _distinct_name(component: Component, others: Sequence[Component]) -> str:
    """Return a component's name, with its digest if another file has the same name."""
    is_ambiguous = any(other.name == component.name and other != component for other in others)
    return f"{component.name} ({component.digest[:DIGEST_DIGITS]})" if is_ambiguous else component.name


def _recipes(store: "Store | RemoteStore", run: StoredRun, model: str) -> list[Any]:
    """Return the recipes of a model and of its features: all of its config's, if the store cannot tell which."""
    features = run.root.features_of(model)
    if key := run.root.named.get("scores", {}).get(f"{run.dataset}/{model}"):
        with suppress(StoreError):
            features = {kind: features[kind] for kind in _input_kinds(store, "scores", key, list(features))}
    return [run.root.frozen.get("models", {}).get(model), *features.values()]


def _input_kinds(store: "Store | RemoteStore", kind: str, key: str, candidates: Sequence[str]) -> Iterator[str]:
    """Yield the kinds of an artifact's direct and indirect inputs. Asking its recipe would import plug-ins."""
    with store.open(kind, key) as artifact:
        inputs = artifact.meta["inputs"]
    for read in filter(inputs.get, candidates):
        yield read
        first = inputs[read] if isinstance(inputs[read], str) else inputs[read][0]
        yield from _input_kinds(store, read, first, [each for each in candidates if each != read])


def _components(value: Any, kind: str) -> Iterator[tuple[str, Component]]:
    """Yield the components in any part of a frozen recipe, each with the kind of the recipe that holds it."""
    if isinstance(value, list):
        for entry in value:
            yield from _components(entry, kind)
    elif _is_recipe(value):
        kind, parameters = value["kind"], value["parameters"]
        is_wrapper = any(_is_recipe(part) and part["kind"] == kind for part in parameters.values())
        if not is_wrapper:
            yield kind, Component(PurePosixPath(value["backend"]).name)
        yield from _components(parameters, kind)
    elif isinstance(value, Mapping):
        for name, entry in value.items():
            component = _parameter_component(name, entry)
            yield from [(kind, component)] if component else _components(entry, kind)


def _parameter_component(name: str, value: Any) -> Component | None:
    if name in INPUT_PARAMETERS and isinstance(value, str | bool):
        return Component(f"{name}={str(value).lower()}")
    if name in NETWORK_PARAMETERS and isinstance(value, str) and value:
        return Component(value)
    if name in NETWORK_PARAMETERS and isinstance(value, Mapping) and value.keys() >= {"name", "sha256"}:
        path = value["name"].removesuffix("/model.safetensors")  # a Hub model is named by its folder
        return Component(PurePosixPath(path).name, value["sha256"])
    return None


def _is_recipe(value: Any) -> bool:
    return isinstance(value, Mapping) and value.keys() >= {"kind", "backend", "parameters"}
