"""The scripts among a trained model's recipes. Their commands and code come from the user's config, never a store."""

from collections.abc import Mapping
from typing import Any

from features.config.stages import unfreeze_recipe
from features.errors import ConfigError
from features.models.base import ModelRecipe
from features.utils.text.quoting import quote_shell

SCRIPT = "script"


def has_scripts(frozen: Mapping[str, Any]) -> bool:
    """Return whether any model of some frozen stages is a script."""
    return any(recipe["backend"] == SCRIPT for recipe in frozen["models"].values())


def with_own_scripts(
    frozen: Mapping[str, Any], own: Mapping[str, ModelRecipe], learned: str, config: str
) -> dict[str, Any]:
    """Replace each script with the one of the user's `own` (label -> recipe) that would train the same model.

    `config` names the training's config file. Raises ConfigError if the user has no such script.
    """
    models = dict(frozen["models"])
    for label, recorded in frozen["models"].items():
        if recorded["backend"] != SCRIPT:
            continue
        if not own:
            raise ConfigError(
                f"the model trained on {learned!r} needs the script {label!r}, and code runs only if your own config "
                f"names it; select the model by its config file, as in --model {quote_shell(config)} "
                f"or learned: {config}"
            )
        if recorded["parameters"].get("score") and not recorded["parameters"].get("training_code"):
            raise ConfigError(
                f"an earlier release has trained the script {label!r}, and stored its files without the times that "
                f"its 'score' may need; run {config} again, which trains it once more"
            )
        if (recipe := _find_script(label, unfreeze_recipe(recorded), own)) is None:
            raise ConfigError(
                f"the code or the entry of the script {label!r} has changed since it was trained; run {config} again, "
                "or set its 'commit' to the code that was trained"
            )
        models[label] = recipe.frozen()
    return {**frozen, "models": models}


def _find_script(label: str, recorded: ModelRecipe, own: Mapping[str, ModelRecipe]) -> ModelRecipe | None:
    """Prefer the entry with the same label, whose `score` may have been edited since."""
    named = own.get(label)
    if named and named._for_training().digest == recorded._for_training().digest:
        return named
    return next((recipe for recipe in own.values() if recipe.digest == recorded.digest), None)
