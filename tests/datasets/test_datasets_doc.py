"""The documentation of the datasets matches the code."""

import re
from pathlib import Path

import pytest

from features.registry import BUILTIN, find


def section(project: Path, name: str) -> str:
    if name == "folder":
        return (project / "docs/reference/folder.md").read_text(encoding="utf-8")
    text = (project / "docs/reference/datasets.md").read_text(encoding="utf-8")
    return re.split(r"^## ", text.split(f"\n## {name}\n")[1], flags=re.MULTILINE)[0]


@pytest.mark.parametrize("name", BUILTIN["dataset"])
def test_every_dataset_has_a_section_that_explains_its_options(project: Path, name: str) -> None:
    text, options = section(project, name), find("dataset", name).offers.model_fields
    assert all(f"`{option}`" in text for option in options)
    assert all(field.description for field in options.values())
