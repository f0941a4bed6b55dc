"""Untrained ONNX files with the layers and sizes of YOLOX-s and RTMPose-s. Batch norms are folded, as in exports."""

import math
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, helper, numpy_helper

from bench.gpu.settings import Sizes

CLASSES = 80
JOINTS = 17
CROP_HEIGHT, CROP_WIDTH = 256, 192
STRIDES = (8, 16, 32)
# Maps hold their value's name and their number of channels.
Maps = tuple[str, int]


class Graph:
    """The nodes and random weights of a network, with the layers that both architectures use."""

    def __init__(self) -> None:
        self.nodes: list[onnx.NodeProto] = []
        self.constants: list[TensorProto] = []
        self.rng = np.random.default_rng(0)

    def add(self, operator: str, *inputs: str | np.ndarray, **attributes: Any) -> str:
        names = [value if isinstance(value, str) else self.constant(value) for value in inputs]
        output = f"value{len(self.nodes)}"
        self.nodes.append(helper.make_node(operator, names, [output], **attributes))
        return output

    def constant(self, values: np.ndarray) -> str:
        self.constants.append(numpy_helper.from_array(values, f"constant{len(self.constants)}"))
        return self.constants[-1].name

    def weights(self, shape: tuple[int, ...], fan_in: int, gain: float = 1.0) -> np.ndarray:
        return self.rng.standard_normal(shape, np.float32) * np.float32(gain * math.sqrt(2 / fan_in))

    def conv(self, maps: Maps, width: int, kernel: int = 1, stride: int = 1, groups: int = 1, gain: float = 1.0) -> str:
        name, channels = maps
        shape = (width, channels // groups, kernel, kernel)
        weights = self.weights(shape, math.prod(shape[1:]), gain)
        bias = self.weights((width,), 200)
        layout = {"kernel_shape": [kernel] * 2, "strides": [stride] * 2, "pads": [kernel // 2] * 4, "group": groups}
        return self.add("Conv", name, weights, bias, **layout)

    def silu(self, name: str) -> str:
        return self.add("Mul", name, self.add("Sigmoid", name))

    def unit(self, maps: Maps, width: int, kernel: int = 1, stride: int = 1, **options: Any) -> Maps:
        return self.silu(self.conv(maps, width, kernel, stride, **options)), width

    def linear(self, name: str, inputs: int, outputs: int) -> str:
        return self.add("MatMul", name, self.weights((inputs, outputs), 2 * inputs))

    def join(self, *parts: Maps) -> Maps:
        return self.add("Concat", *(name for name, _ in parts), axis=1), sum(channels for _, channels in parts)

    def pyramid_pool(self, maps: Maps) -> Maps:
        name, channels = self.unit(maps, maps[1] // 2)
        pooled = [self.add("MaxPool", name, kernel_shape=[side] * 2, pads=[side // 2] * 4) for side in (5, 9, 13)]
        return self.unit(self.join(*((part, channels) for part in (name, *pooled))), maps[1])

    def cross_stage(self, maps: Maps, width: int, depth: int = 1, residual: bool = False) -> Maps:
        """Add a cross-stage partial layer: half of the channels go through `depth` blocks."""
        main = self.unit(maps, width // 2)
        for _ in range(depth):
            output = self.block(main)
            main = (self.add("Add", main[0], output[0]), main[1]) if residual else output
        return self.unit(self.attend(self.join(main, self.unit(maps, width // 2))), width)

    def block(self, maps: Maps) -> Maps:
        return self.unit(self.unit(maps, maps[1]), maps[1], 3)

    def attend(self, maps: Maps) -> Maps:
        return maps

    def backbone(self, maps: Maps, width: int, depths: tuple[int, int, int]) -> list[Maps]:
        """Add four stages that each halve the size, and return their outputs."""
        stages = []
        for number, depth in enumerate(depths):
            channels = width * 2**number
            maps = self.cross_stage(self.unit(maps, channels, 3, 2), channels, depth, residual=True)
            stages.append(maps)

        pooled = self.pyramid_pool(self.unit(maps, 8 * width, 3, 2))
        return [*stages, self.cross_stage(pooled, 8 * width)]

    def save(self, path: Path, input_shape: list[Any], outputs: dict[str, list[Any]]) -> None:
        source = helper.make_tensor_value_info("input", TensorProto.FLOAT, input_shape)
        results = [helper.make_tensor_value_info(name, TensorProto.FLOAT, shape) for name, shape in outputs.items()]
        graph = helper.make_graph(self.nodes, "untrained", [source], results, self.constants)
        onnx.save(helper.make_model(graph, opset_imports=[helper.make_opsetid("", 11)], ir_version=7), path)


class Yolox(Graph):
    def focus(self, side: int) -> Maps:
        """Move each 2 x 2 block of pixels into the channels."""
        ends, axes, steps = np.array([side, side]), np.array([2, 3]), np.array([2, 2])
        starts = [np.array([top, left]) for left in (0, 1) for top in (0, 1)]
        return self.join(*((self.add("Slice", "input", start, ends, axes, steps), 3) for start in starts))

    def enlarge(self, maps: Maps) -> Maps:
        scales = np.array([1, 1, 2, 2], np.float32)
        rule = {"mode": "nearest", "coordinate_transformation_mode": "asymmetric", "nearest_mode": "floor"}
        return self.add("Resize", maps[0], np.empty(0, np.float32), scales, **rule), maps[1]

    def neck(self, fine: Maps, middle: Maps, coarse: Maps) -> list[Maps]:
        top = self.unit(coarse, middle[1])
        lateral = self.unit(self.cross_stage(self.join(self.enlarge(top), middle), middle[1]), fine[1])
        first = self.cross_stage(self.join(self.enlarge(lateral), fine), fine[1])
        second = self.cross_stage(self.join(self.unit(first, fine[1], 3, 2), lateral), middle[1])
        third = self.cross_stage(self.join(self.unit(second, middle[1], 3, 2), top), coarse[1])
        return [first, second, third]

    def head(self, maps: Maps, width: int, planted: np.ndarray) -> str:
        """Add one level's head, (1, 85, cells). The layers only perturb the `planted` boxes and logits."""
        stem = self.unit(maps, width)
        boxes, classes = (self.unit(self.unit(stem, width, 3), width, 3) for _ in range(2))

        def predict(tower: Maps, values: np.ndarray) -> str:
            return self.add("Add", self.conv(tower, values.shape[1], gain=0.01), values)

        corners = predict(boxes, planted[:, :4])
        objectness = self.add("Sigmoid", predict(boxes, planted[:, 4:5]))
        scores = self.add("Sigmoid", predict(classes, planted[:, 5:]))
        joined = self.add("Concat", corners, objectness, scores, axis=1)
        return self.add("Reshape", joined, np.array([1, 5 + CLASSES, -1]))


def planted_outputs(side: int, stride: int, people: int) -> np.ndarray:
    """Return a level's boxes and logits, (1, 85, rows, columns). As in a trained network, nine cells see a person."""
    cells = side // stride
    planted = np.zeros((1, 5 + CLASSES, cells, cells), np.float32)
    planted[:, 4:] = -9
    spacing = cells // (people + 1)
    for person in range(people):
        row = cells // 4
        column = spacing * (person + 1)
        for down, right in np.ndindex(3, 3):
            box = [1 - right, 1 - down, math.log(0.6 * spacing), math.log(1.6 * spacing)]
            planted[0, :6, row + down - 1, column + right - 1] = [*box, 2 - person / people, 2]
    return planted


def write_detector(sizes: Sizes, path: Path) -> None:
    """Write a YOLOX that finds `sizes.people` in any frame. Like the authors' export, it takes one frame per call."""
    side = sizes.detector_side
    width = sizes.onnx_width
    graph = Yolox()
    stem = graph.unit(graph.focus(side), width // 2, 3, gain=1 / 128)
    levels = graph.neck(*graph.backbone(stem, width, (1, 3, 3))[1:])

    heads = []
    for maps, stride in zip(levels, STRIDES, strict=True):
        people = sizes.people if stride == STRIDES[0] else 0
        heads.append(graph.head(maps, 2 * width, planted_outputs(side, stride, people)))
    output = graph.add("Transpose", graph.add("Concat", *heads, axis=2), perm=[0, 2, 1])

    cells = sum((side // stride) ** 2 for stride in STRIDES)
    graph.save(path, [1, 3, side, side], {output: [1, cells, 5 + CLASSES]})


class RtmPose(Graph):
    def block(self, maps: Maps) -> Maps:
        width = maps[1]
        return self.unit(self.unit(self.unit(maps, width, 3), width, 5, groups=width), width)

    def attend(self, maps: Maps) -> Maps:
        name, channels = maps
        gate = self.conv((self.add("GlobalAveragePool", name), channels), channels)
        return self.add("Mul", name, self.add("HardSigmoid", gate)), channels

    def gated_attention(self, tokens: str, width: int) -> str:
        gate, values = (self.silu(self.linear(tokens, width, 2 * width)) for _ in range(2))
        base = self.silu(self.linear(tokens, width, width // 2))
        similarity = self.add("Relu", self.add("MatMul", base, self.add("Transpose", base, perm=[0, 2, 1])))
        attended = self.add("MatMul", self.add("Mul", similarity, similarity), values)
        return self.add("Add", tokens, self.linear(self.add("Mul", gate, attended), 2 * width, width))


def write_pose_network(sizes: Sizes, path: Path) -> None:
    """Write an RTMPose with SimCC outputs. Like the authors' export, it takes any number of crops."""
    width = sizes.onnx_width
    graph = RtmPose()
    stem = graph.unit(graph.unit(("input", 3), width // 4, 3, 2), width // 4, 3)
    maps = graph.backbone(graph.unit(stem, width // 2, 3), width, (1, 2, 2))[-1]

    cells = CROP_HEIGHT * CROP_WIDTH // 32**2
    joints = graph.add("Reshape", graph.conv(maps, JOINTS, 7), np.array([-1, JOINTS, cells]))
    tokens = graph.gated_attention(graph.linear(joints, cells, 4 * width), 4 * width)

    bins = (2 * CROP_WIDTH, 2 * CROP_HEIGHT)
    outputs = {graph.linear(tokens, 4 * width, count): ["batch", JOINTS, count] for count in bins}
    graph.save(path, ["batch", 3, CROP_HEIGHT, CROP_WIDTH], outputs)
