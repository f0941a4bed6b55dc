"""The headline on alarms and outages, in the same words for the terminal, the page and the JSON."""

from features.report.events.table import EventTable, ListedOutage
from features.utils.text.formatting import format_count


def describe_alarms(table: EventTable) -> str:
    """Return the number of alarms. It is "" if there is none and anything went unchecked: that is no all-clear."""
    videos = format_count(len(table.videos), "video")
    if table.alarms:
        alarmed = {stretch.video.id for alarm in table.alarms for stretch in alarm.span.stretches}
        return f"{format_count(len(table.alarms), 'alarm')} in {len(alarmed):,} of {videos}."
    return f"No alarms in {videos}." if table.status == "clear" else ""


def describe_outages(table: EventTable) -> str:
    """Say where alarms were off, and why, and what `limit` left out; "" if all footage was checked."""
    return " ".join(filter(None, (_describe_left_out(table), _describe_alarms_off(table))))


def _describe_left_out(table: EventTable) -> str:
    if not table._left_out:
        return ""
    videos = format_count(len(table.videos) + table._left_out, "video")
    sentence = f"With limit={table._limit}, {table._left_out:,} of {videos} went unchecked."
    if table.status == "incomplete" and not table.outages:
        return f"{sentence} Nothing was found in the remaining footage."
    return sentence


def _describe_alarms_off(table: EventTable) -> str:
    causes = "; ".join(dict.fromkeys(outage.cause for outage in table.outages))
    if table.status == "off":
        return f"Alarms are OFF ({causes or 'there is no video to score'}). This is not an all-clear."
    if not table.outages:
        return ""
    affected = f"{len(table.outages_by_video):,} of {format_count(len(table.videos), 'video')}"
    rest = "" if table.alarms else " Nothing was found in the remaining footage."
    if table.alarms and any(outage.state == "frozen" for outage in table.outages):
        rest = " A frozen image is still scored, in case the scene is only quiet, so it can raise an alarm."
    return f"Alarms were OFF for all or part of {affected} ({causes}).{rest}"


def describe_status(table: EventTable) -> str:
    """Return the whole headline in one line."""
    return " ".join(filter(None, (describe_alarms(table), describe_outages(table), describe_uncalibrated(table))))


def outages_to_list(table: EventTable) -> list[ListedOutage]:
    """Return the outages that are worth a line each."""
    return [outage for outage in table.outages if not outage.is_general]


def describe_missing_clips(table: EventTable) -> str:
    """Say how many alarms have no clip; "" if all have one."""
    missing = sum(not alarm.clip for alarm in table.alarms)
    causes = "the highest-scoring alarms used up the preview budget, or the frames could not be read"
    return f"no clip for {missing:,} of {format_count(len(table.alarms), 'alarm')}: {causes}" if missing else ""


def describe_uncalibrated(table: EventTable) -> str:
    """Name what cannot raise an alarm yet, while the rest can; "" if there is nothing."""
    if not table.uncalibrated or table.status == "off":
        return ""
    reasons = ", ".join(f"'{reason}'" for reason in table.uncalibrated)
    return f"Alarms for {reasons} need more normal footage in which people or vehicles pass."
