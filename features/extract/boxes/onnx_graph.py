"""Static inspection of an ONNX detector's graph at planning time."""

from features.extract.boxes.decode import nanodet_cell_counts, yolox_grid
from features.extract.runtime.onnx_header import OnnxHeader, Shape

FOCUS_CHANNELS = 12  # YOLOX's stem stacks 2 x 2 pixels of three channels
# Operators that only rearrange or scale the values of a head.
_PASS_THROUGH = {
    *("Cast", "Concat", "Expand", "Flatten", "Gather", "Identity", "Mul", "Pad", "Reshape", "ScatterND", "Slice"),
    *("Split", "Squeeze", "Transpose", "Unsqueeze"),
}
# For these, only the first input carries values; the others are shapes and indices.
_WITH_SHAPE_INPUTS = _PASS_THROUGH - {"Concat", "Mul", "ScatterND"}


def is_mmdeploy_yolox(header: OnnxHeader) -> bool:
    """Return whether the outputs are boxes and labels, and the first convolution is YOLOX's Focus stem."""
    convolution = next((node for node in header.nodes if node.operator == "Conv"), None)
    kernel = header.initializers.get(convolution.inputs[1], ()) if convolution and convolution.inputs[1:] else ()
    return [len(shape) for shape in header.outputs.values()] == [3, 2] and kernel[1:2] == (FOCUS_CHANNELS,)


def was_misread(header: OnnxHeader) -> bool:
    """Return whether decoder revision 1 misreads this file.

    That revision treats any single output as raw YOLOX or NanoDet-Plus. When in doubt the result is True, which only
    causes the boxes to be recomputed.
    """
    shapes = list(header.outputs.values())
    if len(shapes) != 1 or len(shapes[0]) != 3:
        return "task" in header.metadata
    rows, columns = shapes[0][1:]
    if "task" in header.metadata or "stride" in header.metadata or columns is None:
        return True
    if any(node.operator in ("TopK", "NonMaxSuppression") for node in header.nodes):
        return True
    return (rows is not None and not _is_grid(rows, header.input_shape)) or _decodes_boxes(header)


def _is_grid(rows: int, input_shape: Shape) -> bool:
    """Return whether `rows` equals the number of YOLOX or NanoDet grid cells for this input shape."""
    height, width = (*input_shape[2:], None, None)[:2]
    if height is None or width is None or max(height, width) > 2**14:
        return False
    return rows in (len(yolox_grid(height, width)[0]), sum(nanodet_cell_counts(height, width).values()))


def _decodes_boxes(header: OnnxHeader) -> bool:
    """Return whether the graph adds the grid or exponentiates the sizes. A raw head ends in convolutions."""
    needed = set(header.outputs)
    for node in reversed(header.nodes):
        if needed.isdisjoint(node.outputs):
            continue
        if node.operator in ("Add", "Exp"):
            return True
        if node.operator in _PASS_THROUGH:
            needed.update(node.inputs[:1] if node.operator in _WITH_SHAPE_INPUTS else node.inputs)
    return False
