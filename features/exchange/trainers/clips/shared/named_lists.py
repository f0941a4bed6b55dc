"""What the trainers share whose lists name the videos, and that take each row for 16 frames: AR-Net, LAD2000, MIST."""

import re
from collections.abc import Iterable, Iterator, Sequence

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.clips.shared.requirements import require_test_videos
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, SCORE_ORDER_SUMMARY, write_score_order
from features.exchange.trainers.steps import Obstacle
from features.utils.text.formatting import printable


def write_test_order(export: ClipExport, videos: Sequence[ClipVideo]) -> list[str]:
    """Write the order of these test videos' scores, and return its summary line, if their rows have 16 frames."""
    if not videos or not all(video.aligned for video in videos):
        return []
    scored = [(video.id or video.name, CLIP_FRAMES * video.rows) for video in videos if video.rows]
    write_score_order(export.folder / SCORE_ORDER_NAME, scored)
    return [f"{SCORE_ORDER_NAME}: {SCORE_ORDER_SUMMARY}"]


def find_name(videos: Iterable[ClipVideo], pattern: str) -> str:
    """Return the first name in which the pattern occurs, ready to be printed; "" if there is none."""
    return next((printable(video.name) for video in videos if re.search(pattern, video.name)), "")


def require_clips(videos: Iterable[ClipVideo]) -> Iterator[Obstacle]:
    """Yield an obstacle for each video that is shorter than one clip."""
    for video in videos:
        if not video.rows:
            yield Obstacle(f"{printable(video.name)} is too short for a clip; add 'tail: repeat' to 'clips'")


def require_clip_labels(videos: Iterable[ClipVideo]) -> Iterator[Obstacle]:
    """Require 16 known labels for each row."""
    for video in videos:
        if not video.known:
            yield Obstacle(f"the labels of {printable(video.name)} are not known; label each of its frames")
        elif not video.aligned:
            advice = video.advice_on_rows("compute clips with 'length: 16, stride: 16, fps: null'")
            yield Obstacle(f"the rows of {printable(video.name)} are not consecutive clips of 16 frames; {advice}")


def require_test_auc(export: ClipExport) -> Iterator[Obstacle]:
    """Require labelled test videos with an anomaly among the scored frames."""
    yield from require_test_videos(export)
    yield from require_clip_labels(export.of_split("test"))
    if 1 not in scored_labels(export.of_split("test")):
        yield Obstacle("its AUC needs abnormal frames, but the test videos have none; add an abnormal test video")


def scored_labels(videos: Iterable[ClipVideo]) -> set[int]:
    """Return the labels that occur in the frames of the videos' clips."""
    parts = (video.labels[: CLIP_FRAMES * video.rows] for video in videos if video.labels is not None)
    return {label for part in parts for label in (0, 1) if label in part}
