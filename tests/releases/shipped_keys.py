"""The keys that the shipped configs give on a machine without data, weights or a store."""

import tempfile
from contextlib import chdir
from pathlib import Path
from unittest import mock

from features import installation
from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import load_config
from features.extract.pretrained.weights import allow_missing_weights
from tests.support.shipped import shipped_configs

DIGEST = "1" * 64
DIGITS = 16


def config_keys(file: Path) -> dict[str, str]:
    """Return the keys of one video's features, and the digests of the recipes of models and scores."""
    config = load_config(file).model_copy(update={"weights": (Path("weights"),), "store": (Path("store"),)})
    with allow_missing_weights():
        stages = resolve(config, config.dataset_name)

    keys = video_keys(stages, DIGEST, dict.fromkeys(stages.roles, DIGEST))
    for stage in stages.models:
        keys[f"model {stage.label}"] = stage.recipe._for_training().digest
        keys[f"scores {stage.label}"] = stage.scores.digest
    return {f"{file.stem}: {name}": key[:DIGITS] for name, key in keys.items()}


def shipped_keys() -> dict[str, str]:
    """Return "CONFIG: RESULT" -> key, for all shipped configs."""
    keys: dict[str, str] = {}
    with (
        tempfile.TemporaryDirectory() as folder,
        chdir(folder),
        mock.patch.object(installation, "SHARED_WEIGHTS_DIR", Path(folder)),
    ):
        for file in shipped_configs():
            keys |= config_keys(file)
    return keys
