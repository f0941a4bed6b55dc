"""The first line of an export, which names its dataset, network and config."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import PurePath
from typing import Any

from features.cli.shared.arguments import DEFAULT_CONFIG
from features.store.manifest import Manifest
from features.store.runs.names import shown_config, with_limit
from features.utils.text.layout import join_choices, join_first


def has_result(manifest: Manifest, what: str) -> bool:
    """Return whether a manifest lists a feature, `scores` or `labels`."""
    return (
        what == "labels" or bool(manifest.named.get(what)) or any(what in kinds for kinds in manifest.features.values())
    )


def export_heading(what: str, datasets: Collection[str], roots: Sequence[Manifest]) -> str:
    """Describe an export from the manifests that supply it."""
    used = [
        manifest
        for manifest in roots
        if has_result(manifest, what) and any(name in manifest.datasets for name in datasets)
    ]
    networks = join_choices(dict.fromkeys(name for manifest in used for name in _producers(manifest, what)))
    names = (with_limit(_as_typed(str(manifest.identity)), manifest.asked) for manifest in used if manifest.config)
    runs = join_first(dict.fromkeys(names), separator="; ")
    subject = f"{what} ({networks})" if networks else what
    return f"exporting {subject} of {join_choices(datasets)}" + (f", from the run of {runs}" if runs else "")


def _as_typed(config: str) -> str:
    """Leave out the default file before overrides: `run VIDEOS --config clips=i3d` has not read it."""
    overrides = config.removeprefix(f"{DEFAULT_CONFIG} ")
    return shown_config(config) if overrides == config else f"--config {overrides}"


def _producers(manifest: Manifest, what: str) -> Iterator[str]:
    """Yield the models of `scores`, or the backends of a feature. Recipes stay data, so no plug-in is loaded."""
    yield from (name.rpartition("/")[2] for name in manifest.named.get(what, ()))
    recipes = [*filter(_is_recipe, manifest.frozen.get("features", []))]
    names = manifest.frozen.get("names") or [recipe["kind"] for recipe in recipes]
    for name, recipe in zip(names, recipes, strict=False):
        if name == what:
            yield from _backends(recipe, recipes)


def _backends(recipe: Mapping[str, Any], features: Sequence[Any]) -> list[str]:
    """Name the innermost recipes that are not other `features` of the run, each with its model or weights."""
    parameters = recipe["parameters"]
    inner = [part for part in parameters.values() if _is_recipe(part) and part not in features]
    if inner:
        return [name for part in inner for name in _backends(part, features)]
    network = parameters.get("model") or parameters.get("weights")
    if isinstance(network, Mapping):
        network = PurePath(str(network.get("name", ""))).name
    elif network == "random":
        network = "random weights"
    return [f"{recipe['backend']} with {str(network).partition('@')[0]}" if network else str(recipe["backend"])]


def _is_recipe(value: Any) -> bool:
    return isinstance(value, dict) and {"kind", "backend"} <= value.keys() and isinstance(value.get("parameters"), dict)
