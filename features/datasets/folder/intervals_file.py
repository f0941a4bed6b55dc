"""The labels of `labels/intervals.json`, completed with what the videos know: their lengths and timestamps."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from features.datasets.annotations.interval_entries import IntervalEntry, read_entries
from features.datasets.annotations.labels import IntervalLabels
from features.datasets.folder.split import FolderSplit
from features.datasets.timeline import RATE_OF_FRAMES, Timelines
from features.errors import DatasetError, SourceError

_SECONDS_REMEDY = 'remove "fps" if the times are those of a player, or else give frame numbers'
_FRAMES_REMEDY = f'{RATE_OF_FRAMES}, with "unit": "seconds" and no "fps"'


def read_video_intervals(
    path: Path, split: FolderSplit, timelines: Timelines, unusable: dict[str, str]
) -> dict[str, IntervalLabels]:
    """Return name -> labels. Adds to `unusable` why a video that is needed cannot be decoded."""
    if not (entries := read_entries(path, split.files.notes)):
        return {}
    names = split.names
    paths = {video.id: video.path for video in split.videos}
    labels, by_video = {}, {}
    for name, entry in entries.items():
        # The caller reports unknown videos, if their labels can be read without them.
        video = names.require(name, str(path)) if entry.needs_video or names.find(name) else name
        if (key := name if names.by_full_name(name) else video) in labels:
            raise DatasetError(f"{path} has two entries for {video}; remove one")
        by_video[video] = entry
        if entry.in_seconds and entry.fps and video in paths:
            entry = replace(entry, delay=timelines.delay(paths[video]))
        if not entry.needs_video:
            labels[key] = entry.labels()
        elif video in paths:
            try:
                labels[key] = timelines.convert(paths[video], entry.labels)
            except SourceError as error:
                unusable[video] = str(error)
    _check_rates(path.name, by_video, split, timelines)
    return labels


def _check_rates(file: str, entries: Mapping[str, IntervalEntry], split: FolderSplit, timelines: Timelines) -> None:
    """Compare the rate that each video's entry states with that of the video."""
    videos = [video for video in split.videos if video.id in entries]
    for in_seconds, remedy in ((True, _SECONDS_REMEDY), (False, _FRAMES_REMEDY)):
        stated = ((file, entries[each.id].fps, each) for each in videos if entries[each.id].in_seconds == in_seconds)
        timelines.check_rates(stated, remedy)
