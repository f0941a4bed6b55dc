"""Raw streams, and their twins in a container."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np

CODECS = {".hevc": "libx265", ".mjpg": "mjpeg"}


def write_stream(path, rate, steps=(1,) * 20, seed=0, states_rate=True, **options):
    """Write a square that moves by these steps, in the format of the suffix. Only H.265 heeds `states_rate`."""
    path = Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    codec = CODECS.get(path.suffix, "libx264")
    if codec == "libx265":
        options["x265-params"] = f"log-level=none:pools=none:vui-timing-info={int(states_rate)}"
    background = np.random.default_rng(seed).integers(60, 160, (72, 96, 3), np.uint8)

    with av.open(str(path.absolute()), "w") as container:
        stream = container.add_stream(codec, rate=Fraction(rate), width=96, height=72, options=options)
        stream.pix_fmt = "yuvj420p" if codec == "mjpeg" else "yuv420p"
        for position in np.cumsum(steps):
            image = background.copy()
            left = int(abs(position % 140 - 70))
            image[24:50, left : left + 22] = (230, 40, 40)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())
    return path


def packets_of(path):
    """Return the bytes of each packet. Joined, they are a raw stream again."""
    with av.open(str(path)) as container:
        return [bytes(packet) for packet in container.demux() if packet.size]
