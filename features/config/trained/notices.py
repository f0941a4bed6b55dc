"""What a config with `learned` is told: which training it gets, and which of its own entries have no effect."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from features.config.resolve import feature_variants, model_stages, resolve
from features.config.schema import Config, open_store
from features.config.stages import ModelStage, Stages
from features.config.trained.loading import find_training_manifest
from features.config.trained.lookup import chosen_config, config_from_here
from features.errors import FeaturesError
from features.extract.pretrained.weights import allow_missing_weights
from features.recipe import Context
from features.registry import find
from features.store.lookup.catalogue import Catalogue
from features.store.runs.identity import parse_name
from features.store.runs.names import with_limit
from features.store.runs.trials import is_limited
from features.user_code.references import entry_label


def learned_notices(config: Config, dataset: str, trained: Stages) -> Iterator[str]:
    """Yield the notices of a config whose `learned` has given it the `trained` stages."""
    if not config.learned:
        return
    library = Catalogue(open_store(config))
    training = find_training_manifest(library, config.learned)
    if is_limited(training) and not parse_name(config.learned).overrides_limit:
        yield (
            f"using the models of {with_limit(config_from_here(training), training.asked)}; "
            f"to train them on all videos, run {config.learned} without 'limit'"
        )
    elif chosen := chosen_config(library, config.learned, training):
        yield f"using the models of {chosen}; to take others, name their config file, with any overrides, in 'learned'"
    with allow_missing_weights():
        ignored = _differing_entries(config, dataset, trained)
    if ignored:
        yield (
            f"'learned' takes the features and models of {config.learned}, and ignores these different entries: "
            f"{', '.join(ignored)}; to use them, train them there"
        )


def _differing_entries(config: Config, dataset: str, trained: Stages) -> list[str]:
    """Name the entries that the training lacks. The others stay in a config to permit its own code."""
    if not (config.features or config.models):
        return []
    try:
        own = resolve(config.model_copy(update={"learned": ""}), dataset)
    except FeaturesError:  # an entry may read a feature that only the training has
        context = Context(dataset, config.weights, trained.recipes, _own_folders=config._own_folders)
        kinds = [kind for kind, entry in config.features.items() if not _is_trained_feature(kind, entry, context)]
        labels = [label for entry in config.models for label in _untrained_labels(entry, context, trained)]
    else:
        digests = {recipe.digest for recipe in trained.recipes.values()}
        kinds = [
            each.kind for each in own.recipes.values() if each.kind in config.features and each.digest not in digests
        ]
        labels = [stage.label for stage in own.models if not _is_trained_model(stage, trained)]
    return [*(f"features.{kind}" for kind in dict.fromkeys(kinds)), *(f"models.{label}" for label in labels)]


def _is_trained_feature(kind: str, entry: Any, context: Context) -> bool:
    with suppress(FeaturesError):
        digests = {find("feature", kind).resolve(choice, context).digest for _, choice in feature_variants(kind, entry)}
        return digests <= {recipe.digest for recipe in context.recipes.values()}
    return False


def _untrained_labels(entry: Mapping[str, Any], context: Context, trained: Stages) -> list[str]:
    label = entry_label(entry)
    with suppress(FeaturesError):
        stages = model_stages({**entry, "label": label}, context, {})
        return [stage.label for stage in stages if not _is_trained_model(stage, trained)]
    return [label]


def _is_trained_model(stage: ModelStage, trained: Stages) -> bool:
    return any(each.label == stage.label and each.recipe.digest == stage.recipe.digest for each in trained.models)
