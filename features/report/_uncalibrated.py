"""The sentence on the kinds of alarm that lack normal footage."""

from features.report.event_table import EventTable


def describe_uncalibrated(table: EventTable) -> str:
    """Name what cannot raise an alarm yet, while the rest can; "" if there is nothing."""
    if not table.uncalibrated or table.status == "off":
        return ""
    reasons = ", ".join(f"'{reason}'" for reason in table.uncalibrated)
    return f"Alarms for {reasons} need more normal footage in which people or vehicles pass."
