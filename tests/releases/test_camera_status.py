"""The oldest stored detector reports the status of its camera, as a new one does."""

import json
from pathlib import Path

import av
import numpy as np
import pytest

from features.video.live import stream
from tests.releases.samples import RELEASES, install_sample

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(("options", "statuses"), [([], ["covered"]), (["--alarms-only"], [])])
def test_a_model_of_2d91940_reports_a_covered_camera(tmp_path, monkeypatch, features, options, statuses):
    monkeypatch.chdir(install_sample(RELEASES / "2d91940/marked", tmp_path))
    monkeypatch.setattr(stream, "WAIT_SECONDS", 0.5)
    with av.open("covered.mkv", "w") as container:
        video = container.add_stream("libx264", rate=10, width=96, height=72)
        for _ in range(120):
            container.mux(video.encode(av.VideoFrame.from_ndarray(np.zeros((72, 96, 3), np.uint8))))
        container.mux(video.encode())
    Path("calls").touch()
    status, output, errors = features("watch", "covered.mkv", "--run", "cat >> calls", *options)
    assert status == 0 and "covered" in errors
    for lines in (output, Path("calls").read_text()):
        assert [json.loads(line)["status"] for line in lines.splitlines()] == statuses
