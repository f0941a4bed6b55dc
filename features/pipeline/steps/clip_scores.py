"""Reads a file with one score for each row of a clip feature, as a script may write it."""

from collections.abc import Collection, Mapping

import numpy as np

from features.datasets.annotations.frame_tables import ByVideo, FrameIndexed
from features.extract.clips.table import Clips, read_clips
from features.forensics.score_readings import GivenScores
from features.forensics.video_names import match_video_names, with_known_names
from features.models.user_model.scores import FrameScores, expand_clip_scores, fill_margins
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.run import Run


def read_clip_scores(
    run: Run, feature: str, rows: Mapping[str, int], given: GivenScores, classes: Mapping[str, np.ndarray | ByVideo]
) -> dict[str, FrameScores]:
    """Return each video's name -> the scores of its frames; nothing unless every video has one score per clip.

    Scores that are also one per frame, and those of a table with frame numbers, are not taken for those of clips.
    """
    if isinstance(given.values, FrameIndexed) or _has_frame_count(run, rows.values(), given.count):
        return {}

    clips = {}
    for name, row in rows.items():
        with run.store.open("clips", run.keys[feature][row]) as artifact:
            clips[name] = read_clips(artifact)
    scores = _by_video(given.values, given, clips)
    if any(len(scores.get(name, ())) != len(clips[name]) for name in rows):
        return {}

    def expand(values: ByVideo, name: str) -> FrameScores:
        return expand_clip_scores(*fill_margins(values[name].astype(np.float64)), clips[name], run.frames(rows[name]))

    LOGGER.info("the file has one score per row of %s", feature)
    by_class = {name: _by_video(values, given, clips) for name, values in classes.items()}
    results = {}
    for name in rows:
        overall = expand(scores, name)
        of_classes = {each: expand(values, name).frames for each, values in by_class.items()}
        results[name] = FrameScores(overall.frames, filled=overall.filled, classes=of_classes)
    return results


def count_clips(run: Run, feature: str, row: int) -> int:
    """Return the number of rows of a video's clip feature."""
    with run.store.open("clips", run.keys[feature][row]) as artifact:
        return len(read_clips(artifact))


def _has_frame_count(run: Run, rows: Collection[int], count: int) -> bool:
    """Return whether these videos have `count` frames together: all of them, or the sampled ones."""
    return count in (sum(run.index(row).frames for row in rows), sum(map(run.frames, rows)))


def _by_video(values: np.ndarray | ByVideo, given: GivenScores, clips: Mapping[str, Clips]) -> ByVideo:
    """Key the values by video. A concatenated array is split in the order of its list, if it fits that."""
    if isinstance(values, dict):
        return match_video_names(values, list(clips))
    listed = [video.name for video in with_known_names(given.listed, clips)]
    order = match_video_names(dict.fromkeys(listed or list(clips)[:1], values), list(clips))
    if order.keys() != clips.keys():
        return {}
    ends = np.cumsum([len(clips[name]) for name in order])
    return dict(zip(order, np.split(values, ends[:-1]), strict=True))
