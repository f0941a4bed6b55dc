"""What the screen keeps of a run's alarms, warnings, notes, work and failures."""

from collections.abc import Sequence

from features.datasets.notes import INCOMPLETE_BENCHMARK
from features.evaluate.caveats import is_part_of_split
from features.report.data import ReportData, WorkStats
from features.report.events.alarm_status import build_verdict
from features.report.events.table import EventTable
from features.report.results.caveats.shared import GROUND_TRUTH_NOTICE, UNTRAINED_NOTICE, UNTRAINED_ROW
from features.report.results.failures import failure_lines, model_lines
from features.report.screen.layout import Screen
from features.report.summary import describe_top_events, total_work
from features.utils.text.formatting import format_count, format_duration, format_size

MAX_LISTED = 5  # notes, or failed videos
MARKED_NOTICES = (GROUND_TRUTH_NOTICE, UNTRAINED_NOTICE)  # a table has them as marks
STEPS = ("train", "score", "evaluate")


def build_screen(data: ReportData, opening: Sequence[Sequence[str]], notes: Sequence[str], unchecked: bool) -> Screen:
    """Continue the `opening` paragraphs with all warnings and failed models, and the first notes and failed videos."""
    warnings = [each for each in data.caveats if not (data.evaluation.rows and each.startswith(MARKED_NOTICES))]
    remarks = [*warnings, *model_lines("skipped", data.skipped_models), *_first_lines(_needed_notes(data, notes))]
    videos = failure_lines(data.failures)
    failures = [*videos[:1], *_first_lines(videos[1:]), *model_lines("failed", data.failed_models)]
    return Screen([*opening, remarks], work_line(data.work), failures, unchecked)


def _needed_notes(data: ReportData, notes: Sequence[str]) -> list[str]:
    """Return each note once, without those that the table makes redundant."""
    if data.evaluation.rows and data.to_name:  # advice on labelling events, which a table replaces
        notes = [note for note in notes if not note.endswith(data.to_name)]
    if any(is_part_of_split(caveat) for row in data.evaluation.rows for caveat in row.caveats):
        notes = [note for note in notes if not note.endswith(INCOMPLETE_BENCHMARK)]
    return list(dict.fromkeys(notes))


def _first_lines(lines: Sequence[str]) -> Sequence[str]:
    more = len(lines) - MAX_LISTED
    return [*lines[:MAX_LISTED], f"  and {more:,} more in summary.txt"] if more > 1 else lines


def event_paragraphs(data: ReportData, table: EventTable, status: Sequence[str]) -> list[list[str]]:
    """Shorten the summary's `status` of the alarms, and add the top events. A table replaces both."""
    if data.evaluation.rows:
        return []
    events = [f"  {event}" for event in describe_top_events(data)]
    # One headline names all reasons that need more footage. The model has stored a sentence on each.
    headline = build_verdict(table).uncalibrated
    named = tuple(f"Alarms for '{reason}'" for reason in table.uncalibrated)
    repeats = [line for line in status if headline and line != headline and line.startswith(named)]
    return [[line for line in status if line not in repeats], ["Most unusual events:", *events] if events else []]


def work_line(work: Sequence[WorkStats]) -> str:
    """Sum up the features in one line, with one result for each feature and video."""
    features = [row for row in work if row.feature not in STEPS]
    if not features:
        return "No features."
    total = total_work(features)
    untrained = [row.feature.removesuffix(UNTRAINED_ROW) for row in features if row.feature.endswith(UNTRAINED_ROW)]
    used = min((row.used for row in features if row.failed), default=0)
    listed = max(row.total for row in features)
    videos = (f"{used:,} of " if total.failed else "") + format_count(listed, "video")
    parts = [
        f"{total.computed:,} computed" + (f" in {format_duration(total.seconds)}" if total.computed else ""),
        f"{total.reused:,} reused",
        *([f"{total.failed:,} failed"] if total.failed else []),
        format_size(total.bytes) + (f"; random weights for {', '.join(untrained)}" if untrained else ""),
    ]
    return f"{format_count(len(features), 'feature')} for {videos}: {', '.join(parts)}"
