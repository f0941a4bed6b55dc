"""A config's dataset, and the facts of the config that it is given."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

from features.config.schema import Config
from features.config.stages import Stages
from features.datasets.base import Dataset
from features.datasets.config_facts import ConfigFacts
from features.datasets.holdout import create_dataset
from features.datasets.missing_files import INPUTS
from features.errors import FeaturesError
from features.pipeline.state.plan import Plan
from features.registry import find


def create_from_config(config: Config) -> Dataset:
    """Create the dataset that a config names. It has its name, but needs the config's facts before it lists videos."""
    return create_with_options(find("dataset", config.dataset_name), config, config.dataset_options)


def create_with_options(kind: type[Dataset], config: Config, options: Mapping[str, Any]) -> Dataset:
    """Create a dataset in the folders of a config, with these options instead of the config's."""
    return create_dataset(kind, config.find_root(), config.work / "datasets", options)


def open_planned_dataset(plan: Plan) -> Dataset:
    """Open the dataset of a job, with the facts that planning worked out."""
    facts = ConfigFacts.unfrozen(plan.config_facts, plan.config.store)
    dataset = create_from_config(plan.config)
    dataset._use_config_facts(facts)
    return dataset


def describe_config(config: Config, stages: Stages | None) -> ConfigFacts:
    """Work out what a dataset needs to know of a config. `stages` are its recipes, if they have been resolved."""
    imported = frozenset(kind for kind in INPUTS if any(_imports(config, kind)) and kind not in config.published)
    facts = ConfigFacts(
        inputs=imported or frozenset({"videos"}),
        default_root=config.default_root,
        stores=config.store,
        computes_clips=not all(_imports(config, "clips")),
    )
    may_import_clips = config.learned or any(_imports(config, "clips")) or "clips" in config.published
    if not may_import_clips:
        return facts
    from features.pipeline.state.dataset import clip_imports

    if config.learned:
        recipes = clip_imports.resolved_imports(stages) if stages else []
    else:
        recipes = clip_imports.configured_imports(config)
    return replace(
        facts,
        crop_axis=next((recipe.crop_axis for recipe in recipes if recipe.crop_axis != "auto"), "auto"),
        clip_import=clip_imports.describe_import(recipes, config.published),
    )


def with_decoded_videos(facts: ConfigFacts, stages: Stages) -> ConfigFacts:
    """Add `videos` to the inputs if a feature decodes them, which only its recipe can tell."""
    decodes = any(recipe.decodes for recipe in stages.features.values())
    return replace(facts, inputs=facts.inputs | {"videos"}) if decodes else facts


def trained_stages(config: Config) -> Stages | None:
    """Load the recipes of a config's `learned` model; None if it has none, or if they cannot be loaded."""
    from features.config.resolve import resolve  # lazy: jobs do not need it

    with suppress(FeaturesError):  # resolving the config reports it, together with its other errors
        return resolve(config, config.dataset_name) if config.learned else None
    return None


def _imports(config: Config, kind: str) -> list[bool]:
    """Return whether each variant of a feature is imported, from the config's entries alone.

    One with a folder of its own is left out, since it needs nothing of the dataset.
    """
    choices = config.features.get(kind, ())
    entries = choices if isinstance(choices, list | tuple) else [choices]
    options = ({"backend": entry} if isinstance(entry, str) else entry for entry in entries)
    return [
        each.get("backend") == "import" for each in options if f"{kind}-{each.get('label')}" not in config.published
    ]
