"""The digest of the data that a config reads. Only runs that share it update each other's list of videos."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.config.schema import Config
from features.store.digest import digest
from features.store.manifest import Manifest
from features.utils.files.local_paths import relative_if_inside

_DIGITS = 32


def data_digest(config: Config, imported: Mapping[str, Any] | None) -> str:
    """Compute `Manifest.data_digest`. Its first half covers the dataset, its folder and its options.

    `imported` are the settings with which precomputed files are listed in place of videos; None if there are none.
    """
    return _settings_digest(config) + _digest_of({**(imported or {}), "limit": config.limit})


def has_read_data_of(manifest: Manifest, config: Config) -> bool:
    """Return whether a run of the current project had a config's dataset, folder and dataset options."""
    return manifest.data_digest.startswith(_settings_digest(config))


def _settings_digest(config: Config) -> str:
    return _digest_of({**config.dataset_options, "name": [config.dataset_name], "root": config.find_root()})


def _digest_of(settings: Mapping[str, Any]) -> str:
    texts = sorted((name, canonical_text(value)) for name, value in settings.items() if value is not None)
    return digest("data", ascii(texts))[:_DIGITS]


def canonical_text(value: Any) -> str:
    """Give all spellings of a path one form. Inside the project it is relative, and thus equal to a plain word."""
    if not isinstance(value, str | Path) or "\0" in str(value):
        return str(value)
    return relative_if_inside(Path.cwd(), os.path.realpath(value))
