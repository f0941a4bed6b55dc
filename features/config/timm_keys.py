"""Keeps the keys of timm features that were stored under another version of timm, and so those of their models.

Up to 0.19.0, a timm recipe's `release` was the installed version. It does not change the values, so a recipe takes the
one under which the store has its results.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.config.schema import Config
from features.config.stages import Stages, unfreeze_recipe
from features.errors import StoreError
from features.extract.adapters.timm_models import RELEASE
from features.recipe import recipe_digest
from features.store.inspection.provenance import metadata_if_stored
from features.store.layout import kind_of
from features.store.manifest import Manifest, project_id
from features.store.store import Store

_LOCKED_RELEASES = (RELEASE, "1.0.31")


def with_stored_timm_keys(stages: Stages, config: Config, dataset: str) -> Stages:
    """Give each timm recipe the `release` of its stored results, if a manifest lists any."""
    kinds = {recipe.kind for recipe in stages.features.values() if any(_timm_recipes(recipe.content()))}
    if not kinds:
        return stages

    releases: dict[str, str] = {}
    for stored in _timm_recipes([*_stored_recipes(config, dataset, kinds)]):
        releases.setdefault(_without_release(stored), stored["parameters"]["release"])
    return _with_releases(stages, releases, RELEASE)


def timm_key_variants(stages: Stages) -> list[Stages]:
    """Return the stages, and then as each locked timm has keyed them. These find results that no manifest lists."""
    if not any(_timm_recipes(stages.frozen())):
        return [stages]
    return [stages, *(_with_releases(stages, {}, release) for release in _LOCKED_RELEASES)]


def _with_releases(stages: Stages, releases: Mapping[str, str], default: str) -> Stages:
    """Set the `release` of each timm recipe. `releases` is indexed by the result of `_without_release`."""
    frozen = stages.frozen()
    for recipe in _timm_recipes(frozen):
        content = unfreeze_recipe(recipe).content()
        recipe["parameters"]["release"] = releases.get(_without_release(content), default)
    return stages if frozen == stages.frozen() else Stages.unfrozen(frozen)


def _timm_recipes(value: Any) -> Iterator[dict[str, Any]]:
    """Yield the timm recipes in the JSON of recipes, at any depth."""
    if isinstance(value, list):
        for entry in value:
            yield from _timm_recipes(entry)
    elif isinstance(value, dict):
        if value.get("backend") == "timm" and "release" in value.get("parameters", ()):
            yield value
        yield from _timm_recipes([*value.values()])


def _without_release(content: Mapping[str, Any]) -> str:
    return recipe_digest({**content, "parameters": {**content["parameters"], "release": ""}})


def _stored_recipes(config: Config, dataset: str, kinds: set[str]) -> Iterator[Any]:
    """Yield the recipe of one artifact of each listed feature: this dataset's and project's first, newest first."""
    project = project_id(Path.cwd())
    with suppress(StoreError):  # there is no store yet
        store = Store(config.store[0], config.format, others=config.store[1:])
        manifests = [manifest for each in (store, *store.others) for manifest in each.manifests()]
        manifests.sort(key=lambda manifest: (dataset not in manifest.datasets, manifest.project != project))
        for manifest in manifests:
            yield from _listed_recipes(store, manifest, kinds)


def _listed_recipes(store: Store, manifest: Manifest, kinds: set[str]) -> Iterator[Any]:
    for features in manifest.features.values():
        for name in (name for name in features if kind_of(name) in kinds):
            kind = kind_of(name)
            key = next((key for key in features[name].values() if store.has(kind, key)), "")
            yield metadata_if_stored(store, kind, key).get("recipe")
