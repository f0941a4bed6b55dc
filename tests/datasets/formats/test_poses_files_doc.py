"""The documentation of pose files matches the code."""

from pathlib import Path

import pytest

from features.datasets.formats import pose_format
from features.exchange.export.labels import LABEL_LAYOUTS
from features.extract.poses.imported import PROVENANCE, PoseImportRecipe
from features.registry import names


@pytest.fixture
def text(project: Path) -> str:
    return (project / "docs/reference/formats.md").read_text(encoding="utf-8")


def test_every_format_has_a_row_and_a_paragraph(text: str) -> None:
    for name in names("format"):
        assert f"\n| `{name}` | " in text
        assert f"\n- **{name}**" in text
        assert pose_format(name).file_name("<clip>").replace("<clip>", "") in text


def test_every_parameter_preset_and_layout_is_explained(text: str) -> None:
    assert all(f"\n| `{name}` | " in text for name in [*PoseImportRecipe.model_fields, *LABEL_LAYOUTS])
    assert all(f"`{name}`" in text for name in PROVENANCE)
