"""Planning at scale: `snakemake -n` on N already scanned videos, and the startup time of a cluster job.

    python -m bench.plan [N ...]      default: 100 1000 10000 100000; 1000000 takes minutes to set up

The baseline is Snakemake's own startup: a dry run of a one-rule workflow. The videos are empty files with prefilled
scan cache entries. The store is empty, so every job has to be planned.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from multiprocessing import get_context
from pathlib import Path
from typing import Any

from bench.support.machine import save
from features.pipeline.state.plan import load_plan
from features.report import charts
from features.store.digest import digest
from features.store.store import Store
from features.video.scan import ScanCache
from features.video.scan_cache.signature import signature_of

PROJECT = Path(__file__).resolve().parent.parent
SIZES = (100, 1000, 10_000, 100_000)
CONFIG = """
dataset: folder
root: videos
device: cpu
force: true
features: {flow: dis, boxes: motion, cubes: lbrspr}
models: [{name: lbrspr}]
"""
TRIVIAL = "rule all:\n    output: touch('done')\n"
SAVE_PLAN = """
from pathlib import Path
from features.config.schema import load_config
from features.pipeline.planning.planner import make_plan
make_plan(load_config(Path("config.yaml")), cores=1)
"""


def main(sizes: list[int]) -> None:
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        base = Path(folder)
        (base / "trivial").write_text(TRIVIAL)
        start = dry_run(base, base / "trivial")
        for size in sizes:
            project = base / str(size)
            # Use a separate process, because a parent's memory counts toward its children's peak.
            maker = get_context("spawn").Process(target=make_project, args=(project, size))
            maker.start()
            maker.join()
            planned = dry_run(project, PROJECT / "Snakefile")
            job = sub_job(project)
            rows.append({"videos": size, "snakemake": start, "dry_run": planned, "sub_job": job})
            print(
                f"{size:>9} videos: dry run {format_usage(planned)}; "
                f"sub-job {format_usage(job)}; Snakemake alone {format_usage(start)}"
            )
            shutil.rmtree(project)
    save("plan", {"rows": rows})
    plot(rows)


def plot(rows: list[dict[str, Any]]) -> None:
    """Plot CPU seconds against the number of videos, for the manual."""
    with charts.styled_figure(640, 320) as figure:
        axes = figure.add_axes((0.1, 0.16, 0.86, 0.78))
        videos = [row["videos"] for row in rows]
        for name, label in (
            ("dry_run", "dry run"),
            ("sub_job", "start of a sub-job"),
            ("snakemake", "Snakemake alone"),
        ):
            axes.plot(videos, [row[name]["cpu_s"] for row in rows], marker="o", label=label)
        axes.set(xscale="log", yscale="log", xlabel="videos", ylabel="CPU seconds")
        axes.legend(frameon=False)
        charts.save(figure, PROJECT / "docs" / "images" / "plan.svg")


def make_project(project: Path, size: int) -> None:
    """Create a project with `size` empty videos and their scan cache entries."""
    (project / "config.yaml").parent.mkdir(parents=True)
    (project / "config.yaml").write_text(CONFIG)
    sources = project / "store" / "sources"
    lines = []
    for number in range(size):
        folder = project / "videos" / "test" / f"{number // 1000:04d}"
        if number % 1000 == 0:
            folder.mkdir(parents=True)
        path = folder / f"{number:07d}.mp4"
        path.touch()
        signature = signature_of(path)
        assert signature is not None
        index = {"frames": 250, "height": 360, "width": 640}
        facts = {"signature": signature.value.hex(), "digest": digest("bench", number)}
        lines.append(json.dumps({**facts, "time": time.time(), "settled": True, "index": index, "display": {}}))
    Store(project / "store", create=True)
    (sources / "bench.jsonl").write_text("".join(f"{line}\n" for line in lines))
    ScanCache(sources).lookup([])


def dry_run(folder: Path, snakefile: Path) -> dict[str, float]:
    """Measure the time and memory of `snakemake -n`."""
    return measure([sys.executable, "-m", "snakemake", "-n", "-q", "all", "-s", str(snakefile)], folder)


def sub_job(project: Path) -> dict[str, float]:
    """Measure a cluster job's startup, up to its script, with a dry run of one flow batch."""
    subprocess.run([sys.executable, "-c", SAVE_PLAN], cwd=project, check=True)  # a dry run saves no plan
    folder = max((project / "work" / "plans").iterdir())
    plan = load_plan(folder)
    batch = plan.batches["flow"][0].id
    options = ["--target-jobs", f"flow_batch:batch={batch}", "--allowed-rules", "flow_batch", "--mode", "subprocess"]
    start = [sys.executable, "-m", "snakemake", "-n", "-q", "all", "-s", str(PROJECT / "Snakefile"), "--nolock"]
    return measure([*start, *options, "--force"], project, FEATURES_PLAN=str(folder))


def measure(command: list[str], folder: Path, **environment: str) -> dict[str, float]:
    start = time.perf_counter()
    process = subprocess.Popen(
        command, cwd=folder, env={**os.environ, **environment}, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
    )
    assert process.stderr
    stderr = process.stderr.read().decode()
    _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"{' '.join(command)} failed:\n{stderr}")
    return {
        "wall_s": round(time.perf_counter() - start, 2),
        "cpu_s": round(usage.ru_utime + usage.ru_stime, 2),
        "peak_mb": round(usage.ru_maxrss / 1024),
    }


def format_usage(usage: dict[str, float]) -> str:
    return f"{usage['wall_s']} s ({usage['cpu_s']} CPU s, {usage['peak_mb']:.0f} MB)"


if __name__ == "__main__":
    main([int(word) for word in sys.argv[1:]] or list(SIZES))
