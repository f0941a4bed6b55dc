"""An estimate of the Ped2 AUC of LBR-SPR's released model (`mode: test`, no flow), from its released scores.

    python -m bench.lbrspr_released

`data/UCSDped2_raw_training_scores.npy` of yuguangnudt/LBR_SPR @256e04a has the error of each test cube, in frame order
but without frame numbers. Consecutive frames show the same people, so the errors nearly repeat, and their local period
is the number of cubes per frame. That assigns cubes to frames without labels; the number of frames that it finds is
the check. Needs external data (docs/development/testing.md). Writes bench/results/lbrspr_released.json.
"""

import numpy as np
from scipy.ndimage import uniform_filter1d
from sklearn.metrics import roc_auc_score

from bench.support.machine import save, shared
from bench.support.unusual_videos import count_frames, ped2_clips, ped2_intervals
from features.evaluate.protocols import moving_mean_over_all
from features.models.lbrspr.pretrained.errors import read_training_errors

PERIODS = range(6, 28)  # cubes per frame; the mean is 16
WINDOWS = (80, 120, 200, 300)  # cubes over which a period is measured; all are reported
MAX_MISMATCH = 0.25  # of log errors, so that a few people who swap their order do not decide
MAX_SHIFT = 10  # frames; shows what an error of the alignment does to the AUC


def main() -> None:
    """Print and save the estimate for each window."""
    (errors,) = read_training_errors(shared("cases", "accuracy", "UCSDped2_raw_training_scores.npy")).values()
    labels = read_labels()
    rows = [estimate(errors, labels, window) for window in WINDOWS]
    print(f"{len(errors):,} cubes in {len(labels):,} frames", *rows, sep="\n")
    save("lbrspr_released", {"cubes": len(errors), "frames": len(labels), "rows": rows})


def read_labels() -> np.ndarray:
    """Return whether each frame of the 12 test clips is anomalous."""
    clips = [np.zeros(count_frames(clip), bool) for clip in ped2_clips("Test")]
    for labels, intervals in zip(clips, ped2_intervals(), strict=True):
        for first, last in intervals:
            labels[first - 1 : last] = True
    return np.concatenate(clips)


def cubes_per_frame(errors: np.ndarray, window: int) -> np.ndarray:
    """Return the local period at each cube: the lag with the least average magnitude difference."""
    values = np.log(errors)

    def mismatch(lag: int) -> np.ndarray:
        differences = np.abs(values[lag:] - values[:-lag]).clip(max=MAX_MISMATCH)
        return uniform_filter1d(np.pad(differences, (0, lag), "reflect"), window)

    return np.take(PERIODS, np.argmin([mismatch(lag) for lag in PERIODS], axis=0))


def estimate(errors: np.ndarray, labels: np.ndarray, window: int) -> dict[str, object]:
    """Score each frame with its highest error, and measure the AUC under `lbrspr-published`, in per cent."""
    durations = 1 / cubes_per_frame(errors, window)
    centres = (np.cumsum(durations) - durations / 2) / durations.sum()
    scores = np.zeros(len(labels))
    np.maximum.at(scores, (centres * len(labels)).astype(int), errors)
    padded = np.pad(moving_mean_over_all({"all": scores})["all"], MAX_SHIFT, "edge")
    shifted = np.lib.stride_tricks.sliding_window_view(padded, len(labels))
    aucs = [round(100 * roc_auc_score(labels, each), 1) for each in shifted]
    found = round(durations.sum())
    return {"window": window, "frames_found": found, "auc": aucs[MAX_SHIFT], "auc_if_shifted": [min(aucs), max(aucs)]}


if __name__ == "__main__":
    main()
