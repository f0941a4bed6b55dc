"""The results table of the manual: the default detector by kind of event and by dataset, with LBR-SPR on Ped2.

    python -m bench.summary --folder /tmp/kept   # everything; resumes if it is interrupted
    python -m bench.summary events plaza         # measure only these again, and print the whole table

The default detector runs without networks. LBR-SPR takes hours unless `--epochs` shortens it. Needs external data
(docs/development/testing.md). Updates bench/results/summary.json.
"""

import argparse
import json
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from pathlib import Path

from bench import events, lbrspr, unusual
from bench.machine import RESULTS, save, shared
from features.evaluate.scores import Scores

DATASETS = {
    "ped2": "UCSD Ped2, all clips",
    "shanghaitech": "ShanghaiTech, 3 clips",
    "skeletons": "HR-ShanghaiTech skeletons, 5 cameras",
    "avenue": "HR-Avenue skeletons, 10 of 21 videos",
    "plaza": "plaza (the demo), from pixels",
}
PARTS = ("events", *DATASETS, "lbrspr")
# Only where the test set and the metric are the same. The manual gives the sources.
PUBLISHED = {"ped2": "99.3 (HF2-VAD)", "lbrspr": "97.2"}
LBRSPR_PROTOCOL = "lbrspr-published"


@dataclass(frozen=True)
class Row:
    """One row of the table, as text. `ms` is the CPU time per frame, including feature extraction."""

    data: str
    model: str
    result: str
    baseline: str
    published: str = ""
    ms: str = ""


def main() -> None:
    """Measure the chosen parts, then print and save the whole table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="NAME", help=f"default: {' '.join(PARTS)}")
    parser.add_argument("--folder", type=Path, help="keep the stores in this folder")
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
    print("| data | model | result | baseline | published | CPU ms |\n|---|---|---|---|---|---|")
    for row in (row for part in PARTS for row in parts.get(part, ())):
        print("|", " | ".join(row.values()), "|")


def measure(part: str, folder: Path, args: argparse.Namespace) -> Iterator[Row]:
    """Run one part of the table."""
    if part == "events":
        return event_rows(folder)
    return lbrspr_rows(folder, args) if part == "lbrspr" else dataset_rows(part, folder, args.cores)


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
        baselines = f"{flow} (mean flow); {later} (later is higher)"
        yield Row(f"events: {kind} ({len(videos)})", "default", default, baselines, ms=ms if kind == "all" else "")


def dataset_rows(name: str, folder: Path, cores: int) -> Iterator[Row]:
    """Yield the default detector's raw micro AUC on a dataset, beside that of its best baseline."""
    case = unusual.CASES[name]
    model, *baselines = unusual.evaluate_config(case, case.normal, folder, cores, case.runs(networks=False)[0])
    best = max(baselines, key=lambda row: row.raw or 0.0)
    baseline = f"{best.raw:.1f} ({best.system.removesuffix(' (smoothed)')})"
    ms = "" if model.ms is None else f"{model.ms:.{0 if model.ms > 5 else 1}f}"
    yield Row(DATASETS[name], "default", f"{model.raw:.1f}", baseline, PUBLISHED.get(name, ""), ms)


def lbrspr_rows(folder: Path, args: argparse.Namespace) -> Iterator[Row]:
    """Yield LBR-SPR's micro AUC under its published protocol, beside that of its best baseline."""
    schedule = {"epochs": args.epochs, "warmup": args.warmup, "precision": args.precision}
    evaluation = lbrspr.evaluate(folder, schedule, args.cores)
    rows = [row for row in evaluation.rows if row.protocol == LBRSPR_PROTOCOL and row.role != "oracle"]
    aucs = {row.system: unusual.percent(row, "micro_auc") or 0.0 for row in rows}
    result, best = aucs.pop("lbrspr"), max(aucs, key=aucs.__getitem__)
    model = f"LBR-SPR, {args.epochs} of {lbrspr.EPOCHS} epochs"
    yield Row(DATASETS["ped2"], model, f"{result:.1f}", f"{aucs[best]:.1f} ({best})", PUBLISHED["lbrspr"])


if __name__ == "__main__":
    main()
