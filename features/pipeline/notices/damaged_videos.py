"""Truncated or damaged videos. Their usable frames get all features, so they have not failed, and no retry helps."""

from features.pipeline.state.run import Run
from features.utils.text.formatting import format_count
from features.video.index import describe_defects

MAX_LISTED_VIDEOS = 2000  # as on the page, which is too slow to import for a table
MAX_WARNINGS = 5


def listed_rows(run: Run) -> list[int]:
    """Return the readable videos among those that the report lists."""
    return [row for row in range(min(len(run.videos), MAX_LISTED_VIDEOS)) if not run.videos.problems[row]]


def damage_warnings(run: Run) -> list[str]:
    """Describe the first few damaged videos, and count the others."""
    lines = _describe_damage(run)
    if len(lines) <= MAX_WARNINGS:
        return lines
    return [*lines[:MAX_WARNINGS], f"summary.txt lists {format_count(len(lines) - MAX_WARNINGS, 'more damaged video')}"]


def further_damage_notes(run: Run) -> list[str]:
    """Describe the damaged videos that `damage_warnings` only counts."""
    return _describe_damage(run)[MAX_WARNINGS:]


def _describe_damage(run: Run) -> list[str]:
    defects = {run.videos[row].id: describe_defects(run.index(row)) for row in listed_rows(run)}
    return [f"{video} is damaged: {text}" for video, text in defects.items() if text]
