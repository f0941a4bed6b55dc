"""LBR-SPR's steps. It trains without labels on the test videos."""

import glob
import io
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import numpy as np

from features.exchange.trainers.cubes.dataset import CubeDataset, require_cubes, require_labels
from features.exchange.trainers.expected_files import ExpectedContents, ExpectedImages
from features.exchange.trainers.repairs import UNSAFE_LOADING, numpy_int
from features.exchange.trainers.steps import (
    SAVE_SCORES,
    SCORES_FILE,
    Environment,
    FurtherExport,
    Link,
    Option,
    Remark,
    Replace,
    Repository,
    Run,
    Scores,
    Step,
)

# The height and width in its `frame_info`.
FRAME_SIZES = {"UCSDped1": (158, 238), "UCSDped2": (240, 360), "avenue": (360, 640), "ShanghaiTech": (480, 856)}
# Its folder for ShanghaiTech's labels, with one npy file for each video.
LABEL_FOLDER = "raw_datasets/{}/Testing/test_frame_mask"
_REPAIRS: list[Replace | Environment] = [
    UNSAFE_LOADING,
    numpy_int("test.py", "utils.py", "vad_datasets.py"),
    Replace(
        "It would divide each batch among all GPUs that it sees, which also changes its batch normalisation",
        "train.py",
        {"use_flow=use_flow)).cuda()": "use_flow=use_flow), device_ids=[0]).cuda()"},
    ),
]


def _steps(dataset: CubeDataset) -> Iterator[Step]:
    yield from require_cubes(dataset)
    yield from require_labels(dataset)
    yield FurtherExport("cubes", "lbrspr", dataset.out, dataset.cube_files)
    # Its test reads the labels together with the frames.
    yield FurtherExport("frames", "lbrspr", dataset.out, [_frames(dataset)])

    yield Remark("It also imports pypng, scikit-learn and matplotlib. The script needs no mmdetection or FlowNet2.")
    yield Link(dataset.out / "data", "data")
    yield Link(dataset.out / "raw_datasets", "raw_datasets")
    yield Replace("It must keep its model out of the export", ("train.py", "test.py"), {"data_root_dir, '{}_": "'{}_"})
    yield from _label_steps(dataset)
    yield from _box_edits(dataset)
    if any(map(glob.has_magic, dataset.test)):
        texts = {"join(video, '*'": "join(glob.escape(video), '*'"}
        yield Replace("It takes the names of some videos for patterns", "vad_datasets.py", texts)
    yield Replace(SAVE_SCORES, "test.py", {"auc = save_": f"np.save('{SCORES_FILE}', all_frame_scores); auc = save_"})

    with_flow = f"replace configs/{dataset.place.name}.cfg 'use_flow = False' 'use_flow = True'"
    train = f"Train on the test videos. For its variant with flow, put `{with_flow}` before this"
    for purpose, script in ((train, "train.py"), ("Test", "test.py")):
        yield Option("--dataset_name", dataset.place.name)
        yield Option("--mode", "test")
        yield Run(purpose, f"python {script}")
    yield Remark("Do not evaluate `preds` in its frame_results.npz, which is sorted by label.")
    yield Scores(SCORES_FILE, dataset.order, smoothed=True, protocol="lbrspr-published")


def _frames(dataset: CubeDataset) -> ExpectedImages:
    """Return the test frames that it must find. They may be the benchmark's own, beside UCSD's folders of masks."""
    place = dataset.place
    counts = {name: video.frames for name, video in dataset.test.items()}
    return ExpectedImages(dataset.out / "raw_datasets" / place.name / place.test, place.suffix, counts)


def _label_file(path: Path, labels: np.ndarray) -> bytes:
    """Return a video's file as `export labels` writes it, or the benchmark's own if that has the same values."""
    with suppress(OSError, ValueError, EOFError):
        if np.array_equal(np.load(path), labels):
            return path.read_bytes()
    np.save(content := io.BytesIO(), labels.astype(np.uint8))
    return content.getvalue()


def _label_steps(dataset: CubeDataset) -> Iterator[Step]:
    """Give it the dataset's labels. Only Avenue's format is part of the layout."""
    name = dataset.place.name
    if name == "avenue":
        yield FurtherExport("labels", "lbrspr", dataset.out, [dataset.label_files()])
        return

    folder = LABEL_FOLDER.format(name)
    out = dataset.out / folder
    files = {f"{video}.npy": _label_file(out / f"{video}.npy", labels) for video, labels in dataset.labels.items()}
    yield FurtherExport("labels", "shanghaitech", out, [ExpectedContents(out, files)], replaces=out)
    if name != "ShanghaiTech":
        labels = f"np.concatenate([np.load('{folder}/%s.npy' % video) for video in dataset.videos])"
        yield Replace("It must read frame labels in place of pixel masks", "test.py", {"np.array(all_targets)": labels})


def _box_edits(dataset: CubeDataset) -> Iterator[Replace]:
    """It paints each box's score into an image, and ignores without an error what it cannot paint."""
    height, width = FRAME_SIZES[dataset.place.name]
    largest_height = max(video.height for video in dataset.test.values())
    largest_width = max(video.width for video in dataset.test.values())
    if largest_height > height or largest_width > width:
        texts = {f"({height}, {width},": f"({largest_height}, {largest_width},"}
        yield Replace(f"It ignores boxes beyond {width} x {height}", "vad_datasets.py", texts)
    if dataset.least_corner <= -1:
        texts = {"[y_min:y_max, x_min:x_max]": "[max(y_min, 0):y_max, max(x_min, 0):x_max]"}
        yield Replace("It ignores boxes that start above or left of the frame", "test.py", texts)


LBRSPR = Repository(
    "LBR-SPR",
    "yuguangnudt/LBR_SPR",
    "420d334dad8f84cdbb96926195a989504e121ba8",
    _steps,
    _REPAIRS,
    modules=("torch", "torchvision", "sklearn", "matplotlib", "cv2", "png"),
    splits=("test",),
)
