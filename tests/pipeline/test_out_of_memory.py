"""Running out of memory halves a GPU's batch, or names the setting to change."""

from dataclasses import replace

import pytest
import torch

from features.extract.flow.backend import FlowBackend
from features.pipeline.job import Job
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.worker_pool import process_videos
from tests.support.lab import Lab, do, order, write_receipt

GPU = torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2.00 GiB")
HOST = RuntimeError("DefaultCPUAllocator: can't allocate memory: you tried to allocate 67184640000 bytes")


def run_flow(lab: Lab, monkeypatch: pytest.MonkeyPatch, error: Exception, fits: int) -> ExtractionJob:
    """Run one flow job with a backend that raises `error` for batches of more than `fits` frames."""
    extract = FlowBackend.extract

    def limited(self, *arguments) -> None:
        if self.machine.batch > fits:
            raise error
        extract(self, *arguments)

    monkeypatch.setattr(FlowBackend, "extract", limited)
    plan = lab.plan(features={"flow": "dis"}, models=[], batch=4)
    for rule in order(plan)[:3]:
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))
    batch = ExtractionJob(Job(plan, "flow", plan.batches["flow"][0].id, 1), "flow")
    batch.work.machine = replace(batch.work.machine, batch=16)
    process_videos([video.id for video in batch.run.videos], batch.work_on, batch.refuse)
    return batch


def test_a_gpu_batch_is_halved_until_it_fits(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    batch = run_flow(lab, monkeypatch, GPU, fits=5)
    assert (len(batch.receipt.computed), batch.work.machine.batch) == (4, 4)


@pytest.mark.parametrize(
    ("error", "begins"), [(GPU, "out of GPU memory"), (HOST, "out of memory"), (MemoryError(), "out of memory")]
)
def test_persistent_oom_names_the_setting_and_is_not_recorded(lab: Lab, monkeypatch, error, begins, caplog) -> None:
    batch = run_flow(lab, monkeypatch, error, fits=0)
    assert len(batch.receipt.failed) == 4
    assert all(reason.startswith(f"{begins}; set the flow's size") for reason in batch.receipt.failed.values())
    assert "internal error" not in caplog.text and not list(lab.folder.glob("store/failed/**/*.json"))
