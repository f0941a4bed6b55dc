"""Reporting of the times when a live source cannot raise alarms, so that silence means that nothing happened."""

import json
from datetime import datetime
from typing import TextIO

from features.live.alarm_hook import AlarmCommand, HookCall
from features.live.alarm_log import print_status
from features.utils.text.formatting import format_duration, printable

STATUS_WORDS = {
    "ok": "the camera's view is back; alarms are on",
    "offline": "the source was lost, so alarms are OFF; reconnecting",
    "gap": "the source skipped some video, so alarms were OFF",
    "dropped": "video was dropped because the model was too far behind, so alarms were OFF; use more --cores, a GPU "
    "or a smaller stream",
    "bursts": "the frames are stamped in bursts, so their speeds are unknown and alarms are OFF",
    "unscored": "too little video arrived in one stretch for the model, so alarms were OFF",
    "covered": "the camera is covered or shows no detail, so alarms are OFF",
    "frozen": "the image is frozen, so nothing new can raise an alarm",
    "moved": "the camera has moved, so alarms are OFF; turn it back, or train on footage of the new view",
    "untrained": "there is too little normal footage from this camera, so alarms are OFF; train on more, in which "
    "people or vehicles pass",
    "unknown": "the camera is not recognised, so alarms are OFF; train on normal footage from it, or choose another "
    "--model",
}


class StatusLog:
    """Reports each change of the camera's state on stderr and, unless `alarms_only`, as a JSON line and to the hook.

    A status line shares no field with an alarm's line that identifies or scores the alarm.
    """

    def __init__(self, command: AlarmCommand, alarms_only: bool = False, stdout: TextIO | None = None) -> None:
        self._stdout = stdout
        self._command, self._alarms_only = command, alarms_only
        self._state, self._cause, self._since = "ok", "", 0.0
        self._durations: dict[str, float] = {}  # seconds in each state, up to `_since`

    def update(self, state: str, seconds: float, cause: str = "") -> None:
        """Note the state at a time of the source. `cause` is the error behind it, or a remedy."""
        if (state, cause) == (self._state, self._cause):
            return
        seconds = max(seconds, self._since)
        self._durations = self._durations_until(seconds)
        self._state, self._cause, self._since = state, cause, seconds
        now = datetime.now().astimezone()
        words = STATUS_WORDS[state] + (f" ({printable(cause)})" if cause else "")
        print_status(f"{now:%Y-%m-%d %H:%M:%S}: {words}")
        if not self._alarms_only:
            fields = {"status": state, "watching": state == "ok", "since": round(seconds, 2)}
            line = json.dumps(fields | {"at": now.isoformat("T", "seconds"), "message": words})
            print(line, file=self._stdout, flush=True)
            self._command.add(HookCall(0, line, None, state))

    def summary(self, seconds: float) -> str:
        """Return how long alarms were off up to a time of the source, as the end of a sentence; "" if never."""
        off = {state: time for state, time in self._durations_until(seconds).items() if state != "ok" and time > 0}
        parts = ", ".join(f"{state}: {format_duration(time)}" for state, time in off.items())
        return f"; alarms were OFF for {format_duration(sum(off.values()))} ({parts})" if off else ""

    def add_gap(self, start: float, stop: float) -> None:
        """Report missing video, unless alarms were off anyway."""
        if self._state == "ok" and stop > self._since:
            self.update("gap", start)
            self.update("ok", stop)

    def _durations_until(self, seconds: float) -> dict[str, float]:
        return self._durations | {self._state: self._durations.get(self._state, 0.0) + seconds - self._since}
