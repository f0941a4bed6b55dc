"""The cost of `features pull --config format=hdf5`, beside a plain script with zarr and h5py.

Each case is a store with one feature of a Ped2 clip, whose rows are repeated to make a longer video. The command and
the script are whole processes, which run in turn. The script gets the chunks and filters that the command has chosen.
"""

import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from shutil import rmtree
from typing import Any, NamedTuple

import h5py

import features
from bench.support.machine import save, shared
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.manifest import new_manifest
from features.store.store import Store

ROUNDS = 3
MAX_CPU_RATIO, MAX_MEMORY_RATIO = 1.5, 1.2
KEY = "a" * 64


class Case(NamedTuple):
    """A feature, the options that compute it, and how often its rows are repeated in the shorter video."""

    kind: str
    options: dict[str, Any]
    repeats: int


CASES = {
    "cubes": Case("cubes", {"flow": "dis", "boxes": "motion", "cubes": "lbrspr"}, 1),
    "flow, 360x240": Case("flow", {"flow": "dis"}, 1),
    "flow, 54x36": Case("flow", {"flow": {"backend": "dis", "size": 54, "stored_size": "working"}}, 28),
}
PULL = "import sys; from features.cli import main; assert main(sys.argv[1:]) == 0"
PLAIN = """
import json, sys, warnings
import h5py, zarr
warnings.simplefilter("ignore")
source, target, layouts = sys.argv[1:]
group = zarr.open_group(zarr.storage.ZipStore(source, mode="r"), mode="r")
with h5py.File(target, "w") as file:
    for name, layout in json.loads(layouts).items():
        array = group[name]
        layout["chunks"] = tuple(layout["chunks"])
        copy = file.create_dataset(name, array.shape, array.dtype, maxshape=(None, *array.shape[1:]), **layout)
        rows = array.chunks[0] * max(1, 2**24 * array.nchunks // max(1, array.nbytes))
        for start in range(0, array.shape[0], rows):
            copy[start : start + rows] = array[start : start + rows]
"""
# `ru_maxrss` would include the memory of the parent process.
REPORT = r"""
import re, time
print(time.process_time(), re.search(r"VmHWM:\s*(\d+)", open("/proc/self/status").read())[1])
"""


def main() -> None:
    """Measure each case at two lengths, and save the results. Exits with status 1 if one exceeds a limit."""
    clip = shared("data", "ucsdped2", "clips", "Test004.mkv")
    rows = []
    with tempfile.TemporaryDirectory() as scratch:
        for name, case in CASES.items():
            with features.compute(clip, store=Path(scratch, "computed"), **case.options)[case.kind] as artifact:
                short = measure(artifact, case.repeats, Path(scratch, "case"))
                long = measure(artifact, 10 * case.repeats, Path(scratch, "case"))
            rows.append({"case": name, "short": short, "long": long, "memory_ratio": long["mb"] / short["mb"]})
            print(json.dumps(rows[-1]), flush=True)
    print(f"saved {save('flow_bytes_conversion', {'rounds': ROUNDS, 'rows': rows})}")

    cpu_ratio = max(row[length]["cpu_ratio"] for row in rows for length in ("short", "long"))
    if cpu_ratio > MAX_CPU_RATIO or max(row["memory_ratio"] for row in rows) > MAX_MEMORY_RATIO:
        raise SystemExit(f"the limits are {MAX_CPU_RATIO} for cpu_ratio and {MAX_MEMORY_RATIO} for memory_ratio")


def measure(artifact: Artifact, repeats: int, folder: Path) -> dict[str, float]:
    """Return the medians of the rounds for a video that repeats an artifact."""
    source = write_store(artifact, repeats, folder / "zarr")
    pull = ["pull", folder / "zarr", "clip", "--store", folder / "hdf5", "--config", "format=hdf5"]
    rounds = []
    for _ in range(ROUNDS):
        rmtree(folder / "hdf5", ignore_errors=True)
        seconds, megabytes = run_process(PULL, *pull)
        (converted,) = folder.glob("hdf5/objects/*/*.h5")
        plain_seconds, _ = run_process(PLAIN, source, folder / "plain.h5", json.dumps(layouts_of(converted)))
        rounds.append((seconds, plain_seconds, seconds / plain_seconds, megabytes))
    require_equal_arrays(converted, folder / "plain.h5")

    medians = map(statistics.median, zip(*rounds, strict=True))
    row = dict(zip(("cpu_seconds", "plain_cpu_seconds", "cpu_ratio", "mb"), medians, strict=True))
    row["rows"] = repeats * len(artifact[artifact.kind])
    row["size_ratio"] = converted.stat().st_size / source.stat().st_size
    rmtree(folder)
    return row


def write_store(artifact: Artifact, repeats: int, folder: Path) -> Path:
    """Write a store whose dataset `clip` has the repeated artifact, and return that file."""
    store = Store(folder, create=True)
    recipe = FlowRecipe.resolve("dis", Context("bench", (), {"frames": FramesRecipe()}))  # a copy never reads it
    with store.create(artifact.kind, KEY, recipe=recipe, inputs={}) as writer:
        for name in artifact.names:
            writer.add(artifact.raw(name).spec)
            for _ in range(repeats):
                writer.copy(artifact, name)
    manifest = new_manifest(folder, {"clip": {"video": KEY}}, {"clip": {artifact.kind: {KEY: KEY}}}, {})
    store.write_manifest(manifest.name, manifest)
    return next(store.artifacts()).path


def run_process(code: str, *arguments: object) -> tuple[float, float]:
    """Run a program, and return its CPU seconds and its peak memory in MB."""
    output = subprocess.check_output([sys.executable, "-c", code + REPORT, *map(str, arguments)], text=True)
    seconds, kibibytes = output.split()[-2:]
    return float(seconds), int(kibibytes) * 1024 / 1e6


def layouts_of(path: Path) -> dict[str, dict[str, Any]]:
    """Return the options of `create_dataset` that give each array of a file its chunks and compression."""
    options = ("chunks", "compression", "compression_opts", "shuffle", "scaleoffset")
    with h5py.File(path) as file:
        return {
            name: {option: getattr(array, option) for option in options} | {"fillvalue": array.fillvalue.item()}
            for name, array in file.items()
            if name != "metadata.json"
        }


def require_equal_arrays(converted: Path, plain: Path) -> None:
    """Exit unless both files have the same values in the same number of bytes."""
    with h5py.File(converted) as ours, h5py.File(plain) as theirs:
        for name, array in theirs.items():
            blocks = (slice(start, start + 256) for start in range(0, len(array), 256))
            has_same_size = array.id.get_storage_size() == ours[name].id.get_storage_size()
            if not has_same_size or any(array[each].tobytes() != ours[name][each].tobytes() for each in blocks):
                raise SystemExit(f"the plain script and the command have written {name} differently")
