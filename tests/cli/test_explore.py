"""`features explore`, and the file that it writes for Rerun."""

import importlib.util
import sys
from pathlib import Path

import pytest

from features.cli import main
from tests.report.scored import FRAMES, make_scored
from tests.support.full_disk import files_ending_at

NEEDS_RERUN = pytest.mark.skipif(
    importlib.util.find_spec("rerun") is None, reason="needs the viewer: pip install rerun-sdk"
)


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_scored(tmp_path_factory.mktemp("explore"))


def explore(place: Path, *words: str) -> int:
    return main(["explore", "square/walk", "--store", str(place / "store"), "--source", f"{place}/walk.mp4", *words])


def test_missing_viewer_gives_a_one_line_install_hint(
    place: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    assert explore(place) == 2
    message = "features explore: the Rerun viewer is not installed; run pip install rerun-sdk\n"
    assert capsys.readouterr().err == message


@NEEDS_RERUN
@pytest.mark.parametrize(("frames", "count"), [(":", FRAMES), ("10:35", 25)])
def test_the_file_can_be_read_back(
    place: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], frames: str, count: int
) -> None:
    from rerun.chunk import RrdReader

    out = tmp_path / "walk.rrd"
    assert explore(place, "--save", str(out), "--frames", frames) == 0
    assert capsys.readouterr().out == f"{out}\n"
    reader = RrdReader(out)
    (recording,), layouts = reader.recordings(), reader.blueprints()
    assert recording.recording_id == "square/walk" and len(layouts) == 1
    rows: dict[str, int] = {}
    for chunk in reader.stream().collect().stream():
        if not chunk.is_static:
            rows[chunk.entity_path] = rows.get(chunk.entity_path, 0) + chunk.num_rows
    drawn = (
        "/video",
        "/video/boxes",
        "/video/skeletons",
        "/video/tracks",
        "/flow",
        "/scores/late",
        "/scores/threshold",
    )
    assert rows == {**dict.fromkeys(drawn, count), "/moments": 1}


@NEEDS_RERUN
@pytest.mark.parametrize(("viewer_status", "status"), [(0, 0), (1, 2)])
def test_a_new_viewer_gets_the_recording_and_stays_off_the_network(
    place: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, viewer_status: int, status: int
) -> None:
    from rerun.chunk import RrdReader

    viewer = tmp_path / "rerun"
    viewer.write_text(f'#!/bin/sh\necho "$CI $*" > "$0.call"\ncat > "$0.rrd"\nexit {viewer_status}\n')
    viewer.chmod(0o755)
    monkeypatch.setattr("shutil.which", lambda *_, **__: str(viewer))
    monkeypatch.setattr("features.exchange.view.rerun_viewer.START_SECONDS", None)
    monkeypatch.setenv("DISPLAY", ":0")
    monkeypatch.delenv("CI", raising=False)
    assert explore(place) == status
    assert (tmp_path / "rerun.call").read_text() == "1 --bind 127.0.0.1 --port auto -\n"
    assert [each.recording_id for each in RrdReader(tmp_path / "rerun.rrd").recordings()] == ["square/walk"]


@NEEDS_RERUN
def test_a_failed_write_leaves_no_file(place: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with files_ending_at(20_000):
        status = explore(place, "--save", str(tmp_path / "walk.rrd"))
    assert status == 2 and "walk.rrd (File too large)" in capsys.readouterr().err
    assert not [*tmp_path.iterdir()]


@NEEDS_RERUN
def test_missing_output_folder_is_named(place: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert explore(place, "--save", str(tmp_path / "nowhere" / "walk.rrd")) == 2
    assert f"no folder {tmp_path / 'nowhere'} for walk.rrd" in capsys.readouterr().err


@pytest.mark.skipif(sys.platform != "linux", reason="other systems always have a screen")
def test_saving_is_suggested_without_a_display(
    place: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: name)
    for name in ("DISPLAY", "WAYLAND_DISPLAY"):
        monkeypatch.delenv(name, raising=False)
    assert explore(place) == 2
    assert "no display found; pass --save FILE.rrd" in capsys.readouterr().err
