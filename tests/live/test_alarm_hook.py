"""The command that a user has run at each alarm."""

import time
from pathlib import Path

import pytest

from features.live import alarm_hook
from features.live.alarm_hook import AlarmCommand, HookCall


def test_it_gets_the_alarm_and_its_picture_one_after_the_other(tmp_path: Path) -> None:
    told: list[str] = []
    with AlarmCommand(
        f'cd {tmp_path}; echo "$(cat) ${{ALARM_PICTURE##*/}}" >> said; sleep 0.1', told.append
    ) as command:
        start = time.monotonic()
        for number in range(3):
            command.add(HookCall(number, f'{{"alarm": {number}}}', f"{number}.jpg"))
        assert time.monotonic() - start < 0.1
    assert (tmp_path / "said").read_text().splitlines() == [
        f'{{"alarm": {number}}} {number}.jpg' for number in range(3)
    ]
    assert told == []


def test_a_failure_is_one_line_and_the_next_alarm_has_its_turn() -> None:
    told: list[str] = []
    with AlarmCommand("exit 3", told.append) as command:
        command.add(HookCall(1, "{}", None))
        command.add(HookCall(2, "{}", None))
    assert told == [f"--run: the command failed with status 3 at alarm {number}" for number in (1, 2)]


def test_a_command_that_hangs_is_stopped_with_all_that_it_has_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(alarm_hook, "TIMEOUT_SECONDS", 0.3)
    told: list[str] = []
    with AlarmCommand(f"(sleep 1; touch {tmp_path}/late) & wait", told.append) as command:
        command.add(HookCall(1, "{}", None))
    assert told == ["--run: the command was stopped after 0 s at alarm 1"]
    time.sleep(1)
    assert not (tmp_path / "late").exists()


def test_what_does_not_fit_the_queue_is_told(monkeypatch: pytest.MonkeyPatch) -> None:
    told: list[str] = []
    with pytest.raises(KeyboardInterrupt), AlarmCommand("sleep 5", told.append) as command:
        for number in range(alarm_hook.MAX_QUEUED_CALLS + 5):
            command.add(HookCall(number, "{}", None))
        assert told and all("10 alarms are already queued" in line for line in told)
        start = time.monotonic()
        raise KeyboardInterrupt  # the user does not want to wait
    assert time.monotonic() - start < 2


def test_without_a_command_nothing_happens() -> None:
    with AlarmCommand(None, print) as command:
        command.add(HookCall(1, "{}", None))
