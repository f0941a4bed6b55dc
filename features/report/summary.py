"""The plain-text summary of a run, for the terminal and `summary.txt`."""

from collections.abc import Mapping, Sequence

from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.scores import AlarmThreshold
from features.report.data import ReportData, VideoFailure, WorkStats
from features.report.events import alarm_status
from features.report.events.table import EventTable, Span, event_span
from features.report.results.failures import failure_lines, model_lines
from features.report.sections.cards import highlighted_events
from features.utils.text.formatting import format_duration, format_size, format_timestamp, printable
from features.utils.text.layout import align_columns

COLUMNS = ("feature", "videos", "computed", "reused", "failed", "time", "bytes")
MAX_LISTED_OUTAGES = 5
MAX_LISTED_VISITS = 5
MAX_SENSITIVITY_LINES = 8  # there are several for each camera
MAX_VIDEOS_PER_REMARK = 3  # videos listed per remark; the report shows the remark on each video's card


def format_summary(
    title: str,
    work: Sequence[WorkStats],
    failures: Sequence[VideoFailure],
    notes: Sequence[str] = (),
    moments: Sequence[str] = (),
    figure: str = "",
    skipped_models: Mapping[str, str] | None = None,
    failed_models: Mapping[str, str] | None = None,
    closing: Sequence[str] = (),
    status: Sequence[str] = (),
    unchecked: bool = False,
    results: Sequence[str] = (),
) -> str:
    """Format the summary of a run, results first.

    The order is: the table of `results`; the `status` of the alarms; the top events (`moments`); a line on metrics
    (`figure`) and the `closing` lines; skipped models, failures and `notes`; the table of work per feature and step.
    Lines of `closing` after an empty one are suggestions for what to do next, and come last. If some footage went
    `unchecked`, the summary does not say that nothing failed.
    """
    events = ["Most unusual events:", *(f"  {printable(moment)}" for moment in moments)] if moments else []
    gap = closing.index("") if "" in closing else len(closing)
    metrics = [*filter(None, [figure]), *closing[:gap]]
    failed = [*failure_lines(failures), *model_lines("failed", failed_models or {})]
    failed = failed or ([] if unchecked else ["Nothing failed."])
    outcome = [*model_lines("skipped", skipped_models or {}), *failed]
    paragraphs = [[title], results, status, events, metrics, [*outcome, *notes], work_table(work), closing[gap + 1 :]]
    return "\n\n".join("\n".join(map(printable, lines)) for lines in paragraphs if lines) + "\n"


def work_table(work: Sequence[WorkStats]) -> list[str]:
    """Format the lines of a table of what each feature and step computed and reused."""
    totals = [total_work(work)] if len(work) > 1 else []
    return align_columns([COLUMNS, *map(_format_stats_row, (*work, *totals))], right=range(1, len(COLUMNS)))


def describe_top_events(data: ReportData, most: int = 3) -> list[str]:
    """Describe the first model's top events: video, time, reason, and whether each is an alarm.

    At most one event per video is listed; the report shows the rest.
    """
    model = data.scorers[0] if data.scorers else ""
    threshold = data.thresholds.get(model)
    videos = {video.id: video for video in data.videos}
    lines = []
    for video, event in highlighted_events(data.videos, model, of_each=1)[:most]:
        span = event_span(videos, video, event)
        fields = [span.video.id, _format_interval(span), *_event_fields(event, model, threshold), _format_when(span)]
        lines.append("  ".join(filter(None, fields)))
    # A baseline has curves, but no events. Where footage went unchecked, the lack of events means nothing.
    searched = any(model in video.moments for video in data.videos)
    blind = data._left_out or any(video.outages.get(model) for video in data.videos)
    visited = any(day.visits for day in data.days)
    return lines or (["nothing stands out"] if searched and not (blind or visited) else [])


def _format_interval(span: Span) -> str:
    """Format a span's start and end in the form that `features normal` accepts."""
    ends = [
        f"frame {video.source_frame(frame):,}" if seconds is None else format_timestamp(seconds)
        for video, frame in (span.start, span.end)
        for seconds in [span.seconds(video, frame)]
    ]
    return " to ".join(ends)


def _format_when(span: Span) -> str:
    """Format a span's time of day and the video in which it ends, in parentheses; "" if neither applies."""
    facts = ", ".join(filter(None, (span.clock, span.continuation)))
    return f"({facts})" if facts else ""


def describe_status(data: ReportData, table: EventTable) -> list[str]:
    """Return the opening lines: the verdict, its visits and outages, and how sensitive the model is."""
    outages = alarm_status.outages_to_list(table)
    lines = [
        "  " + "  ".join(filter(None, (each.span.video.id, each.interval, each.cause, _format_when(each.span))))
        for each in outages[:MAX_LISTED_OUTAGES]
    ]
    if len(outages) > len(lines):
        lines.append(f"  and {len(outages) - len(lines):,} more in outages.csv")
    if table.status != "off" or table.uncalibrated:
        lines += [f"{sentence[:1].upper()}{sentence[1:]}." for sentence in data.sensitivity[:MAX_SENSITIVITY_LINES]]
        if len(data.sensitivity) > MAX_SENSITIVITY_LINES:
            lines.append(f"{len(data.sensitivity) - MAX_SENSITIVITY_LINES:,} more such notes are in the report.")
    if table.status != "off":
        lines.append(f"Alarm threshold: {data.thresholds[table.model].rule}.")
    return [*alarm_status.build_verdict(table).lines, *_visit_lines(table), *lines]


def _visit_lines(table: EventTable) -> list[str]:
    lines = [f"  {visit.video}  visit  ({visit.when})" for visit in table.visits[:MAX_LISTED_VISITS]]
    if len(table.visits) > len(lines):
        lines.append(f"  and {len(table.visits) - len(lines):,} more in events.json")
    return lines


def _event_fields(event: DescribedEvent, model: str, threshold: AlarmThreshold | None) -> tuple[str, str]:
    """Return the two text fields of an event. The score is included only if the event has no description."""
    alarm = threshold is not None and event.moment.score > threshold.value
    if event.told:
        return "alarm" if alarm else "", event.told
    score = f"{model} {event.moment.score:.3g}"
    if threshold:
        score += f", {'alarm: above' if alarm else 'no alarm: below'} the threshold of {threshold.value:.3g}"
    return event.reason, f"({score})"


def describe_remarks(data: ReportData) -> list[str]:
    """Return one line per remark about the first model's events or about individual videos."""
    videos_by_remark: dict[str, list[str]] = {}
    for video in data.videos:
        for remark in video.remarks:
            videos_by_remark.setdefault(remark, []).append(video.id)
    subjects = {
        remark: ", ".join(ids) if len(ids) <= MAX_VIDEOS_PER_REMARK else f"{len(ids):,} videos"
        for remark, ids in videos_by_remark.items()
    }
    general = data.remarks.get(data.scorers[0], ()) if data.scorers else ()
    names = [": ".join(filter(None, (data.names, data.to_name)))] if data.names else []
    return [*general, *names, *(f"{videos}: {remark}" for remark, videos in subjects.items())]


def total_work(work: Sequence[WorkStats]) -> WorkStats:
    """Sum the work statistics of all features into a "total" row."""
    return WorkStats(
        feature="total",
        computed=sum(row.computed for row in work),
        reused=sum(row.reused for row in work),
        failed=sum(row.failed for row in work),
        seconds=sum(row.seconds for row in work),
        bytes=sum(row.bytes for row in work),
    )


def _format_stats_row(row: WorkStats) -> tuple[str, ...]:
    counts = (f"{number:,}" for number in (row.computed, row.reused, row.failed))
    videos = f"{row.used:,} of {row.total:,}" if row.total else ""
    return (row.feature, videos, *counts, format_duration(row.seconds), format_size(row.bytes))
