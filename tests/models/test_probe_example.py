"""The example `examples/probe` learns from video-level labels, through its own config."""

import numpy as np
import pytest

from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
from tests.support.lab import do_all
from tests.support.paths import PROJECT
from tests.support.runs_output import table
from tests.support.segment_dataset import write_segments


@pytest.mark.integration
def test_the_probe_finds_the_abnormal_segments(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    write_segments(root := tmp_path / "videos")
    for file in root.glob("clips/*.npy"):
        segments = np.load(file) + np.float32([20, 0, 0])
        segments[0, 1] += 20 * (len(file.stem) == len("01_0001"))
        np.save(file, segments)
    for file in root.glob("test_frame_mask/*.npy"):  # in so short a video, the other segments share one clip
        np.save(file, np.repeat([1, 0], [16, 48]))
    do_all(make_plan(load_config(PROJECT / "examples/probe/shanghaitech.yaml", root=root, report="table"), cores=1))
    assert float(table(capsys)["probe"]["micro_auc"]) == 1
