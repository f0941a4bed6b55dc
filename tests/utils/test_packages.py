"""An OpenCV or onnxruntime that another distribution has overwritten or deleted is found before any job."""

import sys
from types import ModuleType

import pytest

import features
from features.cli import doctor, main
from features.config.resolve import resolve
from features.config.schema import Config
from features.errors import PackageMissing
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.checks import packages as checks
from features.utils import packages

OPENCV = "run pip install --force-reinstall --no-deps opencv-contrib-python-headless"
ONNXRUNTIME = "run pip uninstall -y onnxruntime onnxruntime-gpu && pip install "
GPU_BUILD = "onnxruntime-gpu[cuda,cudnn]"


def recipes(**entries):
    with allow_missing_weights():
        return resolve(Config(features=entries, models=()), "folder").features


@pytest.fixture
def installed(monkeypatch):
    """Distribution -> version, as the metadata has it."""
    versions = {}
    monkeypatch.setattr(packages, "version", lambda name: versions.get(name, ""))
    return versions


def test_empty_contrib_modules_stop_only_the_features_that_need_them(monkeypatch):
    monkeypatch.setattr("cv2.bgsegm", ModuleType("bgsegm"))
    monkeypatch.setattr("cv2.optflow", ModuleType("optflow"))
    assert checks.package_problem(recipes(flow="dis")) == ""
    assert OPENCV in checks.package_problem(recipes(flow="dis", cells="grid"))
    assert doctor._check_opencv().state == "note"


@pytest.mark.parametrize("module", [None, ModuleType("cv2")], ids=["unloadable", "deleted"])
def test_a_damaged_opencv_stops_a_run_with_one_line(module, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "config.yaml").write_text("{dataset: plaza, features: {flow: dis}}")
    monkeypatch.setattr(packages, "import_module", lambda name: module or __import__("absent_library"))
    assert main(["run"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert OPENCV in line and not (tmp_path / "store").exists()
    assert doctor._check_opencv().state == "broken"
    assert doctor.check_decoding().state == "note", "it would give a second remedy"
    with pytest.raises(PackageMissing, match=OPENCV):
        features.compute("a.mp4", flow="dis")


def test_another_major_version_of_opencv_is_rejected(installed, monkeypatch):
    monkeypatch.setattr("cv2.__version__", "4.11.0")
    assert packages.opencv_problem() == "", "an OpenCV that replaced nothing is the user's choice"
    installed[packages.OPENCV] = "5.1.0.95"
    assert packages.opencv_problem().startswith("OpenCV 4.11.0 has overwritten")
    assert packages.opencv_problem().endswith(f"{OPENCV}==5.1.0.95")
    monkeypatch.setattr("cv2.__version__", "5.0.0")
    assert packages.opencv_problem() == ""


def test_an_emptied_onnxruntime_counts_as_missing(installed, monkeypatch):
    installed["onnxruntime-gpu"] = "1.26.0"
    monkeypatch.setitem(sys.modules, "onnxruntime", ModuleType("onnxruntime"))
    assert checks.package_problem(recipes(boxes="motion")) == ""
    assert checks.package_problem(recipes(boxes="yolo")).endswith(f'{ONNXRUNTIME}"{GPU_BUILD}==1.26.0"')


def test_device_auto_gets_a_notice_of_an_overwritten_gpu_build(installed, monkeypatch):
    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: ["CPUExecutionProvider"])
    monkeypatch.setattr(checks, "gpu_files", lambda: ["nvidia0"])
    assert checks.overwritten_gpu_build_note(recipes(boxes="yolo"), "auto") == ""
    installed["onnxruntime-gpu"] = "1.31.1"
    assert ONNXRUNTIME in checks.overwritten_gpu_build_note(recipes(boxes="yolo"), "auto")
    assert checks.overwritten_gpu_build_note(recipes(boxes="yolo"), "cpu") == ""


def test_the_remedy_fits_the_cuda_version_of_torch(installed, project):
    installed["torch"] = "2.13.0+cu126"
    installed["onnxruntime-gpu"] = "1.32.0"  # for CUDA 13
    requirement = packages.onnxruntime_remedy(gpu=True).removeprefix(ONNXRUNTIME).strip('"')
    assert f"\n{requirement};" in (project / "requirements/torch-cuda12.in").read_text()
