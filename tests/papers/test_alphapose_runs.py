"""Runs of `stgnf-alphapose` on a mock of AlphaPose."""

import json
import sys
from pathlib import Path

import pytest

from features.extract.feature import Machine
from features.extract.poses.alphapose import CFG, CHECKPOINT, PROGRAM
from features.extract.runtime import devices
from features.pipeline.commands import launcher
from features.pipeline.jobs.job import Job
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.receipts import write_receipt
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.extraction import video as extract_video
from tests.datasets.weak_layouts import lines
from tests.papers.trees import write_tree
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import do
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration
CHECKOUT = Path("weights/AlphaPose")
YOLOX = CHECKOUT / "detector/yolox/data/yolox_x.pth"


@pytest.fixture(autouse=True)
def _checkout(_in_empty_folder):
    lines(CHECKOUT / PROGRAM, (PROJECT / "tests/extract/poses/mock_alphapose.py").read_text())
    for file in (CFG, CHECKPOINT, "detector/yolox_cfg.py"):
        lines(CHECKOUT / file, "dead thread")


def test_a_repair_takes_effect_in_the_next_run(data, capsys, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    settings = [*write_tree(data, "avenue"), f"poses.python={sys.executable}", "models=[]", "report=table"]
    words, features = ["--config-file", "stgnf-alphapose", "--config", *settings], commands(capsys)
    assert json.loads(features("plan", "--json", *words)[1])["missing_weights"] == [str(YOLOX.absolute())]
    assert "did you mean" not in features("plan", *words)[1]
    lines(YOLOX, "numbers")
    status, out, err = features("run", *words)
    assert status != 0 and "CUDA out of memory" in " ".join((out + err).split())
    (CHECKOUT / "repaired").touch()
    assert features("run", *words)[0] == 0


def test_a_gpu_job_takes_one_video_at_a_time(configured, monkeypatch):
    poses = {"backend": "alphapose", "python": sys.executable}
    plan = make_plan(configured("stgnf-alphapose", "avenue", features={"poses": poses}, models=[]), 1, "a.yaml")
    for rule in ("index", "survey"):
        for batch in plan.batches[rule]:
            write_receipt(plan, do(plan, rule, batch.id))
    monkeypatch.setattr(extract_video, "configure_machine", lambda *_, **__: Machine("cuda:0"))
    job = ExtractionJob(Job(plan, "poses", plan.batches["poses"][0].id, 8), "poses")
    assert len(job.run.videos) > 1 and (job.receipt.device, job.workers.at_once) == ("cuda:0", 1)


def test_the_job_leaves_the_gpu_to_alphapose(configured, monkeypatch):
    poses = {"backend": "alphapose", "python": sys.executable}
    plan = make_plan(configured("stgnf-alphapose", "avenue", features={"poses": poses}, models=[]), 1, "a.yaml")
    tested = []
    monkeypatch.setattr(devices, "_select_device", lambda device: "cuda:0")
    monkeypatch.setattr(devices, "test_device", pytest.fail)
    monkeypatch.setattr(devices, "test_in_subprocess", tested.append)
    assert [extract_video.Extraction(plan.config, plan.stages, "poses", 1).machine.device] == tested == ["cuda:0"]
