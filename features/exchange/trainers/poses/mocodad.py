"""The layout of HR-ShanghaiTech as MoCoDAD reads it, and the steps of MoCoDAD and of DCMD, which is derived from it."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from features.datasets.people import People
from features.exchange.trainers.poses.layout import (
    BEYOND_LABELS,
    PoseExport,
    PoseLayout,
    require_both_splits,
    score_steps,
    split_by_track,
    write_lists,
)
from features.exchange.trainers.repairs import ONE_LIGHTNING_PROCESS
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    USUAL_MODULES,
    Environment,
    FixedSeed,
    Remark,
    Replace,
    Repository,
    Run,
    Step,
)
from features.utils.files.atomic import atomic_write
from features.utils.text.formatting import format_count

TRACK_DIRS = {"train": "training/trajectories", "test": "testing/trajectories"}
MASK_DIR = "testing/test_frame_mask"
SEPARATOR = "-"
WINDOW = 6  # `seg_len`; both evaluations fail on a video without a window
DCMD_WINDOW = 7
TRAINING_STRIDE = 6  # `seg_stride`, which is the distance between the poses of one window


def _write(folder: Path, clip: str, people: People) -> Sequence[str]:
    """Write a file per person and a row per pose: its frame, then x and y of each joint, or 0, 0 if that is missing."""
    for track in split_by_track(people):
        points = np.where(track.keypoints[..., 2:] != 0, track.keypoints[..., :2], 0).astype(np.float32)
        table = np.column_stack([track.frames + 1, points.reshape(len(track), -1)])  # both evaluations subtract 1
        path = folder / clip.replace("_", SEPARATOR) / f"{track.ids[0]:04d}.csv"
        with atomic_write(path) as partial, partial.open("w", encoding="ascii") as file:
            np.savetxt(file, table, fmt="%.9g", delimiter=",")
    return ["poses without a track were left out"] if (people.ids < 0).any() else []


def _finish(export: PoseExport) -> Iterator[str]:
    left_out = f", without {format_count(export.abnormal, 'abnormal video')}" if export.abnormal else ""
    yield f"{export.root / TRACK_DIRS['train']}: tracks of {format_count(len(export.train), 'video')}{left_out}"
    yield f"{export.root / TRACK_DIRS['test']}: tracks of {format_count(len(export.test), 'video')}"
    yield f"{export.root / MASK_DIR}: labels of {format_count(len(export.test), 'video')}"
    yield from write_lists(export, {video.frames.video.id: video.clip for video in (*export.train, *export.test)})


def _config(name: str, stage: str) -> str:
    return f"config/STC/{name.lower()}_{stage}.yaml"


def _repairs(name: str) -> list[Replace | Environment]:
    verbose = Replace("Torch 2.7 has dropped this argument", f"models/{name.lower()}.py", {", verbose=False": ""})
    in_order = Replace(
        "It reads the tracks in the file system's order, so one seed would give other scores on another disk",
        "utils/data.py",
        {"in folder_names:": "in sorted(folder_names):", "in csv_file_names:": "in sorted(csv_file_names):"},
    )
    return [verbose, in_order, ONE_LIGHTNING_PROCESS]


def _longest_training_track(export: PoseExport) -> int:
    return max(video.longest_track for video in export.train)


def _common_steps(export: PoseExport, name: str, window: int, experiment: str, checkpoint: str) -> Iterator[Step]:
    """Yield the steps that both repositories share. `experiment` is the training's folder."""
    train = _config(name, "train")
    test = _config(name, "test")
    model = f"models/{name.lower()}.py"
    sizes = [video.frames.index().unstretched_size for video in (*export.train, *export.test)]
    height, width = np.max(sizes, axis=0)  # the loaders clip each person's box to this size
    yield Replace(
        "It must read this export, with its largest frame size",
        (train, test),
        {
            "data_dir: './data/HR-ShanghaiTech/": "data_dir: '../",
            "test_path: './data/HR-ShanghaiTech/": "test_path: '../",
            "vid_res: [856,480]": f"vid_res: [{width},{height}]",
        },
    )
    stride = min(TRAINING_STRIDE, (_longest_training_track(export) - 1) // (window - 1))
    yield Replace(
        "Its training windows span more frames than any track has",
        train,
        {f"seg_stride: {TRAINING_STRIDE}": f"seg_stride: {stride}"},
    )
    keep_best = f"os.replace(callbacks[0].best_model_path, args.ckpt_dir + '/{checkpoint}')"
    yield Replace(
        "Its test expects the best checkpoint under one name",
        f"train_{name}.py",
        {"=val_loader)": f"=val_loader); {keep_best}"},
    )
    yield Replace("Its test must use the training's folder", test, {"test_experiment": experiment})
    if extra := export.frames_beyond_labels:
        yield Replace(BEYOND_LABELS, model, {"frames_fig, n_frames)": f"frames_fig, n_frames + {extra})[:, :n_frames]"})
    yield Replace(SAVE_SCORES, model, {"(gt,pds)": f"(gt,pds); np.save('{SCORES_FILE}', pds)"})
    yield FixedSeed(train, "seed: ", 999)
    yield Run("Train", f"python train_{name}.py --config {train}")
    yield Remark(
        "Its test delays and smooths the scores, as tuned for ShanghaiTech: see frames_shift and filter_kernel_size "
        f"in {test}."
    )
    yield Run("Test", f"python eval_{name}.py --config {test}")
    yield from score_steps(export)


def _mocodad_steps(export: PoseExport) -> Iterator[Step]:
    yield from require_both_splits(export)
    yield Replace("It assumes two GPUs", _config("MoCoDAD", "train"), {"devices: [0,1]": "devices: [0]"})
    yield from _common_steps(export, "MoCoDAD", WINDOW, "train_experiment", "best_weights.ckpt")


def _dcmd_steps(export: PoseExport) -> Iterator[Step]:
    yield from require_both_splits(export)
    window = min(DCMD_WINDOW, _longest_training_track(export), *(video.longest_track for video in export.test))
    yield Replace("Its environment lacks pandas, which it never uses", "models/dcmd.py", {"import pandas": "# pandas"})
    yield Replace("It assumes a fourth GPU", "models/transformer.py", {".cuda(3)": ".cuda()"})
    yield Replace("It chooses checkpoints by a loss that it never logs", "train_DCMD.py", {"'loss'": "'loss1'"})
    for stage, usual in (("train", DCMD_WINDOW), ("test", WINDOW)):
        yield Replace(
            "Its training and its test need the same window",
            _config("DCMD", stage),
            {f"seg_len: {usual}": f"seg_len: {window}"},
        )
    yield from _common_steps(export, "DCMD", window, "train_experiment/his=2", "best.ckpt")


MOCODAD_LAYOUT = PoseLayout(
    root=Path(),
    poses=TRACK_DIRS,
    masks=MASK_DIR,
    write=_write,
    finish=_finish,
    repositories=[
        Repository(
            "MoCoDAD",
            "aleflabo/MoCoDAD",
            "4eb672d310430ea9956ce10127ef49876f65483f",
            _mocodad_steps,
            _repairs("MoCoDAD"),
            modules=(*USUAL_MODULES, "pytorch_lightning"),
        ),
        Repository(
            "DCMD",
            "guijiejie/DCMD-main",
            "481ec100553ec3c1b8cabcfd03b217673bfb2710",
            _dcmd_steps,
            _repairs("DCMD"),
            modules=(*USUAL_MODULES, "pytorch_lightning"),
        ),
    ],
    normal_only=True,
    shortest_track=WINDOW,
    separator=SEPARATOR,
)
