"""Stored results that a run would reuse, although something that their key does not cover has changed."""

import inspect
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from features.config.stages import Stages
from features.errors import ConfigError, StoreError
from features.extract.user_code import UserCodeRecipe, is_in_cache
from features.pipeline.checks.copies import require_agreeing_copies
from features.pipeline.checks.stored_imports import require_valid_imports, sample_stored_rows
from features.pipeline.state.backend_names import own_backends
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.recipe import Recipe
from features.store.inspection.provenance import metadata_if_stored, trace_provenance
from features.store.store import Store
from features.user_code.mapping_order import MAPPING_ORDER, Orders, describe_order, find_reordered, plugin_options
from features.user_code.modules import is_installed
from features.user_code.plugin_source import (
    METADATA_FIELD,
    plugin_classes,
    plugin_name,
    plugin_recipes,
    read_source_digests,
)
from features.user_code.running.opened_files import (
    OPENED_FILES,
    OPENED_STORE,
    STORE_REFUSAL,
    changed_files,
    merge_opened,
)
from features.utils.text.layout import and_more

# Reading an artifact's metadata takes 3 ms, so only this many of each feature are checked.
CHECKED_ARTIFACTS = 32


class Change(NamedTuple):
    """A change behind stored results. It is routine if libraries make such changes without changing any result."""

    problem: str
    advice: str
    is_routine: bool = False


def require_current_results(run: Run) -> None:
    """Raise ConfigError if stored results come from files, code or the order of a mapping that have changed since.

    Raises DatasetError for a stored import that is wrong, and for copies of a video that need different scores.
    """
    require_valid_imports(run)
    require_agreeing_copies(run)
    _refuse(_find_changes(run))


def require_training_files(store: Store, stages: Stages, learned: str) -> None:
    """Raise ConfigError if a file has changed that the user's functions read for the training of `learned` models.

    This is for `watch`, which has no run.
    """
    for name, recipe, own in _own_features(stages):
        artifacts = [(recipe.kind, key) for key in _training_keys(store, stages, recipe)]
        _refuse(_changed_inputs(store, name, own, artifacts, learned))


def _refuse(changes: Iterable[Change]) -> None:
    for change in changes:
        if not change.is_routine:
            raise ConfigError(f"{change.problem}; {change.advice}")


def reuse_warnings(run: Run) -> list[str]:
    """Return a warning for each change in a library's cache or in a released plug-in."""
    routine = (change for change in _find_changes(run) if change.is_routine)
    return [*dict.fromkeys(f"{each.problem}, and they are reused; {each.advice}" for each in routine)]


def read_statistics(store: Store, kind: str, key: str) -> list[Mapping[str, Any]]:
    """Return an artifact's statistics, or those of each of its folds; none if it is not stored."""
    metadata = metadata_if_stored(store, kind, key)
    return list(metadata["statistics"].get("facts") or [metadata["statistics"]]) if metadata else []


def _find_changes(run: Run) -> Iterator[Change]:
    for name, recipe, artifacts in _stored_by_own_code(run):
        yield from _changed_inputs(run.store, name, recipe, artifacts, run.config.learned)
    yield from _changed_plugins(run)


def _changed_inputs(
    store: Store, name: str, recipe: UserCodeRecipe, artifacts: list[tuple[str, str]], learned: str
) -> Iterator[Change]:
    """Yield the changes in the files and orders that the user's code got for these artifacts, each as (kind, key)."""
    statistics = [each for kind, key in artifacts for each in read_statistics(store, kind, key)]
    if any(each.get(OPENED_STORE) for each in statistics):
        yield Change(f"{name}: the stored results may be outdated", STORE_REFUSAL)

    orders = [each.get(MAPPING_ORDER, {}) for each in statistics]
    yield from _changed_orders(name, orders, recipe.options, _advice_on_orders(learned))

    opened = merge_opened(statistics).get(OPENED_FILES)  # each artifact may list the same thousands of files
    changed = changed_files(opened, recipe.folder)
    own = [file for file in changed if not is_in_cache(file)]
    if files := sorted(own or changed):
        listed = ", ".join(files[:3]) + and_more(files, 3)
        problem = f"{name}: {listed} changed since {recipe.backend} read it for the stored results"
        yield Change(problem, _advice_on_files(learned), is_routine=not own)


def _advice_on_files(learned: str) -> str:
    options = "list it in the option 'files', or raise 'version'"
    if learned:  # the scoring config has no such options
        return f"restore it, or train {learned} again: in its config, {options}"
    return f"to recompute them, {options}"


def _advice_on_orders(learned: str) -> str:
    if learned:
        return f"train {learned} again: in its config, raise 'version'"
    return "raise 'version' to recompute them"


def _changed_orders(name: str, records: list[Orders], options: Mapping[str, Any], advice: str) -> Iterator[Change]:
    """Yield a change for each mapping among the options that one of the records has in another order."""
    for record in records:
        for place, names in find_reordered(record, options).items():
            problem = f"{name}: {describe_order(place)} changed since the stored results were computed"
            yield Change(problem, f"restore it ({', '.join(names)}), or {advice}")


def _own_features(stages: Stages) -> Iterator[tuple[str, Recipe, UserCodeRecipe]]:
    """Yield the name and recipe of each feature that runs the user's code, with the recipe of that code."""
    for name, recipe in stages.features.items():
        yield from ((name, recipe, own) for own in own_backends(recipe) if isinstance(own, UserCodeRecipe))


def _stored_by_own_code(run: Run) -> Iterator[tuple[str, UserCodeRecipe, list[tuple[str, str]]]]:
    """Yield the name, the user's recipe, and the kind and key of some artifacts of each such feature and model."""
    for name, recipe, own in _own_features(run.stages):
        keys = [*_sample_keys(run, name), *_training_keys(run.store, run.stages, recipe)]
        yield name, own, [(recipe.kind, key) for key in keys]
    for stage in run.stages.models:
        if isinstance(model := stage.recipe._unwrapped, UserCodeRecipe):
            data = ModelData(run, stage)
            trained = [] if stage.learned else [("model", data.model_key)]
            yield stage.label, model, [*trained, ("scores", data.scores_key)]


def _sample_keys(run: Run, name: str) -> list[str]:
    return [run.keys[name][row] for row in sample_stored_rows(run, name, CHECKED_ARTIFACTS)]


def _training_keys(store: Store, stages: Stages, recipe: Recipe) -> Iterator[str]:
    """Yield keys of a feature that `learned` models were trained on. New videos must get the same feature."""
    for model in filter(None, (stage.learned for stage in stages.models)):
        with suppress(StoreError):
            inputs = trace_provenance(store, "model", model, everything=False)
            yield from (key for key, record in inputs.items() if record["recipe_digest"] == recipe.digest)


def _changed_plugins(run: Run) -> Iterator[Change]:
    """Yield one change for each plug-in. Only a release vouches for its `version`, so one in a checkout is edited."""
    changes: dict[type, Change] = {}
    for name, recipe, kind, keys in _stored_by_plugins(run):
        metadata = [metadata_if_stored(run.store, kind, key) for key in keys]
        yield from _changed_plugin_orders(name, recipe, metadata)
        records = [each.get(METADATA_FIELD) or {} for each in metadata]
        for plugin in plugin_classes(recipe):
            if files := _changed_sources(plugin, records):
                problem = f"{name}: {', '.join(files)} changed since the stored results were computed"
                advice = f"to recompute them, raise `version` in {plugin.__name__}, or set `track_source = True` there"
                is_released = is_installed(Path(inspect.getfile(plugin)))
                changes.setdefault(plugin, Change(problem, advice, is_routine=is_released))
    yield from changes.values()


def _changed_plugin_orders(name: str, recipe: Recipe, metadata: Sequence[Mapping[str, Any]]) -> Iterator[Change]:
    for own in plugin_recipes(recipe):
        records = [each.get(MAPPING_ORDER, {}).get(plugin_name(type(own)), {}) for each in metadata]
        advice = f"raise `version` in {type(own).__name__} to recompute them"
        yield from _changed_orders(name, records, plugin_options(own), advice)


def _changed_sources(plugin: type, records: list[Mapping[str, Any]]) -> list[str]:
    """Return the source files of a plug-in whose digests differ from those that some artifacts record."""
    current = read_source_digests(plugin)
    if not current:
        return []
    recorded = filter(None, (each.get(plugin_name(plugin)) for each in records))
    return sorted({file for digests in recorded for file, _ in digests.items() ^ current.items()})


def _stored_by_plugins(run: Run) -> Iterator[tuple[str, Recipe, str, list[str]]]:
    """Yield the name, recipe, kind and some keys of each feature and model that uses a plug-in."""
    for name, recipe in run.stages.features.items():
        if any(plugin_classes(recipe)):
            yield name, recipe, recipe.kind, _sample_keys(run, name)
    for stage in run.stages.models:
        if any(plugin_classes(stage.recipe)):
            yield stage.label, stage.recipe, "model", [ModelData(run, stage).model_key]
