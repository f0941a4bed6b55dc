"""Backend labels of features, for the nodes of the DAG and of the report's graph."""

from collections.abc import Iterator
from pathlib import Path

from pydantic import BaseModel

from features.extract.feature import BackendRecipe, FeatureRecipe
from features.recipe import Weights

# Generic runtimes, for which the name of the weight file is more informative.
RUNTIMES = ("onnx", "mmdet", "mmpose", "timm", "transformers")


def own_backends(recipe: FeatureRecipe) -> Iterator[BackendRecipe]:
    """Yield the backends that compute a feature itself, such as the flow inside `motion`, but not its inputs."""
    parts = (getattr(recipe, field) for field in type(recipe).model_fields)
    inner = [part for part in parts if isinstance(part, FeatureRecipe) and part.kind not in ("frames", *recipe.reads)]
    own = [*recipe.backends, *(backend for part in inner for backend in own_backends(part))]
    yield from own or [recipe]


def weight_files(recipe: BaseModel) -> list[str]:
    """Return the names of the weight files among a recipe's own parameters."""
    values = (getattr(recipe, field) for field in type(recipe).model_fields)
    return [value.name for value in values if isinstance(value, Weights)]


def backend_label(recipe: FeatureRecipe) -> str:
    """Return a label for a feature's backends, such as `raft` or `yolox_s + gradient`."""
    return " + ".join(dict.fromkeys(map(_backend_display_name, own_backends(recipe))))


def _backend_display_name(recipe: BackendRecipe) -> str:
    files = weight_files(recipe)
    if not files or recipe.backend not in RUNTIMES:
        return recipe.backend
    if model := dict(recipe).get("model"):  # a Hub model's file is always model.safetensors
        return Path(model.name if isinstance(model, Weights) else str(model)).name.partition("@")[0]
    return Path(files[0]).stem.partition("_simcc")[0]  # RTMPose's file names go on to spell out the training schedule
