"""MIST's layout and steps."""

from collections.abc import Iterator, Sequence

import numpy as np

from features.datasets.clip_formats.mist import FILE_NAME, MistFormat
from features.datasets.files import write_array
from features.exchange.trainers.clips.shared.label_files import (
    labels_as_float32,
    padded_labels,
    require_labels,
    write_annotation,
)
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.clips.shared.named_lists import (
    find_name,
    require_clips,
    require_test_auc,
    write_test_order,
)
from features.exchange.trainers.clips.shared.requirements import count_pairs, require_both_kinds
from features.exchange.trainers.repairs import keep_given_gpu
from features.exchange.trainers.score_order import SCORE_ORDER_NAME
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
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
from features.utils.text.formatting import format_count

TRAIN_LIST = "SH_Train_new.txt"
TEST_LIST = "SH_Test_NEW.txt"
MASKS = "test_frame_mask"
FIRST_STAGE = "stage1training"
SCRIPT = "train_MIL_Generator.py"
USUAL_PAIRS = 40
PART_CLIPS = 7
_REPAIRS = [keep_given_gpu(f"{FIRST_STAGE}/{SCRIPT}", "args.gpu")]


def write_mist_labels(export: ClipExport) -> list[str]:
    """Write MIST's lists `name,label` (with lengths of normal test videos), masks and annotation file."""
    train = export.of_split("train")
    # The first stage scores in the order of the list, and the second in that of its keys `<name>-<clip>`.
    test = sorted(export.of_split("test"), key=lambda video: f"{video.name}-")
    abnormal = [video for video in test if video.annotation.abnormal]
    frames = {video.name: len(labels_as_float32(video)) for video in test}
    tested = [f"{v.name},1,-1" if v.annotation.abnormal else f"{v.name},0,{len(padded_labels(v))}" for v in test]
    for video in abnormal:
        write_array(export.folder / MASKS / f"{video.name}.npy", padded_labels(video).astype(np.uint8))
    return [
        export.write(TRAIN_LIST, [f"{video.name},{int(video.annotation.abnormal)}" for video in train]),
        export.write(TEST_LIST, tested),
        *write_test_order(export, test),
        f"{MASKS}: {format_count(len(abnormal), 'mask')}",
        write_annotation(export, "Temporal_Anomaly_Annotation_New.txt", frames, separator="\t"),
    ]


def require_test_labels(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError if a test video lacks frame labels: MIST reads masks and lengths."""
    require_labels("MIST needs the frame labels of test videos", [video for video in videos if video.split == "test"])


def _edits(export: ClipExport) -> Iterator[Replace]:
    script = f"{FIRST_STAGE}/{SCRIPT}"
    yield Replace(
        "It uses an undefined loss and no logger", script, {"l3,kl)": "l3,0)", "labels,None)": "labels,logging)"}
    )
    yield Replace("It must keep its checkpoints here", script, {"args.machine+args.model_path_pre": "'./'"})
    if name := find_name(export.of_split("test"), r"\."):
        files = (script, f"{FIRST_STAGE}/SHT_MIL_dataset.py")
        yield Replace(f"It cuts names such as {name} at the dot", files, {"[0].split('.')[0]": "[0]"})
    yield Replace(
        f"{SAVE_SCORES} and print their AUC, not only the best one",
        script,
        {"print('best_AUC": f"np.save('{SCORES_FILE}', total_scores); print('AUC', auc); print('best_AUC"},
    )


def _steps(export: ClipExport) -> Iterator[Step]:
    train = export.of_split("train")
    yield from require_both_kinds(export)
    if name := find_name(export.videos, r",|^\s"):
        yield Obstacle(f"its lists cannot hold the name '{name}'; rename that video")
    yield from require_clips(train)
    yield from require_test_auc(export)
    yield from _edits(export)
    yield Remark("The script runs its first stage. The second reads frames, which this export does not have.")
    yield FixedSeed(f"{FIRST_STAGE}/{SCRIPT}", "'--seed', type=int, default=", 0)
    yield Option("--machine", export.out)  # it puts this before each path
    yield Option("--feature_rgb_path", f"/features/{FILE_NAME}")
    yield Option("--training_txt", f"/{TRAIN_LIST}")
    yield Option("--testing_txt", f"/{TEST_LIST}")
    yield Option("--test_mask_dir", f"/{MASKS}")
    yield Option("--size", export.channels, default=1024)
    yield Option("--part_len", min(PART_CLIPS, *(video.rows for video in train)), default=PART_CLIPS)
    # With a larger batch, it trains nothing, but still reports an AUC.
    yield Option("--batch_size", count_pairs(export, USUAL_PAIRS), default=USUAL_PAIRS)
    yield Run("Train. It tests every ten epochs", f"python {SCRIPT}", FIRST_STAGE)
    yield Scores(f"{FIRST_STAGE}/{SCORES_FILE}", export.out / SCORE_ORDER_NAME)


MIST_LAYOUT = TrainerLayout(
    MistFormat(),
    write_mist_labels,
    check=require_test_labels,
    repositories=[
        Repository(
            "MIST",
            "fjchange/MIST_VAD",
            "d720cabd8db396b20d64c88733782402026e43c4",
            _steps,
            _REPAIRS,
            modules=("torch", "sklearn", "tqdm", "h5py"),
        )
    ],
)
