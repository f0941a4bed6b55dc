"""Real models of Hugging Face's hub, for the few tests that need them."""

import os
from pathlib import Path

import pytest

from features.errors import WeightsError
from features.extract.pretrained.downloads import download_from_hub

FOLDER = "FEATURES_HUB_MODELS"


def real(model: str) -> Path:
    """A folder that has the model. The test is skipped, and says so, where it cannot be had.

    The variable FEATURES_HUB_MODELS names a folder where models lie, or may be downloaded to.
    """
    place = os.environ.get(FOLDER)
    if not place:
        pytest.skip(f"{model} is not tried with its real weights; set {FOLDER} to a folder for models")
    if (Path(place) / model / "model.safetensors").is_file():
        return Path(place)
    try:
        download_from_hub(model, Path(place))
    except WeightsError as error:
        pytest.skip(f"{model} is not tried with its real weights: {error}")
    return Path(place)
