"""What a run records of its config file, so that its rows show when they are outdated."""

from typing import Any

from features.config.before_overrides import OriginalConfig
from features.config.files.file_values import read_file_values, values_of_config
from features.config.files.origin import find_generated_file, read_origin, read_origin_values
from features.pipeline.state.manifest import recipes_digest, runs_of_same_file
from features.pipeline.state.run import Run
from features.store.manifest import Manifest
from features.store.runs.file_digests import FileDigests
from features.store.runs.identity import parse_name


def read_original_config(run: Run) -> OriginalConfig:
    """Resolve a run's config file without the overrides."""
    return OriginalConfig(_file_values(run), run.config, run.stages, run.dataset.name)


def _file_values(run: Run) -> dict[str, Any] | None:
    typed = parse_name(run.named)
    generated = find_generated_file(typed.config, run.config.work)
    if generated and read_origin(generated):
        return read_origin_values(generated)
    return read_file_values(typed.file) if typed.overrides else values_of_config(run.config)


def compute_file_digests(run: Run, original: OriginalConfig) -> FileDigests:
    """Compute `Manifest.file_digests`, for a run that has its name."""
    digests = original.digests()
    runs = [each for each in runs_of_same_file(run, run.store) if each.videos == run.identity.videos]
    if all(each.file_digests for each in runs):
        return digests

    # Some are from a version that recorded no digests. The first edit outdates them all.
    recipes = recipes_digest(original.stages) if original.stages else ""
    of_dataset = (each for each in runs if each.file_digests or run.called in each.datasets)
    return digests._replace(follows_edit=any(_precedes_edit(each, digests, recipes) for each in of_dataset))


def _precedes_edit(earlier: Manifest, digests: FileDigests, recipes: str) -> bool:
    """Without digests, only a run without overrides shows what its file was."""
    if known := earlier.file_digests:
        has_changed = any(digests.models.get(scope, each) != each for scope, each in known.models.items())
        return known.follows_edit or has_changed
    has_all_models = earlier.frozen.keys().isdisjoint(("skipped", "failed"))
    return bool(recipes) and has_all_models and not earlier.overrides and earlier.recipes != recipes
