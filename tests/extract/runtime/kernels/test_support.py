"""The kernels serve only half precision on a recent card, and a job without a working Triton says why it is slower."""

import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import torch

from features.extract.runtime.kernels.support import has_kernels, kernel_dtype


@pytest.fixture
def card(monkeypatch):
    """A mock of the card's capability, and of Triton's test."""
    mock = SimpleNamespace(capability=(8, 6), test_triton=Mock())
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda device: mock.capability)
    monkeypatch.setitem(sys.modules, "features.extract.runtime.kernels.launch", mock)
    has_kernels.cache_clear()
    yield mock
    has_kernels.cache_clear()


@pytest.mark.parametrize(
    ("device", "capability", "precision", "dtype"),
    [
        ("cuda:1", (8, 0), "float16", torch.float16),
        ("cuda:0", (12, 0), "bfloat16", torch.bfloat16),
        ("cuda:0", (9, 0), "float32", None),
        ("cuda:0", (9, 0), "tf32", None),
        ("cuda:0", (7, 5), "float16", None),
        ("cpu", (9, 0), "float16", None),
    ],
)
def test_the_choice(card, device, capability, precision, dtype, caplog):
    card.capability = capability
    assert kernel_dtype(device, precision) is dtype
    assert not caplog.text


def test_a_failure_of_triton_is_reported_once(card, caplog):
    card.test_triton.side_effect = RuntimeError("Failed to find C compiler.\nMore lines")
    assert [kernel_dtype("cuda:0", "float16") for _ in range(2)] == [None, None]
    (message,) = caplog.messages
    assert "(Failed to find C compiler.)" in message


def test_a_lack_of_memory_is_left_to_the_job(card):
    card.test_triton.side_effect = [torch.OutOfMemoryError("CUDA out of memory"), None]
    with pytest.raises(torch.OutOfMemoryError):
        has_kernels("cuda:0")
    assert has_kernels("cuda:0")
