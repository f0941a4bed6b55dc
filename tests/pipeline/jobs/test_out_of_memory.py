"""Running out of memory halves a GPU's batch, or names the setting to change."""

from dataclasses import replace

import pytest
import torch

from features.errors import FeaturesError
from features.extract.flow.backend import FlowBackend
from features.pipeline.jobs.job import Job
from features.pipeline.jobs.out_of_memory import is_out_of_memory, may_be_out_of_gpu_memory, out_of_memory_message
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.extraction.worker_pool import process_videos
from tests.support.lab import Lab, do, order, write_receipt

GPU = torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2.00 GiB")
HOST = RuntimeError("DefaultCPUAllocator: can't allocate memory: you tried to allocate 67184640000 bytes")
ASSERTION = 'NVML_SUCCESS == {} INTERNAL ASSERT FAILED at "/__w/pytorch/pytorch/c10/cuda/{}.cpp":1407, please report'
# With the status names and texts in the locked wheels of torch, cuDNN and onnxruntime.
GPU_SHORTAGES = [
    str(GPU),
    ASSERTION.format("r", "CUDACachingAllocator"),
    ASSERTION.format("DriverAPI::get()->nvmlInit_v2_()", "CUDACachingAllocator"),
    "CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`",
    "CUBLAS failure 3: the resource allocation failed ; GPU=0",
    "cuDNN error: CUDNN_STATUS_ALLOC_FAILED",
    "cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED",
    "cuFFT error: CUFFT_ALLOC_FAILED",
    "cusolver error: CUSOLVER_STATUS_ALLOC_FAILED",
    "cudaErrorMemoryAllocation",
    "bfc_arena.cc:358 Available memory of 0 is smaller than requested bytes of 256",
]
AMBIGUOUS = [
    "GET was unable to find an engine to execute this computation",
    "Unable to find a valid cuDNN algorithm to run convolution",
    "CUDA error: CUBLAS_STATUS_NOT_INITIALIZED when calling `cublasCreate(handle)`",
]
OTHER_ERRORS = [
    ASSERTION.format("DriverAPI::get()->nvmlInit_v2_()", "PeerToPeerAccess"),
    "CUDA error: an illegal memory access was encountered",
    "cuDNN error: CUDNN_STATUS_NOT_SUPPORTED",
]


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
    process_videos([video.id for video in batch.run.videos], batch.work_on, batch.reject)
    return batch


@pytest.mark.integration
@pytest.mark.parametrize("error", [GPU, RuntimeError(GPU_SHORTAGES[1]), RuntimeError(AMBIGUOUS[0])])
def test_a_gpu_batch_is_halved_until_it_fits(lab: Lab, monkeypatch: pytest.MonkeyPatch, error: Exception) -> None:
    batch = run_flow(lab, monkeypatch, error, fits=5)
    assert (len(batch.receipt.computed), batch.work.machine.batch) == (4, 4)


@pytest.mark.parametrize("text", [*GPU_SHORTAGES, *AMBIGUOUS, *OTHER_ERRORS])
def test_errors_of_gpu_libraries_are_told_apart(text: str) -> None:
    error = RuntimeError(text)
    assert (is_out_of_memory(error), may_be_out_of_gpu_memory(error)) == (text in GPU_SHORTAGES, text in AMBIGUOUS)
    if text in GPU_SHORTAGES:
        assert out_of_memory_message(error, "train").startswith("out of GPU memory; lower the model's batch size")


def test_a_host_allocation_of_cudnn_needs_no_larger_gpu() -> None:
    error = RuntimeError("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_HOST_ALLOCATION_FAILED")
    assert is_out_of_memory(error) and "GPU" not in out_of_memory_message(error, "flow")


@pytest.mark.integration
def test_an_error_that_halving_does_not_cure_keeps_its_text(lab: Lab, monkeypatch, caplog) -> None:
    with pytest.raises(FeaturesError, match="see the error above"):
        run_flow(lab, monkeypatch, RuntimeError(AMBIGUOUS[0]), fits=0)
    assert AMBIGUOUS[0] in caplog.text and "out of GPU memory" not in caplog.text


@pytest.mark.parametrize(
    ("error", "begins"), [(GPU, "out of GPU memory"), (HOST, "out of memory"), (MemoryError(), "out of memory")]
)
def test_persistent_oom_names_the_setting_and_is_not_recorded(lab: Lab, monkeypatch, error, begins, caplog) -> None:
    batch = run_flow(lab, monkeypatch, error, fits=0)
    assert len(batch.receipt.failed) == 4
    assert all(reason.startswith(f"{begins}; set the flow's size") for reason in batch.receipt.failed.values())
    assert "internal error" not in caplog.text and not list(lab.folder.glob("store/failed/**/*.json"))
