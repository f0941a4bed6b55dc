"""The steps that AR-Net and LAD2000 share, since the code of the second derives from that of the first."""

from collections.abc import Iterator

from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.clips.shared.named_lists import (
    find_name,
    require_test_auc,
    scored_labels,
)
from features.exchange.trainers.repairs import NO_DASHBOARD
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    FixedSeed,
    Obstacle,
    Option,
    Replace,
    Step,
)

USUAL_PAIRS = 30
DOT_IN_PLOT = "It cannot save a plot under a name with a dot"
SEED = FixedSeed("options.py", "'--seed', type=int, default=", 1)
REPAIRS = [
    Replace(
        "Its logger fails with protobuf 4",
        "main.py",
        {"from tensorboard_logger import Logger": f"Logger = lambda folder: {NO_DASHBOARD}"},
    )
]


def require_lists_and_aucs(export: ClipExport) -> Iterator[Obstacle]:
    """Yield an obstacle unless there is an AUC both on all test videos and on the abnormal ones alone."""
    yield from require_test_auc(export)
    if 0 not in scored_labels(video for video in export.of_split("test") if video.annotation.abnormal):
        yield Obstacle(
            "it also computes an AUC on the abnormal test videos, which have no normal frame; "
            "label when their anomalies start and end"
        )


def locate_export(export: ClipExport) -> Iterator[Step]:
    """Make it read the export's own folder. A link under a benchmark's name would lie inside its own target."""
    yield Replace("It finds the labels only in a folder with a benchmark's name", "eval.py", {"shanghaitech": "."})
    if name := find_name(export.videos, "Ped"):
        loader = "video_dataset_anomaly_balance_uni_sample.py"
        yield Replace(f"It changes the case of names such as {name}", loader, {"'Ped', 'ped'": "'Ped', 'Ped'"})
    yield Option("--dataset_path", export.out)
    yield Option("--dataset_name", ".")


def save_scores(by_video: str, row: str) -> Iterator[Replace]:
    """Make it save the `row` that it concatenates from the dictionary `by_video`."""
    yield Replace(
        "Its Python 3.5 does not keep the order of the test videos",
        "test.py",
        {f"{by_video} = {{}}": f"from collections import OrderedDict; {by_video} = OrderedDict()"},
    )
    yield Replace(SAVE_SCORES, "eval.py", {"all_auc_score =": f"np.save('{SCORES_FILE}', {row}); all_auc_score ="})
