"""The files beside the report that other tools read: all events and outages as JSON and CSV, and the alarms' clips."""

import json
import shutil
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.report.data import OffHoursActivity, ReportData, ReportVideo
from features.report.events.alarm_status import build_verdict, describe_missing_clips
from features.report.events.table import (
    CLIP_FOLDER,
    CLIP_NAME,
    EventTable,
    ListedEvent,
    ListedOutage,
    Span,
    time_of_day,
)
from features.utils.files.atomic import atomic_write, write_text
from features.utils.text.formatting import printable
from features.utils.text.quoting import csv_table

EVENTS_JSON, EVENTS_CSV, OUTAGES_CSV = "events.json", "events.csv", "outages.csv"
EVENT_COLUMNS = (
    *("file", "start", "end", "peak", "start_time", "end_time", "peak_time", "camera", "alarm", "score", "reason"),
    *("description", "object", "box", "clip", "video", "last_file", "start_frame", "end_frame", "box_file"),
    "box_frame",
)
OUTAGE_COLUMNS = (
    *("file", "start", "end", "start_time", "end_time", "camera", "state", "description", "video", "last_file"),
    *("start_frame", "end_frame"),
)
TEXT_COLUMNS = ("file", "camera", "reason", "description", "object", "video", "last_file", "box_file")


def write_event_files(folder: Path, data: ReportData, table: EventTable) -> None:
    """Write the clips, the tables and the JSON into the report's folder."""
    remove_other_clips(folder, data, _copy_clips(folder, table.alarms))
    document = event_document(data, table)
    write_text(folder / EVENTS_CSV, _format_csv(EVENT_COLUMNS, document["events"]))
    write_text(folder / OUTAGES_CSV, _format_csv(OUTAGE_COLUMNS, document["outages"]))
    write_text(folder / EVENTS_JSON, json.dumps(document, indent=1) + "\n")


def event_document(data: ReportData, table: EventTable) -> dict[str, Any]:
    """Return the content of `events.json`. If nothing was checked, the number of alarms is None rather than 0."""
    threshold = data.thresholds.get(table.model)
    videos = {video.id: video for video in table.videos}
    return {
        "dataset": data.dataset,
        "model": table.model if data.models else None,
        "status": table.status,
        "complete": table.status != "off" and not table.has_unchecked_footage,
        "headline": " ".join(build_verdict(table).lines),
        "videos": len(table.videos),
        "alarms": None if table.status == "off" else len(table.alarms),
        "threshold": threshold.value if threshold else None,
        "threshold_rule": threshold.rule if threshold else None,
        "sensitivity": list(data.sensitivity),
        "uncalibrated": list(table.uncalibrated),
        "notes": [*data.remarks.get(table.model, ()), *filter(None, [describe_missing_clips(table)])],
        "outages": [_outage_record(outage) for outage in table.outages],
        "events": [_event_record(event) for event in table.events],
        "visits": [_visit_record(visit, videos[visit.video]) for visit in table.visits],
    }


def _visit_record(visit: OffHoursActivity, video: ReportVideo) -> dict[str, Any]:
    frame = video._frame_at(visit.at)
    return {
        "file": video.file,
        "video": video.id,
        "camera": video.camera or None,
        "peak": _round(video.delay + visit.at),
        "peak_time": _format_time(video, frame),
        "seconds": _round(visit.seconds),
    }


def _event_record(listed: ListedEvent) -> dict[str, Any]:
    video, event = listed.video, listed.event
    reason = event.reason.removeprefix(event.name).removeprefix(", ")
    record = _span_fields(listed.span) | {
        "peak": _round(listed.span.seconds(video, event.moment.peak)),
        "peak_time": _format_time(video, event.moment.peak),
        "alarm": listed.alarm,
        "score": float(f"{event.moment.score:.7g}"),
        "reason": reason or None,
        "description": event.told or event.reason or None,
        "object": event.name or None,
        "box": _source_box(video, event.box) if event.box else None,
        "box_file": video.file if event.box else None,
        "box_frame": video.source_frame(event.frame) if event.box else None,
        "clip": listed.clip or None,
    }
    return {column: record[column] for column in EVENT_COLUMNS}


def _source_box(video: ReportVideo, box: Sequence[float]) -> list[float]:
    scales = video._box_scale or [video.scale] * 4
    return [round(side * scale, 1) for side, scale in zip(box, scales, strict=True)]


def _outage_record(outage: ListedOutage) -> dict[str, Any]:
    record = _span_fields(outage.span) if outage.is_located else _file_fields(outage.span)
    record |= {"state": outage.state, "description": ": ".join(filter(None, (outage.cause, outage.detail)))}
    return {column: record.get(column) for column in OUTAGE_COLUMNS}


def _file_fields(span: Span) -> dict[str, Any]:
    video = span.video
    return {"file": video.file, "video": video.id, "last_file": span.end[0].file, "camera": video.camera or None}


def _span_fields(span: Span) -> dict[str, Any]:
    fields = _file_fields(span)
    for name, (video, frame) in (("start", span.start), ("end", span.end)):
        fields[name] = _round(span.seconds(video, frame))
        fields[f"{name}_time"], fields[f"{name}_frame"] = _format_time(video, frame), video.source_frame(frame)
    return fields


def _round(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds, 3)


def _format_time(video: ReportVideo, frame: int) -> str | None:
    time = time_of_day(video, frame)
    return time.isoformat(timespec="milliseconds") if time else None


def _format_csv(columns: Sequence[str], records: Sequence[Mapping[str, Any]]) -> str:
    return csv_table(
        columns, ([_format_cell(record[column]) for column in columns] for record in records), TEXT_COLUMNS
    )


def _format_cell(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        return " ".join(map(str, value))
    return "" if value is None else printable(str(value))


def _copy_clips(folder: Path, alarms: Sequence[ListedEvent]) -> set[Path]:
    """Copy the alarms' previews to their readable names, and return these."""
    copies = {folder / alarm.clip: folder / alarm.preview.mp4 for alarm in alarms if alarm.preview}
    for clip, preview in copies.items():
        with atomic_write(clip) as partial:
            shutil.copyfile(preview, partial)
    return set(copies)


def remove_other_clips(folder: Path, data: ReportData, clips: Collection[Path]) -> None:
    """Delete the clips of alarms that are gone. A run on only some of the videos cannot tell which those are."""
    if data._keeps_clips:
        return
    for entry in (folder / CLIP_FOLDER).glob("*.mp4"):
        if CLIP_NAME.fullmatch(entry.name) and entry not in clips:
            with suppress(OSError):  # another run deleted it first, or it belongs to another user
                entry.unlink()
