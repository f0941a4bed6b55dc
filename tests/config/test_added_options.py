"""A new option of a feature is one line: a config can set it, and at its default no key changes."""

import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.errors import ConfigError
from features.recipe import Context, omitted_at_default
from features.registry import find

FEATURES = {
    "flow": {"backend": "dis"},
    "motion": {},
    "boxes": {"preset": "motion"},
    "poses": {"backend": "import"},
    "cubes": {},
    "cells": {},
    "person_labels": {},
    "objects": {"look": "off"},
}


@pytest.fixture(scope="module")
def recipes():
    return resolve(read_config({"features": FEATURES, "models": []}), "folder").recipes


@pytest.mark.parametrize("kind", ["motion", "boxes", "cubes", "cells", "person_labels", "objects"])
def test_an_added_option_changes_keys_only_if_it_is_set(recipes, kind, monkeypatch):
    class Extended(find("feature", kind)):
        margin: float = omitted_at_default(0.0, ge=0)

    monkeypatch.setattr("features.extract.boxes.recipe.BoxesRecipe", Extended)

    def extended(**options):
        return Extended.resolve(FEATURES[kind] | options, Context("folder", (), recipes))

    assert extended().digest == extended(margin=0).digest == recipes[kind].digest
    assert extended(margin=0.5).digest != recipes[kind].digest
    assert extended(margin=0.5).content()["parameters"]["margin"] == 0.5
    with pytest.raises(ConfigError, match="margin"):
        extended(margin=-1)


@pytest.mark.parametrize(
    ("kind", "field"),
    [
        ("cubes", "boxes"),
        ("cubes", "frames"),
        ("cells", "flow"),
        ("person_labels", "poses"),
        ("boxes", "keep"),
        ("boxes", "people"),
        ("objects", "per_source_frame"),
        ("motion", "spread_stalls"),
    ],
)
def test_an_input_or_a_derived_field_is_no_option(recipes, kind, field):
    with pytest.raises(ConfigError, match=f"has no parameter '{field}'"):
        find("feature", kind).resolve(FEATURES[kind] | {field: True}, Context("folder", (), recipes))
