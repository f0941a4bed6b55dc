"""Writes STG-NF checkpoints."""

import argparse
from pathlib import Path

import numpy as np
import torch

from features.models.stgnf.network import NormalisingFlow
from tests.models.stgnf.closed_form import fill


def parameters(seg_len: int = 24) -> dict[str, torch.Tensor]:
    flow = NormalisingFlow(seg_len)
    fill(flow)
    return flow.state_dict()


def prior(centre: float, seg_len: int = 24) -> dict[str, torch.Tensor]:
    mean_and_logs = torch.cat([torch.full((2, seg_len, 18), centre), torch.zeros(2, seg_len, 18)])
    return {"prior_h": torch.zeros(1, 4, seg_len, 18), "prior_h_normal": mean_and_logs}


def write(path: Path, state: dict[str, torch.Tensor]) -> Path:
    if path.suffix == ".npz":
        np.savez(path, **{name: value.numpy() for name, value in state.items()})
    elif path.suffix == ".tar":
        torch.save({"epoch": 8, "state_dict": state, "optimizer": {}, "args": argparse.Namespace(seg_len=24)}, path)
    else:
        torch.save(state, path)
    return path
