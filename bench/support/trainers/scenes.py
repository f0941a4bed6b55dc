"""Two small labelled datasets with a planted signal: a frame is bright exactly if it is abnormal.

Between them they have what the steps must adapt to: one crop and ten, two widths, the native rate and `fps: 10`, a
single pair of training videos, test videos of one clip and of two, a padded last clip, two classes of which one has a
space, three intervals in a video, and names that sort differently as text (`fall10`, `fall2`) or contain `Ped` or a
dot.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np

from features.utils.text.quoting import csv_line


class SceneVideo(NamedTuple):
    """`frames` and the half-open `events` count the sampled frames."""

    id: str
    frames: int
    category: str = "normal"
    events: tuple[tuple[int, int], ...] = ()


@dataclass(frozen=True)
class Scene:
    """Videos, and the config that computes their clip features. A subclass may plant its signal in other features.

    step           source frames per sampled frame
    clips          further options of `clips`, as pairs
    normal_suffix  is appended to the names of normal videos
    """

    name: str
    videos: tuple[SceneVideo, ...]
    rate: int
    step: int
    channels: int
    clips: tuple[tuple[str, Any], ...]
    size: tuple[int, int] = (64, 48)
    normal_suffix: str = ""

    def write(self, project: Path) -> None:
        """Write the videos, their labels and `config.yaml`."""
        root = project / "yard"
        splits = [("video", "split", "label")]
        events = [("Video", "Start frame", "End frame")]
        for video in self.videos:
            file = f"{video.id}{'' if video.events else self.normal_suffix}.mp4"
            write_video(root / file, self.draw(video), self.rate, self.size)
            splits.append((file, video.id.partition("/")[0], video.category))
            events += [(file, self.step * start, self.step * stop - 1) for start, stop in video.events]

        (root / "labels").mkdir()
        for path, rows in ((root / "split.csv", splits), (root / "labels/events.csv", events)):
            path.write_text("".join(f"{csv_line(*row)}\n" for row in rows))
        frames = {"fps": self.rate // self.step} if self.step > 1 else "native"
        config = {"root": "yard", "features": {"frames": frames, **self.write_features(project)}, "models": []}
        (project / "config.yaml").write_text(json.dumps(config, indent=1))

    def labels(self, video: SceneVideo) -> np.ndarray:
        """Return whether each source frame is abnormal."""
        labels = np.zeros(video.frames, bool)
        for start, stop in video.events:
            labels[start:stop] = True
        return labels.repeat(self.step)

    def draw(self, video: SceneVideo) -> Iterable[np.ndarray]:
        """Yield the RGB source frames."""
        random = np.random.default_rng(list(video.id.encode()))
        for is_abnormal in self.labels(video):
            yield np.full((*self.size[::-1], 3), (180 if is_abnormal else 40) + random.integers(30), np.uint8)

    def write_features(self, project: Path) -> dict[str, Any]:
        """Write what the features need, and return their part of the config."""
        view = {"resize": {"rule": "none"}, "side": 16, **dict(self.clips)}
        return {"clips": {"backend": "probe", "dimensions": self.channels, **view}}


def write_video(path: Path, frames: Iterable[np.ndarray], rate: int, size: tuple[int, int]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream(
            "libx264", rate=rate, width=size[0], height=size[1], options={"preset": "ultrafast"}
        )
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


NATIVE = Scene(
    name="native",
    videos=(
        SceneVideo("train/calm", 170),
        SceneVideo("train/slip", 200, "fall", ((48, 130),)),
        SceneVideo("test/corridor", 150),
        SceneVideo("test/fall2", 230, "fall", ((66, 160),)),
        SceneVideo("test/fall10", 550, "fall", ((304, 447),)),
        SceneVideo("test/hall", 30),
    ),
    rate=25,
    step=1,
    channels=64,
    clips=(("tail", "repeat"),),
)
SAMPLED = Scene(
    name="sampled",
    videos=(
        SceneVideo("train/calm1", 170),
        SceneVideo("train/calm2", 130),
        SceneVideo("train/Ped.3", 150),
        SceneVideo("train/calm4", 180),
        SceneVideo("train/slip1", 200, "fall", ((48, 130),)),
        SceneVideo("train/slip2", 160, "fall", ((16, 80),)),
        SceneVideo("train/brawl1", 190, "fist fight", ((80, 160),)),
        SceneVideo("test/corridor", 150),
        SceneVideo("test/fall2", 230, "fall", ((66, 160),)),
        SceneVideo("test/fall10", 290, "fall", ((16, 64), (112, 161), (208, 256))),
        SceneVideo("test/Ped.7", 180, "fist fight", ((32, 111),)),
        SceneVideo("test/hall", 100),
        SceneVideo("test/lift", 20),
    ),
    rate=30,
    step=3,
    channels=512,
    clips=(("crops", "torchvision"),),
)
