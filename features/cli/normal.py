"""Mark an alarm as a false positive and suppress similar alarms at that location, without retraining.

MOMENT is a video with a time or frame, as shown in the report and the summary, or the image or clip of an alarm from
`features watch`. Faster motion, or the same motion elsewhere, still raises an alarm. Without MOMENT, list all marks.
"""

import argparse
import json
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli.shared import arguments, output, stores
from features.cli.shared.trained_model import select_trained_model
from features.errors import ConfigError
from features.store.library import Library
from features.utils.text.formatting import printable

if TYPE_CHECKING:
    from features.models.unusual.marks import Mark
    from features.pipeline.commands.feedback import FeedbackModel

EXAMPLE = """
features normal Test003 0:14
features normal alarms/20261218-091244-1.jpg
features normal --undo Test003 0:14
features normal
"""
# Also accepts a line copied from the summary: `Test003  0:08.4 to 0:11.8`.
TIME_PATTERN = re.compile(r"(\S.*?)\s+(?:(?:(\d+):)?(\d+):)?(\d+(?:\.\d+)?)(?:\s+to\s+[\d:.]+)?\s*", re.ASCII)
# For an image folder, the summary shows `Test003  frame 102 to frame 117` and the report `frames 102 to 117`.
_FRAME_PATTERN = re.compile(r"(\S.*?)\s+frames?\s+(\d[\d,]{0,14})(?:\s+to\s+(?:frame\s+)?[\d,]+)?\s*", re.ASCII)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument(
        "moment",
        nargs="*",
        metavar="MOMENT",
        help="alarm to mark: VIDEO TIME, VIDEO frame N, or an alarm's image or clip",
    )
    parser.add_argument(
        "--undo", action="store_true", help="remove the mark at MOMENT, or the latest mark without MOMENT"
    )
    parser.add_argument(
        "--model", metavar="NAME", help="trained model to use, by its dataset name (required if there are several)"
    )
    arguments.add_store(parser)


def run(args: argparse.Namespace) -> int:
    """Add, remove or list false-positive marks."""
    library = Library(stores.open_stores(args))
    if args.model is not None:
        select_trained_model(library, args.model)  # rejects an unknown model name
    if args.undo:
        _undo(args, library)
    elif args.moment:
        _add_mark(args, library)
    else:
        _list_marks(args, library)
    return 0


def _add_mark(args: argparse.Namespace, library: Library) -> None:
    from features.models.unusual.marks import summarise_mark
    from features.pipeline.commands.feedback_marks import describe_mark, mark_from_alarm, mark_from_video

    file = _alarm_file(args.moment)
    learned, mark = (
        mark_from_alarm(library, file, args.model)
        if file
        else mark_from_video(library, *_video_and_seconds(args, library), args.model)
    )
    _save_marks(args, learned, [*learned.recipe.normal, mark])
    moment = describe_mark(library, learned, mark)
    print(printable(f"{moment}  marked as normal: {summarise_mark(mark)}{learned.camera(library.store, mark)}"))


def _undo(args: argparse.Namespace, library: Library) -> None:
    """Remove the mark at the given moment, or else the latest one."""
    from features.pipeline.commands.feedback_marks import describe_mark

    marks = _matching_marks(args, library)
    _require_one_model(marks, args.moment)

    model, latest = marks[-1]
    _save_marks(args, model, [mark for mark in model.recipe.normal if mark != latest])
    print(printable(f"{describe_mark(library, model, latest)}  no longer marked as normal"))


def _matching_marks(args: argparse.Namespace, library: Library) -> "list[tuple[FeedbackModel, Mark]]":
    """Return the marks of the given alarm file or time, or else all marks, each with its model."""
    from features.pipeline.commands.feedback import feedback_models

    marks = [(model, mark) for model in feedback_models(library, args.model) for mark in model.recipe.normal]
    if file := _alarm_file(args.moment):
        return [(model, mark) for model, mark in marks if mark.name == file.stem]
    if args.moment:
        video, seconds = _video_and_seconds(args, library)
        return [(model, mark) for model, mark in marks if mark.is_of(video, seconds)]
    return marks


def _require_one_model(marks: "Sequence[tuple[FeedbackModel, Mark]]", event: Sequence[str]) -> None:
    """Raise ConfigError unless exactly one model has marks that match the `event`, as the user typed it."""
    names = sorted({model.name for model, _ in marks})
    if not names:
        subject = f"{' '.join(event)} is not" if event else "nothing is"
        raise ConfigError(f"{subject} marked as normal; `features normal` lists all marks")
    if len(names) > 1:
        raise ConfigError(f"several models have matching marks: {', '.join(names)}; choose one with --model NAME")


def _list_marks(args: argparse.Namespace, library: Library) -> None:
    from features.models.unusual.marks import summarise_mark
    from features.pipeline.commands.feedback import feedback_models
    from features.pipeline.commands.feedback_marks import describe_mark

    rows = [
        (learned.name, describe_mark(library, learned, mark), summarise_mark(mark))
        for learned in feedback_models(library, args.model)
        for mark in learned.recipe.normal
    ]
    none = "nothing is marked as normal yet; to mark an alarm, run: features normal VIDEO TIME"
    print(output.format_table(("model", "event", "accepted as normal"), rows) if rows else none)


def _save_marks(args: argparse.Namespace, learned: "FeedbackModel", marks: "Sequence[Mark]") -> None:
    from features.config.files.writer import is_generated_config
    from features.pipeline.commands.feedback import apply_marks

    if not apply_marks(stores.open_stores(args), learned, marks):
        normal = json.dumps([mark.data() for mark in marks])
        own = learned.file.is_file() and not is_generated_config(learned.file)
        reason = "is your own config" if own else "belongs to another project"
        print(printable(f"{learned.file} {reason}, so it was not changed; add this to its model: normal: {normal}"))


def _alarm_file(moment: Sequence[str]) -> Path | None:
    """Return the JSON sidecar of an alarm from `features watch`, or None if the arguments are a video and time."""
    file = Path(*moment) if len(moment) == 1 else None
    return file.with_suffix(".json") if file and file.suffix in (".jpg", ".mp4", ".json") else None


def _video_and_seconds(args: argparse.Namespace, library: Library) -> tuple[str, float]:
    """Return the video name and a timestamp in seconds, given a time in a player or a source frame number."""
    from features.pipeline.commands.scored_videos import find_scored_video, load_source_frames

    match = _FRAME_PATTERN.fullmatch(" ".join(args.moment))
    if not match:
        video, seconds = parse_video_and_time(args.moment)
        with suppress(ConfigError):  # a mark can be removed after its video has left the store
            seconds -= load_source_frames(library, find_scored_video(library, video, args.model)).delay
        return video, seconds
    frames = load_source_frames(library, find_scored_video(library, match[1], args.model))
    return match[1], frames.seconds_of(int(match[2].replace(",", "")))


def parse_video_and_time(moment: Sequence[str]) -> tuple[str, float]:
    """Parse a video name and a time into (name, seconds). Raises ConfigError otherwise."""
    match = TIME_PATTERN.fullmatch(" ".join(moment))
    if not match:
        raise ConfigError(f"expected a video and a time, e.g. Test003 0:14; found {' '.join(moment)}")
    hours, minutes, seconds = (float(part or 0) for part in match.groups()[1:])
    return match[1], 3600 * hours + 60 * minutes + seconds
