"""The environments that `make setup` and conda install, checked against the lock files."""

import importlib.util
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import pytest
import yaml
from packaging.requirements import Requirement

from features.pipeline.workflow import PLAN_VARIABLE, load_workflow
from tests.support.paths import PROJECT


def test_executor_plugins_of_the_profiles_are_locked() -> None:
    profiles = [yaml.safe_load(path.read_text(encoding="utf-8")) for path in PROJECT.glob("profiles/*/config.yaml")]
    executors = {profile["executor"] for profile in profiles if "executor" in profile}
    assert "slurm" in executors
    lock = (PROJECT / "requirements/base.lock").read_text(encoding="utf-8")
    assert [name for name in executors if f"\nsnakemake-executor-plugin-{name}==" not in lock] == []


@pytest.mark.parametrize(
    ("name", "locks"),
    [("core", ["base"]), ("torch", ["base", "torch-cpu", "openmmlab"]), ("cuda", ["base", "torch-cuda", "openmmlab"])],
)
def test_conda_environments_match_the_lock_files(name: str, locks: list[str]) -> None:
    """Snakemake copies the file to another folder, so it must list every package and contain no paths."""
    listed = yaml.safe_load((PROJECT / f"envs/{name}.yaml").read_text(encoding="utf-8"))["dependencies"][-1]["pip"]
    texts = [(PROJECT / f"requirements/{lock}.lock").read_text(encoding="utf-8") for lock in locks]
    locked = {Requirement(line) for line in re.findall(r"^([a-z].*==.*) \\$", "\n".join(texts), flags=re.MULTILINE)}
    declared = {Requirement(line) for line in listed if not line.startswith("--extra-index-url https://")}
    assert {str(pin.marker or pin) for pin in locked - declared} == {'sys_platform == "none"'}
    assert sorted(pin.name for pin in declared - locked) == [
        "decord",
        *["torch", "torch", "torchvision"] * (name == "torch"),
    ]


def test_pip_installs_no_extra_dependencies_under_conda(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PIP_NO_DEPS", raising=False)
    monkeypatch.setenv(PLAN_VARIABLE, str(tmp_path / "gone"))
    with pytest.raises(SystemExit):
        load_workflow({}, main=False)
    assert os.environ.pop("PIP_NO_DEPS") == "1"


@pytest.fixture
def install(monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    """requirements/install.py on Linux without a GPU, with a mock of pip.

    `calls` records each call, `failing` names the calls that fail, and `packages` what the locks passed to pip.
    """
    spec = importlib.util.spec_from_file_location("install", PROJECT / "requirements/install.py")
    assert spec and spec.loader
    module: Any = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    module.calls, module.failing, module.packages = [], [], []

    def pip(name: str, total: int, *words: str) -> str:
        if "-r" in words:
            assert "--require-hashes" in words
            module.packages = re.findall(r"^(\S+)==", Path(words[-1]).read_text(), flags=re.MULTILINE)
        module.calls.append(name if "-r" in words else " ".join(words[-3:]))
        return "failed" if len(module.calls) in module.failing else ""

    module.install, module.is_installed, module.DRIVERS = pip, lambda package: False, ()
    module.built_packages = list
    module.sys = SimpleNamespace(platform="linux")
    return module


CPU = ["https://download.pytorch.org/whl/cpu torch==2.16.0+cpu torchvision==0.29.2", "torch-cpu"]
CUDA12 = ["https://download.pytorch.org/whl/cu126 torch==2.14.1+cu126 torchvision==0.29.1", "torch-cuda12"]


@pytest.mark.parametrize(
    ("build", "driver", "capabilities", "calls"),
    [
        ("auto", "", "", CPU),
        ("cuda", "", "", ["torch-cuda"]),  # a login node
        ("cuda12", "", "", CUDA12),
        ("cpu", "580.65.06", "8.0", CPU),
        ("auto", "580.65.06", "8.0", ["torch-cuda"]),
        ("auto", "580.65.06", "7.0", CUDA12),  # V100
        ("cuda", "580.65.06", "8.6 6.1", CUDA12),
        ("cuda13", "580.65.06", "7.0", ["torch-cuda"]),
        ("auto", "535.183.01", "8.0", CUDA12),
        ("auto", "570.86", "12.0", ["torch-cuda"]),  # CUDA 12.6 has no kernels for it
        ("auto", "470.256.02", "", CPU),
        ("auto", "[N/A]", "", ["torch-cuda"]),
    ],
)
def test_the_build_fits_the_gpu_and_its_driver(
    install: Any, build: str, driver: str, capabilities: str, calls: list[str], tmp_path: Path, monkeypatch: Any
) -> None:
    answers = f"*driver*) echo '{driver}';; *) printf '%s\\n' {capabilities or '; exit 2'};;"
    (tmp_path / "nvidia-smi").write_text(f'#!/bin/sh\ncase "$1" in {answers} esac\n')
    (tmp_path / "nvidia-smi").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    install.DRIVERS = (str(tmp_path),) if driver else ()
    assert install.install_torch(build) == ""
    assert install.calls == calls


def test_the_lock_of_the_cpu_build_leaves_torch_to_its_own_index(install: Any) -> None:
    assert install.install_torch("auto") == ""
    assert install.packages == ["flatbuffers", "onnxruntime"]


def test_only_auto_falls_back_to_cuda_if_no_cpu_build_is_reachable(install: Any, capsys: Any) -> None:
    install.failing = [1, 3]
    assert install.install_torch("auto") == ""
    assert "unreachable" in capsys.readouterr().out
    assert install.install_torch("cpu") == "failed"
    assert install.calls == [CPU[0], "torch-cuda", CPU[0]]


def test_macos_gets_the_cpu_builds_of_pypi(install: Any) -> None:
    install.sys.platform = "darwin"
    assert "no CUDA" in install.install_torch("cuda")
    assert install.install_torch("auto") == "" and install.calls == ["torch-cuda"]
    lines = re.findall(r"^(\w.*) \\$", (PROJECT / "requirements/torch-cuda.lock").read_text(), flags=re.MULTILINE)
    mac = {"sys_platform": "darwin", "platform_machine": "arm64"}
    selected = {pin.name for pin in map(Requirement, lines) if not pin.marker or pin.marker.evaluate(mac)}
    assert selected == {"flatbuffers", "onnxruntime", "torch", "torchvision"}


@pytest.mark.parametrize(
    ("version", "build"), [("2.13.0+cpu", "cpu"), ("2.13.0+cu126", "cuda12"), ("2.13.0", "cuda13")]
)
def test_only_another_build_replaces_the_installed_one(install: Any, version: str, build: str) -> None:
    replaced = []
    install.replace_build = replaced.append
    install.is_installed = ["torch", "onnxruntime"].__contains__
    install.distribution = lambda name: SimpleNamespace(version=version)
    builds = ["cpu", "cuda12", "cuda13"]
    for each in builds:
        install.install_torch(each)
    assert replaced == [each for each in builds if each != build]


@pytest.mark.parametrize("build", ["auto", "cuda"])
@pytest.mark.parametrize(("version", "calls"), [("2.13.0+cu126", CUDA12), ("2.13.0", ["torch-cuda"])])
def test_an_update_on_a_login_node_keeps_the_cuda_build(install: Any, build: str, version: str, calls: Any) -> None:
    replaced, present = [], ["torch", "onnxruntime-gpu"]
    install.replace_build = replaced.append
    install.is_installed, install.distribution = present.__contains__, lambda name: SimpleNamespace(version=version)
    assert install.install_torch(build) == ""
    assert (install.calls, replaced) == (calls, [])
    present.append("onnxruntime")  # which has overwritten the GPU build
    install.install_torch(build)
    assert replaced == ([] if build == "auto" else [install.installed_build()])


def test_setup_downloads_no_weights(install: Any, tmp_path: Path) -> None:
    others = []  # what is run besides the mock of `pip install`
    install.subprocess = SimpleNamespace(run=lambda words, **options: others.append(words))
    install.sys.stderr, install.sys.stdout, install.list_modules = sys.stderr, sys.stdout, set
    install.sysconfig = SimpleNamespace(get_path=lambda name: str(tmp_path))
    if not (PROJECT / "features").is_dir():
        pytest.skip("`make setup` needs a checkout")
    assert install.main("cpu") == 0
    assert sorted(path.suffix for path in tmp_path.iterdir()) == [".pth", ".py"]
    assert len(others) == 1 and {"pip", "wheel", "--require-hashes"} <= set(others[0])
    everything = install.calls.copy()
    assert everything[:6] == ["pip", "base", *CPU, "dev", "openmmlab"]
    install.failing = [len(install.calls) + 1]
    assert install.main("cpu") == 0 and install.calls == 2 * everything, "the bundled pip installs the same"
    install.failing = [len(install.calls) + 2]
    assert install.main("cpu") == 1, "a missing package is an error"


@pytest.mark.slow
@pytest.mark.parametrize("start", ["site.addsitedir('.')", "import features"], ids=["make setup", "own code"])
def test_torchvision_and_timm_can_be_imported(install: Any, tmp_path: Path, start: str) -> None:
    install.sysconfig = SimpleNamespace(get_path=lambda name: str(tmp_path))
    install.install_torchvision_hook()
    code = f"import site, sys; sys.path += {[str(PROJECT), *sys.path]}; {start}; import timm, torchvision"
    subprocess.run([sys.executable, "-S", "-c", code], cwd=tmp_path, check=True)


def test_the_jobs_that_run_integration_tests_have_the_history_of_the_releases() -> None:
    jobs = yaml.safe_load((PROJECT / ".github/workflows/ci.yml").read_text(encoding="utf-8"))["jobs"]
    depths = {name: job["steps"][0].get("with", {}).get("fetch-depth") for name, job in jobs.items() if name != "wheel"}
    assert set(depths.values()) == {0}


def test_a_weekly_job_runs_the_demo_from_a_freely_resolved_wheel() -> None:
    job = yaml.safe_load((PROJECT / ".github/workflows/ci.yml").read_text(encoding="utf-8"))["jobs"]["wheel"]
    commands = "\n".join(step.get("run", "") for step in job["steps"])
    assert "schedule" in job["if"] and ".lock" not in commands
    assert "make test-wheel" in commands
    script = (PROJECT / "requirements/test-wheel").read_text(encoding="utf-8")
    assert re.search(r"install .*whl.*pipeline.*pip check.*features run.*make .* test ", script, flags=re.DOTALL)


@pytest.mark.parametrize("cores", [1, 2])
def test_packages_and_the_project_are_compiled_without_their_tests(install, tmp_path, cores, monkeypatch):
    def write(*names):
        for name in names:
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text("{% if %}" if "template" in name else "x = 1")
        return ""

    used = ["site-packages/a/b.py", "site-packages/a/testing/b.py", "features/a.py"]
    write(*used[1:], "site-packages/a/tests/b.py", "site-packages/a/template.py")
    monkeypatch.setattr(os, "cpu_count", lambda: cores)
    install.sys, install.HERE = sys, tmp_path / "requirements"
    install.sysconfig = SimpleNamespace(get_path=lambda name: str(tmp_path / "site-packages"))
    assert install.install_and_compile(lambda: write(used[0]), write) == ""
    assert set(tmp_path.rglob("*.pyc")) == {Path(importlib.util.cache_from_source(tmp_path / name)) for name in used}
    assert install.install_and_compile(lambda: write("site-packages/c.py"), lambda: "failed", pytest.fail) == "failed"


def test_editable_install_is_visible_to_conda_jobs() -> None:
    """With any other `package-dir`, setuptools installs an import hook, which a job's Python does not load."""
    settings = tomllib.loads((PROJECT / "pyproject.toml").read_text(encoding="utf-8"))
    assert settings["tool"]["setuptools"]["package-dir"] == {"": "."}


def test_no_installation_has_two_onnxruntimes() -> None:
    """onnxruntime and onnxruntime-gpu write the same files."""
    texts = {lock.name: lock.read_text(encoding="utf-8") for lock in (PROJECT / "requirements").glob("*.lock")}
    holders = {name for name, text in texts.items() if re.search(r"^onnxruntime", text, flags=re.MULTILINE)}
    assert holders == {"torch-cpu.lock", "torch-cuda.lock", "torch-cuda12.lock"}
    assert re.findall(r"^onnxruntime\S* ; (.*) \\", texts["torch-cuda.lock"], flags=re.MULTILINE) == [
        "sys_platform == 'darwin'",
        "sys_platform != 'darwin'",
    ]


def test_container_copies_all_required_files() -> None:
    definition = (PROJECT / "envs/container.def").read_text(encoding="utf-8")
    copied = dict(re.findall(r"^ +(\S+) /opt/vad/(\S+)$", definition, flags=re.MULTILINE))
    needed = {"requirements", "features", "pyproject.toml", "setup.py", "README.md", "LICENSE", "NOTICE"}
    workflow = {"Snakefile", "config.yaml", "rules", "scripts", "profiles", "config", "envs"}
    assert needed | workflow == set(copied) == set(copied.values())
    assert all((PROJECT / name).exists() for name in copied.keys() - {"features"})  # `make test-wheel` removes it


def test_each_upper_bound_has_a_reason_and_admits_the_locked_version() -> None:
    locked = dict(re.findall(r"- ([\w-]+)==([\d.]+)", (PROJECT / "envs/torch.yaml").read_text(encoding="utf-8")))
    bounded = re.findall(r'"([^"\n]+,<[^"]+)"(.*)', (PROJECT / "pyproject.toml").read_text(encoding="utf-8"))
    assert bounded
    for text, rest in bounded:
        assert "# " in rest and locked[Requirement(text).name] in Requirement(text).specifier, text
