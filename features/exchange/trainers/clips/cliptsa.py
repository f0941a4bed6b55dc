"""CLIP-TSA's layout and steps."""

from collections.abc import Iterator

from features.datasets.clip_formats.npy import SingleCropFormat
from features.exchange.trainers.clips.rtfm import TOP_K_FROM_CLIPS, small_dataset_steps
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import (
    ClipExport,
)
from features.exchange.trainers.clips.shared.ordered_lists import (
    OrderedLists,
    always_test_last_step,
    keep_clip_axis,
)
from features.exchange.trainers.repairs import shuffle_on_cpu, unused_import
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    FixedSeed,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

_LISTS = OrderedLists("{}-vit-train.list", "{}-vit-test.list", "gt-{}.npy")
_REPAIRS = [unused_import("wandb", "main.py"), unused_import("ipdb", "test_10crop.py"), shuffle_on_cpu("main.py")]


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from _LISTS.obstacles(export)
    paths = _LISTS.paths(export)
    batch_size = _LISTS.batch_size(export, 16)
    yield Copy(
        {paths.train: "list/vit/ucf-vit.list", paths.test: "list/vit/ucf-vit-test.list", paths.truth: "list/gt-ucf.npy"}
    )
    yield _LISTS.replace_boundary(export, "dataset.py", 810)
    lengths = {810: _LISTS.count_lines(export, abnormal=True), 800: _LISTS.count_lines(export, abnormal=False)}
    # Without the space, the second replacement cannot match the result of the first.
    checks = {f"== {assumed}": f"=={lines}" for assumed, lines in lengths.items() if lines != assumed}
    yield Replace("It checks for UCF-Crime's numbers of lines", "dataset.py", checks)
    if export.channels != 512:
        projected = {'["I3D", "C3D"]': '["I3D", "C3D", "VIT"]', "f > 512": f"f == {export.channels}"}
        yield Replace("It must project the features to 512 channels", "model.py", projected)
    yield from small_dataset_steps(export, batch_size, "model.py", TOP_K_FROM_CLIPS)
    yield from keep_clip_axis(export, "test_10crop.py")
    yield Replace(SAVE_SCORES, "test_10crop.py", {"return rec_auc": f"np.save('{SCORES_FILE}', pred); return rec_auc"})
    yield always_test_last_step("main.py", "step > 150", "args.max_epoch")
    yield FixedSeed("main.py", "'--seed', type=int, default=", 3)
    yield Option("--batch_size", batch_size, default=16)
    yield Run("Train and test", "python main.py")
    yield Scores(SCORES_FILE, paths.order)


CLIPTSA_LAYOUT = TrainerLayout(
    SingleCropFormat(),
    _LISTS.write,
    repositories=[
        Repository("CLIP-TSA", "joos2010kj/CLIP-TSA", "a58353c48c22ba8973e5c180ac799efa3af2e8ea", _steps, _REPAIRS)
    ],
)
