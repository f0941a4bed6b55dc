"""Reporting of live alarms as JSON lines, images and clips, and of the throughput."""

import json
import sys
import time
from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Any, TextIO

import numpy as np

from features.evaluate.events.alarms import AlarmDetector
from features.live.alarm_archive import AlarmFolder
from features.live.alarm_hook import AlarmCommand, HookCall
from features.live.chunks import Chunk
from features.live.history import AlarmSnapshot, StreamHistory
from features.live.recorder import ClipRecorder
from features.live.scorer import ChunkScores
from features.models.events import AnomalyEvent
from features.models.unusual.marks import Mark, merge_marks
from features.utils.text.formatting import format_count, format_duration, printable
from features.video.live.stream import ConnectionEvent

STATUS_INTERVAL_SECONDS = 30.0


def print_status(line: str) -> None:
    """Print a status line to stderr; stdout is reserved for alarms."""
    print(printable(line), file=sys.stderr, flush=True)


class AlarmLog:
    """A reporter of alarms and throughput. On exit, it also reports the alarm in progress.

    A video's first and last frame are only context and have no score. An alarm that reaches one includes it.
    """

    def __init__(
        self,
        recent: StreamHistory,
        folder: AlarmFolder,
        command: AlarmCommand,
        learned: str,
        caveat: Callable[[], str] = str,
        stdout: TextIO | None = None,
    ) -> None:
        self._stdout = stdout
        self._was_paused = False
        self._caveat = caveat  # returns the end of the last line
        self._recent, self._folder, self._command = recent, folder, command
        self._alarms, self._recorder = AlarmDetector(recent.threshold, recent.fps), ClipRecorder(recent.fps)
        self._start = self._last_status = time.monotonic()
        self._count, self._from, self._name = 0, 0.0, ""
        self._sight: AlarmSnapshot | None = None  # of the alarm in progress
        self._learned, self._normal = learned, list[Mark]()  # marks for the last chunk and the alarm in progress

    def __enter__(self) -> AlarmLog:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Finish the log, also if the user interrupts the run. After an error, report nothing more."""
        if kind is None or not issubclass(kind, Exception):
            self.flush_alarms()
            end = "the source has ended" if kind is None else "stopped"
            print_status(f"{end}: {self.speed()}, {format_count(self._count, 'alarm')}{self._caveat()}")

    def add(self, piece: Chunk, judged: ChunkScores) -> None:
        """Process the scores of one chunk."""
        self._recorder.add(self._recent.frames, piece.pictures[1:-1])
        self._recent.add(piece, judged)
        now = [judged.normal] if judged.normal else []
        self._normal = [merge_marks([*self._normal, *now])] if self._normal or now else []
        self._handle_events(self._alarms.add(judged.frames))
        self._normal = self._normal if self._alarms.current else now
        self._recorder.forget(self._alarms.current)
        if time.monotonic() - self._last_status > STATUS_INTERVAL_SECONDS:
            self._last_status = time.monotonic()
            print_status(self.speed())

    def pause(self, found: ConnectionEvent) -> None:
        """End the alarm in progress when the source is interrupted, since later frames do not continue it."""
        self.flush_alarms()
        self._was_paused = True
        self._recorder.clear()
        self._normal = []
        self._start += found.seconds or 0.0  # exclude downtime from the throughput

    def flush_alarms(self, video_ended: bool = False) -> None:
        """Treat the last score as final, and end the alarm in progress."""
        self._handle_events(self._alarms.add(np.empty(0), last=True), video_ended)

    def speed(self) -> str:
        """Format the throughput: `1 min 20 s scored, 9.8 frames/s`."""
        frames = self._recent.frames
        rate = frames / max(time.monotonic() - self._start, 1e-3)
        return f"{format_duration(frames / self._recent.fps)} scored, {rate:.1f} frames/s"

    def _handle_events(self, events: Iterable[tuple[AnomalyEvent, bool]], video_ended: bool = False) -> None:
        """Begin or end each (alarm, is over) event, and update the peak snapshot of the ongoing alarm."""
        for alarm, over in events:
            if over:
                self._end(alarm, video_ended)
            else:
                self._begin(alarm)
        if alarm_in_progress := self._alarms.current:
            self._peak_snapshot(alarm_in_progress)

    def _begin(self, alarm: AnomalyEvent) -> None:
        """Report the start of an alarm immediately, with an image."""
        self._count += 1
        reaches_start = alarm.first == 0 and not self._was_paused
        self._from = self._recent._start if reaches_start else self._recent.seconds(alarm.first)
        self._name, self._sight = self._folder.name(self._count), self._recent.sight(alarm)
        picture = self._folder.picture(self._name, self._sight.picture)
        self._note()
        now = datetime.now().astimezone().isoformat("T", "seconds")
        fields = {"at": now, "reason": self._sight.reason, "box": self._sight.box, "picture": picture}
        self._command.add(HookCall(self._count, self._print(alarm, False, fields), picture))

    def _end(self, alarm: AnomalyEvent, video_ended: bool) -> None:
        """Report a finished alarm, and replace its image with that of the peak."""
        sight = self._peak_snapshot(alarm)
        reaches_end = video_ended and alarm.last == self._recent.frames - 1
        to = self._recent.seconds(alarm.last + 1 if reaches_end else alarm.last)
        picture = self._folder.picture(self._name, sight.picture)
        self._note()
        clip = self._folder.clip(self._name, self._recorder.clip(alarm), self._recent.fps)
        fields = {"reason": sight.reason, "box": sight.box, "picture": picture, "clip": clip}
        self._print(alarm, True, {"to": to, "peak": sight.seconds, **fields})

    def _note(self) -> None:
        """Save the sidecar that `features normal` needs, if the model supports feedback."""
        if self._normal:
            self._folder.note(self._name, {"model": self._learned, "normal": self._normal[0].data()})

    def _peak_snapshot(self, alarm: AnomalyEvent) -> AlarmSnapshot:
        """Return a snapshot of the peak so far. It must be taken while the peak's chunk is still in memory."""
        if self._sight is None or self._sight.frame != alarm.peak:
            self._sight = self._recent.sight(alarm)
        return self._sight

    def _print(self, alarm: AnomalyEvent, over: bool, fields: dict[str, Any]) -> str:
        """Print the JSON line and return it. Models that take measurements add a description in `words`."""
        head = {"alarm": self._count, "over": over, "from": self._from}
        scores = {"score": _round_score(alarm.score), "threshold": _round_score(self._recent.threshold)}
        words = {"words": self._sight.told} if self._sight and self._sight.told else {}
        line = json.dumps(head | fields | words | scores)
        print(line, file=self._stdout, flush=True)
        return line


def _round_score(score: float) -> float:
    """Round to three decimals, but keep three digits of a small score, such as a reconstruction error.

    >>> _round_score(9.7412), _round_score(0.00012345)
    (9.741, 0.000123)
    """
    return round(score, 3) if abs(score) >= 0.1 else float(f"{score:.3g}")
