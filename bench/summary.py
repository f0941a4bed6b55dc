"""The results tables of the manual: the published systems, and the default detector by kind of event and by dataset.

    python -m bench.summary --folder /tmp/kept   # everything; resumes if it is interrupted
    python -m bench.summary events plaza         # measure only these again, and print the whole table
    python -m bench.summary stgnf --poses /data  # /data has HR-ShanghaiTech, HR-Avenue, PoseLift and AIHub

The default detector runs without networks. Each LBR-SPR part takes hours; `--epochs` shortens only `lbrspr`.
`--precision` applies to `lbrspr` and `lbrspr-merge`; bfloat16 needs a CPU with AMX or AVX-512 BF16.
Needs external data (docs/development/testing.md). Updates bench/results/summary.json.
"""

import argparse
import json
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import numpy as np
from scipy import stats

from bench import events, unusual
from bench.support import lbrspr, pose_benchmarks, published
from bench.support.comparison import compare_with_window_speed, format_interval
from bench.support.machine import RESULTS, save, shared
from features.evaluate.scores import Scores
from features.models.unusual.smoothing import smooth_measurements

DATASETS = {
    "ped2": "UCSD Ped2, all clips",
    "shanghaitech": "ShanghaiTech, 3 clips",
    "plaza": "plaza (the demo), from pixels",
}
PARTS = ("events", *DATASETS, *pose_benchmarks.RUNS, *published.EXPERIMENTS)
VARIANTS = {"lbrspr-no-flow": "mode test without flow", "lbrspr-merge": "mode merge without flow"}
# By part, or part/model, and only where the test set and the metric are the same. The manual gives the sources.
PUBLISHED = {
    "ped2": "99.3 (HF2-VAD)",
    "lbrspr/lbrspr": "97.2 (mode unknown)",
    "lbrspr-no-flow/lbrspr": "about 93 (estimated by bench.lbrspr_released)",
    "aivad-tvl1/published": "99.1",
    "arnet/arnet": "91.2",
    "stgnf-poselift": "67.5",
}


@dataclass(frozen=True)
class Row:
    """One row of the table, as text.

    ms              the CPU time per frame, including feature extraction
    interval, lead  the 95 % intervals of the result, and of its lead over the baseline
    seeds           the result of each seed, if there are several
    """

    data: str
    model: str
    result: str
    baseline: str
    published: str = ""
    ms: str = ""
    interval: str = ""
    lead: str = ""
    seeds: str = ""


def main() -> None:
    """Measure the chosen parts, then print and save the whole table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="NAME", help=f"default: {' '.join(PARTS)}")
    parser.add_argument("--folder", type=Path, help="keep the stores in this folder")
    parser.add_argument("--poses", type=Path, help="the folder with HR-ShanghaiTech, HR-Avenue, PoseLift and AIHub")
    lbrspr.add_arguments(parser)
    args = parser.parse_args()
    if unknown := set(args.parts) - set(PARTS):
        parser.error(f"unknown part {min(unknown)!r}; choose from {' '.join(PARTS)}")
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        for part in args.parts or PARTS:
            rows = [asdict(row) for row in measure(part, folder / part, args)]
            saved = RESULTS / "summary.json"
            parts = (json.loads(saved.read_text())["parts"] if saved.exists() else {}) | {part: rows}
            save("summary", {"parts": parts})
    head = ("data", "model", "result", "baseline", "published", "CPU ms", "95 % interval", "of the lead", "seeds")
    print("|", " | ".join(head), f"|\n{'|---' * len(head)}|")
    for row in (row for part in PARTS for row in parts.get(part, ())):
        print("|", " | ".join(row.values()), "|")


def measure(part: str, folder: Path, args: argparse.Namespace) -> Iterator[Row]:
    """Run one part of the table."""
    if part == "events":
        return event_rows(folder)
    if part in pose_benchmarks.RUNS:
        return pose_rows(part, folder.parent, args)
    return dataset_rows(part, folder, args.cores) if part in DATASETS else published_rows(part, folder, args)


def event_rows(folder: Path) -> Iterator[Row]:
    """Yield one row for each kind of event: the mean AUC within a video, and the number of right top events."""
    labels = events.read_labels(shared("data", events.DATASET, needs=["labels.csv", "videos"]) / "labels.csv")
    library, steps = events.run_defaults(folder)
    with library.read_named(f"{events.DATASET}/unusual", "scores") as artifact:
        found = {"default": dict(events.model_predictions(library, Scores(artifact)))}
    found |= {name: dict(events.baseline_predictions(library, name)) for name in ("mean flow", "later is higher")}
    results = {name: events.summarise(name, labels, each, None).kinds for name, each in found.items()}
    frames = sum(video.frames for video in library.dataset(events.DATASET).values())
    ms = f"{1000 * sum(steps[name] for name in ('motion', 'train', 'score')) / frames:.0f}" if "motion" in steps else ""
    for kind, videos in events.videos_by_kind(labels).items():
        default, flow, later = (f"{kinds[kind][0]:.0f} / {kinds[kind][1]}" for kinds in results.values())
        row = Row(
            f"events: {kind} ({len(videos)})", "default", default, f"{flow} (mean flow); {later} (later is higher)"
        )
        if kind == "all":
            ours, _, best = ([events.video_auc(labels[name], each[name]) for name in videos] for each in found.values())
            row = replace(row, ms=ms, interval=interval_of_mean(ours), lead=interval_of_mean(np.subtract(ours, best)))
        yield row


def interval_of_mean(percentages: Sequence[float] | np.ndarray) -> str:
    """Return Student's 95 % interval of a mean over videos, which is what the jackknife gives for a mean."""
    values = np.divide(percentages, 100)
    return format_interval(np.clip(stats.t.interval(0.95, len(values) - 1, values.mean(), stats.sem(values)), -1, 1))


def dataset_rows(name: str, folder: Path, cores: int) -> Iterator[Row]:
    """Yield the default detector's raw micro AUC on a dataset, beside that of its best baseline."""
    case = unusual.CASES[name]
    config = case.runs(networks=False)[0]
    library, work = unusual.run_videos(case.videos, case.normal, folder, cores, config)
    (found,) = compare_with_window_speed(library, "raw", smooth_measurements)
    model = unusual._system_rows(library, unusual.cpu_seconds(work), config)[0]
    ms = "" if model.ms is None else f"{model.ms:.{0 if model.ms > 5 else 1}f}"
    yield Row(DATASETS[name], "default", published=PUBLISHED.get(name, ""), ms=ms, **found.cells())


def pose_rows(name: str, folder: Path, args: argparse.Namespace) -> Iterator[Row]:
    """Yield the micro AUC of a config's models on a pose benchmark, beside that of the best baseline."""
    title, reference = pose_benchmarks.RUNS[name].title, PUBLISHED.get(name, "")
    for found in pose_benchmarks.measure(name, args.poses, folder, args.cores):
        yield Row(title, found.model, published=reference, seeds=format_seeds(found.aucs), **found.cells())


def format_seeds(aucs: Sequence[float]) -> str:
    """Format the result of each seed, if there are several."""
    return ", ".join(f"{auc:.1f}" for auc in aucs) if len(aucs) > 1 else ""


def published_rows(name: str, folder: Path, args: argparse.Namespace) -> Iterator[Row]:
    """Yield the micro AUC of a published system's variants under its protocol, beside that of the best baseline."""
    experiment, title = published.EXPERIMENTS[name], ""
    if name == "lbrspr":
        schedule = {"epochs": args.epochs, "warmup": args.warmup, "precision": args.precision}
        experiment = replace(experiment, models=[{**model, **schedule} for model in experiment.models])
        title = f"LBR-SPR, {args.epochs} of {lbrspr.EPOCHS} epochs"
        title += "" if args.precision == "float32" else f" in {args.precision}"
    variant = VARIANTS.get(name, "")
    if name == "lbrspr-merge":
        experiment = replace(experiment, models=[{**model, "precision": args.precision} for model in experiment.models])
        variant += f", in {args.precision}"
    for found in published.measure(experiment, folder, args.cores):
        reference = PUBLISHED.get(f"{name}/{found.model}", "")
        model = f"{found.model}, {variant}" if variant else title or found.model
        yield Row(experiment.data, model, published=reference, seeds=format_seeds(found.aucs), **found.cells())


if __name__ == "__main__":
    main()
