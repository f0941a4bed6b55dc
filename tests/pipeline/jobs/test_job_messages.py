"""What jobs pass to the terminal of `features run`: warnings, and the progress of training."""

import logging
from contextlib import ExitStack

import pytest
import torch

from features.cli.shared.running.progress import show_progress
from features.models.progress import reporting_to, training_part
from features.models.training import CheckpointPaths, TrainingSchedule, train_steps
from features.pipeline.commands.launcher import RuleProgress
from features.pipeline.jobs import artifact_wait
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.jobs.job_warnings import WarningPrinter, forwarding_warnings
from features.pipeline.jobs.training_progress import TrainingProgress, read_estimate
from features.store.store import Store
from tests.support.lab import write_video


def test_each_warning_is_printed_once_unless_the_summary_has_it(tmp_path, capsys):
    printer = WarningPrinter(tmp_path)
    for _ in range(2):
        with forwarding_warnings(tmp_path):
            logging.getLogger("features.extract.runtime.devices").warning("falling back to the %s", "CPU")
            for message in ("test/a: unreadable", "test/b: 3 frames are damaged", "test/c has no preview"):
                LOGGER.warning(message)
            LOGGER.error("not a warning")
        printer.print_new()
    assert capsys.readouterr().err == "warning: falling back to the CPU\n"
    printer.print_rest("b.mp4: 3 frames are damaged", {"unreadable"})
    assert capsys.readouterr().err == "warning: test/c has no preview\n"


def test_every_step_of_a_fold_reports_its_share(tmp_path):
    network, fractions = torch.nn.Linear(1, 1), []
    schedule, state = TrainingSchedule(4, 0.1, 0.0, 0, 0), CheckpointPaths(tmp_path, "run")
    with reporting_to(fractions.append), training_part(1, 1, 2):
        train_steps(network, lambda step: network(torch.ones(1)), schedule, state, lambda line: None)
    assert fractions == [0.625, 0.75, 0.875, 1.0]


def test_remaining_time_of_a_resumed_training_is_shown(tmp_path, monkeypatch, capsys):
    progress = TrainingProgress("rtfm", tmp_path / "train-0")
    for now, fraction in ((1000.0, 0.5), (1360.0, 0.51)):
        with monkeypatch.context() as patch:
            patch.setattr("time.monotonic", lambda now=now: now)
            progress(fraction)
    show_progress([[RuleProgress("train", 0.51, 1, read_estimate(tmp_path / "train-0"))]] * 2)
    assert capsys.readouterr().err == "training: rtfm 51 %, about 5 hours left\n"


@pytest.mark.slow
@pytest.mark.integration
def test_a_run_prints_the_warning_of_its_job(tmp_path, monkeypatch, capfd):
    from features.cli import main

    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    write_video(tmp_path / "videos/a.mp4", frames=2)
    clips = "features={clips: {preset: mobilenet, weights: random}}"
    assert main(["run", "videos", "--cores", "1", "--config", clips, "models=[]"]) == 0
    assert capfd.readouterr().err.count("warning: clips: the network has random weights") == 1


def test_waiting_for_another_run_is_shown_at_once_and_once(tmp_path, monkeypatch, capsys):
    store, printer = Store(tmp_path / "store", create=True), WarningPrinter(tmp_path)
    for key in ("a" * 64, "b" * 64):
        with ExitStack() as other_run, forwarding_warnings(tmp_path):
            assert other_run.enter_context(store.lease("flow", key))
            monkeypatch.setattr(artifact_wait, "sleep", lambda _, end=other_run.close: (printer.print_new(), end()))
            with artifact_wait.artifact_lock(store, "flow", key) as must_compute:
                assert must_compute
    assert capsys.readouterr().err == "warning: waiting for another run or job, which is computing the same results\n"
