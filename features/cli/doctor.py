"""Check this machine: package versions, video decoding, each GPU, and the store's disk.

The exit code is 1 if something that the pipeline needs is broken.
"""

import argparse
import importlib
import importlib.util
import math
import os
import platform
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

from features.cli.shared import arguments, output, stores
from features.errors import ConfigError, FeaturesError, PackageMissing
from features.installation import workflow_folder
from features.utils.packages import (
    TVL1,
    import_onnxruntime,
    installed_version,
    onnxruntime_has_cuda,
    onnxruntime_remedy,
    opencv_problem,
    tested_version_remedy,
    unmet_requirement,
)
from features.utils.process.system import NVIDIA_GPUS, usable_cores
from features.utils.text.formatting import format_count, format_size
from features.utils.text.quoting import quote_shell

EXAMPLE = """
features doctor
features doctor --store /data/store --json
"""

READER_PACKAGES = ("google-crc32c", "numpy", "zarr", "numcodecs", "pcodec", "h5py", "rfc8785")
PIPELINE_PACKAGES = (
    "av", "filelock", "huggingface-hub", "jinja2", "matplotlib", "numba", "onnxruntime", "open-clip-torch",
    "opencv-contrib-python-headless", "packaging", "pillow", "psutil", "pydantic", "pygments", "python-calamine",
    "PyYAML", "requests", "rich", "safetensors", "scikit-learn", "scipy", "snakemake", "supervision",
    "threadpoolctl", "timm", "torch", "torchvision", "trackers",
)  # fmt: skip
OPTIONAL_PACKAGES = {
    "snakemake-executor-plugin-slurm": "jobs on a SLURM cluster",
    "snakemake-executor-plugin-cluster-generic": "jobs on another cluster",
    "transformers": "models from the Hugging Face Hub",
    "sentencepiece": "text input for some of these models",
    "decord": "reader: decord",
    "fsspec": "stores over HTTP and S3",
    "pyarrow": "features export --format parquet",
    "rerun-sdk": "features explore",
}
_DRIVER_VERSION_FILE = NVIDIA_GPUS.with_name("version")


@dataclass(frozen=True)
class DoctorCheck:
    """The result of one check. `state` is "ok", "note" (works, but worth knowing) or "broken"."""

    what: str
    state: str
    says: str


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    arguments.add_store(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the results of all checks. Return 1 if anything is broken."""
    checks = [asdict(check) for check in run_checks(stores.store_paths(args)[0])]
    output.print_result(
        args,
        checks,
        lambda: output.format_table(("check", "state", "details"), [tuple(each.values()) for each in checks]),
    )
    return 1 if any(check["state"] == "broken" for check in checks) else 0


def run_checks(store: Path) -> Iterator[DoctorCheck]:
    """Check the installation and the store, and yield one result per check."""
    cores = usable_cores()
    yield DoctorCheck("python", "ok", f"{platform.python_version()} on {platform.platform()}, {cores} usable cores")
    for name in (*READER_PACKAGES, *PIPELINE_PACKAGES):
        yield check_package(name)
    for name, purpose in OPTIONAL_PACKAGES.items():
        yield check_package(name, purpose)
    yield from check_openmmlab()
    yield _check_opencv()
    yield run_guarded("av", check_decoding)
    yield run_guarded("torch", check_devices)
    yield run_guarded("onnxruntime", check_onnxruntime)
    yield run_guarded("torchvision", check_torchvision)
    yield check_workflow()
    yield from check_default_weights()
    yield from check_cluster()
    yield from check_disk(store)


def check_workflow() -> DoctorCheck:
    """Check that the Snakemake workflow is installed."""
    folder = workflow_folder()
    if (folder / "Snakefile").is_file():
        return DoctorCheck("workflow", "ok", str(folder))
    return DoctorCheck("workflow", "broken", f"no Snakefile in {folder}; reinstall the project")


def check_default_weights() -> Iterator[DoctorCheck]:
    """Check the weights of the default detector's optional analyses. Yields nothing without the pipeline packages."""
    try:
        from features.config.defaults import OPTIONAL_ANALYSES, missing_optional_weights
        from features.config.event_labeler import LABELER_DOWNLOAD_COMMAND, default_labeler_keys
    except ImportError:
        return
    missing = missing_optional_weights([Path("weights")])
    for analysis in OPTIONAL_ANALYSES:
        files = " ".join(missing.get(analysis, []))
        details = f"weights not found; run features weights get --everywhere {files}" if files else "weights found"
        yield DoctorCheck(analysis, "note" if files else "ok", details)
    labeler = default_labeler_keys([Path("weights")])
    details = "weights found" if labeler else f"weights not found; run {LABELER_DOWNLOAD_COMMAND}"
    yield DoctorCheck("names of what is unusual", "ok" if labeler else "note", details)


def check_cluster() -> Iterator[DoctorCheck]:
    """Report the limits of each SLURM partition. Yields nothing without SLURM."""
    from features.cluster.partitions import has_accounting, list_partitions

    preempted = {"REQUEUE": "; preempted jobs are requeued", "CANCEL": "; preempted jobs are cancelled and resubmitted"}
    available = list_partitions()
    for partition in available:
        time_limit = "no time limit" if math.isinf(partition.minutes) else f"up to {partition.minutes / 60:g} h"
        default = ", the default" if partition.default else ""
        cores = format_count(partition.cores, "core") if partition.cores else "unknown cores"
        memory = format_size(partition.memory * 1e6) if partition.memory > 1 else "unknown memory"
        details = f"{time_limit}; nodes with {cores}, {memory} and {format_count(partition.gpus, 'GPU')}{default}"
        yield DoctorCheck(f"partition {partition.name}", "ok", details + preempted.get(partition.preempted, ""))
    if available and not has_accounting():
        yield DoctorCheck("slurm accounting", "note", "off; jobs are tracked with squeue")


def check_package(name: str, optional: str = "") -> DoctorCheck:
    """Check that a package or its GPU build (onnxruntime-gpu) is installed, and report its version."""
    for build in (name, f"{name}-gpu"):
        with suppress(PackageNotFoundError):
            found = version(build)
            if required := unmet_requirement(build, found):
                return DoctorCheck(name, "note", f"{found}, but {required} is required; {tested_version_remedy(name)}")
            return DoctorCheck(name, "ok", found)
    state, why = ("note", f"{optional}; ") if optional else ("broken", "")
    return DoctorCheck(name, state, f"not installed; {why}pip install {name}")


def check_openmmlab() -> Iterator[DoctorCheck]:
    """Check that mmdet and mmpose are installed. Upstream and its maintained fork provide the same modules."""
    install = 'pip install --no-deps -r "$(features workflow)/requirements/openmmlab.lock"'
    for module, distributions in {
        "mmdet": ("onedl-mmdetection", "mmdet"),
        "mmpose": ("mmpose", "onedl-mmpose"),
    }.items():
        versions = [check.says for check in map(check_package, distributions) if check.state == "ok"]
        missing = [name for name in (module, "mmengine", "mmcv") if importlib.util.find_spec(name) is None]
        if missing:
            yield DoctorCheck(module, "note", f"{', '.join(missing)} not installed; backend {module}; {install}")
        else:
            yield DoctorCheck(module, "ok", versions[0] if versions else "installed")


def _check_opencv() -> DoctorCheck:
    """Check that OpenCV loads with its contrib modules, which only two optional features need."""
    if problem := opencv_problem():
        return DoctorCheck("opencv at work", "broken", problem)
    problem = opencv_problem("computing cells or TV-L1 flow", TVL1)
    return DoctorCheck("opencv at work", "note" if problem else "ok", problem or "contrib modules loaded")


def check_decoding() -> DoctorCheck:
    """Check that the decoder subprocess returns a frame."""
    if opencv_problem():  # its own row has the remedy
        return DoctorCheck("video decoding", "note", "not tested until OpenCV is repaired")
    from features.video.self_test import decode_test_video

    try:
        decode_test_video()
    except FeaturesError as error:
        problem = f"with av {installed_version('av')}: {error._problem}"
        return DoctorCheck("video decoding", "broken", f"{problem}; {tested_version_remedy('av')}")
    return DoctorCheck("video decoding", "ok", "a test frame was decoded and scaled")


def run_guarded(name: str, look: Callable[[], DoctorCheck]) -> DoctorCheck:
    """Run a check that needs a package, which may be missing or fail to load."""
    if importlib.util.find_spec(name) is None:
        return DoctorCheck(f"{name} at work", "note", f"{name} is not installed")
    try:
        return look()
    except PackageMissing as error:
        return DoctorCheck(f"{name} at work", "broken", str(error))
    except Exception as error:  # a library of another version may raise anything
        reason = " ".join(str(error).split())[:200]
        return DoctorCheck(f"{name} at work", "broken", f"fails to load: {reason}; {tested_version_remedy(name)}")


def check_devices() -> DoctorCheck:
    """Check that each GPU computes a matrix product and a convolution, or report why torch cannot use it."""
    from features.extract.runtime.gpu_check import check_device, cuda_problem

    torch = importlib.import_module("torch")
    if not torch.cuda.is_available():
        if problem := cuda_problem():  # a CPU build may be what the user wanted
            return DoctorCheck("devices", "broken" if torch.version.cuda else "note", problem)
        return DoctorCheck("devices", "note", _describe_missing_gpu(torch.version.cuda))
    working, problems = [], []
    for number in range(torch.cuda.device_count()):
        try:
            check_device(f"cuda:{number}")
            card = torch.cuda.get_device_properties(number)
            facts = f"{card.name}, {format_size(card.total_memory)}, compute capability {card.major}.{card.minor}"
            working.append(f"cuda:{number} ({facts}) works")
        except ConfigError as error:
            problems.append(str(error))
    software = [f"CUDA {torch.version.cuda}", f"driver {_driver_version()}", f"cuDNN {_cudnn_version()}"]
    details = f"{', '.join([*software, *_visible_devices()])}: {'; '.join([*working, *problems])}"
    return DoctorCheck("devices", "broken" if problems else "ok", details)


def _describe_missing_gpu(cuda: str | None) -> str:
    """Say what it means that this machine has no GPU. A login node has none, but its jobs may."""
    from features.cluster.partitions import list_partitions
    from features.cluster.site.sbatch import Sbatch, Verdict

    facts = ", ".join([f"torch is built for {f'CUDA {cuda}' if cuda else 'CPU only'}", *_visible_devices()])
    with_gpus = [partition for partition in list_partitions() if partition.gpus]
    if not with_gpus:
        return f"no CUDA device ({facts}); everything runs on the CPU"
    has_default = any(each.default for each in with_gpus)
    needs_none = has_default or Sbatch().test({"gpu": 1, "runtime": 10}).verdict is Verdict.ACCEPTED
    command = "srun --gpus=1 features doctor" if needs_none else _srun_in_one_of([each.name for each in with_gpus])
    first = "" if cuda else "install a CUDA build (make setup TORCH=cuda), then "
    return f"no CUDA device here ({facts}); to check a GPU node, {first}run {command}"


def _srun_in_one_of(partitions: list[str]) -> str:
    """Return the command that checks a GPU. The user chooses among several partitions: some may be another group's."""
    if len(partitions) == 1:
        return f"srun --partition={quote_shell(partitions[0])} --gpus=1 features doctor"
    return f"srun --partition=NAME --gpus=1 features doctor, with one that you may use: {', '.join(partitions)}"


def _visible_devices() -> list[str]:
    """Return the setting that selects the GPUs, if there is one."""
    return [f"{name}={os.environ[name]}" for name in ("CUDA_VISIBLE_DEVICES",) if name in os.environ]


def _driver_version() -> str:
    """Return the version of NVIDIA's driver, which torch does not report."""
    command = ["nvidia-smi", "--query-gpu=driver_version", "--format=csv,noheader"]
    with suppress(OSError, subprocess.SubprocessError, IndexError):
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout.split()[0]
    with suppress(OSError):  # a container may lack the program
        if found := re.search(r"\d+(\.\d+)+", _DRIVER_VERSION_FILE.read_text(encoding="utf-8")):
            return found[0]
    return "unknown"


def _cudnn_version() -> str:
    """Return the version of the cuDNN that torch loads, such as 9.20.0."""
    try:
        number = importlib.import_module("torch").backends.cudnn.version()
    except RuntimeError as error:  # another cuDNN is on the library path
        return f"unusable ({' '.join(str(error).split())})"
    if not number:
        return "not found"
    major, rest = divmod(number, 10_000 if number >= 90_000 else 1000)  # version 9 changed the encoding
    return f"{major}.{rest // 100}.{rest % 100}"


def check_onnxruntime() -> DoctorCheck:
    """Check that onnxruntime runs a model on each GPU that torch sees, or else on the CPU.

    A login node has no GPU to fail on, so this also checks the installation that its jobs will use.
    """
    import numpy as np

    from features.extract.feature import Machine
    from features.extract.runtime.cuda_libraries import load_cuda_libraries
    from features.extract.runtime.devices import gpu_count
    from features.extract.runtime.onnx_session import open_session, run_session

    has_cuda = onnxruntime_has_cuda("the pipeline")
    if has_cuda and (missing := load_cuda_libraries(import_onnxruntime("the pipeline"))):
        problem = f"it cannot load {', '.join(missing)}, so ONNX networks cannot use a GPU"
        return DoctorCheck("onnxruntime at work", "broken", f"{problem}; {onnxruntime_remedy(gpu=True)}")

    example = importlib.import_module("onnxruntime.datasets").get_example("mul_1.onnx")
    name = "ONNX networks"
    gpus = gpu_count() if importlib.util.find_spec("torch") else 0
    targets = [f"cuda:{number}" for number in range(gpus)] or ["cpu"]
    try:
        for device in targets:
            run_session(open_session(example, name, Machine(device)), name, {"X": np.ones((3, 2), np.float32)})
    except FeaturesError as error:
        return DoctorCheck("onnxruntime at work", "broken", str(error))
    if installed_version("onnxruntime-gpu") and not has_cuda:
        return DoctorCheck("onnxruntime at work", "note", f"it has overwritten onnxruntime-gpu; {onnxruntime_remedy()}")
    return DoctorCheck("onnxruntime at work", "ok", f"a test model ran on {', '.join(targets)}")


def check_torchvision() -> DoctorCheck:
    """Check torchvision and its compiled operators, which do not load if they were built for another torch."""
    from features.extract.runtime.torchvision_shim import extension_loads, import_torchvision

    module = import_torchvision()
    if extension_loads(Path(str(module.__file__)).parent):
        return DoctorCheck("torchvision at work", "ok", "compiled operators loaded")
    build, release = version("torch").partition("+")[2], version("torchvision").partition("+")[0]
    index = f" --index-url https://download.pytorch.org/whl/{build}" if build else ""
    remedy = f"pip install --force-reinstall --no-deps torchvision=={release}{index}"
    problem = "compiled operators are for another torch build; if your code needs torchvision.ops"
    return DoctorCheck("torchvision at work", "note", f"{problem}, run {remedy}")


def check_disk(store: Path) -> Iterator[DoctorCheck]:
    """Check the free disk space and that the store's folder is writable."""
    from features.store.layout import is_store_folder, may_become_store

    folder = next(path for path in (store.absolute(), *store.absolute().parents) if path.is_dir())
    remark = "" if folder == store.absolute() else f" ({store} does not exist yet; checking its parent)"
    free = shutil.disk_usage(folder).free
    files = os.statvfs(folder)
    yield DoctorCheck("free space", "ok" if free > 10e9 else "note", f"{format_size(free)} in {folder}{remark}")
    if files.f_files:  # some file systems allocate inodes on demand
        yield DoctorCheck("free files", "ok" if files.f_favail > 100_000 else "note", f"{files.f_favail:,} free inodes")
    try:
        with tempfile.TemporaryDirectory(prefix=".features-doctor-", dir=folder) as scratch:
            yield DoctorCheck("store writable", "ok", str(folder))
            yield check_hard_links(Path(scratch))
    except OSError as error:
        yield DoctorCheck(
            "store writable", "note", f"no ({error.strerror}): reading works, computing needs another store"
        )
    if is_store_folder(store):
        yield check_store_layout(store)
    elif store.exists() and not (store.is_dir() and may_become_store(store)):
        yield DoctorCheck(
            "store layout", "broken", f"{store} contains unrelated files; use a separate folder for the store"
        )


def check_hard_links(scratch: Path) -> DoctorCheck:
    """Check that the file system supports hard links, which are used to commit artifacts."""
    (scratch / "file").write_bytes(b"")
    try:
        (scratch / "link").hardlink_to(scratch / "file")
    except OSError as error:
        return DoctorCheck(
            "hard links", "note", f"no ({error.strerror}): artifacts are committed by renaming, which is safe"
        )
    return DoctorCheck("hard links", "ok", "artifacts are committed without ever replacing a file")


def check_store_layout(store: Path) -> DoctorCheck:
    """Check that this version can read the store."""
    from features.store.layout import LAYOUT, check_layout

    try:
        check_layout(store)
    except FeaturesError as error:
        return DoctorCheck("store layout", "broken", str(error))
    return DoctorCheck("store layout", "ok", LAYOUT)
