"""Checkpoints from before torch 1.6 give the values that torch's own, unsafe loader gives."""

import argparse
import os
from collections import defaultdict

import pytest
import torch

from features.errors import WeightsError
from features.extract.pretrained.weights import load_checkpoint


def save(content, path):
    torch.save(content, path, _use_new_zipfile_serialization=False)
    return path


def test_every_type_and_view_keeps_its_values(tmp_path):
    base = torch.arange(24.0).reshape(4, 6)
    types = (
        torch.float16,
        torch.bfloat16,
        torch.float64,
        torch.int8,
        torch.uint8,
        torch.int16,
        torch.int32,
        torch.bool,
    )
    tensors = {str(dtype): base.to(dtype) for dtype in types} | {
        "view": base[1:, 2:].T,
        "base": base,
        "count": torch.tensor(7),
        "empty": torch.empty(0, 3),
        "parameter": torch.nn.Parameter(base + 1),
    }
    content = {"state_dict": tensors, "epoch": 3, "args": argparse.Namespace(lr=1), "log": defaultdict(list, a=[1])}

    loaded = load_checkpoint(save(content, tmp_path / "n.pth"))

    torch.testing.assert_close(loaded["state_dict"], tensors, rtol=0, atol=0)
    assert (loaded["epoch"], loaded["log"]) == (3, {"a": [1]})


def test_no_code_runs(tmp_path):
    class Payload:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "ran"),)

    load_checkpoint(save({"a": torch.ones(2), "b": Payload()}, tmp_path / "n.pth"))
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize("lost", [1, 8, 16, 60])
def test_a_truncated_file_is_rejected(tmp_path, lost):
    path = save({"a": torch.ones(2)}, tmp_path / "n.pth")
    path.write_bytes(path.read_bytes()[:-lost])
    with pytest.raises(WeightsError, match="is damaged; get it again"):
        load_checkpoint(path)


@pytest.mark.shared
@pytest.mark.parametrize("name", ["raft-small.pth", "mobilenet_v2_imagenet.pt"])
def test_published_files_equal_what_torch_reads(shared, name):
    path = shared / "weights" / name
    expected = torch.load(path, map_location="cpu", weights_only=False)
    torch.testing.assert_close(load_checkpoint(path), expected, rtol=0, atol=0)
