"""Ground truth of the weakly supervised test sets, and a helper that evaluates one system.

Labels map each video to an int8 array (frames,), in the order of the official lists. The ground truth is in the
external data folder, so a test that reads it needs the fixture and the marker `shared`.
"""

import json
from collections.abc import Sequence
from typing import Any

import numpy as np

from features.datasets.annotations.clip_labels import align_to_clips, to_half_open
from features.datasets.base import Annotation
from features.evaluate.evaluation import Evaluation, System, evaluate
from features.evaluate.protocols import Protocol
from features.evaluate.records import Role
from features.video.windows import clip_count
from tests.support.paths import SHARED

DATA = SHARED / "data"


def evaluate_one(
    scores: dict[str, np.ndarray],
    labels: dict[str, np.ndarray],
    protocols: Sequence[Protocol],
    *,
    name: str = "model",
    role: Role = "model",
    classes: dict[str, str] | None = None,
    **facts: Any,
) -> Evaluation:
    """Evaluate one system; `facts` are fields of `System`."""
    return evaluate([System(name, role, scores, **facts)], labels, protocols, classes=classes)


def synthetic_test_set() -> dict[str, np.ndarray]:
    """120 videos in the manner of a weakly supervised test set: 30 short abnormal ones, then long normal ones."""
    random, labels = np.random.default_rng(0), {}
    for number in range(30):
        row = np.zeros(random.integers(200, 600), np.int8)
        first = random.integers(len(row) // 2)
        row[first : first + len(row) // 3] = 1
        labels[f"abnormal_{number:02d}"] = row
    return labels | {f"normal_{number:02d}": np.zeros(random.integers(400, 1200), np.int8) for number in range(90)}


def shanghaitech() -> dict[str, np.ndarray]:
    """199 videos, 141,870 frames."""
    masks = np.load(DATA / "shanghaitech_i3d/test_frame_mask.npz")
    listed = json.loads((DATA / "shanghaitech_i3d/weak_split.json").read_text())["test"]
    return {
        video["name"]: masks[video["name"]].astype(np.int8) if video["label"] else np.zeros(video["frames"], np.int8)
        for video in listed
    }


def shanghaitech_clips() -> dict[str, np.ndarray]:
    """ShanghaiTech labels aligned to RTFM's features: 143,888 frames."""
    return {
        video: align_to_clips(labels, clip_count(len(labels), 16, 16, "repeat-extra"))
        for video, labels in shanghaitech().items()
    }


def shanghaitech_whole_clips() -> dict[str, np.ndarray]:
    """ShanghaiTech labels truncated to whole clips: 140,704 frames."""
    return {video: labels[: len(labels) // 16 * 16] for video, labels in shanghaitech().items()}


def ucf_crime() -> dict[str, np.ndarray]:
    """290 videos, 1,111,808 frames, intervals as the official evaluation reads them."""
    listed = json.loads((DATA / "ucf_crime/test_annotation.json").read_text())
    return {
        video["name"]: Annotation(video["class"], to_half_open(video["intervals"], "official")).labels(video["frames"])
        for video in listed
    }


def ucf_classes() -> dict[str, str]:
    """Return each video's anomaly class, or `normal`."""
    listed = json.loads((DATA / "ucf_crime/test_annotation.json").read_text())
    return {video["name"]: "normal" if video["class"].lower() == "normal" else video["class"] for video in listed}


def xd_violence() -> dict[str, np.ndarray]:
    """800 videos, 2,330,384 frames."""
    stored = np.load(DATA / "xd_violence/frames_evaluated.npz")
    labels = {
        name: np.zeros(frames, np.int8)
        for name, frames in zip(stored["names"].tolist(), stored["length"].tolist(), strict=True)
    }
    for line in (DATA / "xd_violence/annotations.txt").read_text().splitlines():
        name, *bounds = line.split()
        for first, after in zip(bounds[::2], bounds[1::2], strict=True):
            labels[name][int(first) : int(after)] = 1
    return labels
