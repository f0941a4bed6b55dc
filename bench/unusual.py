"""Accuracy of `unusual` on raw videos, and how it depends on the amount of normal footage.

    python -m bench.unusual                          # all datasets
    python -m bench.unusual ped2 --folder /tmp/kept  # one dataset; resumes if it is interrupted

Prints the AUCs of `unusual`, `attributes` and the baselines, and of `unusual` with increasing amounts of normal
footage. For Ped2 it also counts false alarms on normal clips that the model was not fitted on. Everything is computed
from the videos, as by `features run`. Needs external data
(docs/development/testing.md). Writes bench/results/unusual_NAME.json for each dataset.
"""

import argparse
import csv
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict, astuple, dataclass
from functools import cache
from pathlib import Path
from typing import Any

from bench.support import unusual_videos
from bench.support.comparison import read_evaluation
from bench.support.machine import save, shared
from features.config.defaults import default_features
from features.config.files.writer import write_config
from features.evaluate.baselines.catalogue import BASELINES
from features.evaluate.evaluation import Evaluation, ResultRow
from features.evaluate.events.alarms import find_alarms
from features.evaluate.scores import Scores
from features.models.events import median_smooth
from features.models.unusual.recipe import CUES
from features.store.library import Library

PROJECT = Path(__file__).resolve().parent.parent
PROTOCOLS = ["raw", "gaussian-per-video"]
ALL = float("inf")
# The features that `attributes` needs (docs/models/attributes.md), in addition to the default frames.
OBJECTS = {"flow": {"backend": "dis", "size": 480}, "boxes": "motion", "objects": "corrected"}
SKELETONS = {"poses": "import", "tracks": "import"}
SKELETON_DATASETS = ("skeletons", "avenue")
# Without these files, `default_features` would silently choose other networks or none.
PERSON_WEIGHTS = ("onnx/yolox_nano.onnx", "onnx/ultralight_simplepose_256x192.onnx")
APPEARANCE_WEIGHTS = ("mobilenet_v2_imagenet.pt",)
MODEL_STEPS = ("train", "score")
MOTION_ONLY = "unusual without networks"
MOTION_CUES = [name for name, cue in CUES.items() if cue.features == ("motion",)]
MODEL_INPUTS = {"unusual": ["motion", "tracks"], MOTION_ONLY: ["motion"], "attributes": ["objects"]}
# Feature -> the features that it depends on.
DEPENDENCIES = {"boxes": ["flow"], "poses": ["boxes"], "tracks": ["poses"], "objects": ["flow", "boxes", "tracks"]}


@dataclass(frozen=True)
class Case:
    """One benchmark case.

    videos    name of a function in `bench.support.unusual_videos`
    normal    seconds of normal footage for the main table
    growing   other amounts of normal footage, tried with `unusual` only
    held_out  amounts of normal footage after which false alarms are counted, on the videos of `VIDEOS_held_out`
    """

    videos: str
    normal: float = ALL
    growing: tuple[float, ...] = ()
    held_out: tuple[float, ...] = ()

    def runs(self, networks: bool) -> tuple[RunConfig, RunConfig]:
        """Return the configs for `unusual`, with or without the person networks, and for `attributes`."""
        if self.videos in SKELETON_DATASETS:
            return RunConfig(["unusual"], SKELETONS), RunConfig(
                ["attributes"], {**SKELETONS, "objects": {"look": "off"}}
            )
        weights = shared("weights", needs=[*(PERSON_WEIGHTS if networks else ()), *APPEARANCE_WEIGHTS])
        defaults = default_features([weights] if networks else [])
        models = [*(["unusual"] if networks else []), {"name": "unusual", "label": MOTION_ONLY, "use": MOTION_CUES}]
        return RunConfig(models, defaults), RunConfig(["attributes"], {"frames": defaults["frames"], **OBJECTS})


@dataclass(frozen=True)
class RunConfig:
    """The models and features of a config."""

    models: list[Any]
    features: dict[str, Any]


CASES = {
    "ped2": Case("ped2", growing=(0, 20, 60, 120), held_out=(12, 20, 60, 120)),
    "shanghaitech": Case("shanghaitech"),
    "shanghaitech_alone": Case("shanghaitech", normal=0),
    "skeletons": Case("skeletons", growing=(0, 20, 60, 240)),
    "avenue": Case("avenue"),
    "plaza": Case("plaza"),
}


@dataclass(frozen=True)
class SystemRow:
    """One system's AUCs in percent: micro (raw and smoothed), and smoothed means over videos and over cameras.

    ms  CPU time per frame, including all features that the system reads; None if it was not measured
    """

    system: str
    raw: float | None
    smoothed: float | None
    videos: float | None
    cameras: float | None
    ms: float | None


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="NAME", help=f"default: {' '.join(CASES)}")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--folder", type=Path, help="keep the videos and the store in this folder")
    parser.add_argument("--no-networks", action="store_true", help="skip person detection and poses, the slowest steps")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name in args.cases or CASES:
            for result in measure_case(name, CASES[name], folder.absolute(), args.cores, not args.no_networks):
                save(f"unusual_{name}", {"cores": args.cores, **result})


def measure_case(name: str, case: Case, folder: Path, cores: int, networks: bool) -> Iterator[dict[str, Any]]:
    """Yield one dataset's results for `unusual`, then again with `attributes` added."""
    unusual_config, attributes_config = case.runs(networks)
    table, growth = evaluate_config(case, case.normal, folder, cores, unusual_config), []
    show(f"{name}: raw, smoothed, videos, cameras, ms", table)
    for seconds in case.growing:
        rows = evaluate_config(case, seconds, folder, cores, unusual_config)[: len(unusual_config.models)]
        show(f"{name}, {seconds} s of normal video", rows)
        growth += [{"normal_s": seconds, **asdict(line)} for line in rows]
    alarms = [row for seconds in case.held_out for row in false_alarms(case, seconds, folder, cores, unusual_config)]
    yield {"table": [asdict(line) for line in table], "growth": growth, "false_alarms": alarms}
    # Drop the baselines of the `attributes` run, because its boxes differ from the default ones.
    table += evaluate_config(case, case.normal, folder, cores, attributes_config)[:1]
    show(name, table[-1:])
    yield {"table": [asdict(line) for line in table], "growth": growth, "false_alarms": alarms}


def false_alarms(case: Case, seconds: float, folder: Path, cores: int, run_config: RunConfig) -> list[dict[str, Any]]:
    """Fit on `seconds` of normal footage, and count each model's alarms in the normal videos that are left."""
    library, _ = run_videos(f"{case.videos}_held_out", seconds, folder, cores, run_config)
    (dataset,), rows = library.datasets(), []
    videos = list(library.dataset(dataset).split("test"))
    for label in (model if isinstance(model, str) else model["label"] for model in run_config.models):
        with library.read_named(f"{dataset}/{label}", "scores") as stored:
            scores, alarms = Scores(stored), 0
            assert scores.threshold is not None
            for video in videos:
                smoothed = median_smooth(scores.frames(library.source(dataset, video.id)), video.fps)
                alarms += len(find_alarms(smoothed, video.fps, scores.threshold.value))
            outages = len(stored.meta["statistics"].get("outages", {}))
        scored = round(sum(video.frames / video.fps for video in videos))
        print(
            f"{label}, {seconds} s of normal video: {alarms} false alarms in {scored} s; {outages} videos with outages"
        )
        rows.append({"normal_s": seconds, "system": label, "alarms": alarms, "scored_s": scored, "outages": outages})
    return rows


def show(title: str, table: Sequence[SystemRow]) -> None:
    """Print rows as a Markdown table."""
    print(f"\n{title}")
    for system, *values in map(astuple, table):
        print(f"| {system} |", " | ".join("" if each is None else f"{each:.1f}" for each in values), "|", flush=True)


def run_videos(name: str, seconds: float, folder: Path, cores: int, run_config: RunConfig) -> tuple[Library, Path]:
    """Run a config on the videos of a function in `unusual_videos`. Return its library and its work folder."""
    videos = folder / f"{name}_{seconds:g}"
    work = videos.with_name(f"{videos.name}_{'attributes' if 'attributes' in run_config.models else 'unusual'}")
    weights = [] if name in SKELETON_DATASETS else [str(shared("weights"))]
    paths = {"weights": weights, "store": str(folder / "store"), "work": str(work)}
    config = work / "config.yaml"
    write_config(
        config, {**prepare_videos(videos, name, seconds), **paths, **asdict(run_config), "protocols": PROTOCOLS}
    )
    run(config, cores)
    return Library(folder / "store", project=work), work


def evaluate_config(case: Case, seconds: float, folder: Path, cores: int, run_config: RunConfig) -> list[SystemRow]:
    """Run a config with `seconds` of normal footage. Return the rows of the models, then of the baselines."""
    library, work = run_videos(case.videos, seconds, folder, cores, run_config)
    spent = cpu_seconds(work) if seconds == ALL else {}  # other runs reuse the test videos' features
    return _system_rows(library, spent, run_config)


def _system_rows(library: Library, spent: Mapping[str, float], run_config: RunConfig) -> list[SystemRow]:
    """Return the rows of a finished run. `spent` holds each step's CPU seconds."""
    evaluation, (dataset,) = read_evaluation(library), library.datasets()
    frames = sum(video.frames for video in library.dataset(dataset).values())
    ms = {name: 1000 * spent[name] / frames for name in spent}
    systems = dict.fromkeys(row.system for row in evaluation.rows if row.role != "oracle")
    return [system_row(evaluation, system, ms, run_config.features) for system in systems]


@cache
def prepare_videos(folder: Path, videos: str, seconds: float) -> Mapping[str, Any]:
    """Recreate the video folder and return the config keys that select it."""
    shutil.rmtree(folder, ignore_errors=True)
    keys: Mapping[str, Any] = getattr(unusual_videos, videos)(folder, seconds)
    return keys


def run(config: Path, cores: int, *targets: str) -> None:
    """Run a config's targets, or all, in its folder. Exit with Snakemake's error output if it fails."""
    command = [sys.executable, "-m", "snakemake", *targets, "--cores", str(cores), "--configfile", str(config)]
    paths = ["--snakefile", str(PROJECT / "Snakefile"), "--directory", str(config.parent)]
    process = subprocess.run([*command, *paths], capture_output=True, text=True)
    if process.returncode:
        raise SystemExit(process.stderr[-3000:])


def system_row(evaluation: Evaluation, system: str, ms: Mapping[str, float], features: Iterable[str]) -> SystemRow:
    """Build the row of one system. `ms` holds each step's CPU time per frame."""
    raw, smoothed = (evaluation.row(system, protocol) for protocol in PROTOCOLS)
    baseline = BASELINES.get(system.removesuffix(" (smoothed)"))
    read = baseline.reads if baseline else (*MODEL_INPUTS[system], *MODEL_STEPS)
    steps = with_dependencies(read) & {*features, *MODEL_STEPS}
    spent = round(sum(ms[step] for step in steps), 1) if steps <= ms.keys() else None
    micro = (percent(row, "micro_auc") for row in (raw, smoothed))
    return SystemRow(system, *micro, percent(smoothed, "macro_auc"), percent(smoothed, "camera_auc"), spent)


def percent(row: ResultRow, metric: str) -> float | None:
    """Return a metric in percent, or None if it is undefined."""
    value = row.metrics[metric].value if metric in row.metrics else None
    return None if value is None else round(100 * value, 2)


def with_dependencies(kinds: Iterable[str]) -> set[str]:
    """Return these features and all their transitive dependencies."""
    return {*kinds, *(each for kind in kinds for each in with_dependencies(DEPENDENCIES.get(kind, ())))}


def cpu_seconds(work: Path) -> dict[str, float]:
    """Return the CPU seconds of each step or feature, minus job startup (measured by the `survey` job).

    The result is empty if an earlier run may have done part of the work.
    """
    plans = list(work.glob("plans/*/benchmarks"))
    jobs: dict[str, list[float]] = {}
    for file in plans[0].glob("*/*.tsv") if len(plans) == 1 else ():
        with file.open(newline="") as table:
            spent = [float(row["cpu_time"]) for row in csv.DictReader(table, delimiter="\t")]
        jobs.setdefault(file.parent.name, []).extend(spent)
    start = min(jobs.get("survey", [0.0]))
    return {name: sum(max(0.0, each - start) for each in times) for name, times in jobs.items()}


if __name__ == "__main__":
    main()
