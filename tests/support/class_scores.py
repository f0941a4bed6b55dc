"""Oracles of the segment mAP by class: plain definitions, and VadCLIP's script.

Each takes the class names with `normal` first, each video's scores (frames, classes), and each video's intervals as
(class, start, stop). It returns one value per IoU.
"""

import os
import runpy
from itertools import groupby
from pathlib import Path
from statistics import fmean

import pytest

IOUS = (0.1, 0.2, 0.3, 0.4, 0.5)
XD_CODES = {
    "normal": "A",
    "fighting": "B1",
    "shooting": "B2",
    "riot": "B4",
    "abuse": "B5",
    "car accident": "B6",
    "explosion": "G",
}


def propose(values, published):
    """Return a video's (confidence, frames) for one class."""
    top = sorted(values, reverse=True)[: len(values) // 16]
    if published and sum(top) <= 0:
        return []
    level = max(values) - 0.6 * (max(values) - min(values))
    runs = [set(frames) for above, frames in groupby(range(len(values)), lambda at: values[at] > level) if above]
    of_video = 0.7 * fmean(top or [max(values)])
    return [(max(values[at] for at in run) + of_video, run) for run in runs if len(run) > 1]


def naive_aps(name, column, scores, truth, published=False):
    """Return a class's AP at each IoU, or None if nothing is proposed. Confidences must not tie."""
    proposals = [
        (confidence, video, run)
        for video, values in enumerate(scores)
        for confidence, run in propose(values[:, column].tolist(), published)
    ]
    proposals.sort(key=lambda proposal: -proposal[0])
    aps = []
    for least in IOUS:
        free = [[set(range(start, stop)) for each, start, stop in runs if each == name] for runs in truth]
        total = sum(map(len, free))
        precisions = []
        for rank, (_, video, run) in enumerate(proposals, start=1):
            ious = [len(run & anomaly) / len(run | anomaly) for anomaly in free[video]]
            if max(ious, default=0) >= least:
                del free[video][ious.index(max(ious))]
                precisions.append((len(precisions) + 1) / rank)
        aps.append(sum(precisions) / max(total, 1))
    return aps if proposals else None


def naive_class_map(names, scores, truth):
    occurring = {name for runs in truth for name, _, _ in runs} - {"normal"}
    aps = [naive_aps(name, names.index(name), scores, truth) or [0] * len(IOUS) for name in occurring]
    return [fmean(column) for column in zip(*aps, strict=True)]


def naive_published_map(benchmark, names, scores, truth):
    if benchmark == "ucf":
        truth = [[run for run in runs if run[0] != "normal"] for runs in truth]
    aps = [naive_aps(name, column, scores, truth, published=True) for column, name in enumerate(names)]
    return [0] * len(IOUS) if None in aps else [fmean(column) for column in zip(*aps, strict=True)]


def vadclip_map(benchmark, names, scores, truth):
    """Run the script for `ucf` or `xd`, with labels as its `make_gt_mAP_*.py` write them. Skips without a checkout."""
    folder = os.environ.get("FEATURES_TRAINERS")
    script = Path(folder or "", "VadCLIP/src/utils", f"{benchmark}_detectionMAP.py")
    if not folder or not script.is_file():
        pytest.skip("needs a checkout of nwpu-zxr/VadCLIP in the folder that FEATURES_TRAINERS names")
    codes = XD_CODES if benchmark == "xd" else {name: name for name in names} | {"normal": "A"}
    segments = [[run[1:] for run in runs] for runs in truth]
    labels = [[codes[run[0]] for run in runs] for runs in truth]
    percent, ious = runpy.run_path(str(script))["getDetectionMAP"](scores, segments, labels)
    assert tuple(ious) == IOUS
    return [value / 100 for value in percent]
