"""Inference of the score layout: one score per frame, or per 16-frame clip under some tail rule."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES, DISTINCT_TAIL_RULES, align_to_clips
from features.datasets.annotations.frame_tables import ByVideo
from features.datasets.benchmarks.ucf_crime import DEEPMIL_WHOLE
from features.errors import DatasetError
from features.forensics.option_names import FLAGS, OptionNames
from features.utils.text.formatting import format_count
from features.video.windows import TailPolicy, clip_count


@dataclass(frozen=True)
class ScoreLayout:
    """A score layout, which determines the number of scores of a video.

    tail   how the end of a video was cut into clips; None for one score per frame
    each   scores per clip: 16 or 1
    whole  videos that use the tail rule `drop` instead, as in DeepMIL's precomputed features
    """

    tail: TailPolicy | None = None
    each: int = CLIP_FRAMES
    whole: frozenset[str] = frozenset()

    @property
    def text(self) -> str:
        """A description of the layout."""
        if self.tail is None:
            return "one score per frame"
        exception = f" ('drop' in {format_count(len(self.whole), 'video')}, as in DeepMIL)" if self.whole else ""
        scores = "one score" if self.each == 1 else "16 scores"
        return f"{scores} per 16-frame clip with tail rule {self.tail!r}{exception}"

    def count(self, video: str, frames: int) -> int:
        """Return the expected number of scores for a video with this many frames."""
        if self.tail is None:
            return frames
        tail = "drop" if PurePosixPath(video).name.partition("_x264")[0] in self.whole else self.tail
        return self.each * clip_count(frames, CLIP_FRAMES, CLIP_FRAMES, tail)

    def frames(self, scores: int) -> int:
        """Return the number of frames covered by this many scores."""
        return scores if self.tail is None else scores // self.each * CLIP_FRAMES

    def meet(self, scores: np.ndarray, labels: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Expand scores to frames and align the labels, repeating the last label to the end of the last clip."""
        if self.tail is None:
            return scores, labels
        clips = len(scores) // self.each
        return np.repeat(scores, CLIP_FRAMES // self.each), align_to_clips(labels, clips)


SCORE_LAYOUTS = (
    ScoreLayout(),
    *(ScoreLayout(tail, each) for each in (CLIP_FRAMES, 1) for tail in DISTINCT_TAIL_RULES if tail != "long"),
    *(ScoreLayout("drop-last", each, DEEPMIL_WHOLE) for each in (CLIP_FRAMES, 1)),
    *(ScoreLayout("repeat-long", each) for each in (CLIP_FRAMES, 1)),
)


def infer_layout(scores: Mapping[str, int], frames: Mapping[str, int]) -> tuple[ScoreLayout, list[str]]:
    """Return the layout that fits the most videos, and the videos that it does not fit."""
    mismatched = {
        fit: [video for video, count in scores.items() if fit.count(video, frames[video]) != count]
        for fit in SCORE_LAYOUTS
    }
    best = min(SCORE_LAYOUTS, key=lambda fit: len(mismatched[fit]))
    return best, mismatched[best]


def align_scores(
    scores: Mapping[str, np.ndarray],
    labels: Mapping[str, np.ndarray],
    first: int | None,
    numbered: bool = False,
    *,
    options: OptionNames = FLAGS,
) -> dict[str, np.ndarray]:
    """Align each video's scores to start at frame 0, padding unscored leading and trailing frames with NaN.

    first     zero-based frame that each video's first score belongs to; None if unspecified
    numbered  whether the scores come from a table with frame numbers, which may be one-based
    options   what messages call the options

    Raises DatasetError if the alignment is ambiguous.
    """
    labelled = {video: row for video, row in scores.items() if video in labels and len(row)}
    if not labelled:
        return dict(scores)

    frames = {video: len(labels[video]) for video in labelled}
    if first is not None:
        return {**scores, **_from_stated_start(labelled, frames, first, options)}
    if numbered:
        options = replace(options, verb=options.numbered_verb)
        if _is_one_based(labelled, frames, options):
            return _without_first(scores)

    _reject_equal_shortfall(labelled, frames, options)
    return dict(scores)


@dataclass(frozen=True)
class _Fit:
    """A layout, and the number of videos that it does not fit."""

    layout: ScoreLayout
    mismatches: int

    @property
    def rank(self) -> tuple[int, int]:
        """Lower is better. Of two layouts that fit equally well, the earlier one wins."""
        return self.mismatches, SCORE_LAYOUTS.index(self.layout)


def _best_fit(scores: Mapping[str, np.ndarray], frames: Mapping[str, int]) -> _Fit:
    layout, mismatched = infer_layout({video: len(row) for video, row in scores.items()}, frames)
    return _Fit(layout, len(mismatched))


def _without_first(scores: Mapping[str, np.ndarray]) -> dict[str, np.ndarray]:
    return {video: row[1:] for video, row in scores.items()}


def _leading_unscored(scores: Mapping[str, np.ndarray]) -> int:
    """Return the number of frames at the start that no video has a score for."""
    return min(int(np.isfinite(row).argmax()) for row in scores.values())


def _from_stated_start(
    scores: Mapping[str, np.ndarray], frames: Mapping[str, int], first: int, options: OptionNames
) -> dict[str, np.ndarray]:
    """Move each video's first score to frame `first`."""
    unscored = _leading_unscored(scores)
    # If nothing moves, a layout that fits most videos is kept, such as one score per clip.
    fits_most = 2 * _best_fit(scores, frames).mismatches < len(scores)
    if first == 0 and unscored == 0 and fits_most:
        return dict(scores)
    return {
        video: _pad_to_frames(video, row[unscored:], frames[video], first, options) for video, row in scores.items()
    }


def _is_one_based(scores: Mapping[str, np.ndarray], frames: Mapping[str, int], options: OptionNames) -> bool:
    """Return whether a table's frame numbers count from 1. Raises DatasetError if they can be read both ways."""
    unscored = _leading_unscored(scores)
    if not unscored:
        return False

    fit = _best_fit(scores, frames)
    if _best_fit(_without_first(scores), frames).rank < fit.rank:
        return True

    ends_on_last_frame = fit.layout.tail is None and not fit.mismatches
    if unscored == 1 and ends_on_last_frame:
        raise DatasetError(
            "scores are numbered from 1, and each video has one score fewer than frames; "
            f"{options.verb} {options.start(1)} if frame 0 is unscored, or {options.unscored_end} if frames are "
            "numbered from 1 and the last one is unscored"
        )
    return False


class EqualShortfall(DatasetError):
    """All videos lack the same number of scores."""


def _reject_equal_shortfall(scores: Mapping[str, np.ndarray], frames: Mapping[str, int], options: OptionNames) -> None:
    """Raise EqualShortfall if all videos lack the same number of scores, since they may be missing at either end."""
    shortfall, *others = {frames[video] - len(row) for video, row in scores.items()}
    if others or shortfall <= 0:
        return

    # The same count could also be per-clip scores, but only if they are constant within each clip.
    fit = _best_fit(scores, frames)
    are_clip_scores = not fit.mismatches and (fit.layout.each == 1 or constant_within_clips(scores))
    if not are_clip_scores:
        raise EqualShortfall(
            f"each video has {format_count(shortfall, 'score')} fewer than frames; "
            f"{options.verb} {options.start(shortfall)} if they are missing at the start, or {options.unscored_end} "
            "if at the end; scores at another frame rate need labels for the same frames"
        )


def _pad_to_frames(video: str, scores: np.ndarray, frames: int, first: int, options: OptionNames) -> np.ndarray:
    """Pad scores with NaN to cover all frames, with the first score at frame `first`."""
    after = frames - first - len(scores)
    if after < 0:
        raise DatasetError(
            f"{video} has {frames} frames and {len(scores)} scores, which run past its end if they start at frame "
            f"{first}; {options.verb} a smaller {options.scores_from}"
        )
    return np.concatenate([np.full(first, np.nan), scores, np.full(after, np.nan)])


def constant_within_clips(scores: Mapping[str, np.ndarray]) -> bool:
    """Return whether the scores are constant within every 16-frame clip."""
    return all(np.array_equal(row, np.repeat(row[::CLIP_FRAMES], CLIP_FRAMES)[: len(row)]) for row in scores.values())


def infer_row_layout(total: int, frames: Mapping[str, int], *, options: OptionNames = FLAGS) -> ScoreLayout:
    """Return the layout under which all videos together have `total` values. Raises DatasetError if there is none."""
    totals = {fit: sum(fit.count(video, count) for video, count in frames.items()) for fit in SCORE_LAYOUTS}
    fitting = [fit for fit, count in totals.items() if count == total]
    if fitting:
        return fitting[0]
    usual = [fit for fit in totals if fit.tail in DISTINCT_TAIL_RULES and fit.each > 1 and not fit.whole]
    whole = [f"{fit.tail!r} {totals[fit]:,}" for fit in usual]
    expected = (
        f"they have {sum(frames.values()):,} frames; padded or cut to whole clips by tail rule: {', '.join(whole)}"
    )
    lacking, rest = divmod(sum(frames.values()) - total, len(frames))
    offset_hint = (
        f"{options.start(lacking)} if the first {lacking} frames of each are unscored, "
        if lacking > 0 and not rest
        else ""
    )
    raise DatasetError(
        f"{total:,} values in one row do not fit {format_count(len(frames), 'video')} ({expected}); {options.verb} "
        f"{offset_hint}one array per video, or {options.counted_list} with each video's frame count"
    )


def split_row(row: np.ndarray, frames: Mapping[str, int], *, options: OptionNames = FLAGS) -> ByVideo:
    """Split a concatenated row into videos, given their frame counts.

    Raises DatasetError if no layout explains the length of the row.
    """
    fit = infer_row_layout(len(row), frames, options=options)
    ends = np.cumsum([fit.count(video, count) for video, count in frames.items()])
    return dict(zip(frames, np.split(row, ends[:-1]), strict=True))
