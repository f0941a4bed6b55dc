"""What `two_way` and the other trackers do for poses from YOLOX-nano, on clips of anomaly detection datasets.

    python -m bench.tracks_real [--store FOLDER]

The clips are three of ShanghaiTech, with their published tracks, and five staged falls. Needs external data
(docs/development/testing.md). Writes bench/results/tracks_real.json.
"""

import argparse
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

import features
from bench.mot17 import BOTSORT, TWO_WAY
from bench.small_people import WEIGHTS
from bench.support import anomalous_people as anomalous
from bench.support.falls import CROWD_CLIPS, _tracking_errors
from bench.support.machine import save, shared
from bench.support.reference_people import clip_file
from bench.support.tracking_metrics import TrackingCounts
from bench.tracks import print_rows
from features.datasets.people import NO_TRACK_ID
from features.extract.tracks.bytetrack import ByteTrackRecipe

SMALL = anomalous.pose_features("chain-small")
# For settings of your own. No row uses it, because `bench.tracked_people` measures this filter against annotations.
ALL_BOXES = {"boxes": SMALL["boxes"] | {"cover": 1, "clip": False}}
# The other trackers get the thresholds of `bytetrack`.
THRESHOLDS = ByteTrackRecipe().model_dump(include={"track_activation_threshold", "high_conf_det_threshold"})
OCSORT = {"tracks": {"backend": "ocsort", "high_conf_det_threshold": THRESHOLDS["high_conf_det_threshold"]}}
# Name -> the shipped config, and the features that replace its own.
PEDESTRIAN_SETTINGS: dict[str, tuple[str, dict[str, Any]]] = {
    "chain-small": ("chain-small", {}),
    "ocsort": ("chain-small", OCSORT),
}
FALL_SETTINGS = {
    "falls": ("falls", {}),
    "falls with botsort": ("falls", {"tracks": THRESHOLDS | BOTSORT}),
    "falls with ocsort": ("falls", OCSORT),
}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--store", type=Path, help="keep the features in this store")
    store = parser.parse_args().store
    weights = shared("weights", needs=WEIGHTS)
    with tempfile.TemporaryDirectory() as folder:
        compute = partial(features.compute, store=store or Path(folder, "store"), weights=weights, threads=1)
        save("tracks_real", {"rows": print_rows(measure_settings(compute))})


def measure_settings(compute: anomalous.Compute) -> Iterator[dict[str, Any]]:
    """Yield the results of each setting with and without `two_way`."""
    parts = [("ShanghaiTech", PEDESTRIAN_SETTINGS, measure_pedestrians), ("falls", FALL_SETTINGS, measure_falls)]
    for data, settings, measure in parts:
        for name, (config, changes) in settings.items():
            one_way = anomalous.pose_features(config) | changes
            for entries in (one_way, one_way | {"tracks": one_way["tracks"] | TWO_WAY}):
                row = {"data": data, "setting": name, "two_way": entries is not one_way}
                yield row | measure(config, entries, compute)


def measure_pedestrians(config: str, entries: dict[str, Any], compute: anomalous.Compute) -> dict[str, Any]:
    """Compare the tracks with the published ones. All results but `switches` are percentages."""
    stored = [compute(clip_file(clip), **entries) for clip in CROWD_CLIPS]
    counts = sum(map(_tracking_errors, CROWD_CLIPS, stored, strict=True), TrackingCounts())
    ids = np.concatenate([each["tracks"]["ids"][:] for each in stored])
    return {
        "idf1": round(100 * counts.idf1.value, 1),
        "switches": counts.switches,
        "poses_without_id": round(100 * float(np.mean(ids == NO_TRACK_ID)), 1),
    }


def measure_falls(config: str, entries: dict[str, Any], compute: anomalous.Compute) -> dict[str, Any]:
    """Return the percentages of abnormal frames with a box, track and score, and the tracks of the five people."""
    clips = anomalous.falls()
    tracks = sum(compute(path, **entries)["tracks"].meta["statistics"]["tracks"] for path, _ in clips)
    return anomalous.shares(clips, config, entries, anomalous.MIN_IOU["falls"], compute) | {"tracks": tracks}


if __name__ == "__main__":
    main()
