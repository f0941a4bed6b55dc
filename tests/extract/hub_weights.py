"""Pretrained Hugging Face models for the few tests that need them."""

import os
from pathlib import Path

import pytest

from features.errors import WeightsError
from features.extract.pretrained.downloads import download_from_hub

FOLDER = "FEATURES_HUB_MODELS"


def pretrained_folder(model: str) -> Path:
    """Return a folder that contains the model, or skip the test if it is unavailable.

    FEATURES_HUB_MODELS sets the folder where models are stored or may be downloaded.
    """
    folder = os.environ.get(FOLDER)
    if not folder:
        pytest.skip(f"{model} is not tried with its real weights; set {FOLDER} to a folder for models")
    if (Path(folder) / model / "model.safetensors").is_file():
        return Path(folder)
    try:
        download_from_hub(model, Path(folder))
    except WeightsError as error:
        pytest.skip(f"{model} is not tried with its real weights: {error}")
    return Path(folder)
