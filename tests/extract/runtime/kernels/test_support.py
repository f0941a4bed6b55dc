"""The kernels serve only half precision on a recent card, and only after they have computed a sample right."""

from unittest.mock import Mock

import pytest
import torch
from torch import nn

from features.extract.clips.preprocessing import device_resize
from features.extract.clips.preprocessing.view import Resize
from features.extract.runtime.kernels import support
from features.extract.runtime.kernels.support import checked_kernels, has_kernels

SAMPLE = torch.linspace(1, 2, 10_000)


class Faulty(nn.Module):
    def __init__(self, fault):
        super().__init__()
        self.forward = fault


@pytest.fixture(autouse=True)
def _recent_card(monkeypatch):
    """The sample is on the CPU, whatever the device's name."""
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda device: (8, 6))
    monkeypatch.setattr(support, "inference", lambda *_: torch.inference_mode())
    monkeypatch.setattr(support, "_FAILED_DEVICES", set())


def check(fault, precision="float16", device="cuda:0"):
    return checked_kernels(nn.Identity(), lambda *_: Faulty(fault), lambda net: [net(SAMPLE)], device, precision)


@pytest.mark.parametrize(
    ("device", "capability", "precision", "is_used"),
    [
        ("cuda:1", (8, 0), "float16", True),
        ("cuda:0", (12, 0), "bfloat16", True),
        ("cuda:0", (9, 0), "float32", False),
        ("cuda:0", (9, 0), "tf32", False),
        ("cuda:0", (7, 5), "float16", False),
        ("cpu", (9, 0), "float16", False),
    ],
)
def test_the_choice(device, capability, precision, is_used, monkeypatch, caplog):
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda device: capability)
    rounded = check(lambda values: values.to(getattr(torch, precision)), precision, device)
    assert (rounded is not None) == is_used
    assert not caplog.text


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (lambda values: values * 1.02, "differ from"),
        (lambda values: values.index_fill(0, torch.tensor(77), 1.2), "differ from"),
        (lambda values: values.index_fill(0, torch.tensor(77), torch.nan), "differ from"),
        (lambda values: values.bfloat16() * 1.01, "differ from"),
        (lambda values: values[1:], "do not run"),
        (Mock(side_effect=RuntimeError("Failed to find C compiler.\nMore lines")), "(Failed to find C compiler.)"),
        (Mock(side_effect=Exception("out of resource: shared memory, Required: 131072")), "shared memory"),
    ],
    ids=["all values", "one value", "nan", "coarser type", "shape", "compiler", "launch"],
)
def test_a_fault_is_reported_once_and_ends_the_use_of_all_kernels(fault, reason, caplog):
    assert [check(fault), check(fault), check(lambda values: values)] == [None] * 3
    (message,) = caplog.messages
    assert reason in message and "uses torch's slower layers" in message
    assert not has_kernels("cuda:0") and has_kernels("cuda:1")


def test_the_network_stays_as_it_was():
    network = nn.Linear(2, 2)

    def fuse(copy, dtype):
        nn.init.zeros_(copy.weight)
        return copy

    assert checked_kernels(network, fuse, lambda net: [net(torch.ones(2))], "cuda:0", "float16") is None
    assert network.weight.all()


def test_a_lack_of_memory_is_left_to_the_job():
    with pytest.raises(torch.OutOfMemoryError):
        check(Mock(side_effect=torch.OutOfMemoryError("CUDA out of memory")))
    assert check(lambda values: values) is not None


@pytest.mark.parametrize(
    ("kernel", "reason"),
    [
        (Mock(side_effect=RuntimeError("no ptxas")), "no ptxas"),
        (lambda frames, *_: frames.transpose(0, 3, 1, 2)[..., :16, :16], "as Pillow does"),
    ],
)
def test_a_faulty_resizing_is_left_to_the_cpu(kernel, reason, monkeypatch, caplog):
    monkeypatch.setattr(device_resize, "resize_on_device", kernel)
    resize = Resize(rule="exact", size=(16, 16), filter=next(iter(device_resize.PILLOW_FILTERS)))
    assert not device_resize.resizes_on_device.__wrapped__(20, 30, resize, "cuda:0")
    (message,) = caplog.messages
    assert reason in message
