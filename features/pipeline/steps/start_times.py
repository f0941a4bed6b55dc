"""Tells users when a model cannot use the hour of the day, because the start times of videos are unknown."""

import re

from features.datasets.annotations.folder_annotations import some
from features.models.unusual.day import HOURS, LEAST_SECONDS
from features.pipeline.run import Run
from features.video.rate import STEADY

_DATE = re.compile(r"(?<!\d)20\d\d\D?[01]\d\D?[0-3]\d|\d\d?[-_.]\d\d?[-_.]20\d\d")


def start_time_notes(run: Run) -> list[str]:
    """A line that names the videos without a start time, if their hour could have mattered.

    It could if other videos have one, if a name looks like a date, or if there is enough normal video for a usual day.
    """
    models = [stage for stage in run.stages.models if stage.recipe.by_hour]
    undated = [video.id for video in run.videos if not video.began]
    if not (models and undated and run.dataset.own):
        return []
    partly_dated = len(undated) < len(run.videos) or any(map(_DATE.search, undated))
    if not (partly_dated or _could_cover_a_day(run)):
        return []
    return [
        f"no start time for {len(undated):,} of {len(run.videos):,} videos ({some(undated)}), so {models[0].label} "
        "ignores the hour of the day in them; put date and time into their names, as in 20261224_085300.mp4"
    ]


def _could_cover_a_day(run: Run) -> bool:
    """Whether the training videos are long enough to show each hour that a usual day needs."""
    rows = [row for row, video in enumerate(run.videos) if video.split == "train"]
    rates = (abs(float(run.videos.rates[row])) or STEADY for row in rows)
    return (
        sum(int(run.videos.frames[row]) / rate for row, rate in zip(rows, rates, strict=True)) >= HOURS * LEAST_SECONDS
    )
