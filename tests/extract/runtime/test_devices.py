import errno
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from features.errors import ConfigError
from features.extract.runtime import devices, gpus
from features.extract.runtime.devices import configure_machine
from features.extract.runtime.gpus import GpuMonitor, acquire_gpu

IMPORTS = "import sys; from pathlib import Path; from features.extract.runtime.gpus import acquire_gpu; "


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    """Mock device files for two GPUs."""
    for number in range(2):
        (tmp_path / f"nvidia{number}").touch()
    return sorted(tmp_path.iterdir())


def acquire_in_subprocess(files: list[Path]) -> int:
    code = IMPORTS + "print(acquire_gpu(2, [Path(name) for name in sys.argv[1:]]))"
    return int(subprocess.run([sys.executable, "-c", code, *files], capture_output=True, text=True, check=True).stdout)


def test_each_job_acquires_its_own_gpu(files: list[Path]) -> None:
    assert acquire_gpu(2, files) == 0
    assert acquire_in_subprocess(files) == 1


def test_gpu_is_released_when_its_job_exits(files: list[Path]) -> None:
    assert acquire_in_subprocess(files) == 0
    assert acquire_in_subprocess(files) == 0


def test_gpus_are_shared_when_all_are_busy(files: list[Path]) -> None:
    assert {acquire_gpu(2, files), acquire_gpu(2, files)} == {0, 1}
    assert acquire_gpu(2, files) in {0, 1}


def test_gpus_are_shared_when_locking_fails(files: list[Path], monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.ENOLCK, "no locks")

    monkeypatch.setattr(gpus.fcntl, "flock", refuse)
    assert acquire_gpu(2, files) in {0, 1}


@pytest.mark.parametrize(
    ("allowed", "expected"),
    [
        (None, ["nvidia0", "nvidia2", "nvidia10"]),
        ("", []),
        ("2,0", ["nvidia10", "nvidia0"]),
        ("GPU-5c", ["nvidia0"]),
        ("-1", []),
    ],
)
def test_gpus_are_counted_without_torch(
    allowed: str | None, expected: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("nvidia0", "nvidia10", "nvidia2", "nvidiactl", "nvidia-uvm"):
        (tmp_path / name).touch()
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    if allowed is not None:
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", allowed)
    monkeypatch.setattr(gpus, "torch_has_cuda", lambda: True)
    assert [path.name for path in gpus.gpu_files(tmp_path)] == expected
    monkeypatch.setattr(gpus, "torch_has_cuda", lambda: False)
    assert gpus.gpu_files(tmp_path) == []


@pytest.mark.integration
def test_a_job_without_a_network_does_not_load_torch() -> None:
    code = "import sys; from features.extract.runtime.devices import configure_machine; configure_machine('cpu', 1)\n"
    code += "print('torch' in sys.modules)"
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "False"


def test_cpu_is_always_available() -> None:
    assert configure_machine("cpu", 1).device == "cpu"


def test_gpu_is_required_only_if_requested(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(devices, "gpu_count", lambda: 1)
    monkeypatch.setattr(devices, "test_device", lambda device: None)
    machines = [configure_machine(device, 1) for device in ("auto", "cuda", "cuda:0")]
    assert [(machine.device, machine.required) for machine in machines] == [
        ("cuda:0", False),
        ("cuda:0", True),
        ("cuda:0", True),
    ]


def test_missing_gpu_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(devices, "DRIVER_FILES", ())
    with pytest.raises(ConfigError, match="device 'cuda' does not exist: torch finds 0 GPUs; set device: cpu"):
        configure_machine("cuda", 1)


def test_cpu_only_torch_on_a_gpu_machine_is_logged(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(devices, "DRIVER_FILES", ("/dev/null",))
    monkeypatch.setattr("torch.version.cuda", None)
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    assert configure_machine("auto", 1).device == "cpu"
    assert caplog.messages == [
        "this machine has a GPU driver, but torch is a CPU-only build; install a CUDA build of torch"
    ]


def test_gpu_utilisation_is_read_from_nvidia_smi(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    driver = tmp_path / "nvidia-smi"
    marker = tmp_path / "said"
    driver.write_text(
        f'#!/bin/bash\n[ "${{@: -1}}" = --id=GPU-7 ] && printf "40\\n[N/A]\\n60\\n"\ntouch "{marker}"\nexec sleep 60\n'
    )
    driver.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "GPU-3,GPU-7")
    usage = GpuMonitor("cuda:1")
    while not marker.exists():
        time.sleep(0.01)
    assert usage.end() == 0.5
    assert GpuMonitor("cpu").end() is None


@pytest.mark.parametrize("allowed", [None, "0", "0,1,2,3"])
def test_only_gpus_that_open_are_counted(allowed, tmp_path, monkeypatch):
    files, real_open = [tmp_path / f"nvidia{number}" for number in range(4)], gpus.os.open
    for path in files:
        path.touch()

    def open_in_cgroup(path, *arguments, **options):
        if path in files and path != files[2]:
            raise PermissionError(1, "Operation not permitted")
        return real_open(path, *arguments, **options)

    monkeypatch.setattr(gpus.os, "open", open_in_cgroup)
    monkeypatch.setattr(gpus, "torch_has_cuda", lambda: True)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    if allowed:
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", allowed)
    assert gpus.gpu_files(tmp_path) == [files[2]]
