"""HF2-VAD's steps. It evaluates after each epoch, so even training needs the labels."""

from collections.abc import Iterator

from features.exchange.trainers.cubes.dataset import CubeDataset, is_abnormal, require_cubes, require_labels
from features.exchange.trainers.repairs import UNSAFE_LOADING, numpy_int
from features.exchange.trainers.steps import (
    KEEP_LAST,
    SAVE_SCORES,
    SCORES_FILE,
    USUAL_MODULES,
    Environment,
    FurtherExport,
    Link,
    Obstacle,
    Option,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

FIRST_FRAME = 4  # it predicts a frame from the four before it
CONFIGS = ("cfgs/ml_memAE_sc_cfg.yaml", "cfgs/cfg.yaml", "cfgs/finetune_cfg.yaml")
_RETRIEVE = (
    "retrieve = lambda config, key, default: config.get(key, config['model_paras'].get(key.split('/')[-1], default))"
)
_REPAIRS: list[Replace | Environment] = [
    UNSAFE_LOADING,
    numpy_int("datasets/dataset.py"),
    Replace(
        "It needs only one function of edflow, which requires Pillow 6",
        "models/vunet.py",
        {"from edflow.util import retrieve": _RETRIEVE},
    ),
]


def _steps(dataset: CubeDataset) -> Iterator[Step]:
    yield from _obstacles(dataset)
    name = dataset.place.name
    folder = dataset.out / "data" / name
    yield FurtherExport("cubes", "hf2vad", dataset.out, dataset.cube_files)
    shipped_labels = folder / "ground_truth_demo/gt_label.json"  # a checkout comes with the benchmark's
    yield FurtherExport("labels", "hf2vad", dataset.out, [dataset.label_files()], replaces=shipped_labels)

    yield Link(folder, f"data/{name}", displaces=True)
    yield Replace("Its configs name the dataset", CONFIGS, {"ped2": name})
    lengths = [video.frames for video in dataset.test.values()]
    metadata = {"testing_video_num": len(lengths), "testing_frames_cnt": lengths}
    yield Replace(
        "It assumes the lengths of a benchmark's test videos",
        ("eval.py", "ml_memAE_sc_eval.py"),
        {"testset_num_frames =": f"METADATA[dataset_name] = {metadata}; testset_num_frames ="},
    )
    yield Replace(
        SAVE_SCORES, "utils/eval_utils.py", {"return auroc": f"np.save('{SCORES_FILE}', preds); return auroc"}
    )
    yield Replace(KEEP_LAST, ("ml_memAE_sc_train.py", "train.py", "finetune.py"), {"if auc > best_auc": "if True"})

    yield Run("Train the autoencoder of flow", "python ml_memAE_sc_train.py")
    yield Run("Train the predictor of frames", "python train.py")
    yield Run("Fine-tune both", "python finetune.py")
    yield Option("--model_save_path", f"ckpt/{name}_ML_MemAE_SC_CVAE_finetune/best.pth")
    yield Option("--cfg_file", CONFIGS[-1])
    yield Run("Test its last checkpoint", "python eval.py")
    yield Scores(SCORES_FILE, dataset.order, FIRST_FRAME, smoothed=True, protocol="hf2vad")


def _obstacles(dataset: CubeDataset) -> Iterator[Obstacle]:
    if dataset.train and all(map(is_abnormal, dataset.train)):
        yield Obstacle("it needs normal training videos, but all are abnormal; add some")
    yield from require_cubes(dataset)
    for video in dataset.test.values():
        if video.frames <= FIRST_FRAME:
            yield Obstacle(
                f"it needs {FIRST_FRAME + 1} frames in each test video, but {video.id} has {video.frames}; remove it"
            )
    yield from require_labels(dataset, FIRST_FRAME)


HF2VAD = Repository(
    "HF2-VAD",
    "LiUzHiAn/hf2vad",
    "580fabed6e71b875ea64dee422c68d2c29a6f441",
    _steps,
    _REPAIRS,
    modules=(*USUAL_MODULES, "torchvision", "cv2", "yaml", "tensorboardX"),
)
