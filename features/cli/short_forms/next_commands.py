"""The commands that follow `features run VIDEOS --config clips=i3d`: for skipped folders, and to export."""

from collections.abc import Sequence
from pathlib import Path

from features.config.files.inline import inline_yaml
from features.config.resolve import resolve
from features.config.schema import Config
from features.datasets.folder.dataset import Folder
from features.errors import ConfigError
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import FeatureRecipe
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.planning.run_loader import open_dataset
from features.user_code.references import map_references
from features.utils.text.formatting import format_count
from features.utils.text.quoting import quote_shell

MAX_COMMANDS = 5


def closing_commands(config: Config) -> list[str]:
    """Return the last lines of a run without models. Raises ConfigError if it would store no feature."""
    with allow_missing_weights():
        recipes = resolve(config, config.dataset_name).features
    if not recipes:
        raise ConfigError("--config chooses no feature to store; add one, such as clips=i3d")
    lines = skipped_folder_commands(config)
    # After the run of a skipped folder, this one is no longer the latest, and their files may have the same names.
    selection = ["--config", f"root={_short_path(config.own_folder)}"] if lines else []
    if config.limit:  # without it, an export takes the full run
        selection = [*(selection or ["--config"]), f"limit={config.limit}"]
    suffix = "" if config.given_name in ("", Path(config.own_folder).name) else f"-{config.given_name}"
    for name, recipe in recipes.items():
        words = [name, *_store_option(config), *selection, *_format_option(name, recipe), "--out", name + suffix]
        lines.append(f"To write the files, run: features export {_join(words)}")
    return lines


def skipped_folder_commands(config: Config) -> list[str]:
    """Return a line for each folder beside train/ and test/, with the command that computes the same features."""
    if config.dataset_name != Folder.name or config.models:
        return []
    dataset = open_dataset(config)
    skipped = dataset.skipped_paths() if isinstance(dataset, Folder) else []
    features = map_references({"features": config.features}, _short_path)["features"]
    options = ["--config", *(f"{kind}={inline_yaml(choice)}" for kind, choice in features.items())]
    if (weights := [*map(_short_path, config.weights)]) != ["weights"]:
        options += ["--weights", *weights]
    lines = []
    for path in skipped[:MAX_COMMANDS]:
        name = f"{config.called(dataset.name)}-{path.name}"  # other datasets have a val/ too
        words = [_short_path(path), *options, *_store_option(config), "--name", name]
        lines.append(f"{quote_shell(path.name)} was skipped. For its features, run: features run {_join(words)}")
    if more := skipped[MAX_COMMANDS:]:
        lines.append(f"Do likewise for {format_count(len(more), 'more path')}, such as {quote_shell(more[0].name)}.")
    return lines


def _format_option(name: str, recipe: FeatureRecipe) -> list[str]:
    if name == "poses":  # their default format needs tracks, and videos with distinct names
        return ["--format", "csv"]
    has_one_crop = isinstance(recipe, ClipsRecipe) and recipe.source.crops == 1
    return ["--format", "plain"] if name == "clips" and has_one_crop else []  # further variants are tables


def _store_option(config: Config) -> list[str]:
    return [] if config.store[0] == Path("store").absolute() else ["--store", str(config.store[0])]


def _short_path(path: Path | str) -> str:
    return str(path).removeprefix(f"{Path.cwd()}/")


def _join(words: Sequence[str]) -> str:
    return " ".join(map(quote_shell, words))
