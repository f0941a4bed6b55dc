"""Monitor a camera, stream or growing file, and raise alarms with a model trained on normal videos.

SOURCE is a URL such as rtsp://..., a device such as /dev/video0, or a file. Each alarm prints one JSON line to stdout
when it starts and another when it ends, and saves an image and a clip in --out. Throughput, dropped video and
interruptions of the source are logged to stderr.

To keep a password off the command line, write ${NAME} in the URL, in single quotes; it is read from the environment.
"""

import argparse
import json
import re
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np

from features.cli import common
from features.cli.score import learned_model
from features.errors import ConfigError, SourceError
from features.evaluate.alarms import Alarms
from features.live.alarm_archive import AlarmFolder, Recorder
from features.live.alarm_hook import AlarmCommand, Call
from features.live.chunks import Piece, pieces
from features.live.history import Recent, Sight
from features.live.scorer import Judged
from features.models.events import Moment
from features.models.unusual.marks import Mark, joined
from features.utils.credentials import variable_names
from features.utils.formatting import count, duration, printable
from features.video.ignore_regions import ignored_pixels, marked, painted, region
from features.video.stream import Break

EXAMPLE = """
features watch rtsp://camera.local/stream --model lobby
features watch 'rtsp://admin:${CAMERA_PASSWORD}@camera.local/stream' --model lobby
features watch film.mp4 --model lobby --paced --threshold 1.5
features watch /dev/video0 --model lobby --ignore '0%,0% 100%,0% 100%,20% 0%,20%' --run ./tell.sh
"""
SAY_SECONDS = 30.0
UNITS = {"kB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("source", metavar="SOURCE", help="stream URL, camera device or video file")
    parser.add_argument(
        "--model", metavar="NAME", help="trained model to use, by its dataset name (required if there are several)"
    )
    parser.add_argument(
        "--threshold", type=float, help="raise an alarm above this score (default: the model's threshold)"
    )
    parser.add_argument(
        "--piece",
        type=float,
        default=2.0,
        metavar="SECONDS",
        help="length of each scored chunk (default: 2, or the model's minimum)",
    )
    parser.add_argument("--paced", action="store_true", help="read a file in real time, like a camera")
    parser.add_argument(
        "--out", type=Path, default=Path("alarms"), help="folder for alarm images and clips (default: alarms)"
    )
    parser.add_argument(
        "--keep",
        type=room,
        default=room("1GB"),
        metavar="SIZE",
        help="disk space limit for --out; the oldest alarms are deleted first (default: 1GB)",
    )
    parser.add_argument(
        "--ignore",
        action="append",
        default=[],
        metavar="REGION",
        help="region to ignore: a polygon 'x,y x,y x,y' in pixels or percent, or a mask image (black is ignored); "
        "can be repeated",
    )
    parser.add_argument(
        "--run",
        metavar="COMMAND",
        help="shell command to run at each alarm, with its JSON on stdin and its image path in $ALARM_PICTURE",
    )
    parser.add_argument("--cores", type=common.positive, default=1, help="number of CPU cores to use (default: 1)")
    parser.add_argument(
        "--device", default="auto", help="device to compute on: auto, cpu, cuda or cuda:N (default: auto)"
    )
    common.add_store(parser)


def room(word: str) -> float:
    """Parse a size such as `500MB` into bytes. The unit is required, since a bare number is ambiguous."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?([kMGT]B)", word)
    if not match:
        raise argparse.ArgumentTypeError(f"expected a size with its unit, e.g. 500MB or 2GB; found {word!r}")
    return float(match[1]) * UNITS[match[2]]


def run(args: argparse.Namespace) -> int:
    """Score the source chunk by chunk until it ends. Ignored regions are hidden from the model but not in clips."""
    from features.config.stages import learned_stages
    from features.extract.runtime.devices import machine_for
    from features.live.scorer import Watcher
    from features.store.library import Library

    regions = [region(text) for text in args.ignore]
    store = common.store(args)
    library = Library(store)
    model = learned_model(library, args.model)
    stages = learned_stages(library, model)
    watcher = Watcher(stages, store, machine_for(args.device, args.cores))
    threshold = watcher.threshold if args.threshold is None else args.threshold
    if threshold is None:
        raise ConfigError(
            "this model was trained without normal videos, so it has no threshold; pass --threshold SCORE"
        )
    live = args.paced or not Path(args.source).is_file()
    args.out.mkdir(parents=True, exist_ok=True)
    parts = heard(pieces(args.source, stages.sampling, max(args.piece, watcher.shortest), live, args.paced))
    first = next((part for part in parts if isinstance(part, Piece)), None)
    if first is None:
        raise SourceError(f"{args.source}: the source ended before there were enough frames to score")
    ignored = ignored_pixels(regions, *first.size)
    recent = Recent(watcher.label, first.fps, threshold)
    folder = AlarmFolder(args.out, args.keep, say)
    hook = AlarmCommand(args.run, say, hidden=variable_names(args.source))
    with hook as command, Log(recent, folder, command, model) as log:
        for part in chain([first], parts):
            if isinstance(part, Piece):
                masked = replace(part, pictures=painted(part.pictures, ignored), began=source_began(args.source, part))
                scores = watcher.judge(masked, threshold)
                log.add(replace(part, pictures=marked(part.pictures, ignored)), scores)
            else:
                log.pause(part)
    return 0


def source_began(source: str, last: Piece) -> str:
    """Return the start time of a source: a file's own, or for a camera one inferred from its `last` chunk."""
    from features.datasets.discovery.start_time import began

    if Path(source).is_file():
        return began(Path(source))
    return (datetime.now() - timedelta(seconds=float(last.times[-1]))).isoformat(timespec="seconds")


def say(line: str) -> None:
    """Print a status line to stderr; stdout is reserved for alarms."""
    print(printable(line), file=sys.stderr, flush=True)


def heard(parts: Iterable[Piece | Break]) -> Iterator[Piece | Break]:
    """Pass the chunks through, logging each interruption as soon as it is detected."""
    for part in parts:
        if isinstance(part, Break):
            back = part.seconds is not None and f"is back after {duration(part.seconds)}"
            status = back or "was lost; reconnecting"
            say(f"{part.at:%Y-%m-%d %H:%M:%S}: the source {status}")
        yield part


class Log:
    """A reporter of alarms and throughput. On exit, it also reports the alarm in progress."""

    def __init__(self, recent: Recent, folder: AlarmFolder, command: AlarmCommand, learned: str) -> None:
        self._recent, self._folder, self._command = recent, folder, command
        self._alarms, self._recorder = Alarms(recent.threshold, recent.fps), Recorder(recent.fps)
        self._start = self._last_status = time.monotonic()
        self._count, self._lost, self._from, self._name = 0, 0.0, 0.0, ""
        self._sight: Sight | None = None  # of the alarm in progress
        self._learned, self._normal = learned, list[Mark]()  # marks for the last chunk and the alarm in progress

    def __enter__(self) -> "Log":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Finish the log, also if the user interrupts the run. After an error, report nothing more."""
        if kind is None or not issubclass(kind, Exception):
            self._finish()
            end = "the source has ended" if kind is None else "stopped"
            say(f"{end}: {self.speed()}, {count(self._count, 'alarm')}")

    def add(self, piece: Piece, judged: Judged) -> None:
        """Process the scores of one chunk."""
        self._recorder.add(self._recent.frames, piece.pictures[1:-1])
        self._recent.add(piece, judged)
        self._lost += piece.lost
        now = [judged.normal] if judged.normal else []
        self._normal = [joined([*self._normal, *now])] if self._normal or now else []
        self._tell(self._alarms.add(judged.frames))
        self._normal = self._normal if self._alarms.current else now
        self._recorder.forget(self._alarms.current)
        if time.monotonic() - self._last_status > SAY_SECONDS:
            self._last_status = time.monotonic()
            say(self.speed())

    def pause(self, found: Break) -> None:
        """End the alarm in progress when the source is interrupted, since later frames do not continue it."""
        self._finish()
        self._recorder.clear()
        self._normal = []
        self._start += found.seconds or 0.0  # exclude downtime from the throughput

    def _finish(self) -> None:
        self._tell(self._alarms.add(np.empty(0), last=True))

    def speed(self) -> str:
        """Format the throughput and any dropped video: `1 min 20 s scored, 9.8 frames/s`."""
        frames = self._recent.frames
        rate = frames / max(time.monotonic() - self._start, 1e-3)
        lost = f", {duration(self._lost)} dropped because the model was busy" if self._lost else ""
        return f"{duration(frames / self._recent.fps)} scored, {rate:.1f} frames/s{lost}"

    def _tell(self, events: Iterable[tuple[Moment, bool]]) -> None:
        for alarm, over in events:
            (self._end if over else self._begin)(alarm)
        if alarm_in_progress := self._alarms.current:
            self._look(alarm_in_progress)

    def _begin(self, alarm: Moment) -> None:
        """Report the start of an alarm immediately, with an image."""
        self._count, self._from = self._count + 1, self._recent.seconds(alarm.first)
        self._name, self._sight = self._folder.name(self._count), self._recent.sight(alarm)
        picture = self._folder.picture(self._name, self._sight.picture)
        self._note()
        now = datetime.now().astimezone().isoformat("T", "seconds")
        fields = {"at": now, "reason": self._sight.reason, "box": self._sight.box, "picture": picture}
        self._command.add(Call(self._count, self._print(alarm, False, fields), picture))

    def _end(self, alarm: Moment) -> None:
        """Report a finished alarm, and replace its image with that of the peak."""
        sight, to = self._look(alarm), self._recent.seconds(alarm.last)
        picture = self._folder.picture(self._name, sight.picture)
        self._note()
        clip = self._folder.clip(self._name, self._recorder.clip(alarm), self._recent.fps)
        fields = {"reason": sight.reason, "box": sight.box, "picture": picture, "clip": clip}
        self._print(alarm, True, {"to": to, "peak": sight.seconds, **fields})

    def _note(self) -> None:
        """Save the sidecar that `features normal` needs, if the model supports feedback."""
        if self._normal:
            self._folder.note(self._name, {"model": self._learned, "normal": self._normal[0].data()})

    def _look(self, alarm: Moment) -> Sight:
        """Return a snapshot of the peak so far. It must be taken while the peak's chunk is still in memory."""
        if self._sight is None or self._sight.frame != alarm.peak:
            self._sight = self._recent.sight(alarm)
        return self._sight

    def _print(self, alarm: Moment, over: bool, fields: dict[str, Any]) -> str:
        """Print the JSON line and return it. Models that take measurements add a description in `words`."""
        head = {"alarm": self._count, "over": over, "from": self._from}
        scores = {"score": round(alarm.score, 3), "threshold": round(self._recent.threshold, 3)}
        words = {"words": self._sight.told} if self._sight and self._sight.told else {}
        line = json.dumps(head | fields | words | scores)
        print(line, flush=True)
        return line
