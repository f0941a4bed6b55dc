"""DeepMIL's layout and steps."""

from collections.abc import Iterator

from features.datasets.clip_formats.npy import CropFilesFormat
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import (
    ClipExport,
    first_crop,
)
from features.exchange.trainers.clips.shared.ordered_lists import OrderedLists, keep_clip_axis
from features.exchange.trainers.repairs import no_visdom, numpy_int, shuffle_on_cpu
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    FixedSeed,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

_LISTS = OrderedLists("{}_train.list", "{}_test.list", "gt-{}.npy", first_crop)
_REPAIRS = [
    numpy_int("utils.py"),
    no_visdom("utils.py"),
    shuffle_on_cpu("main.py"),
    Replace(
        "Its batches are on the GPU by default, so its loaders can neither use workers nor pin them",
        "main.py",
        {"num_workers=args.workers, pin_memory=True": "num_workers=0"},
    ),
]


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from _LISTS.obstacles(export)
    paths = _LISTS.paths(export)
    yield _LISTS.replace_boundary(export, "dataset.py", 810)
    yield from keep_clip_axis(export, "test.py")
    yield Replace(SAVE_SCORES, "test.py", {"return rec_auc": f"np.save('{SCORES_FILE}', pred); return rec_auc"})
    yield FixedSeed("main.py", "setup_seed(int(", 2333)
    yield Option("--rgb-list", paths.train)
    yield Option("--test-rgb-list", paths.test)
    yield Option("--gt", paths.truth)
    yield Option("--feature-size", export.channels, default=4096)
    yield Option("--batch-size", _LISTS.batch_size(export, 32), default=32)
    yield Option("--gpus", 0)  # by default, it asks for a second GPU
    yield Run("Train and test", "python main.py")
    yield Scores(SCORES_FILE, paths.order)


DEEPMIL_LAYOUT = TrainerLayout(
    CropFilesFormat(),
    _LISTS.write,
    repositories=[
        Repository(
            "DeepMIL",
            "Roc-Ng/DeepMIL",
            "f11b964db1f5ed0381166d140c3c7071caa3592e",
            _steps,
            _REPAIRS,
            modules=("torch", "sklearn", "matplotlib"),
        )
    ],
)
