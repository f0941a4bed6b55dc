"""The results of an edited plug-in are not reused."""

import sys
from pathlib import Path

import pytest

import features
from features import registry
from features.config.stages import unfreeze_recipe
from features.errors import ConfigError
from features.user_code.failures import plugin_error
from tests.support.plugin_backends import install

PLUGIN = """
import numpy as np
from typing import ClassVar
from features.plugin import ClipBackend, ClipBackendRecipe, ClipRows

class LevelRecipe(ClipBackendRecipe):
    backend: ClassVar[str] = "level"
    worker: ClassVar[str] = "level_plugin:Level"
    # option

class Level(ClipBackend):
    def __init__(self, recipe, machine):
        pass

    def clips(self, video, progress):
        yield ClipRows(np.full((1, 1, 1), 41.0), np.array([0]), np.array([1]), np.array([1]))
"""


@pytest.fixture
def compute(lab, monkeypatch):
    folder = install(lab.folder / "installed", {"features.clips": {"level": "level_plugin:LevelRecipe"}})
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    registry._plugin_entries.cache_clear()

    def in_a_new_process(source, **options):
        Path(folder, "level_plugin.py").write_text(source)
        sys.modules.pop("level_plugin", None)
        return features.compute("videos/test/läufer.mp4", clips={"backend": "level", **options})["clips"]

    yield in_a_new_process
    sys.modules.pop("level_plugin", None)
    registry._plugin_entries.cache_clear()


def test_changed_source_is_refused(compute, caplog):
    first = compute(PLUGIN)
    assert first.meta["recipe"]["parameters"]["source"]["parameters"] == {}
    assert compute(f"{PLUGIN}# a comment\n").key == first.key and not caplog.text
    with pytest.raises(ConfigError, match=r"level_plugin\.py changed.*track_source = True"):
        compute(PLUGIN.replace("41", "42"))


def test_a_released_plug_in_keeps_its_results(compute, caplog, monkeypatch):
    first = compute(PLUGIN)
    monkeypatch.setattr("features.pipeline.checks.stale_results.is_installed", lambda _: True)
    assert compute(PLUGIN.replace("41", "42")).key == first.key
    assert "level_plugin.py changed since the stored results were computed, and they are reused" in caplog.text


def test_tracked_source_is_part_of_the_key(compute, caplog):
    tracked = PLUGIN.replace("# option", "track_source = True")
    first = compute(tracked)
    assert unfreeze_recipe(first.meta["recipe"]).digest == first.meta["recipe_digest"]
    assert compute(tracked.replace("41", "42"))["features"][:].item() == 42 and not caplog.text
    with pytest.raises(ConfigError, match="changed since"):
        unfreeze_recipe(first.meta["recipe"])


def test_a_reordered_mapping_is_refused_until_the_version_is_raised(compute):
    plugin = PLUGIN.replace("# option", "gains: dict[str, float]").replace("pass", "self.gains = recipe.gains")
    plugin = plugin.replace("41.0", "next(iter(self.gains.values()))")
    assert compute(plugin, gains={"a": 1, "b": 2})["features"][:].item() == 1
    assert compute(plugin, gains={"a": 1, "b": 2})["features"][:].item() == 1
    with pytest.raises(ConfigError, match=r"order of 'gains' changed.*restore it \(a, b\).*`version` in LevelRecipe"):
        compute(plugin, gains={"b": 2, "a": 1})

    raised = plugin.replace("    gains:", "    version: ClassVar[int] = 2\n    gains:")
    assert compute(raised, gains={"b": 2, "a": 1})["features"][:].item() == 2


def test_failure_names_the_line_in_the_plug_in(compute):
    with pytest.raises(ZeroDivisionError) as raised:
        compute(PLUGIN.replace("41.0", "1 / 0"))
    assert str(plugin_error(raised.value)) == "ZeroDivisionError: division by zero (level_plugin.py, line 16)"
