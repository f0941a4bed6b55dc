"""The verdict on a run, in the same words for the terminal, the summary, the page and the JSON."""

from dataclasses import dataclass

from features.report.events.table import EventTable, ListedOutage
from features.utils.text.formatting import format_count


@dataclass(frozen=True)
class Verdict:
    """What was found and what went unchecked, as sentences. Each is "" if there is nothing to say.

    alarms        their number; without any, only an all-clear has this sentence
    visits        the number of visits at unusual hours
    outages       where alarms were off, and why, and what `limit` left out
    hours         why unusual hours were not checked
    uncalibrated  what cannot raise an alarm yet, while the rest can
    """

    alarms: str
    visits: str
    outages: str
    hours: str
    uncalibrated: str

    @property
    def lines(self) -> list[str]:
        """The sentences, findings first."""
        return list(filter(None, (self.alarms, self.visits, self.outages, self.hours, self.uncalibrated)))


def build_verdict(table: EventTable) -> Verdict:
    """Return the verdict that every output shows."""
    visits = f"{format_count(len(table.visits), 'visit')} at an hour that is usually quiet."
    outages = (_describe_left_out(table), _describe_alarms_off(table), _describe_rest(table))
    return Verdict(
        alarms=_describe_alarms(table),
        visits=visits if table.visits else "",
        outages=" ".join(filter(None, outages)),
        hours=table.unchecked_hours,
        uncalibrated=_describe_uncalibrated(table),
    )


def _describe_alarms(table: EventTable) -> str:
    videos = format_count(len(table.videos), "video")
    if table.alarms:
        alarmed = {stretch.video.id for alarm in table.alarms for stretch in alarm.span.stretches}
        return f"{format_count(len(table.alarms), 'alarm')} in {len(alarmed):,} of {videos}."
    return f"No alarms in {videos}." if table.status == "clear" else ""


def _describe_left_out(table: EventTable) -> str:
    if not table._left_out:
        return ""
    videos = format_count(len(table.videos) + table._left_out, "video")
    return f"With limit={table._limit}, {table._left_out:,} of {videos} went unchecked."


def _describe_alarms_off(table: EventTable) -> str:
    causes = "; ".join(dict.fromkeys(outage.cause for outage in table.outages))
    if table.status == "off":
        return f"Alarms are OFF ({causes or 'there is no video to score'}). This is not an all-clear."
    if not table.outages:
        return ""
    affected = f"{len(table.outages_by_video):,} of {format_count(len(table.videos), 'video')}"
    return f"Alarms were OFF for all or part of {affected} ({causes})."


def _describe_rest(table: EventTable) -> str:
    """Speak only of alarms: the checked footage may still have events that cannot raise one."""
    if table.status == "incomplete":
        return "The remaining footage raised no alarm."
    if table.alarms and any(outage.state == "frozen" for outage in table.outages):
        return "A frozen image is still scored, in case the scene is only quiet, so it can raise an alarm."
    return ""


def _describe_uncalibrated(table: EventTable) -> str:
    if not table.uncalibrated or table.status == "off":
        return ""
    reasons = ", ".join(f"'{reason}'" for reason in table.uncalibrated)
    return f"Alarms for {reasons} need more normal footage in which people or vehicles pass."


def outages_to_list(table: EventTable) -> list[ListedOutage]:
    """Return the outages that are worth a line each."""
    return [outage for outage in table.outages if not outage.is_general]


def describe_missing_clips(table: EventTable) -> str:
    """Say how many alarms have no clip; "" if all have one."""
    missing = sum(not alarm.clip for alarm in table.alarms)
    causes = "the highest-scoring alarms used up the preview budget, or the frames could not be read"
    return f"no clip for {missing:,} of {format_count(len(table.alarms), 'alarm')}: {causes}" if missing else ""
