"""What the scores of a video stand for: frames, or clips of 16 frames that were cut by some rule."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES, RULES, expanded
from features.datasets.benchmarks.ucf_crime import DEEPMIL_WHOLE
from features.errors import DatasetError
from features.utils.formatting import count
from features.video.windows import Tail, clip_count


@dataclass(frozen=True)
class Fit:
    """A rule for the number of scores of a video.

    tail   how the end of a video was cut into clips; None for one score per frame
    each   scores per clip: 16 or 1
    whole  videos with the tail `drop`, as one published set of features has them
    """

    tail: Tail | None = None
    each: int = CLIP_FRAMES
    whole: frozenset[str] = frozenset()

    @property
    def text(self) -> str:
        """The rule in words."""
        if self.tail is None:
            return "one score a frame"
        but = f", but 'drop' in {len(self.whole)} videos as DeepMIL has them" if self.whole else ""
        scores = "one score" if self.each == 1 else "16 scores"
        return f"{scores} a clip of 16 frames, clips by the rule {self.tail!r}{but}"

    def count(self, video: str, frames: int) -> int:
        """The number of scores of a video with so many frames."""
        if self.tail is None:
            return frames
        tail = "drop" if PurePosixPath(video).name.partition("_x264")[0] in self.whole else self.tail
        return self.each * clip_count(frames, CLIP_FRAMES, CLIP_FRAMES, tail)

    def frames(self, scores: int) -> int:
        """The number of frames that so many scores stand for."""
        return scores if self.tail is None else scores // self.each * CLIP_FRAMES

    def meet(self, scores: np.ndarray, labels: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Scores and labels of the same frames. The last label is repeated up to the end of the last clip."""
        if self.tail is None:
            return scores, labels
        clips = len(scores) // self.each
        return np.repeat(scores, CLIP_FRAMES // self.each), expanded(labels, clips)


FITS = (
    Fit(),
    *(Fit(tail, each) for each in (CLIP_FRAMES, 1) for tail in RULES if tail != "long"),
    *(Fit("drop-last", each, DEEPMIL_WHOLE) for each in (CLIP_FRAMES, 1)),
)


def fit_videos(scores: Mapping[str, int], frames: Mapping[str, int]) -> tuple[Fit, list[str]]:
    """The rule that fits the most videos, and the videos that it does not fit."""
    off = {fit: [video for video, count in scores.items() if fit.count(video, frames[video]) != count] for fit in FITS}
    best = min(FITS, key=lambda fit: len(off[fit]))
    return best, off[best]


def placed(
    scores: Mapping[str, np.ndarray], labels: Mapping[str, np.ndarray], first: int | None, numbered: bool = False
) -> dict[str, np.ndarray]:
    """The scores from the first frame of each video on; NaN for frames before the first score, and after the last one.

    first     the frame, from 0, that the first score of each video is for; None if nobody says so
    numbered  whether scores stand where a table says. Its numbers may begin with 1

    Raises DatasetError if it is open for which frames the scores are.
    """
    there = {video: row for video, row in scores.items() if video in labels and len(row)}
    if not there:
        return dict(scores)
    frames = {video: len(labels[video]) for video in there}
    missing = min(int(np.isfinite(row).argmax()) for row in there.values())
    fit, off = fit_videos({video: len(row) for video, row in there.items()}, frames)
    if first is not None and (first or missing or 2 * len(off) >= len(there)):
        return {**scores, **{video: _moved(video, row[missing:], frames[video], first) for video, row in there.items()}}
    if numbered and missing:
        later, wrong = fit_videos({video: len(row) - 1 for video, row in there.items()}, frames)
        if (len(wrong), FITS.index(later)) < (len(off), FITS.index(fit)):
            return {video: row[1:] for video, row in scores.items()}
        if missing == 1 and fit.tail is None and not off and first is None:
            raise DatasetError(
                "scores are numbered from 1, and each video has one fewer than frames; say --scores-from 1 if frame 0 "
                "has none, or --scores-from 0 if frames count from 1 and the last one has none"
            )
    few, *others = {frames[video] - len(row) for video, row in there.items()}
    # So many scores may also be those of clips, if they do not change within these.
    if first is None and not others and few > 0 and (off or (fit.each > 1 and not _in_clips(there))):
        raise DatasetError(
            f"each video has {count(few, 'score')} fewer than frames; say --scores-from {few} if they are missing at "
            "the beginning, --scores-from 0 if at the end; scores at another frame rate need labels of the same frames"
        )
    return dict(scores)


def _moved(video: str, scores: np.ndarray, frames: int, first: int) -> np.ndarray:
    """The scores of all frames, if the first one is for the frame `first`."""
    after = frames - first - len(scores)
    if after < 0:
        raise DatasetError(
            f"{video} has {frames} frames and {len(scores)} scores, which end after the video if they begin at frame "
            f"{first}; say another --scores-from"
        )
    return np.concatenate([np.full(first, np.nan), scores, np.full(after, np.nan)])


def _in_clips(scores: Mapping[str, np.ndarray]) -> bool:
    """Whether 16 scores that follow each other are always the same."""
    return all(np.array_equal(row, np.repeat(row[::CLIP_FRAMES], CLIP_FRAMES)[: len(row)]) for row in scores.values())


def fit_row(total: int, frames: Mapping[str, int]) -> Fit:
    """The rule by which all videos together have `total` values. Raises DatasetError if there is none."""
    given = {fit: sum(fit.count(video, count) for video, count in frames.items()) for fit in FITS}
    fitting = [fit for fit, count in given.items() if count == total]
    if fitting:
        return fitting[0]
    whole = [f"{fit.tail!r} {count:,}" for fit, count in given.items() if fit.tail and fit.each > 1 and not fit.whole]
    expected = f"they have {sum(frames.values()):,} frames, 16 times their clips is by {', '.join(whole)}"
    lacking, rest = divmod(sum(frames.values()) - total, len(frames))
    begin = (
        f"--scores-from {lacking} if the first {lacking} frames of each have none, " if lacking > 0 and not rest else ""
    )
    raise DatasetError(
        f"{total:,} values in one row for {len(frames):,} videos fit no rule ({expected}); give {begin}an array for "
        "each, or the ground truth that belongs to them with --ground-truth, and --list with the frames of each video"
    )
