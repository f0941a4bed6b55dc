"""Networks, models and a whole run on two mock CUDA devices, which compute real values and reject mixed devices."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
import torch
import yaml

import features
from features.extract.flow.raft_network import Raft
from features.pipeline.state.receipts import read_receipts
from tests.support.lab import Lab
from tests.support.paths import PROJECT

pytestmark = [
    pytest.mark.slow,
    pytest.mark.integration,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("g++"), reason="the mock needs Linux and g++"),
]

# `fit` returns only once the other models have started, so the run fails unless all three train at once.
IDEA = """
import time
from pathlib import Path

import numpy as np


def embed(clips, device):
    import torch

    pixels = torch.from_numpy(np.array(clips)).to(device).float().mean(1).permute(0, 3, 1, 2)
    return torch.conv2d(pixels, torch.ones(4, 3, 3, 3).cuda()).mean((2, 3))


def meet(name):
    Path("started", name).touch()
    deadline = time.monotonic() + 600
    while len(list(Path("started").iterdir())) < 3:
        assert time.monotonic() < deadline, "the models do not train at once"
        time.sleep(0.1)


class OnGpu:
    reads = ("clips",)

    def __init__(self, device, title):
        self.device, self.title = device, title

    def project(self, video):
        import torch

        return torch.from_numpy(video.open("clips")["features"][:, 0]).to(self.device) @ torch.eye(4).cuda()

    def fit(self, videos):
        meet(self.title)
        return {"mean": self.project(videos[0]).mean(0)}

    def score(self, state, video):
        return np.abs(self.project(video).cpu().numpy() - state["mean"]).sum(1)


class OnCpu:
    reads = ("clips",)

    def fit(self, videos):
        meet("cpu")
        return {"mean": np.zeros(4)}

    def score(self, state, video):
        return video.open("clips")["features"][:].sum((1, 2))
"""


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    """The variables that give every Python process the two devices."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "CUDA_"))}
    paths = [str(PROJECT / "tests" / "support" / "mock_cuda"), str(PROJECT)]
    return variables | {"PYTHONPATH": os.pathsep.join(paths), "MOCK_CUDA_FOLDER": str(tmp_path_factory.mktemp("cuda"))}


def run_python(folder, environment, *words):
    result = subprocess.run([sys.executable, *words], cwd=folder, env=environment, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout[-6000:] + result.stderr[-6000:]
    return result.stdout


@pytest.mark.parametrize("selected", ["test_backend", "not test_backend"], ids=["backends", "models"])
def test_networks(environment, selected, tmp_path):
    tests = Path(__file__).with_name("on_mock_cuda.py")
    options = ["-q", "--tb=short", "-p", "no:cacheprovider", f"--basetemp={tmp_path}", "-k", selected]
    assert "skipped" not in run_python(PROJECT, environment, "-m", "pytest", tests, *options)


def run_project(folder, environment, cores=4, **config):
    """Run a config on a lab's videos. Return the receipts, and what was counted apart from each job's self-test."""
    Lab(folder).film()
    (folder / "config.yaml").write_text(yaml.safe_dump({"dataset": "folder", "root": "videos", **config}))
    command = ["-c", "import sys; from features.cli import main; sys.exit(main())", "run", "--cores", str(cores)]
    run_python(folder, environment | {"MOCK_CUDA_LOG": str(folder / "log")}, *command, "--config-file", "config.yaml")
    counts = Counter()
    for line in (folder / "log").read_text().splitlines():
        for key, count in json.loads(line)["counts"].items():
            counts[key.partition(" | ")[0]] += count * ("gpu_check.py" not in key)
    (plan,) = (folder / "work" / "plans").iterdir()
    return list(read_receipts(plan)), counts


def test_a_whole_run_uses_both_devices_at_once(environment, tmp_path):
    (tmp_path / "idea.py").write_text(IDEA)
    (tmp_path / "started").mkdir()
    (tmp_path / "weights").mkdir()
    torch.save(Raft("small").model.state_dict(), tmp_path / "weights" / "raft.pth")
    flow = {"backend": "raft", "model": "small", "weights": "raft.pth", "iterations": 1}
    clips = {"backend": "idea.py:embed", "length": 4}
    models = [*({"name": "idea.py:OnGpu", "label": name, "title": name} for name in "ab"), "idea.py:OnCpu"]
    chosen = {"frames": {"fps": 10}, "flow": flow, "clips": clips}
    receipts, counts = run_project(tmp_path, environment, device="cuda", features=chosen, models=models)
    assert sorted(each.device for each in receipts if each.rule == "train") == ["cpu", "cuda:0", "cuda:1"]
    assert all(each.device.startswith("cuda:") for each in receipts if each.rule in ("flow", "clips"))
    assert counts["float16"] and counts["float32"] and not counts["tf32"] and not counts["float64"]
    stored = features.open(tmp_path / "store").read("videos", "test/läufer", "clips")["features"][:]
    assert stored == pytest.approx(27 * 110, rel=0.05)  # sums of 27 values of a background with the mean 110


def test_own_code_stays_on_the_chosen_device(environment, tmp_path):
    (tmp_path / "idea.py").write_text(IDEA.replace("< 3", "< 1"))
    (tmp_path / "started").mkdir()
    clips, model = {"backend": "idea.py:embed", "length": 4}, {"name": "idea.py:OnGpu", "title": "a"}
    _, counts = run_project(tmp_path, environment, device="cuda:1", features={"clips": clips}, models=[model])
    assert counts["cuda:1"] and counts["float32"] and not counts["cuda:0"] and not counts["tf32"]


FOLDED = """
import torch


class Folded:
    reads = ("frames",)
    supervision = "videos"
    trainings = torch.zeros(1).cuda()

    def fit(self, videos, device):
        assert str(self.trainings.device) == device == "cuda:1"
        self.trainings += 1

    def score(self, video):
        return self.trainings.repeat(video.frames)
"""


def test_each_fold_starts_afresh_on_the_chosen_device(environment, tmp_path):
    (tmp_path / "idea.py").write_text(FOLDED)
    (labels := tmp_path / "videos" / "labels").mkdir(parents=True)
    (labels / "anomalies.csv").write_text("Video,Start,End\nläufer.mp4,0:00.1,0:00.3\n", encoding="utf-8")
    models = [{"name": "idea.py:Folded", "folds": 2}]
    run_project(tmp_path, environment, device="cuda:1", models=models, report="table")
    assert set(features.open(tmp_path / "store").read_named("videos/folded", "scores")["scores"][:]) == {1}


PUBLISHED = """
import torch


def embed(clips):
    colours, net = torch.tensor(clips).float().mean((1, 2, 3)).to("cuda:0"), torch.nn.Linear(3, 2)
    assert [torch.cuda.get_device_properties(number).uuid for number in (0, 1)] == ["0-1", "0-0"]
    result = torch.nn.DataParallel(net).cuda()(colours)
    assert torch.allclose(result, net(colours))
    return result.detach()
"""


def test_a_jobs_second_gpu_is_cuda_0_and_the_other_stays_visible(environment, tmp_path):
    (tmp_path / "idea.py").write_text(PUBLISHED)
    (devices := Path(environment["MOCK_CUDA_FOLDER"], "devices")).mkdir(exist_ok=True)
    clips = {"backend": "idea.py:embed", "length": 4}
    with (devices / "nvidia0").open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        receipts, _ = run_project(tmp_path, environment, cores=1, features={"clips": clips}, models=[], report="table")
    assert {(each.device, each.gpu) for each in receipts if each.rule == "clips"} == {("cuda:1", "1")}
    assert features.open(tmp_path / "store").read("videos", "test/läufer", "clips").meta["device"] == "cuda:1"


RETURNS_STATE = """
import torch

class Net:
    reads = ("frames",)
    supervision = "videos"

    def fit(self, videos, device):
        return {"two": torch.ones(1, device=device) * 2}

    def score(self, state, video, device):
        return torch.ones(video.frames, device=device) * float(state["two"][0])
"""


@pytest.mark.parametrize(("is_busy", "device"), [(False, "cuda:0"), (True, "cpu")])
def test_own_folds_train_and_score_on_an_exclusive_gpu_or_fall_back(environment, tmp_path, is_busy, device):
    (tmp_path / "idea.py").write_text(RETURNS_STATE)
    (tmp_path / "videos/labels").mkdir(parents=True)
    (tmp_path / "videos/labels/all.csv").write_text("Video,Start frame,End frame\nläufer,2,5\nfußgänger,2,5\n", "utf-8")
    exclusive = environment | {"MOCK_CUDA_EXCLUSIVE": str(tmp_path / "card"), "CUDA_VISIBLE_DEVICES": "0"}
    with (tmp_path / "card").open("w") as card:
        fcntl.flock(card, fcntl.LOCK_EX if is_busy else fcntl.LOCK_UN)
        models = [{"name": "idea.py:Net", "folds": 2}]
        receipts, _ = run_project(tmp_path, exclusive, cores=1, models=models, report="table")
    assert [each.device for each in receipts if each.rule in ("train", "score")] == [device] * 2
