"""STG-NF's layout and steps."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.datasets.formats import pose_format
from features.datasets.people import People
from features.exchange.trainers.poses.layout import (
    BEYOND_LABELS,
    TRACKING_ADVICE,
    PoseExport,
    PoseLayout,
    PoseVideo,
    require_both_splits,
    score_steps,
    write_lists,
)
from features.exchange.trainers.repairs import numpy_int
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    USUAL_MODULES,
    Link,
    Obstacle,
    Option,
    Replace,
    Repository,
    Run,
    Step,
)
from features.utils.text.formatting import format_count

# It reads every dataset except UBnormal from this folder.
DATA_DIR = Path("data/ShanghaiTech")
MASK_DIR = "gt/test_frame_mask"
# The values of --seg_len, from its default down. Its kernel has `seg_len // 2 + 1` frames, which must be odd.
WINDOWS = (24, 20, 16, 12, 8, 4)
TRAINING_STRIDE = 6
MAX_MISSING_FRAMES = 2
_REPAIRS = [
    numpy_int("dataset.py", "utils/pose_utils.py"),
    Replace("Matplotlib 3.8 has dropped this style", "utils/pose_utils.py", {"seaborn-ticks": "default"}),
]


def _write(folder: Path, clip: str, people: People) -> Sequence[str]:
    file_format = pose_format("tracked-person")
    return file_format.write(people, folder / file_format.file_name(clip))


def _finish(export: PoseExport) -> Iterator[str]:
    splits = {"train": export.train, "test": export.test}
    for split, videos in splits.items():
        yield f"{export.root}/pose/{split}: poses of {format_count(len(videos), 'video')}"
    yield f"{export.root / MASK_DIR}: labels of {format_count(len(export.test), 'video')}"
    yield from write_lists(export, export.names)
    for split, videos in splits.items():
        if videos and not any(video.tracks for video in videos):
            yield f"  nobody is tracked in pose/{split}; {TRACKING_ADVICE}"
    if export.abnormal:
        yield "  pose/train has abnormal videos, which STG-NF takes as normal; its script leaves them out"


def count_windows(videos: Sequence[PoseVideo], window: int, stride: int) -> int:
    """Count the windows that its loader keeps: none ends with a track's last pose, or lacks more than two frames."""
    count = 0
    for frames in (track for video in videos for track in video.tracks):
        starts = np.arange(0, len(frames) - window, stride)
        count += int((frames[starts + window - MAX_MISSING_FRAMES - 1] < frames[starts] + window).sum())
    return count


def _fits(export: PoseExport, window: int) -> bool:
    # Its test squeezes a single score to a scalar, and then fails.
    return count_windows(export.train, window, TRAINING_STRIDE) > 0 and count_windows(export.test, window, 1) > 1


def _skip_videos(clips: Sequence[str]) -> Replace:
    condition = "fn.endswith('tracked_person.json')"
    reason = "It would take the abnormal training videos for normal ones"
    return Replace(reason, "dataset.py", {condition: f"{condition} and fn.split('_alphapose')[0] not in {[*clips]}"})


def _steps(export: PoseExport) -> Iterator[Step]:
    abnormal = [video.clip for video in export.train if video.is_abnormal]
    export = replace(export, train=[video for video in export.train if not video.is_abnormal])
    yield from require_both_splits(export)
    window = next((window for window in WINDOWS if _fits(export, window)), 0)
    if not window:
        yield Obstacle(f"its shortest window needs a longer track in each split; {TRACKING_ADVICE}")
    yield Link(export.root.absolute(), str(DATA_DIR), displaces=True)
    if abnormal:
        yield _skip_videos(abnormal)
    if min(export.train[0].longest_track, export.test[0].longest_track) <= window:
        yield Replace(
            "It needs a long track in the first video of each split",
            "utils/pose_utils.py",
            {"concatenate(global_pose_data,": "concatenate(global_pose_data or [[]],"},
        )
    if extra := export.frames_beyond_labels:
        yield Replace(
            BEYOND_LABELS,
            "utils/scoring_utils.py",
            {
                "clip_gt.shape[0]": f"len(clip_gt) + {extra}",
                "amin(clip_ppl_score_arr": f"amin(clip_ppl_score_arr[:, :-{extra}]",
            },
        )
    yield Replace(SAVE_SCORES, "train_eval.py", {"# Logging and": f"np.save('{SCORES_FILE}', -scores)  # Logging and"})
    yield Option("--seg_len", window, default=WINDOWS[0])
    shorter = ", with the longest window that the tracks fill" if window < WINDOWS[0] else ""
    yield Run(f"Train and test{shorter}", "python train_eval.py")
    yield from score_steps(export, "stgnf-per-video")


STGNF_LAYOUT = PoseLayout(
    root=DATA_DIR,
    poses={"train": "pose/train", "test": "pose/test"},
    masks=MASK_DIR,
    write=_write,
    finish=_finish,
    repositories=[
        Repository(
            "STG-NF",
            "orhir/STG-NF",
            "edb5f3220332e160e4d20ce258787d5e2d7e0200",
            _steps,
            _REPAIRS,
            modules=(*USUAL_MODULES, "tensorboard"),
        )
    ],
)
