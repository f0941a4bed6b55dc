"""AnomalyCLIP's layout and steps."""

import re
from collections.abc import Iterator, Sequence

from features.datasets.clip_formats.npy import SingleCropFormat
from features.errors import ConfigError
from features.exchange.trainers.clips.shared.label_files import NORMAL_CLASS
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo, write_lines
from features.exchange.trainers.clips.shared.requirements import count_pairs, require_both_kinds, require_file
from features.exchange.trainers.clips.shared.text_prompts import (
    CLIP_MODULES,
    DOWNLOADS_CLIP,
    anomaly_classes,
    require_abnormal_test_video,
    require_clip_channels,
)
from features.exchange.trainers.repairs import ONE_LIGHTNING_PROCESS, UNSAFE_LOADING, repair_clip_loader
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, SCORE_ORDER_SUMMARY, write_score_order
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Copy,
    Environment,
    FixedSeed,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)
from features.utils.text.quoting import csv_line

ABNORMAL_LIST = "Anomaly_Train_Abnormal.txt"
NORMAL_LIST = "Anomaly_Train_Normal.txt"
TEST_LIST = "Anomaly_Test.txt"
ANNOTATION = "Temporal_Anomaly_Annotation_for_Testing_Videos.txt"
MODULE = "src/models/anomaly_clip_module.py"
LOADER = "src/data/components/feature_dataset.py"
CLIP_LOADER = "src/models/components/clip/clip.py"
# The datasets that have other hyperparameters than UCF-Crime -> the names of their configs.
EXPERIMENTS = {"xd_violence": "xdviolence", "shanghaitech-weak": "shanghaitech"}
PAIRS = 32
WHITESPACE = re.compile(r"\s")
_COLLECT_OUTPUTS = """def on_test_batch_end(self, output, *_):
        vars(self).setdefault('test_outputs', []).append(output)

    def on_test_epoch_end(self):
        outputs = self.test_outputs"""
_REPAIRS: list[Replace | Environment] = [
    ONE_LIGHTNING_PROCESS,
    UNSAFE_LOADING,
    repair_clip_loader(CLIP_LOADER),
    Replace(
        "Python 3.14 checks the help of each option, and rejects that of Hydra 1.3",
        "src/train.py",
        {"if __name__": "import argparse; argparse.ArgumentParser._check_help = lambda *_: None\nif __name__"},
    ),
    Replace(
        "Lightning 1.9 has dropped the old name of its loggers' class",
        ("src/train.py", "src/utils/instantiators.py"),
        {"import LightningLoggerBase": "import Logger as LightningLoggerBase"},
    ),
    Replace(
        "Lightning 2 does not collect the outputs of its test",
        MODULE,
        {"def test_epoch_end(self, outputs: List[Any]):": _COLLECT_OUTPUTS},
    ),
]


def write_anomalyclip_labels(export: ClipExport) -> list[str]:
    """Write AnomalyCLIP's lists `path first last class` (1-based), class indices and annotation file."""
    names = _class_names(export)
    training = export.of_split("train")
    tested = export.abnormal_first("test")
    write_lines(
        export.folder / f"{export.dataset}_labels.csv",
        ["id,name", *(csv_line(n, name) for n, name in enumerate(names))],
    )
    write_score_order(export.folder / SCORE_ORDER_NAME, [(video.id or video.name, video.rows) for video in tested])
    return [
        _write_frames(export, ABNORMAL_LIST, [video for video in training if video.annotation.abnormal], names),
        _write_frames(export, NORMAL_LIST, [video for video in training if not video.annotation.abnormal], names),
        _write_frames(export, TEST_LIST, tested, names),
        f"{export.dataset}_labels.csv: {len(names)} classes; set normal_id: {names.index(NORMAL_CLASS)}",
        _write_annotation(export),
        f"{SCORE_ORDER_NAME}: {SCORE_ORDER_SUMMARY}",
    ]


def _class_names(export: ClipExport) -> list[str]:
    """Return all classes, sorted as AnomalyCLIP sorts its prompts."""
    return sorted({NORMAL_CLASS, *map(_capitalize, anomaly_classes(export))})


def _capitalize(name: str) -> str:
    """Convert `car accident` to `Car_accident`."""
    return _as_one_word(f"{name[:1].upper()}{name[1:]}")


def _as_one_word(name: str) -> str:
    """Replace whitespace, at which AnomalyCLIP splits its lines, with underscores."""
    return WHITESPACE.sub("_", name)


def _write_frames(export: ClipExport, name: str, videos: Sequence[ClipVideo], classes: Sequence[str]) -> str:
    """Write a video list with one line per video: path, 1, number of feature rows, class index."""
    lines = []
    for video in videos:
        path = export.files[video.name][0].removesuffix(".npy")
        number = classes.index(_capitalize(video.class_name))
        lines.append(f"{path} 1 {video.rows} {number}")
    return export.write(name, lines)


def _write_annotation(export: ClipExport) -> str:
    """Write each test video's name, class and 1-based, inclusive intervals, which -1 pads to at least two."""
    lines = []
    for video in export.of_split("test"):
        if video.annotation.abnormal and video.annotation.runs is None:
            return f"no {ANNOTATION}: the abnormal frames of {video.name} are not annotated"
        numbers = [number for start, stop in video.annotation.runs or () for number in (start + 1, stop)]
        cells = [f"{video.name}.mp4", _as_one_word(video.class_name), *numbers, *[-1] * (4 - len(numbers))]
        lines.append("  ".join(map(str, cells)))
    return export.write(ANNOTATION, lines)


def require_per_frame_features(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError unless there is one vector per frame: AnomalyCLIP treats rows as frames."""
    for video in videos:
        if video.labels is not None and len(video.labels) != video.rows:
            raise ConfigError(
                f"AnomalyCLIP needs one vector per frame, but {video.name} has {video.rows} for "
                f"{len(video.labels)} frames; set 'clips: anomalyclip' to compute them from the videos"
            )


def _by_class(video: ClipVideo) -> str:
    """Return a path in a folder named after the video's class."""
    folder = _as_one_word(video.class_name).replace("/", "_")  # a dataset must not choose where we write
    return f"{folder}/{video.name}"


def _steps(export: ClipExport) -> Iterator[Step]:
    yield from require_clip_channels(export, "anomalyclip")
    yield from require_both_kinds(export)
    yield from require_file(export, ANNOTATION)
    yield from require_abnormal_test_video(export)

    yield Copy({export.out / f"{export.dataset}_labels.csv": "data/labels.csv"})
    yield from _allow_spaces(export)
    yield Replace(
        "It unpacks four of its loader's five values",
        MODULE,
        {"nlabels, _, _ in": "nlabels, _, _, _ in", "segment_size = batch": "segment_size, _ = batch"},
    )
    yield Replace("It writes to a folder of its authors' container", MODULE, {"/usr/src/app/logs": "logs"})
    top = min(5, len(_class_names(export)) - 1)
    yield Replace("It assumes at least five anomaly classes", MODULE, {"k=5": f"k={top}", ":4]": f":{top - 1}]"})
    save = f"np.save('{SCORES_FILE}', abnormal_scores.cpu().numpy())"
    yield Replace(SAVE_SCORES, MODULE, {"f1_scores = {}": f"{save}; f1_scores = {{}}"})

    experiment = EXPERIMENTS.get(export.dataset, "ucfcrime")
    yield Replace("It takes the seed 0 for none", "src/train.py", {'if cfg.get("seed"):': "if cfg.seed is not None:"})
    yield FixedSeed(f"configs/experiment/{experiment}.yaml", "seed: ", 1024)
    command = ["python src/train.py", f"experiment={experiment}", "logger=csv", *_data_options(export)]
    yield Run(f"Train and test. {DOWNLOADS_CLIP}", " ".join(command))
    yield Run("Read its results", f"cat logs/eval/runs/{experiment}/metrics.json")
    yield Scores(SCORES_FILE, export.out / SCORE_ORDER_NAME)


def _allow_spaces(export: ClipExport) -> Iterator[Replace]:
    paths = [files[0] for files in export.files.values()]
    if spaced := next(filter(WHITESPACE.search, paths), None):
        texts = {"x.strip().split()": "x.rsplit(maxsplit=3)"}
        if any(WHITESPACE.search(video.name) for video in export.of_split("test")):
            texts["line.strip().split()[0]"] = "line.rpartition('.mp4  ')[0] + '.mp4'"
            texts["line.strip().split()[2:]"] = "line.rpartition('.mp4  ')[2].split()[1:]"
        yield Replace(f"It splits paths at spaces, such as {spaced!r}", LOADER, texts)


def _data_options(export: ClipExport) -> list[str]:
    """Return Hydra's overrides. The code is inside the export, so that no path has a character that Hydra parses."""
    names = _class_names(export)
    options = {
        "annotation_file_anomaly": f"../{ABNORMAL_LIST}",
        "annotation_file_normal": f"../{NORMAL_LIST}",
        "annotation_file_test": f"../{TEST_LIST}",
        "annotation_file_temporal_test": f"../{ANNOTATION}",
        "labels_file": "data/labels.csv",
        "num_classes": len(names),
        "normal_id": names.index(NORMAL_CLASS),
    }
    pairs = count_pairs(export, PAIRS)
    if pairs < PAIRS:
        options["batch_size"] = 2 * pairs
    return [f"data.{name}={value}" for name, value in options.items()]


_MODULES = (
    *(*CLIP_MODULES, "pytorch_lightning", "torchmetrics", "hydra", "colorlog", "pyrootutils"),
    *("dotmap", "einops", "axial_attention", "matplotlib", "seaborn", "rich", "cv2"),
)
ANOMALYCLIP_LAYOUT = TrainerLayout(
    SingleCropFormat(),
    write_anomalyclip_labels,
    place=_by_class,
    check=require_per_frame_features,
    timing="frames",
    repositories=[
        Repository(
            "AnomalyCLIP",
            "lucazanella/AnomalyCLIP",
            "6e58b6ef32e79e855a13fadeea9c39a8ef89f2e4",
            _steps,
            _REPAIRS,
            modules=_MODULES,
            clip_loader=CLIP_LOADER,
        )
    ],
)
