"""`make setup` switches between builds of torch. The real pip installs tiny packages from an index in a folder."""

import hashlib
import os
import shutil
import subprocess
import sysconfig
import venv
import zipfile
from importlib.metadata import distributions
from pathlib import Path

import pytest

from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

# Build -> its packages on PyTorch's index, and those of its lock file. As upstream, CUDA 12 has no torchvision 0.29.2.
BUILDS = {
    "cpu": (["torch 2.16.0+cpu", "torchvision 0.29.2+cpu"], ["onnxruntime 1.32.0"]),
    "cuda12": (
        ["torch 2.14.1+cu126", "torchvision 0.29.1+cu126", "triton 3.8.0"],
        ["onnxruntime-gpu 1.26.0", "nvidia-curand-cu12 10.3"],
    ),
    "cuda13": (
        [],
        ["torch 2.16.0", "torchvision 0.29.2", "triton 3.9.0", "onnxruntime-gpu 1.32.0", "nvidia-curand 10.4"],
    ),
}
VARIANTS = {"cpu": "cpu", "cuda12": "cu126", "cuda13": "unused"}
LOCKS = {"cpu": "torch-cpu.lock", "cuda12": "torch-cuda12.lock", "cuda13": "torch-cuda.lock"}
# A test run in the background ignores SIGINT, so the handler is called directly.
INTERRUPT = "install.install_lock = lambda name: signal.default_int_handler(signal.SIGINT, None)"


def write_wheel(index: Path, package: str) -> Path:
    """Add a wheel to an index. Packages with the same first word write the same module, as the real ones do."""
    name, version = package.split()
    stem = f"{name.replace('-', '_')}-{version}"
    requirement = "Requires-Dist: triton\n" if package == "torch 2.14.1+cu126" else ""
    files = {
        f"{name.partition('-')[0]}/__init__.py": f"PACKAGE = {package!r}\n",
        f"{stem}.data/scripts/run-{name}": f"#!/bin/sh\necho {package}\n",
        f"{stem}.dist-info/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{requirement}",
        f"{stem}.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{stem}.dist-info/RECORD"] = "".join(f"{file},,\n" for file in [*files, f"{stem}.dist-info/RECORD"])

    wheel = index / name / f"{stem}-py3-none-any.whl"
    wheel.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(wheel, "w") as archive:
        for file, text in files.items():
            archive.writestr(file, text)
    links = (f'<a href="{each.name}">{each.name}</a>' for each in wheel.parent.glob("*.whl"))
    (wheel.parent / "index.html").write_text("".join(links))
    return wheel


class Machine:
    """An environment with pip, a copy of the installer, and the indexes."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        venv.create(folder / "venv", symlinks=True)
        (self.packages,) = folder.glob("venv/lib/*/site-packages")
        (self.packages / "pip").symlink_to(Path(sysconfig.get_path("purelib"), "pip"))

        shutil.copy(PROJECT / "requirements/install.py", folder)
        (folder / "torch-cuda.in").write_text("torch==2.16.0\ntorchvision==0.29.2\n")
        for build, (from_pytorch, locked) in BUILDS.items():
            for package in from_pytorch:
                write_wheel(folder / "pytorch" / VARIANTS[build], package)
            (folder / LOCKS[build]).write_text("".join(map(self.publish, locked)))

    def publish(self, package: str) -> str:
        """Add a package to the default index, and return its line in a lock file."""
        digest = hashlib.sha256(write_wheel(self.folder / "pypi", package).read_bytes()).hexdigest()
        return f"{package.replace(' ', '==')} --hash=sha256:{digest}\n"

    def install(self, build: str, fault: str = "pass") -> subprocess.CompletedProcess[str]:
        index = (self.folder / "pytorch").as_uri()
        code = f"import install, signal; install.PYTORCH_INDEX = {index!r}; {fault}; "
        code += f"raise SystemExit(install.install_torch({build!r}) or 0)"
        variables = {"PIP_CONFIG_FILE": os.devnull, "PIP_INDEX_URL": (self.folder / "pypi").as_uri()}
        command = [self.folder / "venv/bin/python", "-c", code]
        environment = variables | {"PATH": os.defpath, "PIP_NO_CACHE_DIR": "1"}
        return subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)

    def installed(self) -> set[str]:
        return {f"{each.name} {each.version}" for each in distributions(path=[str(self.packages)])}

    def files(self) -> dict[Path, tuple[bytes, int]]:
        """Return the content and mode of the environment's own files."""
        paths = (path for path in (self.folder / "venv").rglob("*") if path.is_file() and not path.is_symlink())
        return {path: (path.read_bytes(), path.stat().st_mode) for path in paths}


def machine_with(build: str, folder: Path) -> Machine:
    machine = Machine(folder)
    done = machine.install(build)
    assert done.returncode == 0, done.stderr
    return machine


@pytest.mark.parametrize(
    ("earlier", "later"),
    [
        ("cuda13", "cuda12"),
        ("cpu", "cuda13"),
        pytest.param("cuda12", "cpu", marks=pytest.mark.slow),
        pytest.param("cuda12", "cuda13", marks=pytest.mark.slow),
        pytest.param("cuda13", "cpu", marks=pytest.mark.slow),
        pytest.param("cpu", "cuda12", marks=pytest.mark.slow),
    ],
)
def test_a_switch_is_whole_or_changes_nothing(tmp_path, earlier, later):
    machine = machine_with(earlier, tmp_path)
    before = machine.files()

    # The lock file comes last, so PyTorch's index has delivered by then.
    (tmp_path / "pypi").rename(tmp_path / "unreachable")
    failed = machine.install(later)
    assert failed.returncode == 1 and "No matching distribution" in failed.stderr
    assert "the earlier one stays" in failed.stdout
    assert machine.files() == before

    (tmp_path / "unreachable").rename(tmp_path / "pypi")
    assert machine.install(later).returncode == 0
    assert machine.installed() == {package for packages in BUILDS[later] for package in packages}
    assert not list(tmp_path.glob("venv/earlier-build-*"))


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("install.CUDA12_VERSIONS['torchvision'] = '0.29.2'", "No matching distribution found for torchvision"),
        (INTERRUPT, "KeyboardInterrupt"),
        pytest.param(
            f"install.Path.hardlink_to = lambda *paths: open('no/links'); {INTERRUPT}",
            "KeyboardInterrupt",
            marks=pytest.mark.slow,
        ),
    ],
    ids=["no such build", "Ctrl-C", "no hard links"],
)
def test_the_earlier_build_stays(tmp_path, fault, message):
    machine = machine_with("cuda13", tmp_path)
    before = machine.files()
    assert message in machine.install("cuda12", fault).stderr
    assert machine.files() == before
