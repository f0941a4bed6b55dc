"""Users see and type the frame numbers of the source, and are told when start times are unknown."""

import re
from pathlib import Path

import cv2
import numpy as np
import pytest

from features.pipeline.commands import launcher
from features.report.data import ReportVideo
from features.report.sections.framecharts import time_ticks
from tests.support.commands import commands
from tests.support.in_process import in_this_process

VIDEO = "hall-2026-11-03"


def write_frames(folder: Path) -> None:
    """Write 125 images of two slow objects, plus a fast one in frames 85 to 110."""
    folder.mkdir(parents=True)
    noise = cv2.GaussianBlur(np.random.default_rng(0).random((120, 128)), (0, 0), 1.5)
    texture = cv2.normalize(noise, None, 30, 220, cv2.NORM_MINMAX).astype(np.uint8)
    for number in range(125):
        frame, runner = texture[:96].copy(), [(3 * (number - 85) + 10, 66)] * (85 <= number <= 110)
        for x, y in [(10 + number // 2, 6), (100 - number // 2, 36), *runner]:
            frame[y : y + 24, x : x + 14] = texture[96:, :14] // 2
        cv2.imwrite(str(folder / f"{number:04}.png"), frame)


@pytest.mark.integration
def test_a_sampled_folder_of_images(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    features = commands(capsys)
    write_frames(tmp_path / "videos" / VIDEO)
    Path("config.yaml").write_text("root: videos\nfeatures: {frames: {fps: 10}, motion: dis}\nmodels: unusual\n")
    status, summary, errors = features("run", "--config-file", "config.yaml", "--cores", 1)
    assert status == 0, errors
    assert f"no start time for 1 of 1 video ({VIDEO})" in summary
    event = re.search(rf"{VIDEO}  frame (\d+) to frame (\d+)", summary)
    assert event and abs(int(event[1]) - 85) <= 8 and abs(int(event[2]) - 110) <= 8
    assert f"frames {event[1]} to {event[2]}" in Path("work/report.html").read_text(encoding="utf-8")

    assert f"has no alarm at frame 10; its alarms are frame {event[1]}" in features("normal", VIDEO, "frame", 10)[2]
    assert "ends at frame 124" in features("normal", VIDEO, "frame", 125)[2]
    assert f"{event[0]}  marked as normal" in features("normal", event[0])[1]
    assert event[0] in features("normal")[1]
    assert features("normal", "--undo", VIDEO, "frame", 100)[0] == 0


def test_the_axis_of_a_chart_counts_source_frames() -> None:
    video = ReportVideo("hall", 50, numbers=np.arange(50) * 4)
    assert time_ticks(video) == [(0, "frame 0"), (25, "50"), (50, "100"), (75, "150")]
