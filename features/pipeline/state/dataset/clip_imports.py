"""The options of a config's imported clips. Datasets need them before any recipe is resolved."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from features.config.expansion.ablation import list_variants, with_own_folder
from features.config.schema import Config
from features.config.stages import Stages
from features.datasets.config_facts import ClipImport
from features.errors import FeaturesError
from features.extract.clips.imported import AUTO, ClipImportRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.recipe import Context


def configured_imports(config: Config) -> list[ClipImportRecipe]:
    """Return the recipes of the imported variants of `clips` whose files give a video's length."""
    with suppress(FeaturesError):  # resolving the config reports it, together with its other errors
        return _giving_lengths([*_configured_imports(config)])
    return []


def resolved_imports(stages: Stages) -> list[ClipImportRecipe]:
    """Return the same from resolved recipes. Those of a `learned` model replace the config's."""
    sources = (recipe.source for recipe in stages.features.values() if isinstance(recipe, ClipsRecipe))
    return _giving_lengths([source for source in sources if isinstance(source, ClipImportRecipe)])


def _giving_lengths(recipes: Sequence[ClipImportRecipe]) -> list[ClipImportRecipe]:
    """Return those without a folder of their own. Segments show no length, so the first clips take their place."""
    first = [recipe for recipe in recipes if not recipe._has_own_folder]
    if not first or first[0].layout != "segments":
        return first

    further = (recipe for recipe in recipes if recipe._has_own_folder)
    clips = [recipe for recipe in further if recipe.layout == "clips" and recipe.counts != "spread"]
    return clips[:1] or first


def describe_import(recipes: Sequence[ClipImportRecipe], published: Mapping[str, Path]) -> ClipImport:
    """Describe the first variant. All read the same files, and a video has only one length."""
    recipe = recipes[0] if recipes else ClipImportRecipe.model_validate({})
    file_format = None if recipe.format == AUTO else recipe.format
    usual = ClipImport(
        segments=recipe.layout == "segments",
        format=file_format,
        folder=published.get(recipe.role),
        role=recipe.role if recipe._has_own_folder else None,
    )
    # Clips that are spread fit any length. At the usual stride, stored keys depend on its having no overlap.
    if usual.segments or (recipe.counts == "spread" and recipe.stride == usual.stride):
        return usual
    return replace(usual, length=recipe.length, stride=recipe.stride)


def _configured_imports(config: Config) -> Iterator[ClipImportRecipe]:
    choices = config.features.get("clips", ())
    for variant in list_variants("clips", choices, lambda entry: entry.get("backend") == "import" and "grid" in entry):
        choice = with_own_folder("clips", variant, config.published).choice
        options = {"backend": choice} if isinstance(choice, str) else dict(choice)
        if options.get("backend") == "import":
            known = {name: value for name, value in options.items() if name in ClipImportRecipe.model_fields}
            yield ClipImportRecipe.configured(known, Context(config.dataset_name, config.weights, {}))
