"""What `config/falls.yaml` gains on falls and loses among pedestrians. Part of `bench.small_people`."""

import shutil
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import av
import numpy as np

import features
from bench.support import anomalous_people as anomalous
from bench.support import reference_people as people
from bench.support.machine import shared
from bench.support.tracking_metrics import TrackingCounts, Trajectories, count_tracking_errors
from features.extract.poses.table import read_people

CHECKPOINT = "stgnf/ShanghaiTech_85_9.tar"
CROWD_CLIPS, CROWD_IOU = (14, 15, 16), 0.4  # boxes around skeletons are only approximate

Labels = dict[Path, np.ndarray]


def measure_falls(folder: Path) -> Iterator[dict[str, Any]]:
    """Yield the results of `chain-small` and `falls` on staged falls and on ShanghaiTech, in percent."""
    weights = shared("weights", needs=[CHECKPOINT])
    compute = partial(features.compute, store=folder / "store", weights=weights, threads=1)
    crowd = {people.clip_file(clip): people.frame_labels(clip) for clip in CROWD_CLIPS}
    for data, labels in (("falls", _fall_labels()), ("ShanghaiTech", crowd)):
        for config in ("chain-small", "falls"):
            entries = anomalous.pose_features(config)
            stored = [compute(path, **entries) for path in labels]
            row = {"data": data, "config": config, "poses": sum(len(each["poses"]["poses"]) for each in stored)}
            if data == "falls":
                row |= anomalous.shares(anomalous.falls(), config, {}, anomalous.MIN_IOU[data], compute)
            else:
                counts = sum(map(_tracking_errors, CROWD_CLIPS, stored, strict=True), TrackingCounts())
                row |= {"idf1": round(100 * counts.idf1.value, 1), "switches": counts.switches}
            yield row | {"auc": _frame_aucs(folder / data, labels, config, weights)}


def _fall_labels() -> Labels:
    """Return the frame labels of the falls, and of the normal clips of the same dataset."""
    abnormal, labels = dict(anomalous.falls()), {}
    for path in sorted(shared("data", "events", "videos").glob("gmdcsa_*.mp4")):
        with av.open(str(path)) as file:
            labels[path] = np.isin(np.arange(file.streams.video[0].frames), list(abnormal.get(path, ())))
    return labels


def _tracking_errors(clip: int, stored: Any) -> TrackingCounts:
    poses = read_people(stored["poses"], stored["tracks"])
    scale = people.WIDTH / stored["boxes"].meta["statistics"]["people_probe"]["frame_size"][1]
    tracks = Trajectories(poses.frames, poses.ids, scale * poses.boxes[:, :4])
    return count_tracking_errors(people.trajectories(clip), tracks, CROWD_IOU)


def _frame_aucs(root: Path, labels: Labels, config: str, weights: Path) -> dict[str, float]:
    """Run a config with the authors' STG-NF checkpoint, and return its unsmoothed AUC and those of the baselines."""
    for name in ("test", "labels/test"):
        (root / name).mkdir(parents=True, exist_ok=True)
    for path, abnormal in labels.items():
        shutil.copyfile(path, root / "test" / path.name)
        np.save(root / "labels/test" / path.stem, abnormal.astype(np.int8))
    result = features.run(
        config,
        root=root,
        features=anomalous.pose_features(config),
        models=[{"name": "stgnf", "weights": CHECKPOINT}],
        store=root.parent / "store",
        work=root.parent / "work" / f"{root.name}-{config}",
        weights=weights,
        report="table",
        cores=1,
    )
    assert not result.failed, result.failed
    return {row["model"]: round(100 * row["micro_auc"], 1) for row in result.rows}
