"""The configs from which a stored manifest's source videos can be found."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from features.config.schema import Config, load_config
from features.errors import FeaturesError
from features.store.manifest import Manifest


def configs_of_manifest(manifest: Manifest) -> Iterator[Config]:
    """Yield the configs that may list a manifest's videos: its config file, then the settings that it recorded."""
    file = Path(manifest.path, manifest.config or "")
    with suppress(FeaturesError, OSError):
        if file.is_file():
            yield load_config(file)
    if "dataset" in manifest.asked:
        yield Config.model_validate({"dataset": manifest.asked["dataset"], "root": manifest.place or None})
