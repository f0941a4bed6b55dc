"""The lines on failed videos, and on failed or skipped models."""

import re
from collections.abc import Mapping, Sequence

from features.report.data import VideoFailure
from features.utils.text.formatting import format_count, printable
from features.utils.text.layout import MAX_LISTED, join_first
from features.video.image_folders.image_rate import RATE_FILE


def model_lines(outcome: str, reasons: Mapping[str, str]) -> list[str]:
    """Format a heading such as "2 models skipped:" and each model's reason, or nothing without models."""
    lines = [f"  {printable(label)}: {printable(reason)}" for label, reason in reasons.items()]
    return [f"{format_count(len(lines), 'model')} {outcome}:", *lines] if lines else []


def failure_lines(failures: Sequence[VideoFailure]) -> list[str]:
    """Format a heading and each failure's reason, or nothing without failures."""
    if not failures:
        return []
    head = format_count(len(failures), "failure")
    if any(each.is_remembered for each in failures):
        head += " (set retry=failed to retry unreadable or invalid videos)"
    groups: dict[tuple[str, str, str], list[str]] = {}
    for each in failures:  # an error in the user's code or rate file is one fault, however many videos it fails
        shared = re.search(r"\.py, line \d+\)$|\(log: .*\)$", each.reason) or RATE_FILE in each.reason
        groups.setdefault((each.feature, each.reason, "" if shared else each.video), []).append(each.video)
    lines = (
        f"  {feature}  {join_first(videos, MAX_LISTED)}: {reason}" for (feature, reason, _), videos in groups.items()
    )
    return [f"{head}:", *map(printable, lines)]
