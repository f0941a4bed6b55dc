"""Which config and feature variants `Library.inputs` follows, with mock manifests."""

from collections import defaultdict
from types import SimpleNamespace

import pytest

from features.errors import ConfigError
from features.pipeline.commands import stored_inputs


@pytest.fixture(autouse=True)
def mock_recipes(monkeypatch):
    monkeypatch.setattr(stored_inputs, "unfreeze_recipe", lambda _: SimpleNamespace(taught="", reads=["clips"]))


def manifest(learned=False, **variants):
    """Each keyword names a user's model and the variant of clips that it reads."""
    models = {label: {"backend": "idea.py:Model", "parameters": {}} for label in variants}
    return SimpleNamespace(
        features=defaultdict(dict),
        asked={},
        frozen={"learned": learned, "models": models},
        feature=lambda label, kind: variants[label],
    )


def chosen_variant(*manifests, model=None, training=True):
    library = SimpleNamespace(listings=SimpleNamespace(manifests=lambda dataset: manifests))
    return stored_inputs._reader(library, "videos", model, None, labelled=training).reads["clips"]


def test_models_that_read_different_variants_need_a_choice():
    both = manifest(a="clips", b="clips-long")
    with pytest.raises(ConfigError, match="pass model=, one of: a, b"):
        chosen_variant(both)
    assert chosen_variant(both, model="b") == "clips-long"


def test_the_newest_config_with_a_model_decides():
    assert chosen_variant(manifest(), manifest(a="clips-new"), manifest(a="clips-old")) == "clips-new"


def test_training_videos_preferably_come_from_a_config_that_trained():
    scored = manifest(learned=True, a="clips-scored")
    trained = manifest(a="clips-trained")
    assert chosen_variant(scored, trained) == "clips-trained"
    assert chosen_variant(scored, trained, training=False) == "clips-scored"
    assert chosen_variant(scored) == "clips-scored"
