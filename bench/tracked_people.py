"""Tracked poses from the pixels of six annotated MOTChallenge videos, through `features.compute` and TrackEval.

    python -m bench.tracked_people FOLDER [--store FOLDER]
    python -m bench.tracked_people FOLDER --config-file chain --config device=cuda tracks.two_way=true

The first form measures `chain` with YOLOX-nano and SimplePose, and three changes to it. It needs external weights
(docs/development/testing.md), and writes bench/results/tracked_people.json. The second measures your config, and only
prints. Of a config, only the tracks and what they need are computed.

Each config runs as it is, and at 10 fps or less. Only the sampled frames are evaluated, and the videos are pooled.
`people` is the percentage of annotated boxes that a tracked pose matches, at an IoU of 0.5. `false` is the percentage
of tracked poses that match none; those on a distractor, such as a reflection, do not count. `poses` counts all
estimated poses, with or without an ID.
"""

import argparse
import configparser
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

import features
from bench.support.anomalous_people import POSE_NETWORK
from bench.support.machine import save, shared
from bench.support.mot_metrics import Truth, evaluate_tracks, percent
from bench.support.quality import require_evaluator, require_files
from features.cli.shared.configs import parse_overrides
from features.cli.short_forms.dotted_keys import apply_overrides, locate_code
from features.config.resolve import resolve
from features.config.schema import Config, open_store, read_config, read_config_keys
from features.config.stages import Stages
from features.errors import ConfigError, FeaturesError
from features.exchange.export.contents import read_contents
from features.exchange.export.mot import LINE, convert_tracks
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.pipeline.commands.compute import COMPUTE_CONFIG_KEYS
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.sources import scan_cache_for
from features.video.image_folders.image_rate import RATE_FILE
from features.video.sampling import sampled_frames

NAMES = ["TUD-Campus", "KITTI-17", "MOT16-09", "TUD-Stadtmitte", "PETS09-S2L1", "MOT16-11"]
LOW_FPS = 10
PEDESTRIAN = 1
MOT15_COLUMNS = 10

DETECTOR = "yolox_nano.onnx"
SMALL_NETWORKS = ["boxes.preset=yolo-nano", f"poses={POSE_NETWORK}"]
ALL_BOXES = ["boxes.cover=1", "boxes.clip=false"]
TRACKER = [  # as in docs/features/tracks.md
    *("tracks.backend=botsort", "tracks.camera=still", "tracks.two_way=true"),
    *("tracks.track_activation_threshold=0.5", "tracks.high_conf_det_threshold=0.4"),
]
CHANGES = [[], ALL_BOXES, ALL_BOXES + TRACKER, TRACKER]

Keys = dict[str, Any]  # of a config, before validation


class Video(NamedTuple):
    """A folder of images that states its frame rate, and the annotations of all its frames."""

    path: Path
    fps: float
    truth: Truth


def main() -> None:
    """Run the benchmark and print the results. Save them, unless they are of the user's config."""
    args = parse_arguments()
    require_files(args.folder / name / file for name in NAMES for file in ("seqinfo.ini", "gt/gt.txt"))
    evaluator = require_evaluator("trackeval")
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        project = Path(folder)
        videos = [link_video(args.folder / name, project / name) for name in NAMES]
        folders = {"store": args.store or project / "store", "work": project / "work"}
        try:
            for changes, keys in read_configs(args.config_file, args.config):
                for max_fps in (None, LOW_FPS):
                    rows.append({"changes": changes, "max_fps": max_fps} | measure(videos, keys | folders, max_fps))
                    print(rows[-1], flush=True)
        except FeaturesError as error:
            raise SystemExit(str(error)) from None

    if not args.config_file:
        frames = sum(video.truth.frames for video in videos)
        save("tracked_people", {"evaluator": evaluator, "frames": frames, "networks": SMALL_NETWORKS, "rows": rows})


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="the data, as described in bench/README.md")
    parser.add_argument("--config-file", metavar="FILE", help="measure this config, or the shipped one of this name")
    parser.add_argument(
        "--config", nargs="+", action="extend", default=[], metavar="KEY=VALUE", help="override keys of that config"
    )
    parser.add_argument("--store", type=Path, help="keep the features in this store; a config's own store is not used")
    args = parser.parse_args()
    if args.config and not args.config_file:
        raise SystemExit("--config needs a config to override; pass e.g. --config-file chain")
    return args


def read_configs(file: str | None, overrides: list[str]) -> Iterator[tuple[list[str], Keys]]:
    """Yield the overrides and the resulting keys of the user's config, or else of each recorded row."""
    if file:
        yield overrides, read_keys(file, overrides)
        return

    weights = shared("weights", "onnx", needs=[DETECTOR, POSE_NETWORK])
    for changes in CHANGES:
        yield changes, read_keys("chain", SMALL_NETWORKS + changes) | {"weights": weights}


def read_keys(file: str, overrides: Sequence[str]) -> Keys:
    """Return a config's keys with the overrides, as `features run VIDEOS` reads them."""
    path = find_config_file(file)
    keys = {"dataset": "folder"} | read_config_keys(path)
    return apply_overrides(keys, locate_code(parse_overrides(overrides), path))


def link_video(sequence: Path, folder: Path) -> Video:
    """Link a sequence's images into a new folder, because their rate needs a file beside them."""
    info = configparser.ConfigParser()
    info.read(sequence / "seqinfo.ini")
    frames = info.getint("Sequence", "seqLength")
    rate = info.get("Sequence", "frameRate")
    images = [sequence / "img1" / f"{number:06}.jpg" for number in range(1, frames + 1)]
    require_files(images)

    folder.mkdir()
    for image in images:
        (folder / image.name).symlink_to(image.absolute())
    (folder / RATE_FILE).write_text(rate)
    return Video(folder, float(rate), Truth(frames, read_annotations(sequence / "gt/gt.txt")))


def read_annotations(path: Path) -> np.ndarray:
    """Return rows in MOT16's format: frame, ID, left, top, width, height, flag, class and visibility."""
    rows = np.loadtxt(path, delimiter=",", ndmin=2)
    if rows.shape[1] == MOT15_COLUMNS:  # these end with world coordinates, and are all pedestrians
        rows[:, 7:9] = PEDESTRIAN, 1
    return rows[:, :9]


def measure(videos: Sequence[Video], keys: Keys, max_fps: int | None) -> dict[str, Any]:
    """Track the videos and evaluate them. All metrics but the counts of boxes, switches and poses are percentages."""
    truths = {}
    poses = 0
    with tempfile.TemporaryDirectory() as folder:
        for video in videos:
            name = video.path.name
            limited = limit_rate(keys, video.fps, max_fps) if max_fps else keys
            rows, truths[name], count = track(video, limited)
            np.savetxt(Path(folder, f"{name}.txt"), rows, LINE)
            poses += count
        pooled, by_video = evaluate_tracks(Path(folder), truths)

    tracked = pooled["CLR_TP"] + pooled["CLR_FP"]
    return {
        "hota": percent(pooled["HOTA"]),
        "idf1": percent(pooled["IDF1"]),
        "switches": int(pooled["IDSW"]),
        "people": percent(pooled["CLR_Re"]),
        "false": percent(pooled["CLR_FP"] / max(1, tracked)),
        "poses": poses,
        "annotated_boxes": int(pooled["CLR_TP"] + pooled["CLR_FN"]),
        "hota_by_video": {name: percent(metrics["HOTA"]) for name, metrics in by_video.items()},
    }


def limit_rate(keys: Keys, source_fps: float, max_fps: float) -> Keys:
    """Make a config sample at most `max_fps`. A slower video keeps its rate, since `fps` would repeat its frames."""
    fps = min(source_fps, max_fps)
    _, stages = resolve_tracks(keys)
    if stages.sampling.nominal_rate(source_fps) <= fps:
        return keys
    return apply_overrides(keys, parse_overrides(["frames.policy=fps", "frames.every=1", f"frames.fps={fps}"]))


def resolve_tracks(keys: Keys) -> tuple[Config, Stages]:
    """Return the part of a config that its tracks need, and its recipes. Raises ConfigError unless it tracks poses."""
    config = read_config(keys | {"models": []})
    with allow_missing_weights():
        stages = resolve(config, open_dataset(config).name)

    if sum(recipe.kind == "tracks" for recipe in stages.features.values()) != 1:
        raise ConfigError("the config must have one variant of 'tracks'; set e.g. tracks: bytetrack under 'features'")
    if "poses" not in stages.reads("tracks"):
        raise ConfigError("the config tracks boxes, but this benchmark counts poses; set tracks: {..., of: poses}")

    needed = {"frames", *stages.needed(["tracks"])}
    kept = {kind: choice for kind, choice in config.features.items() if kind in needed}
    return config.model_copy(update={"features": kept}), stages


def track(video: Video, keys: Keys) -> tuple[np.ndarray, Truth, int]:
    """Return the rows of `features export --format mot`, the truth of the sampled frames, and the number of poses."""
    config, stages = resolve_tracks(keys)
    stored = features.compute(video.path, **{key: getattr(config, key) for key in COMPUTE_CONFIG_KEYS})
    table = read_contents(features.open(config.store[0]), stored["tracks"]).table
    index = scan_cache_for(config, open_store(config)).index(video.path)
    rows, _ = convert_tracks(table, index, stages.sampling)

    sampled = np.isin(video.truth.rows[:, 0], index.whole[sampled_frames(index, stages.sampling)] + 1)
    return rows, Truth(video.truth.frames, video.truth.rows[sampled]), len(table["id"])


if __name__ == "__main__":
    main()
