"""A decoding self-test that encodes a tiny video and reads it back as a job would."""

import tempfile
from pathlib import Path

import av
import numpy as np

from features.errors import SourceError
from features.utils.process.system import usable_cores
from features.video.decoder import DecoderLimits
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling

COLOR, TOLERANCE, SIDE = (200, 120, 40), 8, 64


def decode_test_video() -> None:
    """Index, decode and resize one frame in a decoder process, with the default limits and all usable cores.

    Raises FeaturesError if this fails or the pixels are wrong.
    """
    limits = DecoderLimits(threads=usable_cores())
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "test.mp4")
        with av.open(str(path), "w") as container:
            stream = container.add_stream("mpeg4", 25, width=SIDE, height=SIDE)
            frame = av.VideoFrame.from_ndarray(np.full((SIDE, SIDE, 3), COLOR, np.uint8), "rgb24")
            container.mux([*stream.encode(frame), *stream.encode(None)])
        (block,) = read_blocks(path, make_index(path, limits), Sampling(max_side=SIDE // 2), 1, limits=limits)
    if not np.allclose(block, COLOR, atol=TOLERANCE):
        raise SourceError(
            f"a frame of colour {COLOR} was decoded as {block[0, 0, 0].tolist()}; reinstall the package 'av'"
        )
