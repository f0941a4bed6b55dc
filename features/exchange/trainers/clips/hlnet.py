"""HL-Net's layout and steps."""

from collections.abc import Iterator

from features.datasets.clip_formats.npy import CropFilesFormat
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import (
    XD_NORMAL_MARKER,
    ClipExport,
    check_labels_in_names,
    write_xd_lists,
)
from features.exchange.trainers.clips.shared.requirements import (
    require_both_kinds,
    require_file,
    shortest_test_video,
)
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Obstacle,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

_BATCH_SIZE = 128


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from require_both_kinds(export)
    yield from require_file(export, "gt.npy")
    if XD_NORMAL_MARKER in str(export.out):
        yield Obstacle(f"it takes every path with {XD_NORMAL_MARKER} for a normal video; choose another --out")

    yield Replace("It assumes five crops", ("main.py", "infer.py"), {"batch_size=5": f"batch_size={export.crops}"})
    if export.crops == 1 or shortest_test_video(export) == 1:
        squeezes = {f"squeeze({name})": f"squeeze({name}, 2)" for name in ("logits", "logits2")}
        yield Replace("Its test drops the axis of a single crop or clip", "test.py", squeezes)
    if export.crops * len(export.of_split("train")) % _BATCH_SIZE == 1:
        yield Replace(
            "Its last batch has one video, and loses that axis", "train.py", {"logits.squeeze()": "logits.squeeze(2)"}
        )
    saved = f"np.save('{SCORES_FILE}', np.repeat(pred, 16)); return pr_auc"
    yield Replace(SAVE_SCORES, "test.py", {"return pr_auc": saved})

    stream = "flow" if export.modality == "flow" else "rgb"
    yield Option("--modality", stream.upper())  # by default, it adds the sound of XD-Violence's videos
    yield Option(f"--{stream}-list", export.out / f"{stream}.list")
    yield Option(f"--test-{stream}-list", export.out / f"{stream}_test.list")
    yield Option("--gt", export.out / "gt.npy")
    yield Option("--feature-size", export.channels, default=1152)
    yield Run("Train and test. It reports the area under precision and recall, by trapezoids", "python main.py")
    yield Scores(SCORES_FILE, export.out / "gt.csv")


HLNET_LAYOUT = TrainerLayout(
    CropFilesFormat(),
    write_xd_lists,
    "{}",
    check=check_labels_in_names,
    repositories=[
        Repository(
            "HL-Net",
            "Roc-Ng/XDVioDet",
            "f846d8cfc454943ec165bd2489b71e7dc0a1064d",
            _steps,
            modules=("torch", "sklearn"),
        )
    ],
)
