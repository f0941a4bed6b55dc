"""A benchmark without its data fails with one line."""

import importlib
import sys
from pathlib import Path

import pytest

from bench.support.machine import shared

COMMANDS = [
    *("acceptance", "intervals", "events", "scale", "summary", "summary lbrspr", "unusual avenue"),
    *("cells_clips", "commands", "flow_bytes", "long_video", "ped1_cells", "ped2", "poses", "window_reads"),
    *(
        "summary attributes",
        "summary aivad",
        "summary aivad-tvl1",
        "moving_camera",
        "summary stgnf",
        "summary arnet",
        "summary poselift",
        "summary stgnf-aihub",
        "blind_baselines",
        "detectors",
        "small_people",
        "tracks_real",
    ),
    *("xclip", "smolvlm", "lbrspr_released", "summary lbrspr-no-flow", "peers", "throughput", "frame_prediction"),
    *("false_alarms shanghaitech", "false_alarms avenue", "quiet_cameras", "large_store", "tvl1"),
    "lbrspr_branches ped2",
    "feeding",
    "import_boxes",
    "leads",
    *("unusual ped2", "unusual shanghaitech", "unusual skeletons", "unusual plaza", "unusual plaza --no-networks"),
]


@pytest.mark.parametrize("command", COMMANDS)
def test_a_benchmark_fails_without_its_data(command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FEATURES_SHARED", str(tmp_path))
    monkeypatch.setenv("OMP_NUM_THREADS", "1")  # some scripts set it; this restores it afterwards
    monkeypatch.setattr(sys, "argv", command.split())
    with pytest.raises(SystemExit) as error:
        importlib.import_module(f"bench.{command.split()[0]}").main()
    # Python prints a string exit code to stderr and exits with status 1.
    (line,) = error.value.code.splitlines()
    assert line.startswith(f"missing benchmark data: {tmp_path}")
    assert line.endswith("docs/development/testing.md")


def test_incomplete_data_counts_as_missing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FEATURES_SHARED", str(tmp_path))
    (tmp_path / "clips").mkdir()
    with pytest.raises(SystemExit, match="clips; "):
        shared("clips")
    (tmp_path / "clips" / "a.mp4").touch()
    assert shared("clips", needs=["a.mp4"]) == tmp_path / "clips"
    with pytest.raises(SystemExit, match=r"b\.mp4; "):
        shared("clips", needs=["a.mp4", "b.mp4"])
