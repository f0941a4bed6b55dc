"""The summary of a run as plain text, for the terminal and for a file beside the report."""

from collections.abc import Mapping, Sequence

from features.evaluate.moments import Unusual
from features.evaluate.scores import Threshold
from features.report.cards import striking
from features.report.data import Failure, ReportData, Work
from features.utils.formatting import clock, count, duration, printable, size

COLUMNS = ("feature", "videos", "computed", "reused", "failed", "time", "bytes")
NAMED = 3  # videos of one remark. The page has it on the card of each


def summary(
    title: str,
    work: Sequence[Work],
    failures: Sequence[Failure],
    notes: Sequence[str] = (),
    moments: Sequence[str] = (),
    figure: str = "",
    skipped_models: Mapping[str, str] | None = None,
    failed_models: Mapping[str, str] | None = None,
    closing: Sequence[str] = (),
) -> str:
    """A table of what each feature and step did; then `notes`, every failure with its reason, and where to look.

    It ends with the `figure` of the first model, if it has one, and the `closing` lines.
    """
    rows = [COLUMNS, *(_cells(row) for row in work)]
    if len(work) > 1:
        rows.append(_cells(total(work)))
    noted = [*map(printable, notes), ""] if notes else []
    look = ["", "Look here:", *(f"  {printable(moment)}" for moment in moments)] if moments else []
    last = [*filter(None, [figure]), *closing]
    end = ["", *map(printable, last)] if last else []
    failed = [*_failed(failures), *_model_lines("failed", failed_models or {})] or ["Nothing failed."]
    outcome = [*_model_lines("skipped", skipped_models or {}), *failed]
    return "\n".join([printable(title), "", *_aligned(rows), "", *noted, *outcome, *look, *end]) + "\n"


def _model_lines(outcome: str, reasons: Mapping[str, str]) -> list[str]:
    """A heading such as "2 models skipped:" and each model's reason; nothing without models."""
    lines = [f"  {printable(label)}: {printable(reason)}" for label, reason in reasons.items()]
    return [f"{count(len(lines), 'model')} {outcome}:", *lines] if lines else []


def moments_in_words(data: ReportData, most: int = 3) -> list[str]:
    """The most striking moments of the first model: which video, when, why, and whether it is an alarm.

    There is one of each video. The page shows the others.
    """
    model = data.scorers[0] if data.scorers else ""
    threshold = data.thresholds.get(model)
    lines = []
    for video, found in striking(data.videos, model, of_each=1)[:most]:
        ends = (found.moment.first, found.moment.last)
        when = [
            clock(float(video.times[end])) if video.times is not None else f"frame {video.source_frame(end):,}"
            for end in ends
        ]
        lines.append("  ".join(filter(None, [video.id, f"{when[0]} to {when[1]}", *_told(found, model, threshold)])))
    searched = any(model in video.moments for video in data.videos)  # a baseline has curves, but no events
    return lines or (["nothing stands out"] if searched else [])


def _told(found: Unusual, model: str, threshold: Threshold | None) -> tuple[str, str]:
    """What is unusual, and whether that is an alarm. The score stands there if it says more than the words."""
    alarm = threshold is not None and found.moment.score > threshold.value
    if found.told:
        return "alarm" if alarm else "", found.told
    score = f"{model} {found.moment.score:.3g}"
    if threshold:
        score += f", {'an alarm' if alarm else 'no alarm'} ({threshold.value:.3g})"
    return found.reason, f"({score})"


def remarks_in_words(data: ReportData) -> list[str]:
    """What a reader must know of the moments, and of single videos: a line for each remark."""
    about: dict[str, list[str]] = {}
    for video in data.videos:
        for remark in video.remarks:
            about.setdefault(remark, []).append(video.id)
    named = {remark: ", ".join(ids) if len(ids) <= NAMED else f"{len(ids):,} videos" for remark, ids in about.items()}
    general = data.remarks.get(data.scorers[0], ()) if data.scorers else ()
    names = [": ".join(filter(None, (data.names, data.to_name)))] if data.names else []
    return [*general, *names, *(f"{videos}: {remark}" for remark, videos in named.items())]


def total(work: Sequence[Work]) -> Work:
    """All rows added up."""
    return Work(
        feature="total",
        computed=sum(row.computed for row in work),
        reused=sum(row.reused for row in work),
        failed=sum(row.failed for row in work),
        seconds=sum(row.seconds for row in work),
        bytes=sum(row.bytes for row in work),
    )


def _cells(row: Work) -> tuple[str, ...]:
    counts = (f"{number:,}" for number in (row.computed, row.reused, row.failed))
    videos = f"{row.used:,} of {row.total:,}" if row.total else ""
    return (printable(row.feature), videos, *counts, duration(row.seconds), size(row.bytes))


def _aligned(rows: Sequence[Sequence[str]]) -> list[str]:
    """Rows as lines. The first column is aligned left, all others right."""
    widths = [max(len(row[column]) for row in rows) for column in range(len(COLUMNS))]
    return [
        "  ".join(
            cell.rjust(width) if column else cell.ljust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        for row in rows
    ]


def _failed(failures: Sequence[Failure]) -> list[str]:
    if not failures:
        return []
    head = f"{count(len(failures), 'failure')} (what a video itself is to blame for is tried again with retry=failed):"
    return [head, *(f"  {printable(f.feature)}  {printable(f.video)}: {printable(f.reason)}" for f in failures)]
