"""Alignment of frame labels with clip features, following the conventions of reference implementations.

Training code repeats each clip's score 16 times, so its ground truth has 16 labels per clip regardless of the video's
length. Repositories differ in how they interpret intervals, and in how they treat frames after the last clip.

Each line below gives a published ground truth's frames (and abnormal frames), its tail rule, how its labels are padded
or counted, and which part of it this module is known to reproduce:

- ShanghaiTech, `gt-sh2.npy` (TEVAD, LEGO): 143,888 (8,028); `repeat-extra`; last repeated; all values.
- ShanghaiTech, `gt-sh.npy` (RTFM): 142,912; `repeat-extra`; last repeated; abnormal videos only.
- UCF-Crime (RTFM, LEGO): 1,114,144 (84,343); `repeat`; `rtfm`; LEGO's clip labels.
- UCF-Crime (DeepMIL, UR-DMU, PEL4VAD): 1,109,680 (84,128); `drop-last`, but `drop` in 11 videos; `half-open`; all
  values.
- UCF-Crime (VadCLIP): 1,109,888 (84,160); `repeat-long`; `half-open`; both totals.
- XD-Violence: 2,330,384 (537,805); `drop-last`; `half-open`; both totals and LEGO's clip labels, from published
  lengths.
- XD-Violence (VadCLIP): 2,331,296; `repeat-long`; `half-open`; the total.
- MSAD: 143,920 (33,160); `drop`; 1-based, inclusive; all values, given the total length.
"""

from collections.abc import Sequence
from typing import Literal, get_args

import numpy as np

from features.errors import DatasetError
from features.utils.text.formatting import format_count
from features.video.windows import TailPolicy, clip_count

CLIP_FRAMES = 16
Pad = Literal["last", "zero", "cut"]
# official   1-based, end inclusive (evaluation of WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c)
# rtfm       0-based, end inclusive (tianyu0207/RTFM @cf938f4, make_gt_ucf.py)
# half-open  0-based, end exclusive (fjchange/MIST_VAD @d720cab, Roc-Ng/XDVioDet @f846d8c)
IntervalConvention = Literal["official", "rtfm", "half-open"]
# The tail rules that give distinct clip counts.
DISTINCT_TAIL_RULES = tuple(
    rule for rule in get_args(TailPolicy) if rule not in ("whole", "one-more", "half", "repeat-long")
)


def labels_to_intervals(labels: np.ndarray) -> tuple[tuple[int, int], ...]:
    """Convert labels (frames,) to half-open intervals (start, stop) of abnormal frames."""
    abnormal = np.concatenate([[0], labels == 1, [0]]).astype(np.int8)
    borders = np.flatnonzero(np.diff(abnormal)).tolist()
    return tuple(zip(borders[::2], borders[1::2], strict=True))


def to_half_open(intervals: Sequence[tuple[int, int]], counting: IntervalConvention) -> tuple[tuple[int, int], ...]:
    """Convert the intervals of an annotation file to 0-based, half-open intervals."""
    before, beyond = (1, 0) if counting == "official" else (0, 1 if counting == "rtfm" else 0)
    return tuple((max(first - before, 0), last + beyond) for first, last in intervals)


def align_to_clips(labels: np.ndarray, clips: int, length: int = CLIP_FRAMES, pad: Pad = "last") -> np.ndarray:
    """Trim or pad frame labels to int8 (clips * length,), for consecutive clips from the first frame.

    Frames after the last clip are dropped. If the last clip extends beyond the video, `pad` decides: `last` repeats the
    final label (tianyu0207/RTFM @cf938f4), `zero` pads with normal, and `cut` rejects the clip.

    Raises DatasetError if there are no labels, or too few for `cut`.
    """
    needed = clips * length
    kept = np.asarray(labels, np.int8)[:needed]
    missing = needed - len(kept)
    if missing and pad == "cut":
        raise DatasetError(
            f"{clips} clips of {length} frames need {needed} labels, but there are {len(labels)} (the clip count fits "
            f"{_rule_names(len(labels), clips, length)}), and 'cut' does not pad labels; "
            "pad them with 'last' or 'zero'"
        )
    if missing and not len(kept):
        raise DatasetError(
            f"there are no labels for {format_count(clips, 'clip')} of {length} frames; check the annotation"
        )
    return np.concatenate([kept, np.full(missing, kept[-1] if missing and pad == "last" else 0, np.int8)])


def align_by_tail_rule(
    labels: np.ndarray, clips: int, tail: TailPolicy, length: int = CLIP_FRAMES, pad: Pad = "last"
) -> np.ndarray:
    """Align labels like `align_to_clips`, after checking that the rule `tail` gives this number of clips.

    Raises DatasetError with the expected count and the rules that give the actual count.
    """
    expected = clip_count(len(labels), length, length, tail)
    if clips != expected:
        raise DatasetError(
            f"{len(labels)} labels give {expected} clips of {length} frames under {tail!r}, but the features have "
            f"{clips}, which fits {_rule_names(len(labels), clips, length)}; expand the labels with the features' rule"
        )
    return align_to_clips(labels, clips, length, pad)


def matching_tail_rules(frames: int, clips: int, length: int = CLIP_FRAMES) -> list[TailPolicy]:
    """Return the tail rules that give `clips` clips for `frames` frames."""
    return [rule for rule in DISTINCT_TAIL_RULES if clip_count(frames, length, length, rule) == clips]


def _rule_names(frames: int, clips: int, length: int) -> str:
    """Format the tail rules that give this number of clips, for an error message."""
    return " or ".join(f"{rule!r}" for rule in matching_tail_rules(frames, clips, length)) or "none of the known rules"
