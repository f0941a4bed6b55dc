"""AR-Net's layout and steps."""

from collections.abc import Iterator

from features.datasets.clip_formats.npy import ArNetFormat
from features.exchange.trainers.clips.shared.arnet_code import (
    DOT_IN_PLOT,
    REPAIRS,
    SEED,
    USUAL_PAIRS,
    locate_export,
    require_lists_and_aucs,
    save_scores,
)
from features.exchange.trainers.clips.shared.label_files import padded_labels, write_pickle, write_splits
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.clips.shared.named_lists import find_name, write_test_order
from features.exchange.trainers.clips.shared.requirements import count_pairs, require_both_kinds
from features.exchange.trainers.score_order import SCORE_ORDER_NAME
from features.exchange.trainers.steps import SCORES_FILE, Option, Remark, Repository, Run, Scores, Step

EPOCHS = 20
TEST_INTERVAL = 200


def write_arnet_labels(export: ClipExport) -> list[str]:
    """Write AR-Net's splits and pickled labels: frame labels where known, and video labels for all videos."""
    labelled = [video for video in export.videos if video.known]
    folder = export.folder / "GT"
    write_pickle(folder / "frame_label.pickle", {video.name: padded_labels(video) for video in labelled})
    write_pickle(folder / "video_label.pickle", {v.name: [float(v.annotation.abnormal)] for v in export.videos})
    return [
        *write_splits(export),
        *write_test_order(export, export.of_split("test")),
        f"GT/frame_label.pickle: {len(labelled)} of {len(export.videos)} videos",
    ]


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from require_both_kinds(export)
    yield from require_lists_and_aucs(export)
    yield from locate_export(export)
    yield from save_scores("result", "all_predict_np")
    yield SEED
    yield Option("--feature_modal", export.modality, default="combine")
    yield Option("--feature_size", export.channels, default=2048)
    yield Option("--sample_size", count_pairs(export, USUAL_PAIRS), default=USUAL_PAIRS)
    # An epoch has one step per training video, and it does not test or save at the end.
    interval = min(TEST_INTERVAL, EPOCHS * len(export.of_split("train")))
    yield Option("--snapshot", interval, default=TEST_INTERVAL)
    if name := find_name(export.of_split("test"), r"\."):
        yield Remark(f"{DOT_IN_PLOT}, such as {name}, so the command turns its plots off.")
        yield Option("--plot", 0)
    yield Run(f"Train. It tests every {interval} steps", "python main.py")
    yield Scores(SCORES_FILE, export.out / SCORE_ORDER_NAME)


ARNET_LAYOUT = TrainerLayout(
    ArNetFormat(),
    write_arnet_labels,
    "features_video/i3d/{}",
    repositories=[
        Repository(
            "AR-Net",
            "wanboyang/Anomaly_AR_Net_ICME_2020",
            "82e18e1c646d4b53716b9c91a50e6e466bcb9a02",
            _steps,
            REPAIRS,
            modules=("torch", "sklearn", "matplotlib"),
        )
    ],
)
