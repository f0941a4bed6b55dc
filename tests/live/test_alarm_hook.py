"""The user's command that runs on each alarm."""

import time
from pathlib import Path

import pytest

from features.live import alarm_hook
from features.live.alarm_hook import AlarmCommand, HookCall


def test_command_gets_each_alarm_and_its_snapshot_in_order(tmp_path: Path) -> None:
    """No call can finish until all are queued, so an `add` that waited for its call would report a timeout."""
    messages: list[str] = []
    script = f'cd {tmp_path}; until [ -e queued ]; do sleep 0.01; done; echo "$(cat) ${{ALARM_PICTURE##*/}}" >> said'
    with AlarmCommand(script, messages.append) as command:
        for number in range(3):
            command.add(HookCall(number, f'{{"alarm": {number}}}', f"{number}.jpg"))
        (tmp_path / "queued").touch()
    assert (tmp_path / "said").read_text().splitlines() == [
        f'{{"alarm": {number}}} {number}.jpg' for number in range(3)
    ]
    assert messages == []


def test_failure_is_one_line_and_the_next_alarm_still_runs() -> None:
    messages: list[str] = []
    with AlarmCommand("exit 3", messages.append) as command:
        command.add(HookCall(1, "{}", None))
        command.add(HookCall(2, "{}", None))
    assert messages == [f"--run: the command failed with status 3 at alarm {number}" for number in (1, 2)]


@pytest.mark.integration
def test_hanging_command_is_killed_with_its_children(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(alarm_hook, "TIMEOUT_SECONDS", 0.3)
    messages: list[str] = []
    with AlarmCommand(f"(sleep 1; touch {tmp_path}/late) & wait", messages.append) as command:
        command.add(HookCall(1, "{}", None))
    assert messages == ["--run: the command was stopped after 0 s at alarm 1"]
    time.sleep(1)
    assert not (tmp_path / "late").exists()


def test_queue_overflow_is_reported_and_an_interrupt_does_not_wait(tmp_path: Path) -> None:
    messages: list[str] = []
    script = f"sleep 5; touch {tmp_path}/finished"
    with pytest.raises(KeyboardInterrupt), AlarmCommand(script, messages.append) as command:
        for number in range(alarm_hook.MAX_QUEUED_CALLS + 5):
            command.add(HookCall(number, "{}", None))
        assert messages and all("10 alarms are already queued" in line for line in messages)
        raise KeyboardInterrupt  # the user does not want to wait
    assert not (tmp_path / "finished").exists()


def test_without_a_command_nothing_happens() -> None:
    with AlarmCommand(None, print) as command:
        command.add(HookCall(1, "{}", None))
