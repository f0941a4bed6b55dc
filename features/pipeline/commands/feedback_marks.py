"""Construction of the mark that suppresses an alarm which the user reports as a false positive."""

import json
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from features.config.defaults import DEFAULT_MODEL
from features.errors import ConfigError
from features.extract.runtime.devices import configure_machine
from features.models.events import MIN_EVENT_GAP_SECONDS
from features.models.unusual.marks import Mark, merge_marks
from features.pipeline.commands.feedback import FeedbackModel, feedback_model
from features.pipeline.commands.scored_videos import (
    AlarmSpan,
    ScoredVideo,
    find_alarm_span,
    find_scored_video,
    load_source_frames,
    open_scored_features,
)
from features.store.library import Library
from features.utils.readers.safe_read import reading


def describe_mark(library: Library, learned: FeedbackModel, mark: Mark) -> str:
    """Format a mark's video and interval as the summary does: in frame numbers for a folder of images."""
    if mark.until:
        with suppress(ConfigError):  # the video may have left the store
            describe = load_source_frames(library, find_scored_video(library, mark.name, learned.name)).describe
            return f"{mark.name}  {describe(mark.since)} to {describe(mark.until)}"
    return mark.moment


def mark_from_video(library: Library, video: str, seconds: float, name: str | None) -> tuple[FeedbackModel, Mark]:
    """Build the mark that suppresses the alarm at a time in a video. Returns the model to update, and the mark.

    `name` is the model's training dataset, needed if several models scored the video. Raises ConfigError if there is no
    such video, or no alarm at that time.
    """
    scored = find_scored_video(library, video, name)
    learned = feedback_model(library, scored.learned)
    if learned.root.datasets.get(scored.dataset, {}).get(scored.video) == scored.source:
        # Trials and other runs on these videos may have other frames, features and scores.
        scored = replace(scored, root=learned.root)
        library = Library(library.store, learned.root.project)
        library.selection.take_results_from([learned.root])

    facts, _ = open_scored_features(library, scored, learned.label)
    span = find_alarm_span(library, scored, learned.label, facts, seconds)
    mark = _mark_alarm(library, learned, scored, span)
    if mark is None:
        when = load_source_frames(library, scored).describe(seconds)
        raise ConfigError(
            f"{scored.video} has no unusual movement at {when} that is not already marked as normal; if an old "
            "result shows an alarm there, score the video again (an unusual time of day cannot be marked as normal)"
        )
    since, until = (float(facts.seconds[frame]) for frame in (span.first, span.last))
    return learned, mark.model_copy(update={"name": scored.video, "since": since, "until": until})


def _mark_alarm(library: Library, learned: FeedbackModel, scored: ScoredVideo, span: AlarmSpan) -> Mark | None:
    """Build one mark for all parts of an alarm, which may cross recorder files. None if there is nothing to mark."""
    model = learned.recipe.load(configure_machine("cpu", 1))
    marks = []
    elsewhere = [(part.video, part.moment.first, part.moment.last) for part in span.elsewhere]
    with library.store.open("model", learned.key) as artifact:
        for video, first, last in [(scored.video, span.first, span.last), *elsewhere]:
            facts, features = open_scored_features(library, replace(scored, video=video), learned.label)
            margin = round(MIN_EVENT_GAP_SECONDS * facts.fps)  # smoothed scores depend on the neighbouring frames
            frames = slice(max(0, first - margin), min(last + 1 + margin, facts.frames))
            if mark := model.mark(artifact, features, frames, span.alarm):
                marks.append(mark)
    return merge_marks(marks) if len(marks) > 1 else next(iter(marks), None)


def mark_from_alarm(library: Library, file: Path, name: str | None) -> tuple[FeedbackModel, Mark]:
    """Read the model and the mark for an alarm of `features watch`, from the JSON file next to its image.

    Raises ConfigError if the file is missing or damaged.
    """
    if not file.is_file():
        advice = f"features watch writes it only with the model {DEFAULT_MODEL}"
        raise ConfigError(f"the alarm record {file} does not exist; {advice}")
    with reading(file, "alarm record", ConfigError, "choose another alarm"):
        record = json.loads(file.read_text(encoding="utf-8"))
        mark = Mark(**{**record["normal"], "name": file.stem})
    return feedback_model(library, name or record["model"]), mark
