"""Check this machine: packages and their versions, video decoding, each GPU, and the disk of the store.

Exit code 1 if something that the pipeline needs does not work.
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
    "transformers": "networks of Hugging Face's hub",
    "sentencepiece": "sentences for some of these networks",
    "decord": "reader: decord",
    "fsspec": "stores over HTTP and S3",
    "pyarrow": "features export --format parquet",
    "rerun-sdk": "features explore",
}


@dataclass(frozen=True)
class Check:
    """The result of one check. `state` is ok, note (it works, but you should know this) or broken."""

    what: str
    state: str
    says: str


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    common.add_store(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the results of all checks; 1 if something is broken."""
    checks = [asdict(check) for check in examine(common.store_paths(args)[0])]
    common.emit(
        args, checks, lambda: common.table(("what", "state", "says"), [tuple(each.values()) for each in checks])
    )
    return 1 if any(check["state"] == "broken" for check in checks) else 0


def examine(store: Path) -> Iterator[Check]:
    """Do all checks."""
    cores = usable_cores()
    yield Check("python", "ok", f"{platform.python_version()} on {platform.platform()}, {cores} cores to use")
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
    """Whether the workflow is there, which runs need beside the code."""
    folder = workflow_folder()
    if (folder / "Snakefile").is_file():
        return Check("workflow", "ok", str(folder))
    return Check("workflow", "broken", f"no Snakefile in {folder}; install the project anew")


def networks() -> Iterator[Check]:
    """What is found in videos only with networks, and whether these are there. Nothing is said without the pipeline."""
    try:
        from features.config.defaults import NEEDS, not_looked_for
        from features.config.event_labeler import TO_GET, own_names
    except ImportError:
        return
    lacking = not_looked_for([Path("weights")])
    for what in NEEDS:
        files = " ".join(lacking.get(what, []))
        says = f"no network for it; features weights get --everywhere {files}" if files else "its network is there"
        yield Check(what, "note" if files else "ok", says)
    there = own_names([Path("weights")])
    says = "its network is there" if there else f"no network for it; {TO_GET}"
    yield Check("names of what is unusual", "ok" if there else "note", says)


def cluster() -> Iterator[Check]:
    """What SLURM grants, partition by partition. Nothing is said where there is no SLURM."""
    from features.cluster.partitions import accounting, partitions

    preempted = {"REQUEUE": "; preempted jobs start again", "CANCEL": "; preempted jobs are cancelled, and sent again"}
    found = partitions()
    for each in found:
        longest = "any time" if math.isinf(each.minutes) else f"{each.minutes / 60:g} h"
        default = ", the default" if each.default else ""
        cores = count(each.cores, "core") if each.cores else "unknown cores"
        memory = size(each.memory * 1e6) if each.memory > 1 else "unknown memory"
        says = f"up to {longest}; nodes with {cores}, {memory} and {count(each.gpus, 'GPU')}{default}"
        yield Check(f"partition {each.name}", "ok", says + preempted.get(each.preempted, ""))
    if found and not accounting():
        yield Check("slurm accounting", "note", "off; jobs are followed by squeue")


def package(name: str, optional: str = "") -> Check:
    """Whether a package is installed, or its build for GPUs (onnxruntime-gpu), and which version."""
    for build in (name, f"{name}-gpu"):
        with suppress(PackageNotFoundError):
            return Check(name, "ok", version(build))
    state, why = ("note", f"{optional}; ") if optional else ("broken", "")
    return Check(name, state, f"not installed; {why}pip install {name}")


def openmmlab() -> Iterator[Check]:
    """Whether mmdet and mmpose are installed. Upstream and its maintained fork have the same modules."""
    install = 'pip install --no-deps -r "$(features workflow)/requirements/openmmlab.lock"'
    for module, distributions in {
        "mmdet": ("onedl-mmdetection", "mmdet"),
        "mmpose": ("mmpose", "onedl-mmpose"),
    }.items():
        found = [check.says for check in map(package, distributions) if check.state == "ok"]
        lacking = [name for name in (module, "mmengine", "mmcv") if importlib.util.find_spec(name) is None]
        if lacking:
            yield Check(module, "note", f"{', '.join(lacking)} not installed; backend {module}; {install}")
        else:
            yield Check(module, "ok", found[0] if found else "installed")


def decoding() -> Check:
    """Whether a real frame comes back from the decoding process."""
    from features.video.self_test import decode_test_video

    try:
        decode_test_video()
    except FeaturesError as error:
        return Check("video decoding", "broken", str(error))
    return Check("video decoding", "ok", "a test frame was decoded and scaled")


def guarded(name: str, look: Callable[[], Check]) -> Check:
    """Do a check that needs a package. The package may be missing, or fail to load."""
    if importlib.util.find_spec(name) is None:
        return Check(f"{name} at work", "note", f"{name} is not installed")
    try:
        return look()
    except (ImportError, OSError, RuntimeError) as error:
        return Check(f"{name} at work", "broken", f"does not load: {' '.join(str(error).split())[:200]}")


def devices() -> Check:
    """Whether each GPU computes a matrix product and a convolution, or why torch cannot use the GPUs."""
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
    says = f"CUDA {torch.version.cuda}: {'; '.join([*working, *problems])}"
    return Check("devices", "broken" if problems else "ok", says)


def onnx_network() -> Check:
    """Whether onnxruntime runs a network: on each GPU that torch sees, or else on the CPU."""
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
    return Check("onnxruntime at work", "ok", f"a test network ran on {', '.join(targets)}")


def torchvision_operators() -> Check:
    """Whether torchvision and its compiled operators work. Those of a wheel for another torch build do not load."""
    from features.extract.runtime.torchvision_shim import extension_loads, torchvision

    module = torchvision()
    if extension_loads(Path(str(module.__file__)).parent):
        return Check("torchvision at work", "ok", "with its compiled operators")
    return Check("torchvision at work", "note", "its compiled operators are of another torch build; not needed here")


def disk(store: Path) -> Iterator[Check]:
    """The free space, and whether files can be written in the store's folder."""
    from features.store.layout import may_become_store

    folder = next(path for path in (store.absolute(), *store.absolute().parents) if path.is_dir())
    there = "" if folder == store.absolute() else f" ({store} is not there yet; its disk is looked at)"
    free, files = shutil.disk_usage(folder).free, os.statvfs(folder)
    yield Check("free space", "ok" if free > 10e9 else "note", f"{size(free)} in {folder}{there}")
    if files.f_files:  # some file systems make room for files as they need it
        yield Check("free files", "ok" if files.f_favail > 100_000 else "note", f"{files.f_favail:,} more files fit")
    try:
        with tempfile.TemporaryDirectory(prefix=".features-doctor-", dir=folder) as scratch:
            yield Check("store writable", "ok", str(folder))
            yield links(Path(scratch))
    except OSError as error:
        yield Check("store writable", "note", f"no ({error.strerror}): reading works, computing needs another store")
    if (store / "format").exists():
        yield layout(store)
    elif store.exists() and not (store.is_dir() and may_become_store(store)):
        yield Check("store layout", "broken", f"{store} holds other things; give the store a folder of its own")


def links(scratch: Path) -> Check:
    """Whether the file system has hard links. They are used to publish artifacts."""
    (scratch / "file").write_bytes(b"")
    try:
        (scratch / "link").hardlink_to(scratch / "file")
    except OSError as error:
        return Check("hard links", "note", f"no ({error.strerror}): artifacts are published by renaming, which is safe")
    return Check("hard links", "ok", "artifacts are published without ever replacing a file")


def layout(store: Path) -> Check:
    """Whether this version can read the store."""
    from features.store.layout import check_layout

    try:
        check_layout(store)
    except FeaturesError as error:
        return Check("store layout", "broken", str(error))
    return Check("store layout", "ok", (store / "format").read_text(encoding="utf-8").strip())
