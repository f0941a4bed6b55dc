"""False alarms of `unusual` on held-out normal footage, by the amount of normal footage that it was fitted on.

    python -m bench.false_alarms                            # HR-ShanghaiTech and HR-Avenue skeletons
    python -m bench.false_alarms avenue --folder /tmp/kept  # one dataset; keeps the imported poses

Each camera is fitted on a part of its training videos, with the default options. False alarms are counted in its other
training videos, and events and the AUC in its test videos. Several choices of that part are pooled, so the hours count
the same footage more than once. Needs external data (docs/development/testing.md). Writes
bench/results/false_alarms_NAME.json for each dataset.
"""

import argparse
import tarfile
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from sklearn.metrics import roc_auc_score

from bench.support import unusual_videos
from bench.support.machine import save, shared
from bench.unusual import ALL, SKELETONS, run
from features.config.files.writer import write_config
from features.datasets.benchmarks.shanghaitech import camera_of
from features.evaluate.events.alarms import AlarmDetector
from features.models.base import Features
from features.models.events import AnomalyEvent
from features.models.unusual.fit import fit_camera_models
from features.models.unusual.recipe import CUES, cue_features
from features.models.unusual.return_period import return_period_threshold
from features.models.unusual.scorer import Detector
from features.models.unusual.timeline import Timeline, duration
from features.models.unusual.video_scores import score_videos
from features.store.library import Library

POSE_CUES = [name for name, cue in CUES.items() if set(cue.features) <= set(SKELETONS)]
THRESHOLD = return_period_threshold(1)
AMOUNTS = {"shanghaitech": ("1 minute", "half", "all"), "avenue": ("all",)}
CHOICES = 4  # of the normal footage, for each amount


@dataclass(frozen=True)
class Camera:
    """One camera's training videos, and its test videos with their frame labels."""

    normal: list[Features]
    tests: list[tuple[Features, np.ndarray]]


@dataclass(frozen=True)
class Trial:
    """The result of one camera with one choice of normal footage.

    above  fraction of the test videos' normal frames that are above the threshold
    """

    false_alarms: int
    hours: float
    detected: int
    events: int
    auc: float
    above: float


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("datasets", nargs="*", metavar="NAME", help=f"default: {' '.join(AMOUNTS)}")
    parser.add_argument("--folder", type=Path, help="keep the skeletons and the store in this folder")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name in args.datasets or AMOUNTS:
            cameras = import_cameras(name, folder.absolute() / name)
            print(f"\n{name}: normal footage, false alarms per hour, events with an alarm, AUC, normal frames above")
            rows = {}
            for amount in AMOUNTS[name]:
                trials = [run_trial(camera, chosen) for camera in cameras for chosen in choose(camera.normal, amount)]
                rows[amount] = [asdict(trial) for trial in trials]
                print(f"| {amount} | {summarise(trials)} |", flush=True)
            save(f"false_alarms_{name}", {"cues": POSE_CUES, "trials": rows})


def import_cameras(name: str, folder: Path) -> list[Camera]:
    """Import a dataset's poses and tracks with the pipeline, and group its videos by camera."""
    config = folder / "config.yaml"
    if not config.exists():
        paths = {"store": str(folder / "store"), "work": str(folder / "work")}
        write_config(config, {**unpack(name, folder), **paths, "features": SKELETONS, "models": []})
    run(config, cores=1)
    library = Library(folder / "store")
    (dataset,) = library.datasets()
    cameras: dict[str, Camera] = defaultdict(lambda: Camera([], []))
    for video, facts in library.dataset(dataset).items():
        source, size = str(library.source(dataset, video)), (facts.frames, facts.height, facts.width)
        clock = partial(np.asarray, facts.seconds)
        features = Features(source, *size, facts.split, partial(library.read, dataset, video), clock=clock)
        if facts.split == "train":
            cameras[camera_of(video)].normal.append(features)
        else:
            cameras[camera_of(video)].tests.append((features, np.asarray(facts.labels) > 0))
    return [camera for camera in cameras.values() if camera.tests]


def unpack(name: str, folder: Path) -> dict[str, Any]:
    """Write a dataset in its published layout, and return the config keys that select it."""
    folder.mkdir(parents=True, exist_ok=True)
    if name == "shanghaitech":
        return unusual_videos.skeletons(folder / "skeletons", ALL)
    with tarfile.open(shared("data", "hr_avenue_skeletons", "HR-Avenue.tar.xz")) as archive:
        archive.extractall(folder, filter="data")
    # A trial needs a label for every frame, which HR-Avenue's default selection lacks.
    return {"dataset": {"name": "trajectories", "part": "avenue", "frames": "all"}, "root": str(folder / "HR-Avenue")}


def choose(videos: list[Features], amount: str) -> list[list[Features]]:
    """Return several choices of this amount of normal footage."""
    middle = len(videos) // 2
    if amount == "all":
        return [videos]
    if amount == "half":
        return [videos[:middle], videos[middle:], videos[::2], videos[1::2]]
    starts = (len(videos) * choice // CHOICES for choice in range(CHOICES))
    return [list(first_seconds(videos[start:] + videos[:start], 60)) for start in starts]


def first_seconds(videos: Sequence[Features], seconds: float) -> Iterator[Features]:
    """Yield the videos that make up the first `seconds`, with the last one shortened."""
    for video in videos:
        frames = min(video.frames, round(seconds * video.rate))
        if frames < 2:
            return
        yield replace(video, frames=frames, clock=partial(np.asarray, video.seconds[:frames]))
        seconds -= frames / video.rate


def run_trial(camera: Camera, chosen: Sequence[Features]) -> Trial:
    """Fit a camera on the `chosen` videos, and score all its others."""
    detector = Detector(fit_camera_models(sorted(chosen, key=lambda video: video.source), POSE_CUES, True), THRESHOLD)
    held_out = [video for video in camera.normal if video.source not in {each.source for each in chosen}]
    false_alarms = sum(len(find_alarms(video, score(detector, video))) for video in held_out)
    scores, detected = [score(detector, video) for video, _ in camera.tests], []
    for (video, labels), each in zip(camera.tests, scores, strict=True):
        alarms = find_alarms(video, each)
        events = np.flatnonzero(np.diff(labels, prepend=False, append=False)).reshape(-1, 2)
        detected += [any(alarm.first < stop and alarm.last >= start for alarm in alarms) for start, stop in events]
    labels, pooled = np.concatenate([labels for _, labels in camera.tests]), np.concatenate(scores)
    auc, above = float(roc_auc_score(labels, pooled)), float((pooled[~labels] > THRESHOLD).mean())
    return Trial(false_alarms, sum(map(duration, held_out)) / 3600, int(sum(detected)), len(detected), auc, above)


def score(detector: Detector, video: Features) -> np.ndarray:
    """Return a video's frame scores."""
    (scores,) = score_videos(detector, Timeline([video]), range(1), cue_features(POSE_CUES), None)
    return scores.arrays["scores"]


def find_alarms(video: Features, scores: np.ndarray) -> list[AnomalyEvent]:
    """Return the alarms in a video's scores."""
    return [alarm for alarm, ended in AlarmDetector(THRESHOLD, video.rate).add(scores, last=True) if ended]


def summarise(trials: Sequence[Trial]) -> str:
    """Pool trials into the cells of a Markdown row. The AUC is the mean of their raw micro AUCs."""
    alarms, hours = sum(trial.false_alarms for trial in trials), sum(trial.hours for trial in trials)
    rate = f"{alarms / hours:.1f} ({alarms} in {hours:.2f} h)" if hours else "no footage left"
    detected, events = sum(trial.detected for trial in trials), sum(trial.events for trial in trials)
    auc, above = 100 * np.mean([(trial.auc, trial.above) for trial in trials], axis=0)
    return f"{rate} | {100 * detected / events:.0f} % ({detected} of {events}) | {auc:.1f} | {above:.1f} %"


if __name__ == "__main__":
    main()
