"""Reading an evaluation from a store."""

from features.errors import StoreError
from features.evaluate.caveats import RESULTS_ROLE
from features.evaluate.evaluation import Evaluation
from features.models.imported import family_of_seeds
from features.recipe import unseeded
from features.report.data import ModelInfo, family_id
from features.report.results.caveats.earlier import (
    with_folds,
    with_missing_videos,
    with_recovered_caveats,
    with_shared_folds,
    with_training_dataset,
    with_validation,
)
from features.report.results.caveats.unscored import frames_in_outages, with_unscored_frames
from features.store.library import Library
from features.store.manifest import Manifest


def read_stored_evaluation(
    library: Library, manifest: Manifest, dataset: str, key: str
) -> tuple[Evaluation, list[ModelInfo]]:
    """Return an evaluation and the seed families of its models. Raises StoreError if it cannot be read."""
    with library.store.open("evaluation", key) as artifact:
        try:
            result = Evaluation.from_json(artifact.meta["statistics"]["result"])
        except StoreError as error:
            raise StoreError(f"skipping {dataset} in {manifest.path}: {error}; run its config again") from None
        result = with_unscored_frames(
            result,
            artifact.meta["statistics"],
            members=manifest.frozen.get("members", {}),
            in_outages=_frames_in_outages(library, manifest, dataset),
        )
        has_caveats = RESULTS_ROLE in artifact.meta["inputs"]
        counts_videos = "dataset_caveats" in artifact.meta["statistics"]
    recipes = manifest.frozen.get("models", {})
    infos = [ModelInfo(name, _family(manifest, name)) for name in recipes]
    result = result if has_caveats else with_recovered_caveats(result, recipes, dataset)
    result = result if counts_videos else with_missing_videos(result)
    result = with_shared_folds(result, manifest.frozen)
    result = with_training_dataset(result, manifest, library)
    return with_folds(with_validation(result, manifest.asked)), infos


def _frames_in_outages(library: Library, manifest: Manifest, dataset: str) -> dict[str, dict[str, int]]:
    """Only `unusual` has outages, so the scores of other models stay unopened."""
    counts = {}
    for label, recipe in manifest.frozen.get("models", {}).items():
        key = manifest.named.get("scores", {}).get(f"{dataset}/{label}")
        if recipe["backend"] == "unusual" and key and library.store.has("scores", key):
            with library.store.open("scores", key) as artifact:
                counts[label] = frames_in_outages(artifact, manifest.datasets.get(dataset, {}))
    return counts


def _family(manifest: Manifest, label: str) -> str:
    recipe = manifest.frozen["models"][label]
    imported_seed = recipe["parameters"].get("seed") if recipe["backend"] == "import" else None
    return family_of_seeds(label, imported_seed) or family_id(unseeded(recipe), manifest.variants(label))
