"""Receipts, and the job that writes them."""

import io
import json
import logging
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.errors import SourceError
from features.pipeline.jobs.job import Job, run_job
from features.pipeline.jobs.job_logging import LOGGER, logging_to
from features.pipeline.jobs.progress import BatchProgress
from features.pipeline.state.plan import Batch, Plan, write_plan
from features.pipeline.state.receipts import Receipt, read_receipts, write_receipt
from tests.support.plans import plan_in

any_text = st.text(st.characters(), max_size=20)


def saved_plan(folder: Path) -> Plan:
    """A plan with one batch of flow, frozen in a folder."""
    plan = plan_in(folder, batches={"flow": [Batch("b", "", 0, 1, 10, 1.0)]})
    write_plan(plan, [], {("flow", "b"): []})
    return plan


def snakemake(plan: Plan) -> SimpleNamespace:
    """Return a mock of the `snakemake` object that a workflow script receives."""
    log = plan.folder / "logs" / "flow" / "b.log"
    return SimpleNamespace(output=[str(plan.receipt("flow", "b"))], log=[str(log)], threads=3)


def log_of(plan: Plan) -> str:
    return (plan.folder / "logs" / "flow" / "b.log").read_text(encoding="utf-8")


@pytest.mark.integration
@given(st.builds(
    Receipt, st.just("flow"), st.just("b"), st.lists(any_text), st.lists(any_text), st.lists(any_text),
    st.dictionaries(any_text, any_text), st.integers(0), st.floats(0, 1e9), st.integers(0), any_text, any_text,
))  # fmt: skip
def test_receipt_round_trips(tmp_path_factory: pytest.TempPathFactory, receipt: Receipt) -> None:
    plan = plan_in(tmp_path_factory.mktemp("plan"))
    write_receipt(plan, receipt)
    assert list(read_receipts(plan.folder)) == [receipt]
    assert [path.name for path in (plan.folder / "receipts" / "flow").iterdir()] == ["b.json"]


def test_a_folder_without_receipts_has_none(tmp_path: Path) -> None:
    assert list(read_receipts(tmp_path)) == []


def test_successful_job_writes_its_receipt(tmp_path: Path) -> None:
    plan = saved_plan(tmp_path)
    run_job(snakemake(plan), lambda job: job.receipt(computed=[f"{job.rule}/{job.batch} on {job.threads}"]))
    (receipt,) = read_receipts(tmp_path)
    assert (receipt.rule, receipt.batch, receipt.computed) == ("flow", "b", ["flow/b on 3"])


def test_user_error_ends_the_job_in_one_line_without_a_receipt(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    plan = saved_plan(tmp_path)

    def fails(job: Job) -> Receipt:
        raise SourceError("the disk is gone; plug it in")

    with pytest.raises(SystemExit, match="1"):
        run_job(snakemake(plan), fails)
    assert capsys.readouterr().err == "flow: the disk is gone; plug it in\n"
    assert log_of(plan).endswith("ERROR the disk is gone; plug it in\n")
    assert list(read_receipts(tmp_path)) == []


def test_internal_error_ends_the_job_with_a_traceback_in_the_log(tmp_path: Path) -> None:
    plan = saved_plan(tmp_path)
    with pytest.raises(SystemExit, match="1"):
        run_job(snakemake(plan), lambda job: 1 // 0)  # type: ignore[arg-type,return-value]
    assert "internal error, not caused by your data" in log_of(plan)
    assert "ZeroDivisionError" in log_of(plan)


def test_a_job_whose_plan_vanished_ends_in_one_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    plan = saved_plan(tmp_path)
    (tmp_path / "plan.zip").unlink()
    with pytest.raises(SystemExit, match="1"):
        run_job(snakemake(plan), lambda job: None)
    assert capsys.readouterr().err == f"flow: there is no plan in {tmp_path}; run snakemake again to create a new one\n"


def test_log_accepts_names_that_are_not_valid_unicode(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stderr", io.StringIO())
    monkeypatch.setattr(LOGGER, "propagate", False)  # the test runner's workers cannot report such names
    with logging_to(tmp_path / "a.log", "index"):
        LOGGER.warning("%s", "b\udcff.mp4: cannot be read")
    assert r"b\udcff.mp4: cannot be read" in (tmp_path / "a.log").read_text(encoding="utf-8")


def test_progress_shows_rate_and_time_left() -> None:
    progress = BatchProgress({"a": 300, "b": 200})
    progress.count("a", 300, 100)
    assert progress.line(4.0) == "100 of 500 frames, 25.0/s, 16 s left"


def test_progress_without_frames_has_no_time_estimate() -> None:
    assert BatchProgress({"a": 500}).line(1.0) == "0 of 500 frames, 0.0/s"


def test_unindexed_videos_are_assumed_to_have_the_mean_length() -> None:
    progress = BatchProgress({"a": 0, "b": 0, "c": 0})
    progress.count("a", 4000, 4000)
    assert progress.line(10.0) == "4000 of 12000 frames, 400.0/s, 20 s left"
    progress.count("b", 2000, 2000)
    progress.count("c", 9000, 9000)
    assert progress.line(10.0) == "15000 of 15000 frames, 1500.0/s, 0 s left"


def test_a_second_attempt_does_not_count_twice() -> None:
    progress = BatchProgress({"a": 100, "b": 100})
    progress.count("a", 100, 90)
    progress.count("a", 100, 10)
    assert progress.line(1.0) == "10 of 200 frames, 10.0/s, 19 s left"


def test_reused_or_failed_videos_leave_the_total() -> None:
    progress = BatchProgress({"there": 100, "failed": 100, "c": 100})
    progress.end("there")
    progress.count("failed", 100, 20)
    progress.end("failed")
    assert progress.line(1.0) == "20 of 120 frames, 20.0/s, 5 s left"


def test_logs_have_a_line_a_minute_and_not_one_per_frame(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    now = [0.0]
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr("sys.stderr.isatty", lambda: False, raising=False)
    with caplog.at_level(logging.INFO, "features"):
        progress = BatchProgress({"a": 1800})
        for second in range(1, 181):
            now[0] += 1.0
            progress.count("a", 1800, 10 * second)
    assert len(caplog.records) == 3
    assert caplog.messages[0] == "600 of 1800 frames, 10.0/s, 120 s left"


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def test_terminal_line_is_updated_in_place_and_the_log_has_a_line_a_minute(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    now, terminal = [0.0], Terminal()
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr("sys.stderr", terminal)
    with logging_to(tmp_path / "a.log", "flow"):
        progress = BatchProgress({"a": 1800})
        for second in range(1, 91):
            now[0] += 1.0
            progress.count("a", 1800, 10 * second)
        LOGGER.warning("a video failed")
    lines = terminal.getvalue().replace("\x1b[K", "")
    assert lines.count("\r") == 90 and lines.endswith("flow: a video failed\n") and lines.count("\n") == 1
    assert lines.startswith("flow: 10 of 1800 frames, 10.0/s, 179 s left\r")
    logged = [line.split(" INFO ")[-1] for line in (tmp_path / "a.log").read_text(encoding="utf-8").splitlines()]
    assert logged[0] == "600 of 1800 frames, 10.0/s, 120 s left"
    assert len(logged) == 2 and logged[1].endswith("a video failed")


def test_receipts_are_plain_json(tmp_path: Path) -> None:
    plan = saved_plan(tmp_path)
    write_receipt(plan, Receipt("flow", "b", failed={"test/1": "no frame"}))
    content = json.loads(plan.receipt("flow", "b").read_text())
    assert content["failed"] == {"test/1": "no frame"}
    assert set(content) == set(Receipt.__dataclass_fields__)


def test_a_message_names_its_rule_once(tmp_path, capsys):
    with logging_to(tmp_path / "job.log", "boxes"):
        LOGGER.warning("boxes: a person was dropped")
    assert capsys.readouterr().err == "boxes: a person was dropped\n"
