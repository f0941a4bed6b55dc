"""The detector that names what is unusual, such as a bicycle: which one a config asks for, and how to get one."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from features.config.schema import OFF, Choice, Config
from features.errors import ConfigError
from features.evaluate.naming import NAMED
from features.extract.adapters.huggingface import has_model
from features.extract.boxes.backend import DETECTOR, BoxBackendRecipe
from features.extract.boxes.transformers import DETR
from features.extract.pretrained.catalog import HUB
from features.recipe import Context
from features.registry import find

NAMER = str(DETR["model"])
TO_GET = f"features weights get --everywhere {HUB}{NAMER}"
TO_LEARN = "to read what it is, such as a bicycle or a truck, get a network (167 MB) and run this again"


def namer(config: Config) -> BoxBackendRecipe | None:
    """The detector of the config key `names`; None without one.

    Raises ConfigError for what is no detector, or names nothing that is wanted, and MissingWeights.
    """
    if config.names in ("", OFF):
        return None
    entry = _entry(config.names)
    backend: type[BoxBackendRecipe] = find("boxes", str(entry.pop("backend")))
    if backend.origin != DETECTOR:
        raise ConfigError(f"config key 'names': {backend.backend} is no detector; say e.g. names: {NAMER}")
    recipe = backend.configured(entry, Context(config.dataset_name, config.weights, {}))
    if not {*NAMED} & {*recipe.classes.values()}:
        raise ConfigError(f"config key 'names': this detector knows none of {', '.join(NAMED)}; say names: {NAMER}")
    return recipe


def _entry(choice: Choice) -> dict[str, object]:
    """A choice as a mapping with its `backend`: a file is an ONNX network, any other name a model of the hub."""
    if isinstance(choice, str):
        choice = {"backend": "onnx", "weights": choice} if choice.endswith(".onnx") else {"model": choice}
    entry = {"backend": "transformers", **choice}
    return {"side": DETR["side"], **entry} if entry["backend"] == "transformers" else entry


def called(recipe: BoxBackendRecipe) -> str:
    """What people call a detector: its model or its file, without the revision."""
    network = getattr(recipe, "model", None) or getattr(recipe, "weights", None)
    return str(network.name).partition("@")[0] if network else recipe.backend


def own_names(weights: Sequence[Path]) -> dict[str, Any]:
    """The config key `names` for a user's own videos. Without the network it is left out, since nobody has chosen."""
    return {"names": NAMER} if has_model(NAMER, weights) else {}


def names_as_in(config: Mapping[str, Any]) -> dict[str, Any]:
    """The config keys `names` and `weights` for new videos, as in the config of those that were learned from."""
    folders = {"weights": config["weights"]} if "weights" in config else {}
    listed = folders.get("weights", "weights")
    own = own_names([Path(folder) for folder in ([listed] if isinstance(listed, str) else listed)])
    return {**folders, **own, **({"names": config["names"]} if config.get("names", NAMER) != NAMER else {})}
