"""`features plan`: a preview of the work of a run."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from features.cli import main
from features.pipeline.estimates.forecast import Forecast
from tests.support.lab import Lab

pytestmark = pytest.mark.integration


class PlanCommand:
    """Runs `features plan` in a lab folder with a config.yaml."""

    def __init__(self, lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
        self.lab = lab
        self._capsys = capsys
        values = lab.config(models=[]).model_dump(mode="json", exclude_defaults=True)
        (lab.folder / "config.yaml").write_text(yaml.safe_dump(values, allow_unicode=True), encoding="utf-8")

    def __call__(self, *words: str) -> tuple[int, str, str]:
        code = main(["plan", *words])
        captured = self._capsys.readouterr()
        return code, captured.out, captured.err

    def rows(self, *words: str) -> dict[str, dict[str, Any]]:
        """Return the rows of the JSON output by feature."""
        code, out, _ = self("--json", *words)
        assert code == 0
        return {row["feature"]: row for row in json.loads(out)["features"]}


@pytest.fixture
def plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> PlanCommand:
    monkeypatch.chdir(tmp_path)
    return PlanCommand(Lab(tmp_path).film(), capsys)


def test_before_indexing_everything_is_pending_and_lengths_come_from_the_files(plan: PlanCommand) -> None:
    rows = plan.rows()
    assert list(rows) == ["flow", "boxes", "cubes"]
    for row in rows.values():
        assert (row["videos"], row["there"], row["failed"], row["to_do"]) == (4, 0, 0, 4)
        assert row["frames"] == 4 * 14
        assert not row["measured"]
        assert row["seconds"] > 0
        assert row["bytes"] > 0


def test_frames_are_counted_after_sampling(plan: PlanCommand) -> None:
    assert plan.rows("--config", "features={frames: {every: 2}, flow: dis}")["flow"]["frames"] == 4 * 7


def test_table_shows_estimates_and_disk_space(plan: PlanCommand) -> None:
    code, out, _ = plan()
    assert code == 0
    lines = out.splitlines()
    assert lines[0] == f"dataset videos, store {plan.lab.folder / 'store'}"
    assert lines[2].split() == ["feature", "videos", "stored", "failed", "to", "do", "frames", "time", "size"]
    assert lines[3].split()[:6] == ["flow", "4", "0", "0", "4", "56"]
    assert "needed" in out and "free" in out
    assert "4 videos are not indexed yet, which takes about" in out
    assert "~ estimated from frame size and codec; this recipe has not been timed" in out


@pytest.mark.parametrize(
    ("device", "flow", "measured", "is_named"),
    [
        ("cuda", "raft", False, True),
        ("cuda", "raft", True, False),
        ("cuda", "dis", False, False),
        ("cpu", "raft", False, False),
    ],
)
def test_footnote_names_the_assumed_speed_of_a_gpu(plan, device, flow, measured, is_named, monkeypatch):
    monkeypatch.setattr(Forecast, "measured", lambda self, rule: measured and rule == "flow")
    code, out, _ = plan("--config", f"device={device}", f"flow={flow}")
    assert code == 0 and "has not been timed" in out
    assert ("~ assumes a GPU as fast as an H200" in out) == is_named


def test_planning_computes_nothing_and_saves_no_plan(plan: PlanCommand) -> None:
    plan()
    assert not list((plan.lab.folder / "store" / "objects").glob("*/*"))
    assert not list((plan.lab.folder / "work").glob("plans/*"))


def test_after_a_run_everything_is_stored_and_measured(plan: PlanCommand) -> None:
    plan.lab.run(models=[])
    for row in plan.rows().values():
        assert (row["there"], row["to_do"], row["frames"], row["seconds"], row["bytes"]) == (4, 0, 0, 0, 0)
        assert row["measured"]
    _, out, _ = plan()
    assert "guess" not in out
    assert "0 B needed" in out


def test_changed_key_recomputes_only_the_affected_feature(plan: PlanCommand) -> None:
    plan.lab.run(models=[])
    rows = plan.rows("--config", "features={flow: {backend: dis, quality: fast}, boxes: motion}", "protocols=[raw]")
    assert {name: row["to_do"] for name, row in rows.items()} == {"flow": 4, "boxes": 0}
    assert rows["flow"]["frames"] == 4 * 14
    assert not rows["flow"]["measured"], "the rate of another recipe says nothing about this one"


def test_undecodable_video_is_failed_and_not_pending(plan: PlanCommand) -> None:
    (plan.lab.videos / "test" / "broken.mp4").write_bytes(b"this is no video")
    plan.lab.run(models=[])
    assert {(row["videos"], row["failed"], row["to_do"]) for row in plan.rows().values()} == {(5, 1, 0)}


def test_overrides_work_without_a_config_file(plan: PlanCommand) -> None:
    (plan.lab.folder / "config.yaml").unlink()
    assert plan.rows("--config", f"root={plan.lab.videos}", "features={flow: dis}")["flow"]["videos"] == 4


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--config", "store"], "--config takes KEY=VALUE, found 'store'"),
        (["--config", "storre=x"], "did you mean 'store'"),
        (["--config", "batch=none"], "config key 'batch'"),
        (["--config", "features={flwo: dis}"], "did you mean 'flow'"),
        (["--config", "features={flow: [}"], "is not valid YAML"),
        (["--config", "root=nowhere"], "nowhere is not a folder"),
        (["--config-file", "other.yaml"], "no config file at other.yaml"),
    ],
)
def test_invalid_argument_is_a_one_line_error(plan: PlanCommand, words: list[str], message: str) -> None:
    code, out, err = plan(*words)
    assert (code, out) == (2, "")
    assert message in err
    assert err.startswith("features plan: ") and err.count("\n") == 1
