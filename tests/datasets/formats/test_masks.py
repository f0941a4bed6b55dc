"""Frame labels in the layouts of trainers."""

from pathlib import Path

import numpy as np
import pytest

from features.errors import ConfigError
from features.exchange.export.labels import LABEL_LAYOUTS, write_labels

LABELS = np.array([0, 0, 1, 1, 0], np.int8)


@pytest.mark.parametrize(
    ("layout", "name", "dtype", "values"),
    [
        ("shanghaitech", "01_0014.npy", "uint8", [0, 0, 1, 1, 0]),
        ("ubnormal", "01_0014_tracks.txt", "float64", [1, 1, 0, 0, 1]),
        ("aihub", "01_0014.npy", "float64", [0, 0, 1, 1, 0]),
    ],
)
def test_each_trainer_gets_its_own_encoding(
    layout: str, name: str, dtype: str, values: list[int], tmp_path: Path
) -> None:
    path = write_labels(tmp_path / "gt", "01_0014", LABELS, LABEL_LAYOUTS[layout])
    assert [file.name for file in (tmp_path / "gt").iterdir()] == [path.name] == [name]
    with path.open("rb") as file:
        loaded = np.load(file, allow_pickle=False)
    assert loaded.dtype == dtype
    assert loaded.tolist() == values


def test_unknown_labels_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="01_0014: the label of frame 1 is unknown"):
        write_labels(tmp_path, "01_0014", np.array([0, -1], np.int8), LABEL_LAYOUTS["shanghaitech"])
    assert list(tmp_path.iterdir()) == []
