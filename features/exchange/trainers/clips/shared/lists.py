"""Video lists and ground truth for RTFM, MGFN, UR-DMU, DeepMIL, XD-Violence, VadCLIP, LaGoVAD and CLIP-TSA."""

import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES, align_by_tail_rule, matching_tail_rules
from features.datasets.base import Annotation, Split
from features.datasets.benchmarks.xd_violence import CLASS_CODES
from features.datasets.files import dumps_for_numpy1, write_array
from features.errors import ConfigError, DatasetError
from features.exchange.trainers.score_order import SCORE_ORDER_SUMMARY, write_score_order
from features.utils.files.atomic import atomic_write
from features.utils.text.formatting import format_count
from features.utils.text.quoting import csv_line, quote_shell
from features.video.windows import TailPolicy

# Selects which of a video's per-crop files appear in a list.
CropSelector = Callable[[Sequence[str]], Sequence[str]]
XD_LABEL_MARKER = "_label_"
NORMAL_CODE = "A"
XD_NORMAL_MARKER = f"{XD_LABEL_MARKER}{NORMAL_CODE}"
_XD_CODES = re.compile(rf"{XD_LABEL_MARKER}((?:A|G|B\d)(?:-(?:0|G|B\d))*)\Z")


@dataclass(frozen=True)
class ClipVideo:
    """The metadata of a video whose features are exported.

    labels   int8 (frames,): 1 abnormal, 0 normal, -1 unknown; None if there are no labels
    rows     number of clips or segments
    aligned  whether row k covers the frames 16 k to 16 k + 15 of `labels`, as all trainers assume
    id       the video's ID in its dataset; "" if that is `name`
    class_runs  returns class -> half-open intervals of an abnormal video, or None if the dataset does not list them;
             raises DatasetError if it should, but they are unknown
    is_imported  whether the rows come from files, so that no option changes which frames they cover
    codes    its classes as in XD-Violence's names, if `name` does not end with them
    """

    name: str
    split: Split
    annotation: Annotation
    labels: np.ndarray | None
    rows: int
    aligned: bool
    id: str = ""
    class_runs: Callable[[], Mapping[str, Sequence[tuple[int, int]]] | None] | None = None
    is_imported: bool = False
    codes: str = ""

    def advice_on_rows(self, if_computed: str) -> str:
        """Return how to get rows that are `aligned`."""
        if self.is_imported:
            return "import features with one row per 16 frames, or compute them from the videos"
        return if_computed

    @property
    def class_name(self) -> str:
        """The class as spelt in annotation files: `Fighting`, or `Normal`."""
        return self.annotation.category if self.annotation.abnormal else self.annotation.category.capitalize()

    @property
    def known(self) -> bool:
        """Whether the label of each frame is known."""
        return self.labels is not None and len(self.labels) > 0 and bool((self.labels >= 0).all())


@dataclass(frozen=True)
class ClipExport:
    """Features that were exported for a trainer.

    files    video -> the paths of its files, in crop order. They are text, since a GPU waits while they are made
    dataset  the dataset's name
    classes  its anomaly classes in the official order; () if unknown
    modality  `rgb`, `flow`, or `combine` for both
    crops    the number of exported crops
    channels  the length of a feature vector
    out      the absolute path to which the files in `folder` will move
    row_kind  what the stored rows are: consecutive `clips` of 16 source or sampled frames, `segments`, or `other` clips
    summary  a line on each list and file of labels, or `no NAME: REASON`, once the layout has written them
    """

    folder: Path
    videos: Sequence[ClipVideo]
    files: Mapping[str, Sequence[str]]
    dataset: str
    classes: Sequence[str] = ()
    modality: str = "rgb"
    crops: int = 1
    channels: int = 0
    out: Path = Path()
    row_kind: Literal["clips", "segments", "other"] = "clips"
    summary: Sequence[str] = ()

    def of_split(self, split: Split) -> list[ClipVideo]:
        """Return the videos of one split, in order."""
        return [video for video in self.videos if video.split == split]

    def abnormal_first(self, split: Split) -> list[ClipVideo]:
        """Return a split's abnormal videos, then its normal ones, for lists whose line number implies the label."""
        return sorted(self.of_split(split), key=lambda video: not video.annotation.abnormal)

    def write(self, name: str, lines: Sequence[str]) -> str:
        """Write a text file with one line per video, and return a summary line."""
        write_lines(self.folder / name, lines)
        return f"{name}: {format_count(len(lines), 'video')}"


def all_crops(paths: Sequence[str]) -> Sequence[str]:
    """Select all crops."""
    return paths


def first_crop(paths: Sequence[str]) -> Sequence[str]:
    """Select only the first crop."""
    return paths[:1]


def vadclip_test_crop(paths: Sequence[str]) -> Sequence[str]:
    """Select VadCLIP's test crop (@f643c91): index 5 of ten crops; otherwise, and for XD-Violence, the first."""
    return paths[5:6] if len(paths) == 10 and XD_LABEL_MARKER not in Path(paths[0]).name else paths[:1]


def ordered_list_writer(
    train: str,
    test: str,
    truth: str,
    chosen: CropSelector = all_crops,
    use: str = "write {number} into its dataset code",
) -> Callable[[ClipExport], list[str]]:
    """Return a writer of lists in which the line number implies the label. `{}` is the dataset's name.

    `use` instructs the user where to put {number}, the index of the first normal line, in the trainer's code, and how
    to pass it the files {train}, {test} and {truth}. It is omitted if there is no ground truth, since the trainer
    cannot start then. A layout that declares its steps passes "".
    """

    def finish(export: ClipExport) -> list[str]:
        """Write the train and test lists and the ground truth; return a summary line for each."""
        names = {"train": train, "test": test, "truth": truth}
        files = {name: file.format(export.dataset) for name, file in names.items()}
        abnormal = [video for video in export.of_split("train") if video.annotation.abnormal]
        number = sum(len(chosen(export.files[video.name])) for video in abnormal)
        lists = [_write_list(export, train, "train", chosen), _write_list(export, test, "test", chosen)]
        truth_summary = write_ground_truth(export, truth)
        if not use:
            return [*lists, truth_summary]
        if not (export.folder / files["truth"]).exists():
            return [*lists, f"{truth_summary}. The trainer cannot start without it"]
        quoted = {name: quote_shell(file) for name, file in files.items()}
        lists[0] += f"; the trainer takes the label from the line number: {use.format(number=number, **quoted)}"
        return [*lists, truth_summary]

    return finish


def write_xd_lists(export: ClipExport) -> list[str]:
    """Write HL-Net's lists, in which the file name gives the label (Roc-Ng/XDVioDet @f846d8c)."""
    stream = "flow" if export.modality == "flow" else "rgb"  # it reads no list of combined features
    lists = [
        _write_list(export, f"{stream}.list", "train", all_crops),
        _write_list(export, f"{stream}_test.list", "test", all_crops),
    ]
    return [*lists, write_ground_truth(export, "gt.npy")]


def check_labels_in_names(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if a name contradicts its annotation: only normal videos may contain `_label_A`."""
    for video in videos:
        if (XD_NORMAL_MARKER in video.name) == video.annotation.abnormal:
            raise ConfigError(
                f"{video.name}: HL-Net takes the label from the name, and exactly the normal videos must contain "
                f"{XD_NORMAL_MARKER}; choose another trainer"
            )


def write_vadclip_lists(export: ClipExport) -> list[str]:
    """Write VadCLIP's lists `path,label`, with the class or, for XD-Violence, all codes in the name (`B1-G`)."""
    return [
        _write_classes(export, "train", all_crops),
        _write_classes(export, "test", first_crop if has_xd_names(export) else vadclip_test_crop),
        write_ground_truth(export, "gt_{}.npy"),
        _write_segments(export),
    ]


def segments_of(video: ClipVideo) -> tuple[list[list[int]], list[str]]:
    """Return a video's half-open abnormal intervals and the class of each.

    A normal video has one interval over all its clips, of class `A`. Raises ConfigError if the intervals or their
    classes are unknown.
    """
    return _segments(video, _xd_codes(video))


def video_codes(name: str) -> str:
    """Return the codes of XD-Violence at the end of a name, such as `B1-G-0`; "" if it has none."""
    match = _XD_CODES.search(name)
    return match[1] if match else ""


def _xd_codes(video: ClipVideo) -> str:
    """Return a video's codes; "" if they contradict its annotation."""
    codes = video.codes or video_codes(video.name)
    return codes if (codes != NORMAL_CODE) == video.annotation.abnormal else ""


def has_xd_names(export: ClipExport) -> bool:
    """Return whether all videos are named as in XD-Violence. Only then do VadCLIP's files give classes as codes."""
    return all(map(_xd_codes, export.videos))


def _segments(video: ClipVideo, xd_codes: str) -> tuple[list[list[int]], list[str]]:
    if not video.annotation.abnormal:
        return [[0, 16 * video.rows if video.aligned or video.labels is None else len(video.labels)]], ["A"]
    runs = video.annotation.runs
    codes = [code for code in xd_codes.split("-") if code != "0"]
    if runs is None or len(codes) > 1:
        unknown = "abnormal frames" if runs is None else "classes of the intervals"
        raise ConfigError(f"the {unknown} of {video.name} are not annotated")
    name = codes[0] if xd_codes else video.class_name
    return [list(run) for run in runs], [name] * len(runs)


def _test_segments(export: ClipExport) -> list[tuple[list[list[int]], list[str]]]:
    """Return `segments_of` each test video. If XD-Violence's names do not suffice, its dataset lists them for all."""
    videos = export.abnormal_first("test")
    if not has_xd_names(export):
        return [_segments(video, "") for video in videos]
    try:
        return [segments_of(video) for video in videos]
    except ConfigError:
        return [_listed_segments(video) or segments_of(video) for video in videos]


def _listed_segments(video: ClipVideo) -> tuple[list[list[int]], list[str]] | None:
    listed = video.class_runs() if video.class_runs and video.annotation.abnormal else None
    if listed is None:
        return None
    codes = {name: code for code, name in CLASS_CODES.items()}
    segments = sorted((list(run), codes[name]) for name, runs in listed.items() for run in runs)
    return [run for run, _ in segments], [code for _, code in segments]


def _write_segments(export: ClipExport) -> str:
    """Write the arrays for VadCLIP's per-class evaluation (mAP at IoU 0.1 to 0.5), and return a summary line."""
    try:
        segments = _test_segments(export)
    except (ConfigError, DatasetError) as error:
        return f"no segments: {error}"
    for name, column in (("segment", 0), ("label", 1)):
        write_objects(export.folder / f"gt_{name}_{export.dataset}.npy", [entry[column] for entry in segments])
    return f"gt_segment_{export.dataset}.npy, gt_label_{export.dataset}.npy: {format_count(len(segments), 'video')}"


def write_lagovad_list(export: ClipExport) -> list[str]:
    """Write LaGoVAD's test list: each video's class, its length, and its abnormal intervals as fractions of that."""
    listed = []
    for video in export.abnormal_first("test"):
        if video.labels is None or not video.known:
            return [f"no list: the labels of {video.name} are not known"]
        frames = len(video.labels)
        spans = [[first / frames, min(after / frames, 1.0)] for first, after in video.annotation.runs or ()]
        path = export.files[video.name][0]
        facts = {"path": path, "video_path": video.name, "class_name": video.class_name}
        listed.append({**facts, "descriptions": None, "anomaly_span": spans, "frames": frames})
    name = f"{export.dataset}_test_anno.json"
    write_lines(export.folder / name, [json.dumps(listed)])
    return [f"{name}: {format_count(len(listed), 'video')}"]


def write_ground_truth(export: ClipExport, name: str) -> str:
    """Write the test ground truth in list order, and that order to a `.csv` of the same name.

    Returns a summary line, or the reason for skipping both.
    """
    videos = export.abnormal_first("test")
    try:
        truth = concatenate_ground_truth(videos)
    except (ConfigError, DatasetError) as error:
        return f"no ground truth: {error}"

    path = export.folder / name.format(export.dataset)
    order = path.with_suffix(".csv")
    write_array(path, truth)
    write_score_order(order, [(video.id or video.name, CLIP_FRAMES * video.rows) for video in videos if video.rows])
    return f"{path.name}: {len(truth)} frames, {int(truth.sum())} abnormal; {order.name}: {SCORE_ORDER_SUMMARY}"


def concatenate_ground_truth(videos: Sequence[ClipVideo]) -> np.ndarray:
    """Concatenate the videos' labels as float64 (16 x all clips,), padding each with its last label.

    Raises ConfigError if labels are unknown or rows are not 16-frame clips, and DatasetError if no tail rule explains a
    video's clip count.
    """
    parts = []
    for video in videos:
        if video.labels is None or not video.known:
            raise ConfigError(f"the labels of {video.name} are not known; label each of its frames")
        if not video.aligned:
            advice = video.advice_on_rows(
                "in the config, add 'length: 16, stride: 16, fps: null' to 'clips', "
                "and remove 'every' and 'fps' from 'frames'"
            )
            raise ConfigError(
                f"rows of {video.name} are not consecutive clips of 16 frames, which trainers assume; {advice}"
            )
        rules: list[TailPolicy] = [*matching_tail_rules(len(video.labels), video.rows), "drop"]
        try:
            parts.append(align_by_tail_rule(video.labels, video.rows, rules[0]))
        except DatasetError as error:
            raise DatasetError(f"{video.name}: {error}") from None
    return np.concatenate(parts).astype(np.float64) if parts else np.empty(0)


def write_objects(path: Path, entries: Sequence[Any]) -> None:
    """Write an npy object array with one element per entry, which trainers load with `allow_pickle=True`."""
    array = np.empty(len(entries), object)
    array[:] = entries
    with atomic_write(path) as partial, partial.open("wb") as file:
        np.lib.format.write_array_header_1_0(file, {"descr": "|O", "fortran_order": False, "shape": array.shape})
        file.write(dumps_for_numpy1(array))


def write_lines(path: Path, lines: Iterable[str]) -> None:
    """Write lines to a text file atomically."""
    with atomic_write(path) as partial:
        partial.write_bytes("".join(f"{line}\n" for line in lines).encode("utf-8", "surrogateescape"))


def _write_list(export: ClipExport, name: str, split: Split, chosen: CropSelector) -> str:
    """Write a list of paths, and return a summary line."""
    lines = [(video, path) for video in export.abnormal_first(split) for path in chosen(export.files[video.name])]
    write_lines(export.folder / name.format(export.dataset), [path for _, path in lines])
    abnormal = sum(video.annotation.abnormal for video, _ in lines)
    return f"{name.format(export.dataset)}: {format_count(len(lines), 'line')}, the first {abnormal} abnormal"


def _write_classes(export: ClipExport, split: Split, chosen: CropSelector) -> str:
    """Write a list of paths and classes, and return a summary line."""
    by_code = has_xd_names(export)
    lines = []
    for video in export.abnormal_first(split):
        shown = _xd_codes(video) if by_code else video.class_name
        lines += [csv_line(path, shown) for path in chosen(export.files[video.name])]
    write_lines(export.folder / f"{export.dataset}_{split}.csv", ["path,label", *lines])
    return f"{export.dataset}_{split}.csv: {format_count(len(lines), 'line')}"
