"""The trainers whose files are known: how features lie, and which lists and labels stand beside them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import Split
from features.datasets.clip_formats import lists
from features.datasets.clip_formats.base import ClipFormat
from features.datasets.clip_formats.lists import ClipVideo, Export, pickled, write_lines
from features.datasets.clip_formats.mist import Mist
from features.datasets.clip_formats.npy import ArNet, CropFiles, OneView, Rtfm
from features.datasets.clip_formats.sultani import Sultani
from features.datasets.files import write_array
from features.errors import ConfigError
from features.registry import nearest
from features.utils.atomic import written
from features.utils.quoting import csv_line


def arnet(export: Export) -> list[str]:
    """Splits, and labels as pickles: of the frames of a video where they are known, and of all videos."""
    known = [video for video in export.videos if video.known]
    folder = export.folder / "GT"
    write_pickle(folder / "frame_label.pickle", {video.name: _as_scored(video) for video in known})
    write_pickle(folder / "video_label.pickle", {v.name: [float(v.annotation.abnormal)] for v in export.videos})
    return [*_write_splits(export), f"GT/frame_label.pickle: {len(known)} of {len(export.videos)} videos"]


def lad2000(export: Export) -> list[str]:
    """Splits, frame labels (1, frames), and classes from 0: those of the data set, then others, then normal."""
    classes = [*export.classes, *sorted(_classes(export).difference(export.classes))]
    numbers = {name: number for number, name in enumerate(classes)}
    of_videos = {video.name: numbers.get(video.annotation.category, len(classes)) for video in export.videos}
    folder = export.folder / "GT"
    write_pickle(folder / "frame_label_IET.pickle", {video.name: _as_scored(video)[None] for video in export.videos})
    write_pickle(folder / "video_label_IET.pickle", of_videos)
    return [*_write_splits(export), f"GT: {len(classes)} classes, {', '.join(classes)}; normal is {len(classes)}"]


def mist(export: Export) -> list[str]:
    """Lists `name,label`, with the frames of normal test videos; masks of abnormal ones; an annotation file."""
    train, test = export.of_split("train"), export.of_split("test")
    abnormal = [video for video in test if video.annotation.abnormal]
    frames = {video.name: len(_floats(video)) for video in test}
    tested = [f"{v.name},1" if v.annotation.abnormal else f"{v.name},0,{frames[v.name]}" for v in test]
    for video in abnormal:
        write_array(export.folder / "test_frame_mask" / f"{video.name}.npy", _floats(video).astype(np.uint8))
    return [
        export.write("SH_Train_new.txt", [f"{video.name},{int(video.annotation.abnormal)}" for video in train]),
        export.write("SH_Test_NEW.txt", tested),
        f"test_frame_mask: {len(abnormal)} masks",
        _write_annotation(export, "Temporal_Anomaly_Annotation_New.txt", frames),
    ]


def sultani(export: Export) -> list[str]:
    """The official annotation file; the trainer takes videos in the order of their names."""
    return [_write_annotation(export, "Temporal_Anomaly_Annotation.txt", {})]


def anomalyclip(export: Export) -> list[str]:
    """Lists `path first last class`, frames counted from 1; the numbers of classes; the official annotation file."""
    names = sorted({NORMAL_CLASS, *(_capital(name) for name in export.classes or _classes(export))})
    kinds = {"Anomaly_Train_Abnormal": ("train", True), "Anomaly_Train_Normal": ("train", False)}
    found = []
    for name, (split, abnormal) in kinds.items():
        listed = [video for video in export.videos if (video.split, video.annotation.abnormal) == (split, abnormal)]
        found.append(_write_frames(export, f"{name}.txt", listed, names))
    found.append(_write_frames(export, "Anomaly_Test.txt", export.abnormal_first("test"), names))
    write_lines(
        export.folder / f"{export.dataset}_labels.csv",
        ["id,name", *(csv_line(n, name) for n, name in enumerate(names))],
    )
    return [
        *found,
        f"{export.dataset}_labels.csv: {len(names)} classes; set normal_id: {names.index(NORMAL_CLASS)}",
        _write_annotation(export, "Temporal_Anomaly_Annotation_for_Testing_Videos.txt", {}),
    ]


def _capital(name: str) -> str:
    """`Car_accident` for `car accident`."""
    return f"{name[:1].upper()}{name[1:]}".replace(" ", "_")


def _classes(export: Export) -> set[str]:
    return {video.annotation.category for video in export.videos if video.annotation.abnormal}


def _write_frames(export: Export, name: str, videos: Sequence[ClipVideo], classes: Sequence[str]) -> str:
    lines = []
    for video in videos:
        path = export.files[video.name][0].with_suffix("")
        number = classes.index(_capital(video.class_name))
        lines.append(f"{path} 1 {video.rows} {number}")
    return export.write(name, lines)


def every_frame(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if there is not a vector for each frame: AnomalyCLIP counts rows as frames."""
    for video in videos:
        if video.labels is not None and len(video.labels) != video.rows:
            raise ConfigError(
                f"AnomalyCLIP reads a vector for each frame, and {video.name} has {video.rows} of {len(video.labels)} "
                "frames; compute them with clips: anomalyclip"
            )


def _floats(video: ClipVideo) -> np.ndarray:
    assert video.labels is not None
    return video.labels.astype(np.float32)


def _as_scored(video: ClipVideo) -> np.ndarray:
    """The labels of a video, which also cover a last clip that reaches beyond its end: so long are the scores."""
    labels = _floats(video)
    missing = CLIP_FRAMES * video.rows - len(labels) if video.aligned else 0
    return np.pad(labels, (0, max(0, missing)), "edge")


def _write_splits(export: Export) -> list[str]:
    splits: tuple[Split, Split] = ("train", "test")
    return [export.write(f"{split}_split.txt", [video.name for video in export.of_split(split)]) for split in splits]


def _write_annotation(export: Export, name: str, frames: Mapping[str, int]) -> str:
    """Write UCF-Crime's annotation of the test videos; a line about it, or why there is none.

    Each line holds name, class, and two intervals that count from 1 and include their last frame; -1 is none. MIST's
    lines end with the number of frames (fjchange/MIST_VAD @d720cab).
    """
    lines = []
    for video in export.of_split("test"):
        if video.annotation.abnormal and video.annotation.runs is None:
            return f"no {name}: nobody says which frames of {video.name} are abnormal"
        runs = video.annotation.runs or ()
        if len(runs) > 2:
            return f"no {name}: {video.name} has {len(runs)} abnormal stretches, and UCF-Crime's annotation holds two"
        numbers = [number for begin, after in runs for number in (begin + 1, after)]
        cells = [f"{video.name}.mp4", video.class_name, *numbers, *[-1] * (4 - len(numbers))]
        lines.append("  ".join(map(str, [*cells, frames[video.name]] if frames else cells)))
    return export.write(name, lines)


def write_pickle(path: Path, content: Mapping[str, Any]) -> None:
    """Write a dict of arrays and numbers as the pickle that AR-Net and LAD2000 load."""
    with written(path) as partial:
        partial.write_bytes(pickled(dict(content)))


def all_labelled(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError where the frame labels of any video are unknown: LAD2000's training is fully supervised."""
    _refuse_unknown("LAD2000's trainer needs the labels of all frames", videos)


def test_labelled(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError where the frame labels of a test video are unknown: MIST reads masks and lengths."""
    _refuse_unknown("MIST needs the frame labels of test videos", [video for video in videos if video.split == "test"])


def _refuse_unknown(need: str, videos: Sequence[ClipVideo]) -> None:
    unknown = [video.name for video in videos if not video.known]
    if unknown:
        raise ConfigError(
            f"{need}, and those of {len(unknown)} are unknown, e.g. {unknown[0]}; export for another trainer"
        )


def _any(videos: Sequence[ClipVideo]) -> None:
    """Any videos will do."""


def _by_set(video: ClipVideo) -> str:
    """A folder for each set of videos, in which the order is that of the names."""
    kind = "abnormal" if video.annotation.abnormal else "normal"
    return f"{kind if video.split == 'train' else 'test'}/{video.name}"


def _by_class(video: ClipVideo) -> str:
    """A folder for each class."""
    return f"{video.class_name}/{video.name}"


def _normal_by_name(video: ClipVideo) -> str:
    """UR-DMU takes a video as normal, in training too, if the name of its file says so."""
    told = video.annotation.abnormal or NORMAL_CLASS in video.name or lists.NORMAL_OF_XD in video.name
    return video.name if told else f"{NORMAL_CLASS}_{video.name}"


def _not_called_normal(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if an abnormal video is called normal."""
    for video in videos:
        if video.annotation.abnormal and NORMAL_CLASS in video.name:
            raise ConfigError(f"{video.name} is abnormal, and UR-DMU takes it as normal by its name; rename it")


@dataclass(frozen=True)
class Trainer:
    """How features are laid out for a trainer.

    format    of the features' files
    finish    writes lists and labels beside them; returns a line about each file
    features  the folder of features; `{}` is the modality: rgb, flow, combine
    segments  whether it reads 32 segments of unit length, cut by Sultani's rule
    place     a video's name within the folder of features
    check     raises ConfigError for videos that it cannot be trained or tested on
    """

    format: ClipFormat
    finish: Callable[[Export], list[str]]
    features: str = "features"
    segments: bool = False
    place: Callable[[ClipVideo], str] = attrgetter("name")
    check: Callable[[Sequence[ClipVideo]], None] = _any


NORMAL_CLASS = "Normal"
_ARNET = "features_video/i3d/{}"
_LISTS = "{}-i3d-train-10crop.list", "{}-i3d-test-10crop.list", "gt-{}.npy"
# How the code of each trainer gets the lists, and where the number of abnormal lines stands in it.
_BY_OPTIONS = (
    "write {{number}} for {} in {}, and start it with --rgb-list {{train}} --test-rgb-list {{test}} --gt {{truth}}"
)
_URDMU = (
    "write {number} for 8100 in dataset_loader.py, and copy {train} to list/UCF_Train.list, {test} to "
    "list/UCF_Test.list, {truth} to frame_label/gt-ucf.npy"
)
_CLIPTSA = (
    "write {number} for 810 in dataset.py, where it also checks the lengths of lists, and copy {train} to "
    "list/vit/ucf-vit.list, {test} to list/vit/ucf-vit-test.list, {truth} to list/gt-ucf.npy"
)

# tianyu0207/RTFM @cf938f4, henrryzh1/UR-DMU @40cfdf5, Roc-Ng/DeepMIL @f11b964, Roc-Ng/XDVioDet @f846d8c,
# nwpu-zxr/VadCLIP @f643c91, Kamino666/LaGoVAD-PreVAD @873de76, lucazanella/AnomalyCLIP @6e58b6e,
# joos2010kj/CLIP-TSA @a58353c, wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1,
# wanboyang/anomaly_detection_LAD2000 @ca51f97, fjchange/MIST_VAD @d720cab,
# WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c; MGFN reads RTFM's files.
TRAINERS: Mapping[str, Trainer] = {
    "rtfm": Trainer(Rtfm(), lists.by_line_number(*_LISTS, use=_BY_OPTIONS.format(63, "dataset.py"))),
    "mgfn": Trainer(Rtfm(), lists.by_line_number(*_LISTS, use=_BY_OPTIONS.format(810, "datasets/dataset.py"))),
    "urdmu": Trainer(
        CropFiles("_"),
        lists.by_line_number("{}_Train.list", "{}_Test.list", "gt-{}.npy", use=_URDMU),
        place=_normal_by_name,
        check=_not_called_normal,
    ),
    "deepmil": Trainer(
        CropFiles(),
        lists.by_line_number(
            "{}_train.list", "{}_test.list", "gt-{}.npy", lists.first, _BY_OPTIONS.format(810, "dataset.py")
        ),
    ),
    "xd": Trainer(CropFiles(), lists.by_name, "{}", check=lists.labels_in_names),
    "vadclip": Trainer(CropFiles(half=True), lists.by_class),
    "lagovad": Trainer(OneView(half=True), lists.by_span),
    "anomalyclip": Trainer(OneView(), anomalyclip, place=_by_class, check=every_frame),
    "cliptsa": Trainer(
        OneView(), lists.by_line_number("{}-vit-train.list", "{}-vit-test.list", "gt-{}.npy", use=_CLIPTSA)
    ),
    "arnet": Trainer(ArNet(), arnet, _ARNET),
    "lad2000": Trainer(ArNet(), lad2000, _ARNET, check=all_labelled),
    "mist": Trainer(Mist(), mist, check=test_labelled),
    "sultani": Trainer(Sultani(), sultani, segments=True, place=_by_set),
}


def trainer(name: str) -> Trainer:
    """The trainer of a name. Raises ConfigError naming the nearest known name."""
    if name not in TRAINERS:
        raise ConfigError(f"trainer {name!r} is not known{nearest(name, TRAINERS)}; there are: {', '.join(TRAINERS)}")
    return TRAINERS[name]
