"""Whole runs on a real GPU. `make test-gpu` runs this."""

import os
import subprocess
import sys

import cv2
import pytest
import torch
import yaml

import features
from features.extract.flow.raft_network import Raft
from tests.compare_devices import DEVICE_VARIABLE
from tests.extract.device_results import moving_texture, relative_error

DEVICE = os.environ.get(DEVICE_VARIABLE, "cpu")
# Too little for the default batch of either network, and enough for a quarter of it.
CAP_BYTES = {"flow": 1.6e9, "clips": 0.45e9}
ENTRIES = {
    "flow": {"preset": "raft", "weights": "raft.pth", "iterations": 3},
    "clips": {"preset": "urdmu", "weights": "random"},
}

pytestmark = [pytest.mark.gpu, pytest.mark.skipif(DEVICE == "cpu", reason="run by make test-gpu")]


@pytest.fixture
def project(tmp_path):
    (tmp_path / "weights").mkdir()
    torch.manual_seed(0)
    torch.save(Raft("large").model.state_dict(), tmp_path / "weights" / "raft.pth")
    (images := tmp_path / "videos" / "test" / "pan").mkdir(parents=True)
    for number, frame in enumerate(moving_texture(35, 480, 856).pixels):
        cv2.imwrite(str(images / f"{number:03}.jpg"), frame)
    return tmp_path


def start_run(project, name, kind, precision, **variables):
    entry = ENTRIES[kind] | {"precision": precision}
    config = {"dataset": "folder", "root": "videos", "store": f"{name}/store", "work": f"{name}/work", "device": DEVICE}
    (project / f"{name}.yaml").write_text(yaml.safe_dump(config | {"features": {kind: entry}, "models": []}))
    main = "import sys; from features.cli import main; sys.exit(main())"
    command = [sys.executable, "-c", main, "run", "--config-file", f"{name}.yaml", "--cores", "2"]
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.Popen(command, cwd=project, env=os.environ | variables, **output)


def finish_run(process, project, name, kind):
    """Return the stored values, and whether the job halved its batch."""
    output, _ = process.communicate()
    assert process.returncode == 0, output
    logs = "".join(path.read_text() for path in (project / name).rglob("*.log"))
    artifact = features.open(project / name / "store").read("videos", "test/pan", kind)
    return artifact["flow" if kind == "flow" else "features"][:], "continuing with a batch" in logs


@pytest.mark.parametrize(("precision", "tolerance"), [("auto", 0), ("float32", 1e-3)])
@pytest.mark.parametrize("kind", ENTRIES)
def test_a_job_that_runs_out_of_memory_ends_with_the_same_features(kind, precision, tolerance, project):
    """cuDNN's rounding depends on the batch, and may move flow to the next stored step."""
    fraction = CAP_BYTES[kind] / torch.cuda.get_device_properties(DEVICE).total_memory
    capped = start_run(
        project, "capped", kind, precision, PYTORCH_ALLOC_CONF=f"per_process_memory_fraction:{fraction:f}"
    )
    with capped, start_run(project, "free", kind, precision) as free:
        actual, capped_halved = finish_run(capped, project, "capped", kind)
        expected, free_halved = finish_run(free, project, "free", kind)
    assert capped_halved and not free_halved
    assert relative_error([expected], [actual]) <= tolerance
