"""Fixtures shared by the match and diff tests."""

from pathlib import Path

import pytest

from features import registry
from features.extract.clips import recipe
from features.forensics import match_files, match_recipes
from tests.forensics.small import FRAMES, known_presets, write_frames, write_weights
from tests.support.commands import Run, commands


@pytest.fixture
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    """Replace the built-in presets with those of a small network."""
    for name in ("Small", "Moving", "Wide"):
        monkeypatch.setitem(registry.BUILTIN["clips"], name.lower(), f"tests.forensics.small:{name}Recipe")
    presets = known_presets()
    for module in (recipe, match_recipes, match_files):
        monkeypatch.setattr(module, "PRESETS", presets)


@pytest.fixture(scope="session")
def videos(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder of three videos."""
    folder = tmp_path_factory.mktemp("videos")
    for seed, (name, frames) in enumerate(FRAMES.items()):
        write_frames(folder / name, seed, frames)
    return folder


@pytest.fixture(scope="session")
def weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The weights of the small network."""
    return write_weights(tmp_path_factory.mktemp("weights") / "small.pt")


@pytest.fixture
def features(capsys: pytest.CaptureFixture[str]) -> Run:
    """Run a command and return its exit code, stdout and stderr."""
    return commands(capsys)
