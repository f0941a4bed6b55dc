"""Accuracy of `unusual` by kind of event, without normal footage or networks, and what each cue adds and costs.

    python -m bench.events
    python -m bench.events --folder /tmp/kept --videos  # resumes if it is interrupted, and lists each video

Runs the pipeline with the defaults of `features run` and with the config `long-videos`, then the model with each cue
alone and with each left out. Needs external data (docs/development/testing.md). Writes bench/results/events.json.
"""

import argparse
import csv
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from sklearn.metrics import roc_auc_score

from bench.support.machine import save, shared
from bench.unusual import cpu_seconds, run
from features.config.defaults import default_features, with_appearance
from features.config.files.writer import write_config
from features.config.schema import read_config_keys
from features.evaluate.events.ranking import top_events
from features.evaluate.scores import Scores
from features.extract.feature import Machine
from features.installation import find_config_file
from features.models.base import Features
from features.models.unusual.cues.speed_cue import peak_region
from features.models.unusual.recipe import UnusualRecipe
from features.models.unusual.smoothing import smooth_measurements
from features.store.library import Library
from features.store.store import Store

DATASET = "events"
SMALL_FRAMES = "long-videos"  # a shipped config
CUES = ("speed", "stationary", "surge")  # the other cues of `motion` are silent without normal footage
VARIANTS = {
    **{f"`{cue}` alone": [cue] for cue in CUES},
    **{f"without `{cue}`": [other for other in CUES if other != cue] for cue in CUES},
}
SLACK_SECONDS = 0.5  # the precision of the labels
MAX_BOX_AREA = 0.5  # a box over more of the frame does not localise anything
CARDS = 6  # the report's first screen


@dataclass(frozen=True)
class Label:
    """A video's event from `start` to `end` in seconds, both NaN if it has none, and its box or None for anywhere."""

    kind: str
    start: float
    end: float
    box: np.ndarray | None

    @property
    def has_onset(self) -> bool:
        """Whether an event begins in the video, so that there are frames to compare it with."""
        return self.start > 0


@dataclass(frozen=True)
class Prediction:
    """A video's frame times and scores, and its top event: time (NaN if none), box in fractions of the frame, score."""

    seconds: np.ndarray
    scores: np.ndarray
    time: float = np.nan
    box: np.ndarray | None = None
    score: float = 0.0
    words: str = ""


@dataclass(frozen=True)
class Row:
    """One scorer's results.

    kinds  kind of event, or `all` -> mean AUC within a video in percent, and the number of right top events
    cards  right top events among the highest videos
    cpu    CPU seconds of fitting and scoring; None if they were not measured
    """

    scorer: str
    kinds: dict[str, tuple[float, int]]
    cards: int
    cpu: float | None


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--folder", type=Path, help="keep the store in this folder")
    parser.add_argument("--videos", action="store_true", help="also list each video's top event with the defaults")
    parser.add_argument("--appearance", action="store_true", help="also add that cue; needs facebook/dinov2-small")
    args = parser.parse_args()
    labels = read_labels(shared("data", DATASET, needs=["labels.csv", "videos"]) / "labels.csv")
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        library, steps = run_defaults(folder)
        motion, cpu = steps.get("motion"), steps["train"] + steps["score"] if "train" in steps else None
        with library.read_named(f"{DATASET}/unusual", "scores") as artifact:
            predictions = dict(model_predictions(library, Scores(artifact)))
        rows = [summarise("default", labels, predictions, cpu)]
        rows.append(summarise(f"config `{SMALL_FRAMES}`", labels, run_small_frames(folder), None))
        if args.appearance:
            with_patches = run_predictions(folder / "appearance", with_appearance(default_features([])))
            rows.append(summarise("with `appearance`", labels, with_patches, None))
        for name, cues in VARIANTS.items():
            rows.append(summarise(name, labels, *run_variant(library, cues)))
        for name in ("mean flow", "later is higher"):
            rows.append(summarise(name, labels, dict(baseline_predictions(library, name)), None))
    show(rows, labels)
    if motion:
        print(f"\nThe feature `motion` took {motion:.0f} CPU seconds.")
    for video in sorted(predictions, key=lambda video: -predictions[video].score) if args.videos else ():
        top, label = predictions[video], labels[video]
        verdict = "right" if is_right(label, top) else "-"
        print(f"{video:18} {label.kind:7} {top.score:5.1f} at {top.time:5.1f} s  {verdict:6} {top.words}")
    save("events", {"motion_cpu_s": motion, "table": [asdict(row) for row in rows]})


def read_labels(path: Path) -> dict[str, Label]:
    """Read one label for each video."""
    with path.open(newline="") as file:
        return {
            row["video"]: Label(
                row["kind"],
                float(row["from_s"] or "nan"),
                float(row["to_s"] or "nan"),
                np.array(row["place"].split(), float) if row["place"] else None,
            )
            for row in csv.DictReader(file)
        }


def run_defaults(folder: Path) -> tuple[Library, dict[str, float]]:
    """Run the pipeline up to the scores. Return the project, and the CPU seconds of its steps if they are known."""
    return run_features(folder / "default", default_features([]))


def run_small_frames(folder: Path) -> dict[str, Prediction]:
    """Return the predictions from the features of the config for long videos."""
    return run_predictions(folder / SMALL_FRAMES, read_config_keys(find_config_file(SMALL_FRAMES))["features"])


def run_predictions(work: Path, features: Mapping[str, Any]) -> dict[str, Prediction]:
    """Return the default model's predictions from these features."""
    library, _ = run_features(work, features)
    with library.read_named(f"{DATASET}/unusual", "scores") as artifact:
        return dict(model_predictions(library, Scores(artifact)))


def run_features(work: Path, features: Mapping[str, Any]) -> tuple[Library, dict[str, float]]:
    """Like `run_defaults`, for these features. The store is next to the work folder."""
    store = work.parent / "store"
    videos = {"dataset": {"name": "folder", "as": DATASET}, "root": str(shared("data", DATASET, "videos"))}
    pipeline = {"features": features, "models": ["unusual"]}
    write_config(work / "config.yaml", {**videos, **pipeline, "store": str(store), "work": str(work)})
    run(work / "config.yaml", 1, "score")
    return Library(store, project=work), cpu_seconds(work)


def run_variant(library: Library, cues: Sequence[str]) -> tuple[dict[str, Prediction], float]:
    """Fit and score with some cues, on the stored features. Return the predictions and the CPU seconds."""
    videos = [
        Features(
            library.source(DATASET, video.id),
            video.frames,
            video.height,
            video.width,
            "test",
            partial(library.read, DATASET, video.id),
            clock=partial(np.subtract, video.seconds, video.seconds[0]),
        )
        for video in library.dataset(DATASET).values()
    ]
    recipe, key, start = UnusualRecipe(use=tuple(cues)), "0" * 64, time.process_time()
    model = recipe.load(Machine())
    with tempfile.TemporaryDirectory() as scratch:
        store = Store(Path(scratch, "store"), create=True)
        with store.create("model", key, recipe=recipe, inputs={}) as out:
            model.train(videos, out, Path(scratch), lambda line: None)
        with store.open("model", key) as fitted, store.create("scores", key, recipe=recipe, inputs={}) as out:
            model.score(fitted, videos, out, lambda line: None)
        cpu = time.process_time() - start
        with store.open("scores", key) as artifact:
            return dict(model_predictions(library, Scores(artifact))), cpu


def model_predictions(library: Library, scores: Scores) -> Iterator[tuple[str, Prediction]]:
    """Yield each video's name with the model's scores and the event that the report shows first."""
    for video in library.dataset(DATASET).values():
        source = library.source(DATASET, video.id)
        prediction = Prediction(video.seconds - video.seconds[0], scores.frames(source))
        for event in top_events(scores, source, video.fps, most=1):
            box = None if event.box is None else np.divide(event.box, (video.width, video.height) * 2)
            peak = float(prediction.seconds[event.moment.peak])
            prediction = replace(prediction, time=peak, box=box, score=event.moment.score, words=event.told)
        yield Path(video.id).name, prediction


def baseline_predictions(library: Library, name: str) -> Iterator[tuple[str, Prediction]]:
    """Yield each video's name with a baseline's scores. Its event is the highest frame, at the fastest cells."""
    for video in library.dataset(DATASET).values():
        with library.read(DATASET, video.id, "motion") as motion:
            speeds = np.linalg.norm(motion["motion"][:], axis=1)
        seconds = video.seconds - video.seconds[0]
        scores = smooth_measurements(speeds.mean(axis=(1, 2)), video.fps) if name == "mean flow" else seconds
        peak = int(scores.argmax())
        box = peak_region(speeds[peak]) / np.tile(speeds.shape[:0:-1], 2)
        yield Path(video.id).name, Prediction(seconds, scores, float(seconds[peak]), box, float(scores[peak]))


def video_auc(label: Label, prediction: Prediction) -> float:
    """Return the AUC within a video, in percent. The wrecks after a crash are neither the event nor normal."""
    seconds = prediction.seconds
    counted = seconds <= (label.end if label.kind == "crash" else np.inf)
    event = (label.start <= seconds) & (seconds <= label.end)
    return 100 * float(roc_auc_score(event[counted], prediction.scores[counted]))


def is_right(label: Label, prediction: Prediction) -> bool:
    """Return whether the top event is at the labelled time and location. For a crash, the wrecks count too."""
    end = np.inf if label.kind == "crash" else label.end
    in_time, box = label.start - SLACK_SECONDS <= prediction.time <= end + SLACK_SECONDS, prediction.box
    if not in_time or label.box is None:
        return in_time
    if box is None or np.prod(box[2:] - box[:2]) > MAX_BOX_AREA:
        return False
    return bool((box[:2] < label.box[2:]).all() and (label.box[:2] < box[2:]).all())


def videos_by_kind(labels: Mapping[str, Label]) -> dict[str, list[str]]:
    """Group the videos in which an event begins. The last group, `all`, holds every one."""
    kinds = {video: label.kind for video, label in labels.items() if label.has_onset}
    return {kind: [video for video in kinds if kind in (kinds[video], "all")] for kind in (*kinds.values(), "all")}


def summarise(scorer: str, labels: Mapping[str, Label], found: Mapping[str, Prediction], cpu: float | None) -> Row:
    """Evaluate one scorer."""
    right = {video: is_right(label, found[video]) for video, label in labels.items()}
    kinds = {
        kind: (
            round(float(np.mean([video_auc(labels[video], found[video]) for video in videos])), 1),
            sum(right[video] for video in videos),
        )
        for kind, videos in videos_by_kind(labels).items()
    }
    highest = sorted(labels, key=lambda video: -found[video].score)[:CARDS]
    return Row(scorer, kinds, sum(right[video] for video in highest), cpu)


def show(rows: Sequence[Row], labels: Mapping[str, Label]) -> None:
    """Print a Markdown table of AUC / right."""
    head = ["scorer", *(f"{kind} ({len(videos)})" for kind, videos in videos_by_kind(labels).items()), "cards", "CPU s"]
    print("|", " | ".join(head), f"|\n{'|---' * len(head)}|")
    for row in rows:
        cells = [f"{auc:.0f} / {right}" for auc, right in row.kinds.values()]
        print("|", " | ".join([row.scorer, *cells, str(row.cards), "" if row.cpu is None else f"{row.cpu:.1f}"]), "|")


if __name__ == "__main__":
    main()
