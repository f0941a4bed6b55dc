"""VadCLIP's segments for XD-Violence, where a video can have several classes."""

import json
from pathlib import Path

import numpy as np
import pytest

from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration


def import_features(typed):
    (root := Path("data/clips")).mkdir(parents=True)
    names = ["a_label_G-B2-0", "b_label_B6-0-0", "c_label_A"]
    for name in names:
        np.save(root / f"{name}.npy", np.ones((20, 4), np.float32))
    Path("data/rgb_test.list").write_text("\n".join(names))
    Path("data/annotations.txt").write_text("a_label_G-B2-0 60 230\nb_label_B6-0-0 200 300\n")
    config = {"dataset": "xd_violence", "root": "data", "features": {"clips": "import"}, "models": []}
    Path("config.yaml").write_text(json.dumps(config))
    typed("run")


def test_the_classes_come_from_the_file_that_the_summary_asks_for(typed):
    import_features(typed)
    screen = typed("export clips --layout vadclip --out out")
    assert "no segments: the classes of the abnormal intervals are unknown; put list/annotations_multi" in screen

    lines = ["a_label_G-B2-0 G 110 230 B2 60 150", "b_label_B6-0-0 B6 190 300"]
    Path("data/annotations_multiclasses.txt").write_text("\n".join(lines))
    typed("export clips --layout vadclip --out out")
    segments, labels = (np.load(f"out/gt_{name}_xd_violence.npy", allow_pickle=True) for name in ("segment", "label"))
    assert segments.tolist() == [[[60, 150], [110, 230]], [[190, 300]], [[0, 320]]]
    assert labels.tolist() == [["B2", "G"], ["B6"], ["A"]]
