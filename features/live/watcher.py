"""The loop body of `features watch`: from chunks and connection events to alarms and status reports."""

from collections.abc import Iterable
from types import TracebackType

import numpy as np

from features.live.alarm_archive import AlarmFolder
from features.live.alarm_hook import AlarmCommand
from features.live.alarm_log import AlarmLog, print_status
from features.live.chunks import Chunk
from features.live.history import StreamHistory
from features.live.status_log import StatusLog
from features.live.stream_scorer import Result, StreamScorer, ViewStatus
from features.utils.formatting import format_duration
from features.video.stream import ConnectionEvent


class Watcher:
    """A context manager that scores a source and reports on it. On exit, it scores the frames that are still held."""

    def __init__(
        self,
        scorer: StreamScorer,
        recent: StreamHistory,
        folder: AlarmFolder,
        command: AlarmCommand,
        learned: str,
        alarms_only: bool = False,
    ) -> None:
        self._scorer, self._seconds = scorer, 0.0  # the time of the latest frame
        self._scoring = False  # an interrupt in the middle of a chunk leaves the scorer in an unusable state
        self._status = StatusLog(command, alarms_only)
        self._alarms = AlarmLog(recent, folder, command, learned, lambda: self._status.summary(self._seconds))

    def __enter__(self) -> "Watcher":
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        if not self._scoring and (kind is None or not issubclass(kind, Exception)):
            self._report(self._scorer.finish())
        self._alarms.__exit__(kind)

    def add(self, piece: Chunk, shown: np.ndarray) -> None:
        """Score a chunk. `shown` are its frames as alarm images and clips show them."""
        self._seconds = float(piece.times[-1])
        self._report(self._scorer.push(piece, shown))

    def interrupt(self, event: ConnectionEvent) -> None:
        """Handle a disconnection, a failed attempt to reconnect, or a reconnection."""
        self._report(self._scorer.finish())
        self._alarms.pause(event)
        if event.seconds is None:
            self._status.update("offline", self._seconds, event.cause)
        else:  # the next scores tell whether the view is usable
            print_status(f"{event.at:%Y-%m-%d %H:%M:%S}: the source is back after {format_duration(event.seconds)}")

    def _report(self, results: Iterable[Result]) -> None:
        self._scoring = True
        for result in results:
            if isinstance(result, ViewStatus):
                self._status.update(result.state, result.seconds)
            else:
                self._alarms.add(*result)
        self._scoring = False
