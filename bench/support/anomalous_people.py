"""The share of people who fall, ride or flee that get a box, a track and a score. Part of `bench.small_people`."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import av
import numpy as np

import features
from bench.events import Label, read_labels
from bench.support import reference_people as people
from bench.support.machine import shared
from features.config.schema import read_config_keys
from features.extract.poses.table import read_people
from features.installation import find_config_file
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import window_rule
from features.models.stgnf.tracks import split_into_tracks
from features.recipe import Context
from features.store.artifact import Artifact

POSE_NETWORK = "ultralight_simplepose_256x192.onnx"  # in place of RTMPose; it does not affect these counts
DETR = read_config_keys(find_config_file("chain-hub"))["features"]["boxes"]
DETR_PERSON, REFERENCE_SCORE = 1, 0.9
RIDERS = {"cyclist": (14, 6), "scooter": (16, 11)}  # the ShanghaiTech clip and the published track
# Name -> the shipped config, and the features that replace its own.
SETTINGS: dict[str, tuple[str, dict[str, Any]]] = {
    "chain-small": ("chain-small", {}),
    "chain-small with DETR": ("chain-small", {"boxes": DETR}),
    "wide-view at 10 fps": ("wide-view", {"frames": {"fps": 10, "codec": "lossless"}}),
}
# The IoU of a match. A fall has only one rough location for all its frames, but nobody else is in the room.
MIN_IOU = {"falls": 0.1, "cyclist": 0.3, "scooter": 0.3, "panic": 0.3}

Compute = Callable[..., Mapping[str, Artifact]]
# Each video, with source frame -> the anomalous people's boxes (k, 4), as fractions of the frame.
Clips = list[tuple[Path, dict[int, np.ndarray]]]


def measure_anomalous_people(folder: Path, weights: list[Path]) -> Iterator[dict[str, Any]]:
    """Yield the shares in percent for each kind of anomaly and each setting. DETR runs only on the falls."""

    def compute(video: Path, **entries: Any) -> Mapping[str, Artifact]:
        return features.compute(video, **entries, store=folder / "store", weights=weights, threads=1)

    cases = {name: [people.rider(*track)] for name, track in RIDERS.items()}
    cases["panic"] = [(path, _detect_reference(path, label, folder, compute)) for path, label in _events("panic")]
    cases["falls"] = falls()
    for data, clips in cases.items():
        for setting, (config, changes) in SETTINGS.items():
            if data == "falls" or "boxes" not in changes:
                yield {"data": data, "setting": setting, **shares(clips, config, changes, MIN_IOU[data], compute)}


def falls() -> Clips:
    """Return the staged falls, each with one location for all its abnormal frames."""
    return [
        (path, {number: label.box[None] for number, _ in _abnormal_frames(path, label)})
        for path, label in _events("fall")
    ]


def pose_features(config: str) -> dict[str, Any]:
    """Return the features of a shipped config up to its tracks, with `POSE_NETWORK` at the config's threshold."""
    entries = read_config_keys(find_config_file(config))["features"]
    threshold = {"min_score": entries["poses"]["min_score"]} if isinstance(entries["poses"], dict) else {}
    kept = {name: entry for name, entry in entries.items() if name in ("frames", "boxes")}
    tracks = entries["tracks"] if isinstance(entries["tracks"], dict) else {"backend": entries["tracks"]}
    return {**kept, "tracks": tracks, "poses": {"backend": "onnx", "weights": POSE_NETWORK, **threshold}}


def _stgnf_entry(config: str) -> dict[str, Any]:
    """Return STG-NF's entry in a shipped config."""
    models = read_config_keys(find_config_file(config))["models"]
    return next(model for model in models if isinstance(model, dict) and model["name"] == "stgnf")


def _events(kind: str) -> list[tuple[Path, Label]]:
    root = shared("data", "events", needs=["labels.csv", "videos"])
    labels = read_labels(root / "labels.csv")
    return [(root / "videos" / f"{name}.mp4", label) for name, label in labels.items() if label.kind == kind]


def _abnormal_frames(path: Path, label: Label) -> list[tuple[int, av.VideoFrame]]:
    with av.open(str(path)) as file:
        return [each for each in enumerate(file.decode(video=0)) if label.start <= each[1].time <= label.end]


def _detect_reference(path: Path, label: Label, folder: Path, compute: Compute) -> dict[int, np.ndarray]:
    """Take DETR's confident people as the reference, since the panic has no published boxes."""
    frames, images = _abnormal_frames(path, label), folder / path.stem
    images.mkdir(exist_ok=True)
    for number, frame in frames:
        frame.to_image().save(images / f"{number:04}.png")
    table, size = compute(images, boxes=DETR)["boxes"].table("boxes"), [frame.width, frame.height] * 2
    return {
        number: rows[(rows[:, 5] == DETR_PERSON) & (rows[:, 4] > REFERENCE_SCORE), :4] / size
        for (number, _), rows in zip(frames, map(table.frame, range(table.frames)), strict=True)
    }


def shares(clips: Clips, config: str, changes: dict[str, Any], iou: float, compute: Compute) -> dict[str, float]:
    """Return the number of anomalous people in all frames, and the percentage that reaches each stage."""
    model, counts = StgnfRecipe.resolve(_stgnf_entry(config), Context("folder", (), {})), Counter[str]()
    for path, references in clips:
        stored = compute(path, **pose_features(config) | changes)
        stages = _boxes_by_stage(stored, model)
        height, width = stored["boxes"].meta["statistics"]["people_probe"]["frame_size"]
        for frame, number in enumerate(stored["frames"]["frame_numbers"][:].tolist()):
            known = references.get(number, np.empty((0, 4))) * ([width, height] * 2)
            counts["people"] += len(known)
            for stage, rows in stages.items():
                counts[stage] += len(people.match(known, rows[rows[:, 0] == frame, 1:], iou)[0])
    return {"people": counts["people"], **{stage: round(100 * counts[stage] / counts["people"], 1) for stage in stages}}


def _boxes_by_stage(stored: Mapping[str, Artifact], model: StgnfRecipe) -> dict[str, np.ndarray]:
    """Return the frame and the corners (n, 5) of the people with a pose, with a track, and in a window of the model."""
    poses, rule, scored = read_people(stored["poses"], stored["tracks"]), window_rule(model), [np.empty((0, 5))]
    for track in split_into_tracks(poses):
        starts = rule.cut(track, model.seg_len, 1).starts
        frames, _ = rule.on_frames(starts, np.zeros(len(starts)), model.seg_len)
        scored.append(np.column_stack([frames, track.boxes_at(frames)]))
    rows = np.column_stack([poses.frames, poses.boxes[:, :4]])
    return {"box": rows, "track": rows[poses.ids >= 0], "score": np.concatenate(scored)}
