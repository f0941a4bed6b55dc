"""MGFN's steps. It reads RTFM's files."""

from collections.abc import Iterator

from features.datasets.clip_formats.npy import RtfmFormat
from features.exchange.trainers.clips.rtfm import LISTS, small_dataset_steps
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.clips.shared.ordered_lists import keep_clip_axis
from features.exchange.trainers.repairs import keep_given_gpu, no_visdom, numpy_int, shuffle_on_cpu
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    USUAL_MODULES,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

_MODEL = "models/mgfn.py"
_REPAIRS = [
    numpy_int("utils/utils.py"),
    no_visdom("utils/utils.py"),
    shuffle_on_cpu("main.py"),
    keep_given_gpu("option.py", "args.gpus"),
]


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from LISTS.obstacles(export)
    paths = LISTS.paths(export)
    batch_size = LISTS.batch_size(export, 16)
    if batch_size > 1 and export.crops % 2:  # its loss compares one half of a batch's crops with the other
        batch_size -= batch_size % 2
    if batch_size * export.crops % 2:
        halves = {"[int(seperate):]": "[-int(seperate):]"}
        yield Replace("Its loss cannot halve the odd number of crops of a single pair", "train.py", halves)
    yield Replace(
        "Without shuffling, it would never train on the videos at the end of its lists",
        "main.py",
        {"args.batch_size, shuffle=False": "args.batch_size, shuffle=True"},
    )
    yield LISTS.replace_boundary(export, "datasets/dataset.py", 810)
    yield Replace("It assumes ten crops", _MODEL, {"batch_size * 10": f"batch_size * {export.crops}"})
    yield Replace("It assumes 2048 channels, whatever its option says", _MODEL, {"2048": str(export.channels)})
    yield from small_dataset_steps(export, batch_size, _MODEL, {"k = 3": "k = min(3, video.size(2))"})
    yield from keep_clip_axis(export, "test.py")
    yield Replace(SAVE_SCORES, "test.py", {"return rec_auc": f"np.save('{SCORES_FILE}', pred); return rec_auc"})
    yield Option("--rgb-list", paths.train)
    yield Option("--test-rgb-list", paths.test)
    yield Option("--gt", paths.truth)
    yield Option("--batch_size", batch_size, default=16)
    yield Run("Train and test", "python main.py")
    yield Scores(SCORES_FILE, paths.order)


MGFN_LAYOUT = TrainerLayout(
    RtfmFormat(),
    LISTS.write,
    repositories=[
        Repository(
            "MGFN",
            "carolchenyx/MGFN",
            "98e9389e7f7f52aad401c81457fc286653de9990",
            _steps,
            _REPAIRS,
            modules=(*USUAL_MODULES, "einops", "tensorboardX"),
        )
    ],
)
