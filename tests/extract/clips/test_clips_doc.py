"""The `clips` documentation is consistent with the code."""

from pathlib import Path

import pytest

from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.networks.references import REFERENCES
from features.extract.clips.presets import PRESETS
from features.extract.clips.recipe import ClipsRecipe
from features.recipe import Context
from features.registry import BUILTIN


@pytest.fixture
def text(project: Path) -> str:
    return (project / "docs/features/clips.md").read_text(encoding="utf-8")


def test_every_backend_is_documented(text: str) -> None:
    assert all(f"`{name}`" in text for name in BUILTIN["clips"] if name != "tiny")


@pytest.mark.parametrize("preset", [name for name, preset in PRESETS.items() if not preset.missing])
def test_every_presets_weights_are_documented(text: str, context: Context, preset: str) -> None:
    source = ClipsRecipe.resolve({"preset": preset, "weights": "random"}, context).source
    assert isinstance(source, NetworkRecipe)
    files = source.published.values()
    assert files and all(f"`{name}`" in text for name in files)


def test_every_reference_is_documented(project: Path) -> None:
    text = (project / "docs/development/testing.md").read_text(encoding="utf-8")
    assert all(f"| `{name}` | `{reference.weights}` |" in text for name, reference in REFERENCES.items())
