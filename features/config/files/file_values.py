"""The keys of a config file that define its results, without the overrides of a run."""

from pathlib import Path
from typing import Any

from features.config.schema import Config, expand_paths, read_config_keys
from features.store.runs.names import paths_in_name
from features.utils.files.paths import escape_path

_DEFINING_KEYS = ("dataset", "published", "limit", "weights", "features", "models", "learned", "only")


def read_file_values(name: str) -> dict[str, Any] | None:
    """Read the config files in a run's name, merged as by Snakemake. Returns None unless they all exist."""
    files = [Path(file) for file in paths_in_name(name.partition(" module=")[0])]
    if not all(file.is_file() for file in files):
        return None

    values = read_config_keys(files[0])
    for file in files[1:]:
        from snakemake.utils import update_config  # slow to import, and only Snakemake takes several files

        update_config(values, read_config_keys(file))
    return {key: values[key] for key in _DEFINING_KEYS if key in values}


def values_of_config(config: Config) -> dict[str, Any]:
    """Return the same keys of a config that has no overrides of them."""
    return expand_paths(config.model_dump(include=set(_DEFINING_KEYS)), escape_path)
