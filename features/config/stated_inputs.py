"""Entries that set one of their inputs, as in `flow: {frames: {fps: 5}}`. Only the config's own could be used."""

from collections.abc import Iterator, Mapping

from features.config.schema import Config
from features.config.stages import Stages
from features.errors import ConfigError
from features.extract.feature import FeatureRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.parameters import input_fields


def reject_stated_inputs(config: Config, stages: Stages) -> None:
    """Raise ConfigError if a feature's entry states one of its inputs."""
    for kind, entry in config.features.items():
        variants = entry if isinstance(entry, tuple) else (entry,)
        stated = {key for variant in variants if isinstance(variant, Mapping) for key in variant}
        recipes = (recipe for recipe in stages.recipes.values() if recipe.kind == kind)
        inputs = {name for recipe in recipes for name in _inputs_from_config(recipe, stages)}
        if name := min(stated & inputs, default=""):
            raise ConfigError(f"{kind}: '{name}' is a feature, and not an option; move it out of '{kind}', beside it")


def _inputs_from_config(recipe: FeatureRecipe, stages: Stages) -> Iterator[str]:
    """Yield the inputs that the config's other features have filled in.

    An entry's keys go to the backend, if there is one. That may have an option of any name, such as `frames`.
    """
    features = [*stages.recipes.values()]
    features += [each.pixels() for each in features if isinstance(each, FramesRecipe)]
    for part in recipe.backends or (recipe,):
        values = dict(part)
        yield from (name for name in input_fields(type(part)) if values[name] in features)
