"""RTFM's layout and steps."""

from collections.abc import Iterator, Mapping

from features.datasets.clip_formats.npy import RtfmFormat
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.clips.shared.ordered_lists import (
    OrderedLists,
    always_test_last_step,
    keep_clip_axis,
)
from features.exchange.trainers.clips.shared.requirements import shortest_test_video
from features.exchange.trainers.repairs import no_visdom, numpy_int
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

LISTS = OrderedLists("{}-i3d-train-10crop.list", "{}-i3d-test-10crop.list", "gt-{}.npy")
TOP_K_FROM_CLIPS = {f"{k} = self.{k}": f"{k} = min(self.{k}, inputs.size(2))" for k in ("k_abn", "k_nor")}
_REPAIRS = [numpy_int("utils.py"), no_visdom("utils.py")]


def small_dataset_steps(export: ClipExport, batch_size: int, file: str, top_k: Mapping[str, str]) -> Iterator[Step]:
    """Yield the edits of RTFM's selection of the top three clips, which MGFN and CLIP-TSA have taken over."""
    if batch_size == 1:
        reason = "With one pair of videos in a batch, it would train on the normal one twice"
        yield Replace(reason, file, {"nfea_magnitudes.shape[0] == 1": "bs == 1"})
    if shortest_test_video(export) < 3:
        yield Replace("It needs three clips in each test video", file, top_k)


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from LISTS.obstacles(export)
    paths = LISTS.paths(export)
    batch_size = LISTS.batch_size(export, 32)
    yield Copy(  # it parses options for these files, but never reads them
        {
            paths.train: "list/shanghai-i3d-train-10crop.list",
            paths.test: "list/shanghai-i3d-test-10crop.list",
            paths.truth: "list/gt-sh.npy",
        }
    )
    yield LISTS.replace_boundary(export, "dataset.py", 63)
    yield Replace("It assumes ten crops", "model.py", {"batch_size*10": f"batch_size*{export.crops}"})
    widths = ("in_channels=2048, out_channels=512", "out_channels=2048", "BatchNorm1d(2048)", "len_feature=2048")
    yield Replace(
        "It assumes 2048 channels", "model.py", {text: text.replace("2048", str(export.channels)) for text in widths}
    )
    yield from small_dataset_steps(export, batch_size, "model.py", TOP_K_FROM_CLIPS)
    yield from keep_clip_axis(export, "test_10crop.py")
    yield Replace(SAVE_SCORES, "test_10crop.py", {"return rec_auc": f"np.save('{SCORES_FILE}', pred); return rec_auc"})
    yield always_test_last_step("main.py", "step > 200", "args.max_epoch")
    yield Option("--feature-size", export.channels, default=2048)
    yield Option("--batch-size", batch_size, default=32)
    yield Run("Train and test", "python main.py")
    yield Scores(SCORES_FILE, paths.order)


RTFM_LAYOUT = TrainerLayout(
    RtfmFormat(),
    LISTS.write,
    repositories=[Repository("RTFM", "tianyu0207/RTFM", "cf938f4c38c908ba19936ecfc60d54de7da0d8b9", _steps, _REPAIRS)],
)
