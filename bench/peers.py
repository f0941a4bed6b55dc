"""CPU time of our I3D and RAFT-small against OpenVINO and ONNX Runtime: `python -m bench.peers [--rounds 5]`.

All run in turn, in float32 on one thread, on frames of a ShanghaiTech clip. The peers get the unoptimised network as
ONNX. Exporting, compiling and a first round are not timed. RAFT does the work of one frame of a video: it encodes the
frame, and matches it with another. I3D has random weights, which does not change the work.

OpenVINO is optional: `pip install --no-deps openvino` leaves out its telemetry package, which is never imported anyway.
Needs external data (docs/development/testing.md). With OpenVINO, writes bench/results/peers.json.
"""

import argparse
import io
import json
import sys
import time
import warnings
from collections.abc import Callable
from importlib.metadata import version
from importlib.util import find_spec
from itertools import islice
from pathlib import Path
from typing import Any
from unittest.mock import patch

import av
import numpy as np
import torch
from torch import Tensor, nn

from bench.support.machine import restart_with_huge_pages, save, shared
from features.extract.clips.networks.inception import InceptionI3d
from features.extract.flow.raft_network import Raft
from features.extract.pretrained.weights import find_weights
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.networks import init_random
from features.utils.packages import import_onnxruntime

FIRST_FRAME, RAFT_ITERATIONS = 100, 12
Network = Callable[[Tensor], Any]


class RaftStep(nn.Module):
    """Encodes a frame, and matches it with the features of a fixed one."""

    def __init__(self, raft: Raft, other: Tensor) -> None:
        super().__init__()
        self.raft, self.other = raft, raft.encode(other).features

    def forward(self, frame: Tensor) -> Tensor:
        """Return the flow, (1, 2, height, width)."""
        return self.raft(self.raft.encode(frame), self.other, RAFT_ITERATIONS)


def load_openvino(model: bytes) -> Network:
    """Compile an ONNX model with OpenVINO. Its converter, which sends telemetry, is kept from being imported."""
    sys.modules.update(dict.fromkeys(("openvino.tools.ovc", "openvino_telemetry")))
    import openvino

    core = openvino.Core()
    settings = {"INFERENCE_NUM_THREADS": 1, "INFERENCE_PRECISION_HINT": "f32", "ENABLE_CPU_PINNING": False}
    compiled = core.compile_model(core.read_model(model), "CPU", settings)
    return lambda inputs: compiled(inputs.numpy())[0]


def load_onnxruntime(model: bytes) -> Network:
    """Open an ONNX model with ONNX Runtime."""
    onnxruntime = import_onnxruntime("this benchmark")
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads, options.log_severity_level = 1, 3
    session = onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"])
    return lambda inputs: session.run(None, {"input": inputs.numpy()})[0]


PEERS = {"openvino": load_openvino, "onnxruntime": load_onnxruntime}


def read_frames(path: Path, count: int, height: int, width: int) -> Tensor:
    """Return consecutive frames in -1..1, float32 (count, 3, height, width)."""
    with av.open(str(path)) as container:
        frames = islice(container.decode(video=0), FIRST_FRAME, FIRST_FRAME + count)
        pixels = np.stack([frame.to_ndarray(format="rgb24", height=height, width=width) for frame in frames])
    return torch.from_numpy(pixels).permute(0, 3, 1, 2).float().contiguous() / 127.5 - 1


def to_onnx(network: nn.Module, inputs: Tensor) -> bytes:
    """Trace a network for inputs of this shape. Tracing turns sizes into tensors, which RAFT rounds."""
    rounding = patch.object(Tensor, "__round__", lambda size: round(float(size)), create=True)
    with rounding, warnings.catch_warnings(action="ignore"):
        torch.onnx.export(
            network, (inputs,), file := io.BytesIO(), dynamo=False, opset_version=17, input_names=["input"]
        )
    return file.getvalue()


def measure(plain: nn.Module, ours: Network, inputs: Tensor, rounds: int) -> dict[str, Any]:
    """Return each runtime's median CPU seconds, its time relative to ours, and how far its output is from ours."""
    model = to_onnx(plain.eval(), inputs)
    networks = {"pipeline": ours} | {name: load(model) for name, load in PEERS.items() if find_spec(name)}
    outputs = {name: np.array(np.asarray(network(inputs))) for name, network in networks.items()}
    seconds: dict[str, list[float]] = {name: [] for name in networks}
    for _ in range(rounds):
        for name, network in networks.items():
            start = time.process_time()
            network(inputs)
            seconds[name].append(time.process_time() - start)
    results, expected = {}, outputs["pipeline"]
    for name, times in seconds.items():
        ratios = np.divide(times, seconds["pipeline"])
        results[name] = {
            "seconds": round(np.median(times), 3),
            "relative_time": round(np.median(ratios), 2),
            "of_each_round": ratios.round(2).tolist(),
            "largest_relative_difference": float(np.abs(outputs[name] - expected).max() / np.abs(expected).max()),
        }
    return results


@torch.no_grad()
def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    rounds = parser.parse_args().rounds
    video, weights = shared("data", "shanghaitech_clip", "01_0014.mp4"), shared("weights", "raft-small.pth")
    restart_with_huge_pages()
    torch.set_num_threads(1)
    i3d = init_random(lambda: InceptionI3d(3, "slash"), 0)
    clip = read_frames(video, 16, 224, 224).transpose(0, 1)[None].contiguous()
    raft = Raft("small", find_weights(weights.name, (weights.parent,)))
    first, second = read_frames(video, 2, 240, 360).split(1)
    results = {
        "i3d": measure(i3d, optimize_for_inference(i3d), clip, rounds),
        "raft-small": measure(RaftStep(raft, second), RaftStep(optimize_for_inference(raft), second), first, rounds),
    }
    print(json.dumps(results, indent=1))
    if missing := [name for name in PEERS if not find_spec(name)]:
        print(f"not saved, since a peer is missing; pip install --no-deps {' '.join(missing)}")
    else:
        save("peers", {"versions": {name: version(name) for name in PEERS}, **results})


if __name__ == "__main__":
    main()
