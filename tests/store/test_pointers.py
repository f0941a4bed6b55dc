"""`features.read` explains a file that does not stand for one stored artifact."""

from pathlib import Path

import pytest

import features
from features.errors import StoreError


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("a.mp4", '{"key": "a"}', "is not the file of a feature"),
        ("a.pointer", "[1", "is not the file of a feature"),
        ("a.pointer", "[1]", "is not the file of a feature"),
        ("flow.pointer", '{"key": "a", "artifacts": {}}', "lists many artifacts; give the rule a {video} wildcard"),
        ("a.pointer", '{"key": "", "error": "a has no flow: damaged"}', "a has no flow: damaged"),
        ("a.pointer", '{"key": "a", "path": "/gone/a.flow.zarr.zip"}', "which is gone; run snakemake again"),
    ],
)
def test_another_file_is_rejected(tmp_path: Path, name: str, text: str, message: str) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(StoreError, match=message):
        features.read(tmp_path / name)
