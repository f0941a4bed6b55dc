"""Watch a camera, a stream or a growing file, and raise alarms by what was learned from normal videos.

SOURCE is an address such as rtsp://..., a camera such as /dev/video0, or a file. Each alarm is a line of JSON on the
standard output when it begins, and another when it is over, with a picture and a clip in --out. The speed, what had to
be left out, and each break of the source go to the standard error.

To keep a password off the command line, write ${NAME} in the URL, in single quotes: it is read from the environment.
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
    parser.add_argument("source", metavar="SOURCE", help="an address, a camera or a file")
    parser.add_argument("--model", metavar="NAME", help="what it has learned from; needed if there are several")
    parser.add_argument("--threshold", type=float, help="score above which there is an alarm (default: the model's)")
    parser.add_argument(
        "--piece",
        type=float,
        default=2.0,
        metavar="SECONDS",
        help="judged at a time (default: 2, or what the model needs)",
    )
    parser.add_argument("--paced", action="store_true", help="read a file at its own speed, as from a camera")
    parser.add_argument(
        "--out", type=Path, default=Path("alarms"), help="folder for pictures and clips (default: alarms)"
    )
    parser.add_argument(
        "--keep",
        type=room,
        default=room("1GB"),
        metavar="SIZE",
        help="room for all of them; then the oldest go (default: 1GB)",
    )
    parser.add_argument(
        "--ignore",
        action="append",
        default=[],
        metavar="REGION",
        help="not watched: 'x,y x,y x,y' in pixels or per cent, or a mask (black: ignored); may be repeated",
    )
    parser.add_argument(
        "--run", metavar="COMMAND", help="at each alarm: its JSON on the standard input, $ALARM_PICTURE is its picture"
    )
    parser.add_argument("--cores", type=common.positive, default=1, help="default: 1")
    parser.add_argument("--device", default="auto", help="auto, cpu, cuda or cuda:N")
    common.add_store(parser)


def room(word: str) -> float:
    """Bytes of a size such as `500MB`. A number alone might be bytes or gigabytes."""
    found = re.fullmatch(r"(\d+(?:\.\d+)?) ?([kMGT]B)", word)
    if not found:
        raise argparse.ArgumentTypeError(f"expected a size with its unit, e.g. 500MB or 2GB; found {word!r}")
    return float(found[1]) * UNITS[found[2]]


def run(args: argparse.Namespace) -> int:
    """Judge the source piece by piece until it ends. Models see no ignored pixels, people do."""
    from features.config.stages import learned_stages
    from features.extract.runtime.devices import machine_for
    from features.live.scorer import Watcher
    from features.store.library import Library

    regions = [region(text) for text in args.ignore]
    store = common.store(args)
    library = Library(store)
    learned = learned_model(library, args.model)
    stages = learned_stages(library, learned)
    watcher = Watcher(stages, store, machine_for(args.device, args.cores))
    threshold = watcher.threshold if args.threshold is None else args.threshold
    if threshold is None:
        raise ConfigError("this model has learned from no normal videos, so it has no threshold; say --threshold SCORE")
    live = args.paced or not Path(args.source).is_file()
    args.out.mkdir(parents=True, exist_ok=True)
    parts = heard(pieces(args.source, stages.sampling, max(args.piece, watcher.shortest), live, args.paced))
    first = next((part for part in parts if isinstance(part, Piece)), None)
    if first is None:
        raise SourceError(f"{args.source}: it ended before there was anything to judge")
    ignored = ignored_pixels(regions, *first.size)
    recent = Recent(watcher.label, first.fps, threshold)
    folder = AlarmFolder(args.out, args.keep, say)
    hook = AlarmCommand(args.run, say, hidden=variable_names(args.source))
    with hook as command, Log(recent, folder, command, learned) as log:
        for part in chain([first], parts):
            if isinstance(part, Piece):
                seen = replace(part, pictures=painted(part.pictures, ignored), began=source_began(args.source, part))
                judged = watcher.judge(seen, threshold)
                log.add(replace(part, pictures=marked(part.pictures, ignored)), judged)
            else:
                log.pause(part)
    return 0


def source_began(source: str, last: Piece) -> str:
    """When a source began: a file says it, and the `last` piece of a camera was seen just now."""
    from features.datasets.discovery.start_time import began

    if Path(source).is_file():
        return began(Path(source))
    return (datetime.now() - timedelta(seconds=float(last.times[-1]))).isoformat(timespec="seconds")


def say(line: str) -> None:
    """Tell something that is no alarm."""
    print(printable(line), file=sys.stderr, flush=True)


def heard(parts: Iterable[Piece | Break]) -> Iterator[Piece | Break]:
    """The same parts. Each break is told as soon as it is known."""
    for part in parts:
        if isinstance(part, Break):
            back = part.seconds is not None and f"is back after {duration(part.seconds)}"
            what = back or "has broken off; it is asked again until it is back"
            say(f"{part.at:%Y-%m-%d %H:%M:%S}: the source {what}")
        yield part


class Log:
    """Tells of alarms, and of the speed. At its end, it tells of the alarm in progress, too."""

    def __init__(self, recent: Recent, folder: AlarmFolder, command: AlarmCommand, learned: str) -> None:
        self._recent, self._folder, self._command = recent, folder, command
        self._alarms, self._recorder = Alarms(recent.threshold, recent.fps), Recorder(recent.fps)
        self._start = self._said = time.monotonic()
        self._count, self._lost, self._from, self._name = 0, 0.0, 0.0, ""
        self._sight: Sight | None = None  # of the alarm in progress
        self._learned, self._normal = learned, list[Mark]()  # of the last piece, and of the alarm in progress

    def __enter__(self) -> "Log":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """A camera is watched until somebody stops it. After a true error there is nothing more to tell."""
        if kind is None or not issubclass(kind, Exception):
            self._finish()
            end = "the source has ended" if kind is None else "stopped"
            say(f"{end}: {self.speed()}, {count(self._count, 'alarm')}")

    def add(self, piece: Piece, judged: Judged) -> None:
        """Take what a model says of a piece."""
        self._recorder.add(self._recent.frames, piece.pictures[1:-1])
        self._recent.add(piece, judged)
        self._lost += piece.lost
        now = [judged.normal] if judged.normal else []
        self._normal = [joined([*self._normal, *now])] if self._normal or now else []
        self._tell(self._alarms.add(judged.frames))
        self._normal = self._normal if self._alarms.current else now
        self._recorder.forget(self._alarms.current)
        if time.monotonic() - self._said > SAY_SECONDS:
            self._said = time.monotonic()
            say(self.speed())

    def pause(self, found: Break) -> None:
        """End the alarm in progress when the source breaks off. What comes later is another scene."""
        self._finish()
        self._recorder.clear()
        self._normal = []
        self._start += found.seconds or 0.0  # the speed is that of the judging

    def _finish(self) -> None:
        self._tell(self._alarms.add(np.empty(0), last=True))

    def speed(self) -> str:
        """`1 min 20 s judged, 9.8 frames/s`, and what was left out."""
        frames = self._recent.frames
        rate = frames / max(time.monotonic() - self._start, 1e-3)
        lost = f", {duration(self._lost)} left out, since the model was busy" if self._lost else ""
        return f"{duration(frames / self._recent.fps)} judged, {rate:.1f} frames/s{lost}"

    def _tell(self, found: Iterable[tuple[Moment, bool]]) -> None:
        for alarm, over in found:
            (self._end if over else self._begin)(alarm)
        if alarm_in_progress := self._alarms.current:
            self._look(alarm_in_progress)

    def _begin(self, alarm: Moment) -> None:
        """Tell of an alarm at once, with a picture of its first moment."""
        self._count, self._from = self._count + 1, self._recent.seconds(alarm.first)
        self._name, self._sight = self._folder.name(self._count), self._recent.sight(alarm)
        picture = self._folder.picture(self._name, self._sight.picture)
        self._note()
        now = datetime.now().astimezone().isoformat("T", "seconds")
        found = {"at": now, "reason": self._sight.reason, "box": self._sight.box, "picture": picture}
        self._command.add(Call(self._count, self._print(alarm, False, found), picture))

    def _end(self, alarm: Moment) -> None:
        """Tell of a whole alarm. Its picture now shows the peak."""
        sight, to = self._look(alarm), self._recent.seconds(alarm.last)
        picture = self._folder.picture(self._name, sight.picture)
        self._note()
        clip = self._folder.clip(self._name, self._recorder.clip(alarm), self._recent.fps)
        found = {"reason": sight.reason, "box": sight.box, "picture": picture, "clip": clip}
        self._print(alarm, True, {"to": to, "peak": sight.seconds, **found})

    def _note(self) -> None:
        """Keep what `features normal` needs, if the model can be told what is normal."""
        if self._normal:
            self._folder.note(self._name, {"model": self._learned, "normal": self._normal[0].data()})

    def _look(self, alarm: Moment) -> Sight:
        """What is unusual at the peak so far. It is described while its piece is still there."""
        if self._sight is None or self._sight.frame != alarm.peak:
            self._sight = self._recent.sight(alarm)
        return self._sight

    def _print(self, alarm: Moment, over: bool, found: dict[str, Any]) -> str:
        """Write the line of JSON, and return it. Models that measure what they find also tell it in `words`."""
        head = {"alarm": self._count, "over": over, "from": self._from}
        scores = {"score": round(alarm.score, 3), "threshold": round(self._recent.threshold, 3)}
        words = {"words": self._sight.told} if self._sight and self._sight.told else {}
        line = json.dumps(head | found | words | scores)
        print(line, flush=True)
        return line
