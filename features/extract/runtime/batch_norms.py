"""Correcting the batch norms of old MXNet exports, such as SimplePose, in memory.

They have `spatial=0`, which stands for parameters per activation, although theirs are per channel. onnxruntime rejects
such a node unless it fuses it into a convolution, and which nodes it fuses depends on its version.
"""

import mmap
from collections.abc import Iterator
from pathlib import Path

from features.extract.runtime.onnx_header import Message, read_onnx_header

# The start of an `AttributeProto`: its name, and its integer value.
_PER_ACTIVATION = b"\x0a\x07spatial\x18\x00"
_PER_CHANNEL = b"\x0a\x07spatial\x18\x01"


def correct_batch_norms(path: Path) -> bytes | None:
    """Return the content of an ONNX file with `spatial=1` in such nodes; None if no node has `spatial=0`."""
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        if data.find(_PER_ACTIVATION) < 0:  # far quicker than visiting every node
            return None
        vectors = {name for name, shape in read_onnx_header(path).initializers.items() if len(shape) == 1}
        offsets = list(_find_wrong_attributes(data, vectors))
        content = bytearray(data)

    for offset in offsets:
        content[offset : offset + len(_PER_CHANNEL)] = _PER_CHANNEL
    return bytes(content)


def _find_wrong_attributes(data: mmap.mmap, vectors: set[str]) -> Iterator[int]:
    """Yield the offset of `spatial=0` in each batch norm whose parameters are among the `vectors`."""
    for node in Message(data, 0, len(data)).messages(7, 1):
        parameters = node.strings(1)[1:]
        if node.string(4) == "BatchNormalization" and vectors.issuperset(parameters):
            offset = data.find(_PER_ACTIVATION, node.start, node.stop)
            if offset >= 0:
                yield offset
