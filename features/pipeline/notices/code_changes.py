"""Notices about the user's code, such as likely mistakes.

Edits that are recomputed are among the reasons of `dry_run`. Those that no key covers are in `checks.stale_results`.
"""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from features.config.expansion.grid import GRID, large_grid_notices, looks_like_grid
from features.extract.user_code import UserCodeRecipe
from features.models.user_model.fit_files import OUTPUTS
from features.models.user_model.recipe import UserClassRecipe
from features.pipeline.checks.stale_results import read_statistics, reuse_warnings
from features.pipeline.notices.checkpoints import checkpoint_notices
from features.pipeline.state.backend_names import own_backends
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.recipe import Recipe
from features.utils.text.layout import MAX_LISTED, join_first


def code_notices(run: Run) -> list[str]:
    """Return the warnings about the user's code, and a line for each training that resumes."""
    large_grids = large_grid_notices(stage.grid for stage in run.stages.models)
    warnings = [*untrained_model_notices(run), *reuse_warnings(run)]
    return [*warnings, *checkpoint_notices(run), *_grid_notices(run), *large_grids]


def untrained_model_notices(run: Run) -> list[str]:
    """Name the models whose class has no `fit`. A misnamed method looks just like a training-free class."""
    recipes = {stage.label: stage.recipe._unwrapped for stage in run.stages.models}
    by_class: dict[str, list[str]] = defaultdict(list)
    for label, recipe in recipes.items():
        if isinstance(recipe, UserClassRecipe) and not recipe.has_fit:
            by_class[recipe.backend].append(label)
    reason = "not trained, because the class has no method fit"
    return [f"{join_first(labels, MAX_LISTED)}: {reason}" for labels in by_class.values()]


def _grid_notices(run: Run) -> list[str]:
    """Name the user's code that gets what looks like a grid as an option."""
    recipes: list[Recipe] = [each for recipe in run.stages.features.values() for each in own_backends(recipe)]
    recipes += [stage.recipe._unwrapped for stage in run.stages.models]
    own = (each for each in recipes if isinstance(each, UserCodeRecipe) and looks_like_grid(each.options.get(GRID)))
    return [
        f"{name} uses the name 'grid', so it gets 'grid' as one option; to try each value, rename that in your code"
        for name in dict.fromkeys(each.backend for each in own)
    ]


def own_model_notes(run: Run) -> Iterator[str]:
    """Yield the summary's notes on the scores of the user's classes: their remarks and shared files.

    If two trainings write one file at the same time, both may end with the content of the later one.
    """
    remarks: dict[str, list[str]] = defaultdict(list)
    readers: dict[tuple[str, str], dict[str, str]] = defaultdict(dict)
    for stage in run.stages.models:
        if isinstance(stage.recipe._unwrapped, UserCodeRecipe):
            for facts in read_statistics(run.store, "scores", ModelData(run, stage).scores_key):
                for remark in facts.get("remarks", ()):
                    remarks[remark].append(stage.label)
                for output in facts.get(OUTPUTS, {}).items():
                    readers[output][ModelData(run, stage).model_key] = stage.label
    yield from (f"{join_first(labels, MAX_LISTED)}: {remark}" for remark, labels in remarks.items())
    for (file, _), models in readers.items():
        if len(models) > 1:
            yield (
                f"{join_first([*models.values()], MAX_LISTED)} scored with the same {Path(file).name}, "
                "which each fit wrote; if it should differ between them, return its content from fit instead"
            )
