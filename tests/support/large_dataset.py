"""A folder with the size of ShanghaiTech, for tests of planning: 437 blank videos of 725 frames at 856x480."""

from functools import cache
from io import BytesIO
from pathlib import Path

import av
import numpy as np

from features.config.files.yaml_loader import read_yaml
from features.config.schema import Config, read_config
from tests.support.paths import PROJECT

TRAIN_VIDEOS, TEST_VIDEOS, FRAMES = 330, 107, 725


@cache
def _blank_video() -> bytes:
    file, frame = BytesIO(), av.VideoFrame.from_ndarray(np.zeros((720, 856), np.uint8), format="yuv420p")
    with av.open(file, "w", format="mp4") as container:
        stream = container.add_stream("libx264", 25, options={"preset": "ultrafast"}, width=856, height=480)
        for frame.pts in range(FRAMES):
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return file.getvalue()


def large_chain(folder: Path, **changes: object) -> Config:
    """Write the videos unless they exist, and return the config `chain` for them."""
    for split, count in (("train", TRAIN_VIDEOS), ("test", TEST_VIDEOS)):
        if not (videos := folder / "videos" / split).exists():
            videos.mkdir(parents=True)
            for number in range(count):
                (videos / f"{number:03}.mp4").write_bytes(_blank_video() + f"{split}{number:03}".encode())
    paths = {"root": folder / "videos", "store": folder / "store", "work": folder / "work", "weights": folder}
    machine = {"device": "cuda", "force": True}  # nothing is computed, so the free disk space must not matter
    return read_config({**read_yaml(PROJECT / "config" / "chain.yaml"), **paths, **machine, **changes})
