"""The product's speed on a GPU, beside plain PyTorch and onnxruntime: networks, stages and training steps.

    python -m bench.gpu [--device cuda] [--output FILE] [--cores N] [--no-compile] [GROUP ...]

It needs no data or weights: videos are synthetic, and networks untrained. bench/README.md gives the method. A GROUP is
a name or its start, such as `raft-large` or `train`. `--device cpu` only exercises the code, at tiny sizes.

A whole run on a GPU writes bench/results/gpu.json, and any other run only its `--output`. The exit status is 1 if a
case failed, but not if a target was missed.
"""

import argparse
import json
import math
import os
import re
import sys
import tempfile
import time
from contextlib import closing, suppress
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any

from bench.gpu.groups import GROUPS, select_groups
from bench.gpu.inputs import shipped_entry
from bench.gpu.monitor import Monitor, driver_version
from bench.gpu.settings import Row, Settings
from bench.gpu.targets import Results, format_case, format_targets, list_targets
from bench.gpu.turns import run_wave, split_into_waves
from bench.support.machine import RESULTS, describe
from features.pipeline.workflow import HUGE_PAGES_ENV
from features.utils.files.atomic import atomic_write

PACKAGES = ("vad-features", "triton", "onnxruntime", "onnxruntime-gpu")
CORES_PER_COMPILER = 4


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.gpu", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=f"run only these of: {', '.join(GROUPS)}")
    parser.add_argument("--device", default="cuda", help="measure on cuda, cuda:N or cpu")
    parser.add_argument("--output", type=Path, help="write the results to this file")
    parser.add_argument("--cores", type=int, help="give each stage this many cores, instead of those that it requests")
    parser.add_argument("--no-compile", action="store_true", help="leave out the peers with torch.compile")
    args = parser.parse_args()

    if not re.fullmatch(r"cpu|cuda(:\d+)?", args.device):
        parser.error(f"unknown device {args.device!r}; available: cpu, cuda, cuda:N")
    if args.cores is not None and args.cores < 1:
        parser.error("--cores must be 1 or more")
    if args.output and not args.output.parent.is_dir():
        parser.error(f"the folder of {args.output} does not exist; create it")
    try:
        args.groups = select_groups(args.groups)
    except ValueError as error:
        parser.error(str(error))
    return args


def output_path(args: argparse.Namespace) -> Path | None:
    """Return the file for the results. Only a whole run on a GPU replaces the recorded ones."""
    is_whole = args.groups == list(GROUPS) and not args.no_compile and args.cores is None
    if args.output is None and args.device != "cpu" and is_whole:
        RESULTS.mkdir(exist_ok=True)
        return RESULTS / "gpu.json"
    return args.output


def describe_card(device: str) -> tuple[Row, str | None]:
    """Return the card's description for the results, and its UUID. Exits if there is no such card."""
    if device == "cpu":
        return {}, None
    import torch

    if torch.device(device).index >= torch.cuda.device_count():
        raise SystemExit(f"torch finds no device {device}; run features doctor, or try the benchmark with --device cpu")

    card = torch.cuda.get_device_properties(device)
    uuid = f"GPU-{card.uuid}"
    description = {
        "name": card.name,
        "memory_gb": round(card.total_memory / 1e9, 1),
        "capability": f"{card.major}.{card.minor}",
        "driver": driver_version(uuid),
        "cuda": torch.version.cuda,
        "cudnn": torch.backends.cudnn.version(),
    }
    return description, uuid


def describe_run(settings: Settings, card: Row) -> Row:
    machine = describe()
    for name in PACKAGES:
        with suppress(PackageNotFoundError):
            machine["packages"][name] = version(name)

    return {
        "machine": machine,
        "card": card or None,
        "weights": "untrained",
        "footage": "synthetic",
        "sizes": "full" if settings.on_gpu else "tiny",
        "chain": {feature: shipped_entry(feature) for feature in ("frames", "flow", "clips", "boxes", "poses")},
    }


def rounded(value: Any) -> Any:
    """Round every float to four significant digits."""
    if isinstance(value, dict):
        return {key: rounded(each) for key, each in value.items()}
    if isinstance(value, list):
        return [rounded(each) for each in value]
    return float(f"{value:.4g}") if isinstance(value, float) else value


def save(path: Path, facts: Row, results: Results) -> None:
    content = facts | {"targets": list_targets(results), "groups": results}
    with atomic_write(path) as unfinished:
        unfinished.write_text(json.dumps(rounded(content), indent=1) + "\n", encoding="utf-8")


def print_group(name: str, rows: dict[str, Row], seconds: float) -> None:
    lines = [format_case(case, row) for case, row in rows.items()]
    print(f"{name} (at {seconds:.0f} s)", *lines, sep="\n", flush=True)


def run(settings: Settings, names: list[str], output: Path | None) -> Results:
    start = time.monotonic()
    card, uuid = describe_card(settings.device)
    facts = describe_run(settings, card)
    cores = facts["machine"]["cores"]
    os.environ.setdefault(*HUGE_PAGES_ENV)
    os.environ.setdefault("TORCHINDUCTOR_COMPILE_THREADS", str(max(1, cores // CORES_PER_COMPILER)))

    results: Results = {}
    with closing(Monitor(uuid)) as monitor:
        for wave in split_into_waves(names, cores, facts["machine"]["memory_gb"], card.get("memory_gb", math.inf)):
            print(f"preparing {', '.join(wave)}", flush=True)
            with closing(run_wave(wave, settings, monitor)) as turns:
                for name, rows in turns:
                    results[name] = rows
                    seconds = time.monotonic() - start
                    if output:
                        save(output, facts | {"seconds": seconds}, results)
                    print_group(name, rows, seconds)
    return results


def main() -> None:
    """Run the benchmark, save the results after each group, and print the targets."""
    args = parse_arguments()
    device = "cuda:0" if args.device == "cuda" else args.device
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        settings = Settings(device, Path(folder), args.cores, compiles=not args.no_compile)
        results = run(settings, args.groups, output_path(args))

    print(f"\n{format_targets(list_targets(results), settings.on_gpu)}")
    failed = [f"{group}: {case}" for group, rows in results.items() for case, row in rows.items() if "error" in row]
    if failed:
        sys.exit(f"failed: {'; '.join(failed)}")


if __name__ == "__main__":
    main()
