"""The layout of VadCLIP and DSANet, and their steps.

Both have one set of scripts for XD-Violence, and one for UCF-Crime, which serves all other datasets too.
"""

from collections.abc import Iterator
from pathlib import Path

from features.datasets.base import ABNORMAL, NORMAL
from features.datasets.benchmarks.ucf_crime import CLASSES as UCF_CLASSES
from features.datasets.benchmarks.xd_violence import CLASS_CODES
from features.datasets.clip_formats.npy import CropFilesFormat
from features.exchange.trainers.clips.shared.label_files import NORMAL_CLASS
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, has_xd_names, write_vadclip_lists
from features.exchange.trainers.clips.shared.requirements import (
    require_both_kinds,
    require_file,
    shortest_test_video,
)
from features.exchange.trainers.clips.shared.text_prompts import (
    CLIP_MODULES,
    DOWNLOADS_CLIP,
    anomaly_classes,
    format_names,
    require_abnormal_test_video,
    require_clip_channels,
    require_rows,
)
from features.exchange.trainers.repairs import repair_clip_loader, unused_import
from features.exchange.trainers.steps import (
    CLASS_SCORES_FILE,
    KEEP_LAST,
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    FixedSeed,
    Obstacle,
    Option,
    Remark,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

BATCH_SIZE = 64
_MODULES = (*CLIP_MODULES, "sklearn")
_CLIP_LOADER = "src/clip/clip.py"
_REPAIRS = [repair_clip_loader(_CLIP_LOADER)]


def _vadclip_steps(export: ClipExport) -> Iterator[Step]:
    yield from _prepare(export)
    if shortest_test_video(export) == 1:
        texts = {"[:, 0].squeeze(-1)": "[:, 0]"}
        yield Replace("It needs two clips in each test video", f"src/{_prefix(export)}_test.py", texts)
    yield from _run(export, branch=2 if has_xd_names(export) else 1)


def _dsanet_steps(export: ClipExport) -> Iterator[Step]:
    yield from _prepare(export)
    if _has_own_classes(export):
        texts = {"DESCRIPTIONS.items()": "[(name, [name]) for name in text]"}
        yield Replace("It takes its prompts from a table of the benchmarks' classes", "src/model.py", texts)
    yield from _run(export, branch=1)


def _prefix(export: ClipExport) -> str:
    """Return the start of the names of the scripts and lists."""
    return "xd" if has_xd_names(export) else "ucf"


def _has_own_classes(export: ClipExport) -> bool:
    return not has_xd_names(export) and {*anomaly_classes(export)} != {*UCF_CLASSES}


def _prepare(export: ClipExport) -> Iterator[Step]:
    yield from _obstacles(export)
    yield Copy(_copies(export))
    if not _has_segments(export):
        yield Replace(
            "Its mAP needs the segments; the export's summary says why they are missing",
            f"src/{_prefix(export)}_test.py",
            {"dmap, iou =": "dmap = iou = [np.nan] * 5  #"},
        )
    if _has_own_classes(export):
        yield from _replace_classes(export)
    yield Replace(KEEP_LAST, f"src/{_prefix(export)}_train.py", {"if AP > ap_best": "if True"})
    if not has_xd_names(export):
        yield Replace(
            "It must test and save at the end of each epoch, since it discards the steps after its checkpoint",
            "src/ucf_train.py",
            {"step % 1280 == 0 and step != 0": "i + 1 == min(len(normal_loader), len(anomaly_loader))"},
        )


def _obstacles(export: ClipExport) -> Iterator[Obstacle]:
    yield from require_clip_channels(export, "vadclip")
    yield from require_both_kinds(export)
    yield from require_rows(export.videos)
    yield from require_file(export, f"gt_{export.dataset}.npy")
    yield from require_abnormal_test_video(export)


def _has_segments(export: ClipExport) -> bool:
    return (export.folder / f"gt_segment_{export.dataset}.npy").exists()


def _copies(export: ClipExport) -> dict[Path, str]:
    prefix = _prefix(export)
    suffix = "" if has_xd_names(export) else "_ucf"
    copies = {
        export.out / f"{export.dataset}_train.csv": f"list/{prefix}_CLIP_rgb.csv",
        export.out / f"{export.dataset}_test.csv": f"list/{prefix}_CLIP_rgbtest.csv",
    }
    for name in ("gt", "gt_segment", "gt_label") if _has_segments(export) else ("gt",):
        copies[export.out / f"{name}_{export.dataset}.npy"] = f"list/{name}{suffix}.npy"
    return copies


def _replace_classes(export: ClipExport) -> Iterator[Step]:
    """Yield the edits for other classes than UCF-Crime's. In each file the names come last, so no edit can hit them."""
    anomalies = anomaly_classes(export)
    classes = [NORMAL_CLASS, *anomalies]
    names = format_names(classes)
    yield Replace("It averages a loss over 13 classes", "src/ucf_train.py", {"loss3 / 13": f"loss3 / {len(anomalies)}"})
    yield Replace(
        "It assumes UCF-Crime's classes",
        ("src/ucf_train.py", "src/ucf_test.py"),
        {"label_map = dict(": f"label_map = {{name: name for name in {names}}}  #"},
    )
    yield Replace(
        "So does its mAP",
        "src/utils/ucf_detectionMAP.py",
        {"range(0, 14)": f"range(0, {len(classes)})", "classlist = [": f"classlist = {names}  #"},
    )
    if len(classes) == 7 and "-" in names:
        yield Replace(
            "It takes seven classes for XD-Violence's, and splits them at hyphens",
            "src/utils/tools.py",
            {"len(label_map) != 7": "True"},
        )

    tested = {video.class_name for video in export.of_split("test") if video.annotation.abnormal}
    yield Remark(
        "Its mAP counts 0 for the normal class, as published, and for a class without test videos. "
        f"A perfect detector gets {100 * len(tested) / len(classes):.2f}."
    )


def _count_lines(export: ClipExport) -> int:
    """Return the number of training lines of the rarer kind, normal or abnormal."""
    lines = {False: 0, True: 0}
    for video in export.of_split("train"):
        lines[video.annotation.abnormal] += len(export.files[video.name])
    return min(lines.values())


def _run(export: ClipExport, branch: int) -> Iterator[Step]:
    """Yield the last steps. `branch` is the network's output whose results the paper reports."""
    prefix = _prefix(export)
    save = f"np.save('{SCORES_FILE}', np.repeat(ap{branch}, 16))"
    yield Replace(SAVE_SCORES, f"src/{prefix}_test.py", {"ROC1 =": f"{save}; ROC1 ="})
    classes = _scored_classes(export)
    if classes:
        save = f"np.save('{CLASS_SCORES_FILE}', np.concatenate(element_logits2_stack)[::16])"
        yield Replace("It must also save its scores per class", f"src/{prefix}_test.py", {"ROC2 =": f"{save}; ROC2 ="})
    yield FixedSeed(f"src/{prefix}_option.py", "'--seed', default=", 234)
    yield Run("Create the folder for its checkpoints", "mkdir -p model")
    if not has_xd_names(export):  # the script for XD-Violence keeps incomplete batches
        yield Option("--batch-size", min(BATCH_SIZE, _count_lines(export)), default=BATCH_SIZE)
    yield Run(f"Train. {DOWNLOADS_CLIP}", f"python src/{prefix}_train.py")
    yield Run(
        f"Test its last checkpoint. The saved scores give AUC{branch} and AP{branch}", f"python src/{prefix}_test.py"
    )
    yield Scores(SCORES_FILE, export.out / f"gt_{export.dataset}.csv", classes=classes)


def _scored_classes(export: ClipExport) -> list[str]:
    """Return our names for its classes, in the order of its `label_map`; none if the dataset names no anomalies."""
    if has_xd_names(export):
        return [*CLASS_CODES.values()]
    anomalies = anomaly_classes(export) if _has_own_classes(export) else [*UCF_CLASSES]
    return [] if anomalies == [ABNORMAL] else [NORMAL, *anomalies]


VADCLIP_LAYOUT = TrainerLayout(
    CropFilesFormat(half=True),
    write_vadclip_lists,
    repositories=[
        Repository(
            "VadCLIP",
            "nwpu-zxr/VadCLIP",
            "f643c9132adcc0ea2aa549568ab30c49a45f0159",
            _vadclip_steps,
            _REPAIRS,
            modules=_MODULES,
            clip_loader=_CLIP_LOADER,
        ),
        Repository(
            "DSANet",
            "lessiYin/DSANet",
            "141740637856f75f5590ffd5fdf54f6a267a5742",
            _dsanet_steps,
            [*_REPAIRS, unused_import("ipdb", "src/utils/adapter_modules.py")],
            modules=_MODULES,
            clip_loader=_CLIP_LOADER,
        ),
    ],
)
