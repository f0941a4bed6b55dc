"""Check this machine: package versions, video decoding, each GPU, and the store's disk.

The exit code is 1 if something that the pipeline needs is broken.
"""

import argparse
import importlib
import importlib.util
import math
import os
import platform
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

from features.cli import common
from features.errors import ConfigError, FeaturesError
from features.installation import workflow_folder
from features.utils.formatting import count, size
from features.utils.system import usable_cores

EXAMPLE = """
features doctor
features doctor --store /data/store --json
"""

READING = ("numpy", "zarr", "numcodecs", "pcodec", "h5py")
PIPELINE = (
    "av", "filelock", "jinja2", "matplotlib", "onnxruntime", "open-clip-torch", "opencv-contrib-python-headless",
    "packaging", "pillow", "psutil", "pydantic", "pygments", "python-calamine", "PyYAML", "requests", "rfc8785", "rich",
    "safetensors", "scikit-learn", "scipy", "snakemake", "supervision", "timm", "torch", "torchvision", "trackers",
)  # fmt: skip
OPTIONAL = {
    "snakemake-executor-plugin-slurm": "jobs on a SLURM cluster",
    "snakemake-executor-plugin-cluster-generic": "jobs on another cluster",
    "transformers": "models from the Hugging Face Hub",
    "sentencepiece": "text input for some of these models",
    "decord": "reader: decord",
    "fsspec": "stores over HTTP and S3",
    "pyarrow": "features export --format parquet",
    "rerun-sdk": "features explore",
}


@dataclass(frozen=True)
class Check:
    """The result of one check. `state` is "ok", "note" (works, but worth knowing) or "broken"."""

    what: str
    state: str
    says: str


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    common.add_store(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the results of all checks. Return 1 if anything is broken."""
    checks = [asdict(check) for check in examine(common.store_paths(args)[0])]
    common.emit(
        args, checks, lambda: common.table(("check", "state", "details"), [tuple(each.values()) for each in checks])
    )
    return 1 if any(check["state"] == "broken" for check in checks) else 0


def examine(store: Path) -> Iterator[Check]:
    """Run all checks."""
    cores = usable_cores()
    yield Check("python", "ok", f"{platform.python_version()} on {platform.platform()}, {cores} usable cores")
    for name in (*READING, *PIPELINE):
        yield package(name)
    for name, purpose in OPTIONAL.items():
        yield package(name, purpose)
    yield from openmmlab()
    yield guarded("av", decoding)
    yield guarded("torch", devices)
    yield guarded("onnxruntime", onnx_network)
    yield guarded("torchvision", torchvision_operators)
    yield workflow()
    yield from networks()
    yield from cluster()
    yield from disk(store)


def workflow() -> Check:
    """Check that the Snakemake workflow is installed."""
    folder = workflow_folder()
    if (folder / "Snakefile").is_file():
        return Check("workflow", "ok", str(folder))
    return Check("workflow", "broken", f"no Snakefile in {folder}; reinstall the project")


def networks() -> Iterator[Check]:
    """Check the weights of the default detector's optional analyses. Yields nothing without the pipeline packages."""
    try:
        from features.config.defaults import NEEDS, not_looked_for
        from features.config.event_labeler import TO_GET, own_names
    except ImportError:
        return
    missing = not_looked_for([Path("weights")])
    for analysis in NEEDS:
        files = " ".join(missing.get(analysis, []))
        details = f"weights not found; run features weights get --everywhere {files}" if files else "weights found"
        yield Check(analysis, "note" if files else "ok", details)
    labeler = own_names([Path("weights")])
    details = "weights found" if labeler else f"weights not found; run {TO_GET}"
    yield Check("names of what is unusual", "ok" if labeler else "note", details)


def cluster() -> Iterator[Check]:
    """Report the limits of each SLURM partition. Yields nothing without SLURM."""
    from features.cluster.partitions import accounting, partitions

    preempted = {"REQUEUE": "; preempted jobs are requeued", "CANCEL": "; preempted jobs are cancelled and resubmitted"}
    available = partitions()
    for partition in available:
        time_limit = "no time limit" if math.isinf(partition.minutes) else f"up to {partition.minutes / 60:g} h"
        default = ", the default" if partition.default else ""
        cores = count(partition.cores, "core") if partition.cores else "unknown cores"
        memory = size(partition.memory * 1e6) if partition.memory > 1 else "unknown memory"
        details = f"{time_limit}; nodes with {cores}, {memory} and {count(partition.gpus, 'GPU')}{default}"
        yield Check(f"partition {partition.name}", "ok", details + preempted.get(partition.preempted, ""))
    if available and not accounting():
        yield Check("slurm accounting", "note", "off; jobs are tracked with squeue")


def package(name: str, optional: str = "") -> Check:
    """Check that a package or its GPU build (onnxruntime-gpu) is installed, and report its version."""
    for build in (name, f"{name}-gpu"):
        with suppress(PackageNotFoundError):
            return Check(name, "ok", version(build))
    state, why = ("note", f"{optional}; ") if optional else ("broken", "")
    return Check(name, state, f"not installed; {why}pip install {name}")


def openmmlab() -> Iterator[Check]:
    """Check that mmdet and mmpose are installed. Upstream and its maintained fork provide the same modules."""
    install = 'pip install --no-deps -r "$(features workflow)/requirements/openmmlab.lock"'
    for module, distributions in {
        "mmdet": ("onedl-mmdetection", "mmdet"),
        "mmpose": ("mmpose", "onedl-mmpose"),
    }.items():
        versions = [check.says for check in map(package, distributions) if check.state == "ok"]
        missing = [name for name in (module, "mmengine", "mmcv") if importlib.util.find_spec(name) is None]
        if missing:
            yield Check(module, "note", f"{', '.join(missing)} not installed; backend {module}; {install}")
        else:
            yield Check(module, "ok", versions[0] if versions else "installed")


def decoding() -> Check:
    """Check that the decoder subprocess returns a frame."""
    from features.video.self_test import decode_test_video

    try:
        decode_test_video()
    except FeaturesError as error:
        return Check("video decoding", "broken", str(error))
    return Check("video decoding", "ok", "a test frame was decoded and scaled")


def guarded(name: str, look: Callable[[], Check]) -> Check:
    """Run a check that needs a package, which may be missing or fail to load."""
    if importlib.util.find_spec(name) is None:
        return Check(f"{name} at work", "note", f"{name} is not installed")
    try:
        return look()
    except (ImportError, OSError, RuntimeError) as error:
        return Check(f"{name} at work", "broken", f"fails to load: {' '.join(str(error).split())[:200]}")


def devices() -> Check:
    """Check that each GPU computes a matrix product and a convolution, or report why torch cannot use it."""
    from features.extract.runtime.gpu_check import check_device, cuda_problem

    torch = importlib.import_module("torch")
    if not torch.cuda.is_available():
        if problem := cuda_problem():  # a CPU build may be what the user wanted
            return Check("devices", "broken" if torch.version.cuda else "note", problem)
        built = f"torch is built for CUDA {torch.version.cuda}" if torch.version.cuda else "torch is built for CPU only"
        return Check("devices", "note", f"no CUDA device ({built}); everything runs on the CPU")
    working, problems = [], []
    for number in range(torch.cuda.device_count()):
        try:
            check_device(f"cuda:{number}")
            working.append(f"cuda:{number} ({torch.cuda.get_device_name(number)}) works")
        except ConfigError as error:
            problems.append(str(error))
    details = f"CUDA {torch.version.cuda}: {'; '.join([*working, *problems])}"
    return Check("devices", "broken" if problems else "ok", details)


def onnx_network() -> Check:
    """Check that onnxruntime runs a model on each GPU that torch sees, or else on the CPU."""
    import numpy as np

    from features.extract.feature import Machine
    from features.extract.runtime.devices import gpu_count
    from features.extract.runtime.onnx_session import open_session, run_session

    example, name = importlib.import_module("onnxruntime.datasets").get_example("mul_1.onnx"), "ONNX networks"
    gpus = gpu_count() if importlib.util.find_spec("torch") else 0
    targets = [f"cuda:{number}" for number in range(gpus)] or ["cpu"]
    try:
        for device in targets:
            run_session(open_session(example, name, Machine(device)), name, {"X": np.ones((3, 2), np.float32)})
    except FeaturesError as error:
        return Check("onnxruntime at work", "broken", str(error))
    return Check("onnxruntime at work", "ok", f"a test model ran on {', '.join(targets)}")


def torchvision_operators() -> Check:
    """Check torchvision and its compiled operators, which do not load if they were built for another torch."""
    from features.extract.runtime.torchvision_shim import extension_loads, torchvision

    module = torchvision()
    if extension_loads(Path(str(module.__file__)).parent):
        return Check("torchvision at work", "ok", "compiled operators loaded")
    return Check("torchvision at work", "note", "compiled operators are for another torch build; not needed")


def disk(store: Path) -> Iterator[Check]:
    """Check the free disk space and that the store's folder is writable."""
    from features.store.layout import may_become_store

    folder = next(path for path in (store.absolute(), *store.absolute().parents) if path.is_dir())
    remark = "" if folder == store.absolute() else f" ({store} does not exist yet; checking its parent)"
    free, files = shutil.disk_usage(folder).free, os.statvfs(folder)
    yield Check("free space", "ok" if free > 10e9 else "note", f"{size(free)} in {folder}{remark}")
    if files.f_files:  # some file systems allocate inodes on demand
        yield Check("free files", "ok" if files.f_favail > 100_000 else "note", f"{files.f_favail:,} free inodes")
    try:
        with tempfile.TemporaryDirectory(prefix=".features-doctor-", dir=folder) as scratch:
            yield Check("store writable", "ok", str(folder))
            yield links(Path(scratch))
    except OSError as error:
        yield Check("store writable", "note", f"no ({error.strerror}): reading works, computing needs another store")
    if (store / "format").exists():
        yield layout(store)
    elif store.exists() and not (store.is_dir() and may_become_store(store)):
        yield Check("store layout", "broken", f"{store} contains unrelated files; use a separate folder for the store")


def links(scratch: Path) -> Check:
    """Check that the file system supports hard links, which are used to commit artifacts."""
    (scratch / "file").write_bytes(b"")
    try:
        (scratch / "link").hardlink_to(scratch / "file")
    except OSError as error:
        return Check("hard links", "note", f"no ({error.strerror}): artifacts are committed by renaming, which is safe")
    return Check("hard links", "ok", "artifacts are committed without ever replacing a file")


def layout(store: Path) -> Check:
    """Check that this version can read the store."""
    from features.store.layout import check_layout

    try:
        check_layout(store)
    except FeaturesError as error:
        return Check("store layout", "broken", str(error))
    return Check("store layout", "ok", (store / "format").read_text(encoding="utf-8").strip())
