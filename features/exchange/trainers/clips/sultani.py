"""The layout and steps for the code of Sultani et al."""

from collections.abc import Iterator

import numpy as np

from features.datasets.clip_formats.sultani import SultaniFormat
from features.datasets.files import write_array
from features.exchange.trainers.clips.shared.label_files import write_annotation
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.clips.shared.requirements import (
    count_pairs,
    count_training_videos,
    require_both_kinds,
    require_test_videos,
)
from features.exchange.trainers.steps import FixedSeed, Link, Remark, Replace, Repository, Run, Scores, Step

SEGMENTS = 32
SEGMENTS_FOLDER = "test_segments"
TRAIN_SCRIPT = "TrainingAnomalyDetector_public.py"
TEST_SCRIPT = "Test_Anomaly_Detector_public.py"
AUTHORS_DATA = "/newdata/UCF_Anomaly_Dataset/Dataset/CVPR_Data"
PYTHON = "KERAS_BACKEND=theano python"
SETUP = (
    "conda create -y -p py27 -c conda-forge python=2.7 pip && "
    "py27/bin/python -m pip install Keras==1.1.0 Theano==1.0.2 scikit-image path.py"
)


def write_sultani_labels(export: ClipExport) -> list[str]:
    """Write the official annotation file, and the times of the test videos' segments."""
    summary = [write_annotation(export, "Temporal_Anomaly_Annotation.txt", {})]
    for video in export.of_split("test"):
        write_array(export.folder / SEGMENTS_FOLDER / f"{video.name}.npy", _spread_segments(export, video))
    if export.of_split("test"):
        unit = "stored clip" if export.row_kind == "clips" else "frame, with the rows spread evenly over the video"
        summary.append(f"{SEGMENTS_FOLDER}: the segment that scores each {unit}")
    return summary


def _spread_segments(export: ClipExport, video: ClipVideo) -> np.ndarray:
    """Return the segment of each clip of 16 frames. For other rows, that of each frame, if their number is known."""
    of_rows = np.arange(video.rows) if export.row_kind == "segments" else _segments_of_clips(video.rows)
    if export.row_kind == "clips" or video.labels is None or not video.rows:
        return of_rows
    frames = len(video.labels)
    return of_rows[np.arange(frames) * video.rows // frames]


def _segments_of_clips(clips: int) -> np.ndarray:
    """Return the last segment that starts at or before each clip, as in Evaluate_Anomaly_Detector.m.

    That script leaves a last clip that is in no segment at 0; here it gets the last segment.
    """
    starts = np.floor(np.linspace(0, clips - 1, SEGMENTS + 1)[:-1] + 0.5)
    return np.searchsorted(starts, np.arange(clips), side="right") - 1


def _by_set(video: ClipVideo) -> str:
    """Return a path in the folder `abnormal`, `normal` or `test`. Each is read in name order."""
    kind = "abnormal" if video.annotation.abnormal else "normal"
    return f"{kind if video.split == 'train' else 'test'}/{video.name}"


def _training_edits(export: ClipExport) -> Iterator[Replace]:
    abnormal, normal = count_training_videos(export)
    batch = 2 * count_pairs(export, 30)
    counts = {
        "Num_abnormal = 810": f"Num_abnormal = {abnormal}",
        "Num_Normal = 800": f"Num_Normal = {normal}",
        "batchsize=60": f"batchsize={batch}",
        "nvid = 60": f"nvid = {batch}",
    }
    yield Replace("It assumes UCF-Crime's numbers of videos", TRAIN_SCRIPT, counts)
    # The paths are relative, since Python 2 rejects other characters than ASCII in these scripts.
    paths = {
        f"{AUTHORS_DATA}/C3D_Features_Txt/Train/": "features/",
        f"{AUTHORS_DATA}/Trained_Models/TrainedModel_MIL_C3D/": "trained/",
    }
    yield Replace("Its training has its author's paths", TRAIN_SCRIPT, paths)


def _seed_steps() -> Iterator[Step]:
    """Its batches, and the weights and dropout of Keras 1, all come from NumPy's generator."""
    start = 'print("Create Model")'
    yield Replace("It needs a place for a seed", TRAIN_SCRIPT, {start: f"np.random.seed(None); {start}"})
    yield FixedSeed(TRAIN_SCRIPT, "np.random.seed(", None)


def _test_edits() -> Iterator[Replace]:
    paths = {
        f"{AUTHORS_DATA}/C3D_Complete_Video_txt/Test/": "features/test/",
        "../Eval_Res/": "scores/",
        "../Trained_AnomalyModel/": "trained/",
        "weights_L1L2": "weightsAnomalyL1L2_20000",
    }
    yield Replace("Its test has its author's paths", TEST_SCRIPT, paths)
    segments = f"np.load('../{SEGMENTS_FOLDER}/' + aa)"
    save = f"aa = aa[:-6] + '.npy'; np.save(Results_Path + aa, predictions[{segments}, 0])"
    yield Replace(
        "It must save the scores of its 32 segments, spread over each video", TEST_SCRIPT, {"aa=aa[0:-4]": save}
    )


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from require_both_kinds(export)
    yield from require_test_videos(export)
    scripts = (TRAIN_SCRIPT, TEST_SCRIPT)
    yield Remark(
        "Its README names Python 3, but it needs Python 2.7, with Keras 1.1.0, Theano 1.0.2, scikit-image and path.py."
    )
    yield Replace(
        "It selects a GPU in a way that Theano 1.0.2 lacks", scripts, {"theano.sandbox.cuda.use('gpu0')": "pass"}
    )
    yield Replace("It assumes 4096 channels", scripts, {"4096": str(export.channels)})
    yield Link(export.out / "features", "features")  # it takes a path that starts with `..` for a hidden file
    yield from _training_edits(export)
    yield from _seed_steps()
    yield from _test_edits()
    yield Run("Train", f"{PYTHON} {TRAIN_SCRIPT}")
    yield Run("Test. It prints no AUC, and its MATLAB evaluation reads other files", f"{PYTHON} {TEST_SCRIPT}")
    yield Scores("scores/")


SULTANI_LAYOUT = TrainerLayout(
    SultaniFormat(),
    write_sultani_labels,
    segments=True,
    place=_by_set,
    timing="spread",
    repositories=[
        Repository(
            "Sultani et al.",
            "WaqasSultani/AnomalyDetectionCVPR2018",
            "8aa957cdaa7eac821e07115fe63920c3b07da59d",
            _steps,
            modules=("ConfigParser", "keras", "theano", "skimage", "path"),
            setup=SETUP,
        )
    ],
)
