"""Export layouts for third-party training code ("trainers"): feature files, video lists and labels."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import Any, Literal

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import Split
from features.datasets.clip_formats import lists
from features.datasets.clip_formats.base import ClipFormat
from features.datasets.clip_formats.lists import ClipExport, ClipVideo, dumps_for_numpy1, write_lines
from features.datasets.clip_formats.mist import MistFormat
from features.datasets.clip_formats.npy import ArNetFormat, CropFilesFormat, RtfmFormat, SingleCropFormat
from features.datasets.clip_formats.sultani import SultaniFormat
from features.datasets.files import write_array
from features.errors import ConfigError
from features.registry import nearest
from features.utils.atomic import atomic_write
from features.utils.formatting import format_count
from features.utils.quoting import csv_line


def write_arnet_labels(export: ClipExport) -> list[str]:
    """Write AR-Net's splits and pickled labels: frame labels where known, and video labels for all videos."""
    labelled = [video for video in export.videos if video.known]
    folder = export.folder / "GT"
    write_pickle(folder / "frame_label.pickle", {video.name: _padded_labels(video) for video in labelled})
    write_pickle(folder / "video_label.pickle", {v.name: [float(v.annotation.abnormal)] for v in export.videos})
    return [*_write_splits(export), f"GT/frame_label.pickle: {len(labelled)} of {len(export.videos)} videos"]


def write_lad2000_labels(export: ClipExport) -> list[str]:
    """Write LAD2000's splits, frame labels (1, frames) and class indices: official, then others, then normal."""
    classes = [*export.classes, *sorted(_anomaly_categories(export).difference(export.classes))]
    numbers = {name: number for number, name in enumerate(classes)}
    video_labels = {video.name: numbers.get(video.annotation.category, len(classes)) for video in export.videos}
    folder = export.folder / "GT"
    write_pickle(
        folder / "frame_label_IET.pickle", {video.name: _padded_labels(video)[None] for video in export.videos}
    )
    write_pickle(folder / "video_label_IET.pickle", video_labels)
    return [*_write_splits(export), f"GT: {len(classes)} classes, {', '.join(classes)}; normal is {len(classes)}"]


def write_mist_labels(export: ClipExport) -> list[str]:
    """Write MIST's lists `name,label` (with lengths of normal test videos), masks and annotation file."""
    train, test = export.of_split("train"), export.of_split("test")
    abnormal = [video for video in test if video.annotation.abnormal]
    frames = {video.name: len(_labels_as_float32(video)) for video in test}
    tested = [f"{v.name},1" if v.annotation.abnormal else f"{v.name},0,{frames[v.name]}" for v in test]
    for video in abnormal:
        write_array(export.folder / "test_frame_mask" / f"{video.name}.npy", _labels_as_float32(video).astype(np.uint8))
    return [
        export.write("SH_Train_new.txt", [f"{video.name},{int(video.annotation.abnormal)}" for video in train]),
        export.write("SH_Test_NEW.txt", tested),
        f"test_frame_mask: {format_count(len(abnormal), 'mask')}",
        _write_annotation(export, "Temporal_Anomaly_Annotation_New.txt", frames),
    ]


def write_sultani_labels(export: ClipExport) -> list[str]:
    """Write the official annotation file. The trainer reads videos in name order."""
    return [_write_annotation(export, "Temporal_Anomaly_Annotation.txt", {})]


def write_anomalyclip_labels(export: ClipExport) -> list[str]:
    """Write AnomalyCLIP's lists `path first last class` (1-based), class indices and annotation file."""
    names = sorted({NORMAL_CLASS, *(_capitalize(name) for name in export.classes or _anomaly_categories(export))})
    kinds = {"Anomaly_Train_Abnormal": ("train", True), "Anomaly_Train_Normal": ("train", False)}
    summaries = []
    for name, (split, abnormal) in kinds.items():
        listed = [video for video in export.videos if (video.split, video.annotation.abnormal) == (split, abnormal)]
        summaries.append(_write_frames(export, f"{name}.txt", listed, names))
    summaries.append(_write_frames(export, "Anomaly_Test.txt", export.abnormal_first("test"), names))
    write_lines(
        export.folder / f"{export.dataset}_labels.csv",
        ["id,name", *(csv_line(n, name) for n, name in enumerate(names))],
    )
    return [
        *summaries,
        f"{export.dataset}_labels.csv: {len(names)} classes; set normal_id: {names.index(NORMAL_CLASS)}",
        _write_annotation(export, "Temporal_Anomaly_Annotation_for_Testing_Videos.txt", {}),
    ]


def _capitalize(name: str) -> str:
    """Convert `car accident` to `Car_accident`."""
    return f"{name[:1].upper()}{name[1:]}".replace(" ", "_")


def _anomaly_categories(export: ClipExport) -> set[str]:
    return {video.annotation.category for video in export.videos if video.annotation.abnormal}


def _write_frames(export: ClipExport, name: str, videos: Sequence[ClipVideo], classes: Sequence[str]) -> str:
    """Write a video list with one line per video: path, 1, number of feature rows, class index."""
    lines = []
    for video in videos:
        path = export.files[video.name][0].with_suffix("")
        number = classes.index(_capitalize(video.class_name))
        lines.append(f"{path} 1 {video.rows} {number}")
    return export.write(name, lines)


def require_per_frame_features(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError unless there is one vector per frame: AnomalyCLIP treats rows as frames."""
    for video in videos:
        if video.labels is not None and len(video.labels) != video.rows:
            raise ConfigError(
                f"AnomalyCLIP needs one vector per frame, but {video.name} has {video.rows} for "
                f"{len(video.labels)} frames; set 'clips: anomalyclip' to compute them"
            )


def _labels_as_float32(video: ClipVideo) -> np.ndarray:
    assert video.labels is not None
    return video.labels.astype(np.float32)


def _padded_labels(video: ClipVideo) -> np.ndarray:
    """Return a video's labels, padded to cover a last clip that extends past its end, as its scores do."""
    labels = _labels_as_float32(video)
    missing = CLIP_FRAMES * video.rows - len(labels) if video.aligned else 0
    return np.pad(labels, (0, max(0, missing)), "edge")


def _write_splits(export: ClipExport) -> list[str]:
    splits: tuple[Split, Split] = ("train", "test")
    return [export.write(f"{split}_split.txt", [video.name for video in export.of_split(split)]) for split in splits]


def _write_annotation(export: ClipExport, name: str, frames: Mapping[str, int]) -> str:
    """Write the test annotation in UCF-Crime's format, and return a summary line or the reason for skipping it.

    Each line has the name, the class and two 1-based, inclusive intervals; -1 marks a missing one. MIST's lines end
    with the frame count (fjchange/MIST_VAD @d720cab).
    """
    lines = []
    for video in export.of_split("test"):
        if video.annotation.abnormal and video.annotation.runs is None:
            return f"no {name}: the abnormal frames of {video.name} are not annotated"
        runs = video.annotation.runs or ()
        if len(runs) > 2:
            return f"no {name}: {video.name} has {len(runs)} abnormal intervals, but UCF-Crime's format allows two"
        numbers = [number for begin, after in runs for number in (begin + 1, after)]
        cells = [f"{video.name}.mp4", video.class_name, *numbers, *[-1] * (4 - len(numbers))]
        lines.append("  ".join(map(str, [*cells, frames[video.name]] if frames else cells)))
    return export.write(name, lines)


def write_pickle(path: Path, content: Mapping[str, Any]) -> None:
    """Write a dict of arrays and numbers as the pickle that AR-Net and LAD2000 load."""
    with atomic_write(path) as partial:
        partial.write_bytes(dumps_for_numpy1(dict(content)))


def require_all_labels(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if any video lacks frame labels: LAD2000's training is fully supervised."""
    _require_labels("LAD2000's trainer needs the labels of all frames", videos)


def require_test_labels(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if a test video lacks frame labels: MIST reads masks and lengths."""
    _require_labels("MIST needs the frame labels of test videos", [video for video in videos if video.split == "test"])


def _require_labels(need: str, videos: Sequence[ClipVideo]) -> None:
    unknown = [video.name for video in videos if not video.known]
    if unknown:
        raise ConfigError(
            f"{need}, but they are unknown for {len(unknown)}, e.g. {unknown[0]}; export for another trainer"
        )


def _accept_all(videos: Sequence[ClipVideo]) -> None:
    """Do nothing: the check for trainers that place no requirements on the videos."""


def _by_set(video: ClipVideo) -> str:
    """Return a path in the folder `abnormal`, `normal` or `test`. Each is read in name order."""
    kind = "abnormal" if video.annotation.abnormal else "normal"
    return f"{kind if video.split == 'train' else 'test'}/{video.name}"


def _by_class(video: ClipVideo) -> str:
    """Return a path in a folder named after the video's class."""
    return f"{video.class_name}/{video.name}"


def _normal_by_name(video: ClipVideo) -> str:
    """Prefix normal videos with `Normal` if needed: UR-DMU takes the label from the file name, also in training."""
    unambiguous = video.annotation.abnormal or NORMAL_CLASS in video.name or lists.XD_NORMAL_MARKER in video.name
    return video.name if unambiguous else f"{NORMAL_CLASS}_{video.name}"


def _check_not_named_normal(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if an abnormal video has `Normal` in its name."""
    for video in videos:
        if video.annotation.abnormal and NORMAL_CLASS in video.name:
            raise ConfigError(
                f"{video.name} is abnormal, but UR-DMU would treat it as normal because of its name; rename it"
            )


@dataclass(frozen=True)
class TrainerLayout:
    """The export layout for one trainer.

    format    the format of the feature files
    finish    writes the lists and labels; returns a summary line per file
    features  the feature folder; `{}` is the modality: rgb, flow, combine
    segments  whether it reads 32 L2-normalised segments, pooled by Sultani's rule
    place     returns a video's path within the feature folder
    check     raises ConfigError for videos that the trainer cannot use
    timing    how it maps rows to frames: as `clips` of 16, as single `frames`, or `spread` evenly over the video
    """

    format: ClipFormat
    finish: Callable[[ClipExport], list[str]]
    features: str = "features"
    segments: bool = False
    place: Callable[[ClipVideo], str] = attrgetter("name")
    check: Callable[[Sequence[ClipVideo]], None] = _accept_all
    timing: Literal["clips", "frames", "spread"] = "clips"


NORMAL_CLASS = "Normal"
_ARNET = "features_video/i3d/{}"
_LISTS = "{}-i3d-train-10crop.list", "{}-i3d-test-10crop.list", "gt-{}.npy"
# Instructions per trainer: where its code hard-codes the number of abnormal lines, and how to pass it the lists.
_BY_OPTIONS = (
    "replace {} with {{number}} in {}, and run it with --rgb-list {{train}} --test-rgb-list {{test}} --gt {{truth}}"
)
_URDMU = (
    "replace 8100 with {number} in dataset_loader.py, and copy {train} to list/UCF_Train.list, {test} to "
    "list/UCF_Test.list, {truth} to frame_label/gt-ucf.npy"
)
_CLIPTSA = (
    "replace 810 with {number} in dataset.py, which also checks the lengths of the lists, and copy {train} to "
    "list/vit/ucf-vit.list, {test} to list/vit/ucf-vit-test.list, {truth} to list/gt-ucf.npy"
)

# tianyu0207/RTFM @cf938f4, henrryzh1/UR-DMU @40cfdf5, Roc-Ng/DeepMIL @f11b964, Roc-Ng/XDVioDet @f846d8c,
# nwpu-zxr/VadCLIP @f643c91, Kamino666/LaGoVAD-PreVAD @873de76, lucazanella/AnomalyCLIP @6e58b6e,
# joos2010kj/CLIP-TSA @a58353c, wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1,
# wanboyang/anomaly_detection_LAD2000 @ca51f97, fjchange/MIST_VAD @d720cab,
# WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c; MGFN reads RTFM's files.
TRAINERS: Mapping[str, TrainerLayout] = {
    "rtfm": TrainerLayout(RtfmFormat(), lists.ordered_list_writer(*_LISTS, use=_BY_OPTIONS.format(63, "dataset.py"))),
    "mgfn": TrainerLayout(
        RtfmFormat(), lists.ordered_list_writer(*_LISTS, use=_BY_OPTIONS.format(810, "datasets/dataset.py"))
    ),
    "urdmu": TrainerLayout(
        CropFilesFormat("_"),
        lists.ordered_list_writer("{}_Train.list", "{}_Test.list", "gt-{}.npy", use=_URDMU),
        place=_normal_by_name,
        check=_check_not_named_normal,
    ),
    "deepmil": TrainerLayout(
        CropFilesFormat(),
        lists.ordered_list_writer(
            "{}_train.list", "{}_test.list", "gt-{}.npy", lists.first_crop, _BY_OPTIONS.format(810, "dataset.py")
        ),
    ),
    "xd": TrainerLayout(CropFilesFormat(), lists.write_xd_lists, "{}", check=lists.check_labels_in_names),
    "vadclip": TrainerLayout(CropFilesFormat(half=True), lists.write_vadclip_lists),
    "lagovad": TrainerLayout(SingleCropFormat(half=True), lists.write_lagovad_list, timing="spread"),
    "anomalyclip": TrainerLayout(
        SingleCropFormat(), write_anomalyclip_labels, place=_by_class, check=require_per_frame_features, timing="frames"
    ),
    "cliptsa": TrainerLayout(
        SingleCropFormat(),
        lists.ordered_list_writer("{}-vit-train.list", "{}-vit-test.list", "gt-{}.npy", use=_CLIPTSA),
    ),
    "arnet": TrainerLayout(ArNetFormat(), write_arnet_labels, _ARNET),
    "lad2000": TrainerLayout(ArNetFormat(), write_lad2000_labels, _ARNET, check=require_all_labels),
    "mist": TrainerLayout(MistFormat(), write_mist_labels, check=require_test_labels),
    "sultani": TrainerLayout(SultaniFormat(), write_sultani_labels, segments=True, place=_by_set, timing="spread"),
}


def get_trainer(name: str) -> TrainerLayout:
    """Look up a trainer by name. Raises ConfigError with the closest known name."""
    if name not in TRAINERS:
        raise ConfigError(f"unknown trainer {name!r}{nearest(name, TRAINERS)}; available: {', '.join(TRAINERS)}")
    return TRAINERS[name]
