"""Say that an alarm was nothing unusual. From then on, such things are no alarm there. Nothing is learned again.

MOMENT is a video and a time or a frame, as the report and the summary show them, or the picture or clip of an alarm of
`features watch`. What is faster than that, or elsewhere, still is an alarm. Without MOMENT, this lists what was said.
"""

import argparse
import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli import common
from features.cli.score import learned_model
from features.errors import ConfigError
from features.store.library import Library
from features.utils.formatting import printable

if TYPE_CHECKING:
    from features.models.unusual.marks import Mark
    from features.pipeline.feedback import Learned

EXAMPLE = """
features normal Test003 0:14
features normal alarms/20261218-091244-1.jpg
features normal --undo Test003 0:14
features normal
"""
# The terminal shows `Test003  0:08.4 to 0:11.8`, which may be copied as it stands.
MOMENT = re.compile(r"(\S.*?)\s+(?:(?:(\d+):)?(\d+):)?(\d+(?:\.\d+)?)(?:\s+to\s+[\d:.]+)?\s*", re.ASCII)
# For a folder of images it shows `Test003  frame 102 to frame 117`, and the report `frames 102 to 117`.
_FRAME = re.compile(r"(\S.*?)\s+frames?\s+(\d[\d,]{0,14})(?:\s+to\s+(?:frame\s+)?[\d,]+)?\s*", re.ASCII)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("moment", nargs="*", metavar="MOMENT", help="VIDEO TIME, VIDEO frame N, or a file of an alarm")
    parser.add_argument("--undo", action="store_true", help="take back what was said of MOMENT; without it, the last")
    parser.add_argument("--model", metavar="NAME", help="what it has learned from; needed if there are several")
    common.add_store(parser)


def run(args: argparse.Namespace) -> int:
    """Tell a model that something is normal, take that back, or list what was said."""
    library = Library(common.store(args))
    if args.model is not None:
        learned_model(library, args.model)  # refuses a name that nothing was learned from
    if args.undo:
        _undo(args, library)
    elif args.moment:
        _say(args, library)
    else:
        _list(args, library)
    return 0


def _say(args: argparse.Namespace, library: Library) -> None:
    from features.models.unusual.marks import words
    from features.pipeline.feedback import describe_mark, mark_of_alarm, mark_of_video

    file = _alarm_file(args.moment)
    learned, mark = (
        mark_of_alarm(library, file, args.model)
        if file
        else mark_of_video(library, *_video_and_seconds(args, library), args.model)
    )
    _tell(args, learned, [*learned.recipe.normal, mark])
    moment = describe_mark(library, learned, mark)
    print(printable(f"{moment}  normal from now on: {words(mark)}{learned.camera(library.store, mark)}"))


def _undo(args: argparse.Namespace, library: Library) -> None:
    """Take back what was said of a moment, or else what was said last."""
    from features.pipeline.feedback import describe_mark, told

    said = [(learned, mark) for learned in told(library, args.model) for mark in learned.recipe.normal]
    if file := _alarm_file(args.moment):
        said = [(learned, mark) for learned, mark in said if mark.name == file.stem]
    elif args.moment:
        video, seconds = _video_and_seconds(args, library)
        said = [(learned, mark) for learned, mark in said if mark.is_of(video, seconds)]
    if not said:
        raise ConfigError(
            f"nobody called {' '.join(args.moment) or 'anything'} normal; `features normal` lists what was said"
        )
    if len({learned.name for learned, _ in said}) > 1:
        names = ", ".join(sorted({learned.name for learned, _ in said}))
        raise ConfigError(f"this was said of what was learned from {names}; choose one: --model NAME")
    learned, last = said[-1]
    _tell(args, learned, [mark for mark in learned.recipe.normal if mark != last])
    print(printable(f"{describe_mark(library, learned, last)}  no longer called normal"))


def _list(args: argparse.Namespace, library: Library) -> None:
    from features.models.unusual.marks import words
    from features.pipeline.feedback import describe_mark, told

    rows = [
        (learned.name, describe_mark(library, learned, mark), words(mark))
        for learned in told(library, args.model)
        for mark in learned.recipe.normal
    ]
    none = "nothing was called normal yet; of an alarm, say: features normal VIDEO TIME"
    print(common.table(("model", "moment", "normal is"), rows) if rows else none)


def _tell(args: argparse.Namespace, learned: "Learned", marks: Sequence["Mark"]) -> None:
    from features.pipeline.feedback import tell

    if not tell(common.store(args), learned, marks):
        normal = json.dumps([mark.data() for mark in marks])
        print(f"{learned.file} is your own, and stays as it is; for its next run, give its model normal: {normal}")


def _alarm_file(moment: Sequence[str]) -> Path | None:
    """The file that says what was seen in an alarm of `features watch`; None if a video and a time are meant."""
    file = Path(*moment) if len(moment) == 1 else None
    return file.with_suffix(".json") if file and file.suffix in (".jpg", ".mp4", ".json") else None


def _video_and_seconds(args: argparse.Namespace, library: Library) -> tuple[str, float]:
    """The video's name and the time in it, from a time or the number of a source frame."""
    from features.pipeline.feedback import judged_video, source_frames

    match = _FRAME.fullmatch(" ".join(args.moment))
    if not match:
        return video_and_time(args.moment)
    frames = source_frames(library, judged_video(library, match[1], args.model))
    return match[1], frames.seconds_of(int(match[2].replace(",", "")))


def video_and_time(moment: Sequence[str]) -> tuple[str, float]:
    """The video's name, and seconds in it. Raises ConfigError for anything else."""
    found = MOMENT.fullmatch(" ".join(moment))
    if not found:
        raise ConfigError(f"expected a video and a time, e.g. Test003 0:14; found {' '.join(moment)}")
    hours, minutes, seconds = (float(part or 0) for part in found.groups()[1:])
    return found[1], 3600 * hours + 60 * minutes + seconds
