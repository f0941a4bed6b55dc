"""A comparison of a benchmark's labels with its videos' headers, so that a mismatch need not wait for the index."""

from collections.abc import Iterator
from contextlib import suppress

from features.datasets.base import Video
from features.datasets.splits import VALIDATION
from features.errors import DatasetError, SourceError
from features.pipeline.state.dataset.sources import cached_index, index_video, scan_cache_for
from features.pipeline.state.run import Run
from features.store.store import Store
from features.utils.text.formatting import format_count
from features.video.reading import read_header

MAX_COMPARED = 2000  # a header takes milliseconds; the survey compares all videos
MAX_DECODED = 3  # planning may happen on a login node


def label_warnings(run: Run) -> list[str]:
    """Return a line on the videos whose labels do not fit their headers. Nothing is decoded."""
    found = list(_mismatches(run))
    return [f"by their headers, {format_count(len(found), 'video')} will stop a run: {found[0][2]}"] if found else []


def require_fitting_labels(run: Run, store: Store) -> None:
    """Raise the survey's DatasetError now. A header may be wrong, so the shortest suspects are indexed to be sure."""
    for _, video, _ in sorted(_mismatches(run), key=lambda mismatch: mismatch[0])[:MAX_DECODED]:
        scans = scan_cache_for(run.config, store)
        with suppress(SourceError):  # the index job reports it, and the other videos continue
            index = cached_index(scans, video) or index_video(scans, video)
            if not (index.missing or index.problem):  # a damaged video may have the labels of the intact one
                _check_length(run, video, index.frames)


def _mismatches(run: Run) -> Iterator[tuple[int, Video, DatasetError]]:
    """Yield (frames, video, error) for the labels that do not fit, if the survey has to wait for an index."""
    if run.dataset.own or run.videos.known.all() or not run.dataset.ready():
        return
    for row in range(0, len(run.videos), -(-len(run.videos) // MAX_COMPARED)):
        video = run.videos[row]
        frames = int(run.videos.frames[row])
        if video.recording or video.split == VALIDATION or run.videos.problems[row]:
            continue
        try:
            labelled = (video.annotation and video.annotation.runs) or run.dataset.label_frames(video.id)
            if labelled and (frames := frames or read_header(video.path).frames):
                _check_length(run, video, frames)
        except SourceError:
            continue
        except DatasetError as error:
            yield frames, video, error


def _check_length(run: Run, video: Video, frames: int) -> None:
    run.dataset.check_frames({video.id: frames})
    if video.annotation and video.annotation.runs:
        run.dataset.labels_for(video.id, frames)  # rejects an interval that starts after the end
