"""`features doctor`: checks of the installation and the machine."""

import json
import re
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch

from features.cli import doctor
from features.errors import ConfigError, Transient
from features.extract.adapters.openmmlab import INSTALL_COMMAND
from features.extract.runtime import devices, gpu_check
from features.video.decoder import DecoderLimits
from tests.support.commands import Run


@pytest.fixture(autouse=True)
def _without_torch(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip the device checks, which take seconds to import torch."""
    monkeypatch.setattr(doctor, "run_guarded", lambda name, look: doctor.DoctorCheck(name, "ok", "not looked at"))


@pytest.mark.integration
def test_disk_checks_leave_no_files(features: Run, tmp_path: Path) -> None:
    before = sorted(tmp_path.rglob("*"))
    checks = {row["what"]: row for row in json.loads(features("doctor", "--json")[1])}
    assert {"free space", "store writable", "hard links", "store layout", "python"} <= checks.keys()
    assert checks["hard links"]["state"] == "ok"
    assert sorted(tmp_path.rglob("*")) == before


def test_a_missing_package_is_broken_and_an_optional_one_a_note() -> None:
    assert doctor.check_package("no-such-package").state == "broken"
    assert "pip install no-such-package" in doctor.check_package("no-such-package").says
    assert doctor.check_package("no-such-package", "makes coffee").state == "note"


def test_every_declared_dependency_is_checked(project: Path) -> None:
    asked = tomllib.loads((project / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = [name for extra in asked["optional-dependencies"].values() for name in extra]
    names = {re.split(r"[^A-Za-z0-9-]", text)[0].lower() for text in [*asked["dependencies"], *extras]}
    assert names == {
        name.lower() for name in (*doctor.READER_PACKAGES, *doctor.PIPELINE_PACKAGES, *doctor.OPTIONAL_PACKAGES)
    }


def test_broken_check_exits_with_1(features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(doctor, "READER_PACKAGES", ("no-such-package",))
    assert features("doctor")[0] == 1


def test_store_with_another_layout_is_broken(tmp_path: Path) -> None:
    (tmp_path / "format").write_text("other 7")
    assert doctor.check_store_layout(tmp_path).state == "broken"


@pytest.mark.integration
@pytest.mark.parametrize("name", ["folder/notes.txt", "file"])
def test_store_path_with_unrelated_content_is_broken(features: Run, tmp_path: Path, name: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("not a store")
    code, out, _ = features("doctor", "--store", str(tmp_path / name.partition("/")[0]))
    assert code == 1
    assert "contains unrelated files; use a separate folder for the store" in out


@pytest.mark.integration
def test_reports_partition_limits_and_preemption_modes(
    features: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    says = {
        "sinfo": "main*|infinite|0|1|(null)\ncheap|12:00:00|64|500000|gpu:2\nday|1-00:00:00|64|500000|(null)",
        "scontrol": "PartitionName=main PreemptMode=OFF\nPartitionName=cheap PreemptMode=CANCEL\n"
        "PartitionName=day PreemptMode=REQUEUE",
    }
    for name, text in says.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n/bin/cat <<'END'\n{text}\nEND\n", encoding="utf-8")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    messages = {row["what"]: row["says"] for row in json.loads(features("doctor", "--json")[1])}
    assert (
        messages["partition main"] == "no time limit; nodes with unknown cores, unknown memory and 0 GPUs, the default"
    )
    assert messages["partition cheap"].endswith("2 GPUs; preempted jobs are cancelled and resubmitted")
    assert messages["partition day"].endswith("0 GPUs; preempted jobs are requeued")


@pytest.mark.integration
def test_a_real_frame_is_decoded(monkeypatch: pytest.MonkeyPatch) -> None:
    assert doctor.check_decoding().state == "ok"
    monkeypatch.setattr("features.video.self_test.DecoderLimits", lambda threads: DecoderLimits(worker="absent"))
    check = doctor.check_decoding()
    assert check.state == "broken" and "cannot start the decoder process" in check.says


def test_openmmlab_is_found_or_the_install_command_is_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    assert [(check.what, check.state) for check in doctor.check_openmmlab()] == [("mmdet", "ok"), ("mmpose", "ok")]
    monkeypatch.setattr(doctor.importlib.util, "find_spec", lambda name: None)
    assert [check.says.endswith(INSTALL_COMMAND) for check in doctor.check_openmmlab() if check.state == "note"] == [
        True,
        True,
    ]


def mock_cards(monkeypatch: pytest.MonkeyPatch, count: int) -> None:
    card = SimpleNamespace(name="A100", total_memory=42 * 10**9, major=8, minor=0)
    for name, answer in {"is_available": True, "device_count": count, "get_device_properties": card}.items():
        monkeypatch.setattr(torch.cuda, name, lambda *_, answer=answer: answer)
    monkeypatch.setattr(torch.version, "cuda", "13.0")
    monkeypatch.setattr(torch.backends.cudnn, "version", lambda: 92000)


def test_each_gpu_is_tested(monkeypatch: pytest.MonkeyPatch) -> None:
    def check_device(device: str) -> None:
        if device == "cuda:1":
            raise ConfigError("cuda:1 is too old; install CUDA 12")

    mock_cards(monkeypatch, 2)
    monkeypatch.setattr(gpu_check, "check_device", check_device)
    check = doctor.check_devices()
    assert check.state == "broken" and check.says.endswith(") works; cuda:1 is too old; install CUDA 12")


@pytest.mark.parametrize(("source", "driver"), [("program", "580.65.06"), ("file", "575.57"), ("", "unknown")])
def test_a_gpu_is_described(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, source: str, driver: str) -> None:
    if source == "program":
        (tmp_path / "nvidia-smi").write_text("#!/bin/sh\necho 580.65.06\necho 580.65.06\n")
        (tmp_path / "nvidia-smi").chmod(0o755)
    if source == "file":
        (tmp_path / "version").write_text("NVRM version: NVIDIA UNIX x86_64 Kernel Module  575.57\nGCC version: 12.2.0")
    mock_cards(monkeypatch, 1)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "3")
    monkeypatch.setattr(doctor, "_DRIVER_VERSION_FILE", tmp_path / "version")
    monkeypatch.setattr(gpu_check, "check_device", lambda device: None)
    assert doctor.check_devices().says == (
        f"CUDA 13.0, driver {driver}, cuDNN 9.20.0, CUDA_VISIBLE_DEVICES=3: "
        "cuda:0 (A100, 42.0 GB, compute capability 8.0) works"
    )


@pytest.mark.parametrize(
    ("gpus", "cuda", "ending"),
    [
        ((0, 0), "13.0", "everything runs on the CPU"),
        ((4, 4), "13.0", "GPU node, run srun --gpus=1 features doctor"),
        ((0, 4), "13.0", "GPU node, run srun --partition=other --gpus=1 features doctor"),
        ((0, 4, 4), "13.0", "--partition=NAME --gpus=1 features doctor, with one that you may use: other, third"),
        ((4, 0), None, "TORCH=cuda), then run srun --gpus=1 features doctor"),
    ],
)
def test_a_login_node_points_to_a_gpu_node(monkeypatch: pytest.MonkeyPatch, gpus, cuda, ending) -> None:
    listed = [
        SimpleNamespace(name=name, default=name == "main", gpus=count)
        for name, count in zip(("main", "other", "third"), gpus, strict=False)
    ]
    monkeypatch.setattr("features.cluster.partitions.list_partitions", lambda: listed)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    monkeypatch.setattr(torch.version, "cuda", cuda)
    monkeypatch.setattr(gpu_check, "cuda_problem", lambda: "")
    assert doctor.check_devices().says.endswith(ending)


def test_an_old_driver_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    monkeypatch.setattr(torch.version, "cuda", "13.0")
    monkeypatch.setattr(gpu_check, "cuda_problem", lambda: "the driver is too old")
    assert doctor.check_devices() == doctor.DoctorCheck("devices", "broken", "the driver is too old")


def test_onnxruntime_without_cuda_is_broken_only_with_a_gpu(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: ["CPUExecutionProvider"])
    monkeypatch.setattr(doctor, "installed_version", lambda name: "")  # a CUDA installation has onnxruntime-gpu
    monkeypatch.setattr(devices, "gpu_count", lambda: 0)
    assert doctor.check_onnxruntime().says == "a test model ran on cpu"
    monkeypatch.setattr(devices, "gpu_count", lambda: 1)
    check = doctor.check_onnxruntime()
    assert check.state == "broken" and 'install "onnxruntime-gpu[cuda,cudnn]' in check.says


def test_a_version_outside_the_bounds_gets_the_tested_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(doctor, "version", lambda name: "17.0")
    assert re.search(r"17.0, but .*>=18 is required; .*pip install .*av==19\.", doctor.check_package("av").says)


def test_broken_decoding_names_the_tested_pyav(monkeypatch: pytest.MonkeyPatch) -> None:
    def decode() -> None:
        raise Transient("test.mp4: cannot be decoded (TypeError: unexpected keyword argument)")

    monkeypatch.setattr("features.video.self_test.decode_test_video", decode)
    check = doctor.check_decoding()
    assert check.state == "broken" and "the tested version of av is 19." in check.says
