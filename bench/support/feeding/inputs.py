"""A video of real footage, and ONNX files that replay real networks' outputs for it at almost no cost."""

from collections.abc import Mapping, Sequence
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
import onnx
import onnxruntime
from onnx import TensorProto, helper, numpy_helper

from bench.support.feeding.plain import decode_boxes, detector_input, pose_input
from bench.support.machine import shared
from features.extract.runtime.batch_norms import correct_batch_norms

DETECTOR, POSE_NETWORK = "yolox_nano.onnx", "ultralight_simplepose_256x192.onnx"
DETECTOR_SIDES = (416, 640)  # the inputs of YOLOX-nano and YOLOX-s
POSE_INPUT = (3, 256, 192)
REPLAYED_FRAMES, REPLAYED_PEOPLE = 8, 3


class Footage(NamedTuple):
    """`frames` frames of a video in the external data, from frame `first` on, at this size."""

    source: str
    width: int
    height: int
    first: int
    frames: int


def require_data(footage: Footage) -> None:
    """Exit with one line if the external data lack a file."""
    shared("data", footage.source)
    shared("weights", "onnx", needs=(DETECTOR, POSE_NETWORK))


def write_inputs(footage: Footage, folder: Path) -> None:
    """Write `video.mp4`, its flow `fields.npy`, and the networks `yolox-SIDE`, `heatmaps` and `simcc`."""
    images = _write_video(footage, folder / "video.mp4")
    chosen = range(0, len(images) - 1, len(images) // REPLAYED_FRAMES)
    np.save(folder / "fields.npy", np.array([_dense_flow(images[n], images[n + 1]) for n in chosen], order="C"))

    images = [images[number] for number in chosen]
    heads = {side: _detect(images, side) for side in DETECTOR_SIDES}
    for side, outputs in heads.items():
        _save_replay(folder / f"yolox-{side}.onnx", (1, 3, side, side), {"output": outputs})

    side = DETECTOR_SIDES[0]
    crops = [
        pose_input(image, box)
        for image, head in zip(images, heads[side], strict=True)
        for box in decode_boxes(head, image, side)[:REPLAYED_PEOPLE]
    ]
    path = shared("weights", "onnx", POSE_NETWORK)
    maps = _run(correct_batch_norms(path) or path.read_bytes(), crops)
    _save_replay(folder / "heatmaps.onnx", (1, *POSE_INPUT), {"heatmaps": maps})
    # RTMPose has a dynamic batch, and two bins per pixel, which are eight per cell of a heatmap.
    simcc = {"x": maps.max(axis=2).repeat(8, axis=2), "y": maps.max(axis=3).repeat(8, axis=2)}
    _save_replay(folder / "simcc.onnx", ("batch", *POSE_INPUT), simcc)


def open_on_cpu(model: bytes | Path) -> Any:
    """Open an ONNX session with one thread."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    options.log_severity_level = 3
    return onnxruntime.InferenceSession(model, options, ["CPUExecutionProvider"])


def _write_video(footage: Footage, path: Path) -> list[np.ndarray]:
    """Encode the footage as H.264, and return its RGB frames."""
    with av.open(str(shared("data", footage.source))) as source, av.open(str(path), "w") as target:
        stream = target.add_stream("libx264", 25, {"crf": "21", "preset": "veryfast", "threads": "1"})
        stream.cctx.width, stream.cctx.height = footage.width, footage.height
        for number, original in enumerate(
            islice(source.decode(video=0), footage.first, footage.first + footage.frames)
        ):
            frame = original.reformat(footage.width, footage.height, "yuv420p")
            frame.pts = number
            frame.time_base = Fraction(1, 25)
            frame.pict_type = av.video.frame.PictureType.NONE
            target.mux(stream.encode(frame))
        target.mux(stream.encode())

    with av.open(str(path)) as written:
        return [frame.to_ndarray(format="rgb24") for frame in written.decode(video=0)]


def _dense_flow(*pair: np.ndarray) -> np.ndarray:
    algorithm: Any = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    first, second = (cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in pair)
    return np.asarray(algorithm.calc(first, second, None).transpose(2, 0, 1))


def _detect(images: Sequence[np.ndarray], side: int) -> np.ndarray:
    """Return YOLOX-nano's raw outputs at an input size. It is fully convolutional, and only declares a fixed one."""
    model = onnx.load(shared("weights", "onnx", DETECTOR))
    for axis in model.graph.input[0].type.tensor_type.shape.dim[2:]:
        axis.dim_value = side
    model.graph.output[0].type.tensor_type.ClearField("shape")
    del model.graph.value_info[:]
    return _run(model.SerializeToString(), [detector_input(image, side) for image in images])


def _run(model: bytes, batches: Sequence[np.ndarray]) -> np.ndarray:
    session = open_on_cpu(model)
    return np.concatenate([session.run(None, {session.get_inputs()[0].name: batch})[0] for batch in batches])


def _save_replay(path: Path, shape: Sequence[int | str], tables: Mapping[str, np.ndarray]) -> None:
    """Save a network that returns a row of each table, which it chooses by a few of the image's pixels."""
    count = len(next(iter(tables.values())))
    constants: dict[str, Any] = {"from": [0, 64, 64], "to": [1, 72, 128], "axes": [1, 2, 3], "count": count}
    constants |= {"hundred": np.float32(100), **{f"{name}_table": table for name, table in tables.items()}}
    nodes = [
        helper.make_node("Slice", ["image", "from", "to", "axes"], ["pixels"]),
        helper.make_node("Mul", ["pixels", "hundred"], ["scaled"]),
        helper.make_node("Cast", ["scaled"], ["integers"], to=TensorProto.INT64),
        helper.make_node("ReduceSum", ["integers", "axes"], ["sum"], keepdims=0),
        helper.make_node("Mod", ["sum", "count"], ["row"]),
        *(helper.make_node("Gather", [f"{name}_table", "row"], [name]) for name in tables),
    ]

    inputs = [helper.make_tensor_value_info("image", TensorProto.FLOAT, shape)]
    outputs = [
        helper.make_tensor_value_info(name, TensorProto.FLOAT, [shape[0], *table.shape[1:]])
        for name, table in tables.items()
    ]
    arrays = [numpy_helper.from_array(np.asarray(value), name) for name, value in constants.items()]
    graph = helper.make_graph(nodes, "replay", inputs, outputs, arrays)
    onnx.save(helper.make_model(graph, opset_imports=[helper.make_opsetid("", 17)], ir_version=9), path)
