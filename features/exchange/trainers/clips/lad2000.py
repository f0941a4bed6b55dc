"""LAD2000's layout and steps."""

from collections.abc import Iterator, Sequence

from features.datasets.base import NORMAL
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
from features.exchange.trainers.clips.shared.label_files import (
    padded_labels,
    require_labels,
    write_pickle,
    write_splits,
)
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.clips.shared.named_lists import (
    find_name,
    require_clip_labels,
    require_clips,
    write_test_order,
)
from features.exchange.trainers.clips.shared.requirements import require_both_kinds, shortest_test_video
from features.exchange.trainers.score_order import SCORE_ORDER_NAME
from features.exchange.trainers.steps import (
    SCORES_FILE,
    Obstacle,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)
from features.utils.text.formatting import format_count

WINDOW_CLIPS = 5
MAP_CELLS = 16  # its network folds each feature vector into maps of 4 x 4


def write_lad2000_labels(export: ClipExport) -> list[str]:
    """Write LAD2000's splits, frame labels (1, frames) and class indices: official, then others, then normal."""
    classes = _list_classes(export)
    numbers = {name: number for number, name in enumerate(classes)}
    video_labels = {video.name: numbers[video.annotation._class_name] for video in export.videos}
    folder = export.folder / "GT"
    write_pickle(folder / "frame_label_IET.pickle", {video.name: padded_labels(video)[None] for video in export.videos})
    write_pickle(folder / "video_label_IET.pickle", video_labels)
    return [
        *write_splits(export),
        *write_test_order(export, export.of_split("test")),
        f"GT: {format_count(len(classes), 'class', 'classes')}, numbered from 0: {', '.join(classes)}",
    ]


def _list_classes(export: ClipExport) -> list[str]:
    """Return the classes in the order of their indices. `NORMAL` is absent if all normal videos are filed under one."""
    used = {video.annotation._class_name for video in export.videos}
    others = sorted(used.difference(export.classes), key=lambda name: (name == NORMAL, name))
    return [*export.classes, *others]


def require_all_labels(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if any video lacks frame labels: LAD2000's training is fully supervised."""
    require_labels("LAD2000's trainer needs the labels of all frames", videos)


def _count_pairs(export: ClipExport) -> int:
    """Return the pairs of a batch. It tells abnormal from normal videos by their frame labels."""
    kinds = [bool(padded_labels(video).any()) for video in export.of_split("train")]
    return min(USUAL_PAIRS, kinds.count(True), kinds.count(False))


def _obstacles(export: ClipExport) -> Iterator[Obstacle]:
    yield from require_both_kinds(export)
    yield from require_clip_labels(export.of_split("train"))
    if not _count_pairs(export):
        yield Obstacle("it needs training videos with and without abnormal frames; check their frame labels")
    yield from require_lists_and_aucs(export)
    yield from require_clips(export.of_split("test"))


def _correct_test(export: ClipExport) -> Iterator[Replace]:
    mixed = "view(args.max_seqlen, features_overlap.shape[-2]//args.max_seqlen, features_overlap.shape[-1])"
    yield Replace(
        "As published, its test mixes the clips of different windows, which lowers the AUC; omit this to keep it",
        "test.py",
        {mixed: "view(-1, args.max_seqlen, features.shape[-1]).transpose(0, 1)"},
    )
    if any(video.rows % WINDOW_CLIPS for video in export.of_split("test")):
        yield Replace(
            "As published, its AUC leaves out up to four clips at the end of each video",
            "eval.py",
            {"(clip_number - 1) * (16 * args.max_seqlen)": "len(ano_scores) - 16 * extend_number[0]"},
        )
    if shortest_test_video(export) == 1:
        yield Replace("It needs two clips in each test video", "test.py", {"squeeze()": "squeeze(0)"})
    if name := find_name(export.of_split("test"), r"\."):
        yield Replace(f"{DOT_IN_PLOT}, such as {name}", "train.py", {"plot=1": "plot=0"})


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from _obstacles(export)
    yield from locate_export(export)
    if padding := -export.channels % MAP_CELLS:
        fold = ".view(x.shape[0], x.shape[1], -1"
        yield Replace(
            f"It needs a multiple of {MAP_CELLS} channels", "model.py", {f"x{fold}": f"F.pad(x, (0, {padding})){fold}"}
        )
    yield from _correct_test(export)
    yield from save_scores("ano_result", "all_ano_predict_np")
    yield SEED
    yield Option("--feature_modal", export.modality, default="rgb")
    yield Option("--feature_size", export.channels + padding, default=2048)
    yield Option("--sample_size", _count_pairs(export), default=USUAL_PAIRS)
    yield Option("--ano_class", len(_list_classes(export)), default=14)
    yield Run(
        "Train with the settings of its LAD2000T_i3d.sh. It tests every 200 steps",
        "python main.py --model_name AED_T --feature_pretrain_model i3d --Lambda 1_10",
    )
    yield Scores(SCORES_FILE, export.out / SCORE_ORDER_NAME)


LAD2000_LAYOUT = TrainerLayout(
    ArNetFormat(),
    write_lad2000_labels,
    "features_video/i3d/{}",
    check=require_all_labels,
    repositories=[
        Repository(
            "LAD2000",
            "wanboyang/anomaly_detection_LAD2000",
            "ca51f97361460e98764b3d817a3ab11ab82893f0",
            _steps,
            REPAIRS,
            modules=("torch", "sklearn", "matplotlib"),
        )
    ],
)
