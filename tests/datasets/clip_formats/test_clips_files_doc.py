"""The documentation of clip files matches the code."""

import re
from pathlib import Path

import pytest

from docs.tools.options import option_fields
from features.datasets.clip_formats import clip_format
from features.exchange.trainers.clips.table import TRAINERS
from features.extract.clips.imported import KNOWN_RELEASES, ClipImportRecipe
from features.extract.clips.segments import SEGMENT_RULES
from features.registry import names


@pytest.fixture
def text(project: Path) -> str:
    return (project / "docs/reference/formats.md").read_text(encoding="utf-8")


def first_cells(text: str) -> set[str]:
    """Return the names in the first column of each table."""
    cells = re.findall(r"^\| ([^|]+) \|", text, flags=re.MULTILINE)
    return {name for cell in cells for name in re.findall(r"`([^`]+)`", cell)}


def test_every_format_parameter_provenance_and_trainer_has_a_row(text: str) -> None:
    assert {*names("clip-format"), *option_fields(ClipImportRecipe), *KNOWN_RELEASES, *TRAINERS} <= first_cells(text)


def test_every_suffix_and_rule_is_documented(text: str) -> None:
    for name in names("clip-format"):
        assert all(suffix.lstrip("_") in text for suffix in clip_format(name).suffixes)
    assert all(f"`{rule}`" in text for rule in SEGMENT_RULES)
