"""A warning for when a model cannot use the time of day because the start times of videos are unknown."""

import re

from features.models.unusual.measurements.time_of_day import MIN_HOURS, MIN_SECONDS_PER_HOUR
from features.pipeline.state.run import Run
from features.utils.text.formatting import format_count
from features.utils.text.layout import MAX_LISTED, join_first
from features.video.rate import DEFAULT_FPS

_DATE = re.compile(r"(?<!\d)20\d\d\D?[01]\d\D?[0-3]\d|\d\d?[-_.]\d\d?[-_.]20\d\d")


def start_time_notes(run: Run) -> list[str]:
    """Return a note that lists the videos without a start time, if the time of day could have mattered.

    It could if other videos have one, if a name looks like a date, or if there is enough normal footage to model a day.
    """
    models = [stage for stage in run.stages.models if stage.recipe.by_hour]
    undated = [video.id for video in run.videos if not video.began]
    if not (models and undated and run.dataset.own):
        return []
    partly_dated = len(undated) < len(run.videos) or any(map(_DATE.search, undated))
    if not (partly_dated or _could_cover_a_day(run)):
        return []
    return [
        f"no start time for {len(undated):,} of {format_count(len(run.videos), 'video')} "
        f"({join_first(undated, MAX_LISTED)}), so {models[0].label} "
        "ignores the time of day in them; put the date and time in their names, as in 20261224_085300.mp4"
    ]


def _could_cover_a_day(run: Run) -> bool:
    """Return whether the training videos are long enough to cover every hour that the daily profile needs."""
    rows = [row for row, video in enumerate(run.videos) if video.split == "train"]
    rates = (abs(float(run.videos.rates[row])) or DEFAULT_FPS for row in rows)
    return (
        sum(int(run.videos.frames[row]) / rate for row, rate in zip(rows, rates, strict=True))
        >= MIN_HOURS * MIN_SECONDS_PER_HOUR
    )
