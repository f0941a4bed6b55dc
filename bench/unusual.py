"""How well `unusual` finds moments in videos that nobody has prepared, and how much normal video it needs.

    python -m bench.unusual                          # all data sets
    python -m bench.unusual ped2 --folder /tmp/kept  # one; if it is stopped, the next one goes on from there

First a table of AUCs with `attributes` and the baselines beside it, then `unusual` after little and much normal video.
Everything runs as `features run` does it, from the videos on. Needs the folder of the test data. Writes
bench/results/unusual_NAME.json for each data set.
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

from bench import unusual_videos
from bench.machine import save, shared
from features.config.defaults import default_features
from features.config.writer import write_config
from features.evaluate.baselines import BASELINES
from features.evaluate.evaluation import Evaluation, ResultRow
from features.store.library import Library

PROJECT = Path(__file__).resolve().parent.parent
PROTOCOLS = ["raw", "gaussian-per-video"]
ALL = float("inf")
# What `attributes` reads (docs/models/attributes.md), beside the frames that own videos have.
OBJECTS = {"flow": {"backend": "dis", "size": 480}, "boxes": "motion", "objects": "corrected"}
SKELETONS = {"poses": "import", "tracks": "import"}
LEARNED = ("train", "score")
WITHOUT = "unusual without networks"
READ = {"unusual": ["motion", "tracks"], WITHOUT: ["motion"], "attributes": ["objects"]}
# What is computed before a feature.
BEFORE = {"boxes": ["flow"], "poses": ["boxes"], "tracks": ["poses"], "objects": ["flow", "boxes", "tracks"]}


@dataclass(frozen=True)
class Case:
    """What is measured on some videos.

    videos    the name of a function in `bench.unusual_videos`
    normal    seconds of normal video in the table
    growing   other seconds of it, for `unusual` alone
    """

    videos: str
    normal: float = ALL
    growing: tuple[float, ...] = ()

    def runs(self, networks: bool) -> tuple["Asked", "Asked"]:
        """What is asked for `unusual`, with or without the networks for persons, and what for `attributes`."""
        if self.videos == "skeletons":
            return Asked(["unusual"], SKELETONS), Asked(["attributes"], {**SKELETONS, "objects": {"look": "off"}})
        own = default_features([shared("weights")] if networks else [])
        models = [*(["unusual"] if networks else []), {"name": "unusual", "label": WITHOUT, "use": ["speed"]}]
        return Asked(models, own), Asked(["attributes"], {"frames": own["frames"], **OBJECTS})


@dataclass(frozen=True)
class Asked:
    """Models and features of a config."""

    models: list[Any]
    features: dict[str, Any]


CASES = {
    "ped2": Case("ped2", growing=(0, 20)),
    "shanghaitech": Case("shanghaitech"),
    "shanghaitech_alone": Case("shanghaitech", normal=0),
    "skeletons": Case("skeletons", growing=(0, 20, 60, 240)),
    "plaza": Case("plaza"),
}


@dataclass(frozen=True)
class Line:
    """AUC of one system in per cent: of all frames, raw and smoothed; and smoothed, the mean of videos and of cameras.

    ms  processor time for each frame, with all features that the system reads; None if it was not measured
    """

    system: str
    raw: float | None
    smoothed: float | None
    videos: float | None
    cameras: float | None
    ms: float | None


def main() -> None:
    """Measure, print, and write results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="NAME", help=f"default: {' '.join(CASES)}")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--folder", type=Path, help="keep the videos and the store here")
    parser.add_argument("--no-networks", action="store_true", help="do not look for persons, which takes longest")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name in args.cases or CASES:
            for found in measured(name, CASES[name], folder.absolute(), args.cores, not args.no_networks):
                save(f"unusual_{name}", {"cores": args.cores, **found})


def measured(name: str, case: Case, folder: Path, cores: int, networks: bool) -> Iterator[dict[str, Any]]:
    """The table of one data set, and how `unusual` grows with normal video. Then the same with `attributes`."""
    own, others = case.runs(networks)
    table, growth = lines(case, case.normal, folder, cores, own), []
    show(f"{name}: raw, smoothed, videos, cameras, ms", table)
    for seconds in case.growing:
        found = lines(case, seconds, folder, cores, own)[: len(own.models)]
        show(f"{name}, {seconds} s of normal video", found)
        growth += [{"normal_s": seconds, **asdict(line)} for line in found]
    yield {"table": [asdict(line) for line in table], "growth": growth}
    # The baselines beside `attributes` are left out: its boxes are not those that own videos have.
    table += lines(case, case.normal, folder, cores, others)[:1]
    show(name, table[-1:])
    yield {"table": [asdict(line) for line in table], "growth": growth}


def show(title: str, table: Sequence[Line]) -> None:
    """Print rows in Markdown."""
    print(f"\n{title}")
    for system, *figures in map(astuple, table):
        print(f"| {system} |", " | ".join("" if each is None else f"{each:.1f}" for each in figures), "|", flush=True)


def lines(case: Case, seconds: float, folder: Path, cores: int, asked: Asked) -> list[Line]:
    """The figures of models after so many seconds of normal video, and then of the baselines."""
    videos = folder / f"{case.videos}_{seconds:g}"
    work = videos.with_name(f"{videos.name}_{'attributes' if 'attributes' in asked.models else 'unusual'}")
    places = {"weights": [str(shared("weights"))], "store": str(folder / "store"), "work": str(work)}
    config = work / "config.yaml"
    write_config(config, {**made(videos, case.videos, seconds), **places, **asdict(asked), "protocols": PROTOCOLS})
    run(config, cores)
    library = Library(folder / "store", project=work)
    (dataset,) = library.datasets()
    with library.read_named(dataset, "evaluation") as stored:
        found = Evaluation.from_json(stored.meta["statistics"]["result"])
    frames = sum(video.frames for video in library.dataset(dataset).values())
    spent = processor_seconds(work) if seconds == ALL else {}  # others find the features of test videos in the store
    ms = {name: 1000 * spent[name] / frames for name in spent}
    systems = dict.fromkeys(row.system for row in found.rows if row.role != "oracle")
    return [line(found, system, ms, asked.features) for system in systems]


@cache
def made(folder: Path, videos: str, seconds: float) -> Mapping[str, Any]:
    """Make the folder anew, and give the keys of a config that say which videos are in it."""
    shutil.rmtree(folder, ignore_errors=True)
    keys: Mapping[str, Any] = getattr(unusual_videos, videos)(folder, seconds)
    return keys


def run(config: Path, cores: int, target: str = "all") -> None:
    """Run a config in its folder; ends the program with what Snakemake said if that fails."""
    words = [sys.executable, "-m", "snakemake", target, "--cores", str(cores), "--configfile", str(config)]
    places = ["--snakefile", str(PROJECT / "Snakefile"), "--directory", str(config.parent)]
    done = subprocess.run([*words, *places], capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(done.stderr[-3000:])


def line(found: Evaluation, system: str, ms: Mapping[str, float], features: Iterable[str]) -> Line:
    """The figures of one system. `ms` is what each step takes for a frame."""
    raw, smoothed = (found.row(system, protocol) for protocol in PROTOCOLS)
    read = BASELINES[system].reads if system in BASELINES else (*READ[system], *LEARNED)
    steps = closed(read) & {*features, *LEARNED}
    spent = round(sum(ms[step] for step in steps), 1) if steps <= ms.keys() else None
    micro = (per_cent(row, "micro_auc") for row in (raw, smoothed))
    return Line(system, *micro, per_cent(smoothed, "macro_auc"), per_cent(smoothed, "camera_auc"), spent)


def per_cent(row: ResultRow, metric: str) -> float | None:
    """A figure in per cent, if it is defined."""
    value = row.metrics[metric].value if metric in row.metrics else None
    return None if value is None else round(100 * value, 2)


def closed(kinds: Iterable[str]) -> set[str]:
    """These kinds of feature, and all that are computed before them."""
    return {*kinds, *(each for kind in kinds for each in closed(BEFORE.get(kind, ())))}


def processor_seconds(work: Path) -> dict[str, float]:
    """Step or feature -> processor seconds of its jobs. Their start is left out: it is all that `survey` does.

    It is empty if there was another run before, which may have done a part.
    """
    plans = list(work.glob("plans/*/benchmarks"))
    jobs: dict[str, list[float]] = {}
    for file in plans[0].glob("*/*.tsv") if len(plans) == 1 else ():
        with file.open(newline="") as table:
            spent = [float(row["cpu_time"]) for row in csv.DictReader(table, delimiter="\t")]
        jobs.setdefault(file.parent.name, []).extend(spent)
    start = min(jobs.get("survey", [0.0]))
    return {name: sum(max(0.0, each - start) for each in found) for name, found in jobs.items()}


if __name__ == "__main__":
    main()
