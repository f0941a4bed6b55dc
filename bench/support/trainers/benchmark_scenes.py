"""Small datasets with the names and lists of UCF-Crime and XD-Violence, on which a run has `class_map_published`.

Their videos and intervals are invented. XD-Violence's have whole clips, like its released features: its metric takes
each normal video for a segment, which would end later in our table than in VadCLIP's script.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from bench.support.trainers.random_clip import WIDTH
from bench.support.trainers.scenes import Scene, SceneVideo, write_video


@dataclass(frozen=True)
class BenchmarkScene(Scene):
    """A scene whose `name` is that of a dataset. `lists` are pairs of a file's name and its lines."""

    lists: tuple[tuple[str, tuple[str, ...]], ...] = ()
    options: tuple[tuple[str, str], ...] = ()

    def draw(self, video: SceneVideo) -> Iterable[np.ndarray]:
        """Add noise, so that no two clips score alike. The order of ties in VadCLIP's script depends on the CPU."""
        random = np.random.default_rng(list(video.id.encode()))
        return (frame + random.integers(9, size=frame.shape, dtype=np.uint8) for frame in super().draw(video))

    def write(self, project: Path) -> None:
        root = project / self.name
        for video in self.videos:
            write_video(root / "videos" / f"{_name(video)}.mp4", self.draw(video), self.rate, self.size)
        for name, lines in self.lists:
            (root / name).write_text("".join(f"{line}\n" for line in lines))
        dataset = {"name": self.name, **dict(self.options)}
        config = {"dataset": dataset, "root": self.name, "features": self.write_features(project), "models": []}
        (project / "config.yaml").write_text(json.dumps(config, indent=1))


def _name(video: SceneVideo) -> str:
    return video.id.partition("/")[2]


def _of_split(videos: tuple[SceneVideo, ...], split: str) -> list[SceneVideo]:
    return [video for video in videos if video.id.startswith(split)]


def _bounds(video: SceneVideo) -> list[int]:
    return [frame for event in video.events for frame in event]


def _line(*cells: object) -> str:
    return " ".join(map(str, cells))


_UCF = (
    SceneVideo("train/Normal_Videos001_x264", 170),
    SceneVideo("train/Arson001_x264", 200, "Arson", ((48, 130),)),
    SceneVideo("test/Normal_Videos_002_x264", 150, "Normal"),
    SceneVideo("test/Abuse002_x264", 230, "Abuse", ((66, 160),)),
    SceneVideo("test/Arson002_x264", 290, "Arson", ((16, 64), (208, 256))),
    SceneVideo("test/Arson003_x264", 176, "Arson", ((96, 144),)),
    SceneVideo("test/Vandalism002_x264", 180, "Vandalism", ((32, 111),)),
)
UCF_CRIME = BenchmarkScene(
    name="ucf_crime",
    videos=_UCF,
    rate=30,
    step=1,
    channels=WIDTH,
    clips=(),
    lists=(
        ("Anomaly_Train.txt", tuple(f"{_name(video)}.mp4" for video in _of_split(_UCF, "train"))),
        (
            "Temporal_Anomaly_Annotation.txt",
            tuple(
                _line(f"{_name(video)}.mp4", video.category, *[*_bounds(video), -1, -1, -1, -1][:4])
                for video in _of_split(_UCF, "test")
            ),
        ),
    ),
    options=(("counting", "half-open"),),
)

_XD = (
    SceneVideo("train/calm_label_A", 170),
    SceneVideo("train/brawl_label_B1-0-0", 200, "B1", ((48, 130),)),
    SceneVideo("test/hall_label_A", 144),
    SceneVideo("test/yard_label_A", 96),
    SceneVideo("test/fight_label_B1-0-0", 224, "B1", ((66, 160),)),
    SceneVideo("test/crash_label_B6-0-0", 288, "B6", ((16, 64), (112, 161), (208, 256))),
    SceneVideo("test/blast_label_G-0-0", 176, "G", ((32, 111),)),
)
_XD_ABNORMAL = [video for video in _of_split(_XD, "test") if video.events]
XD_VIOLENCE = BenchmarkScene(
    name="xd_violence",
    videos=_XD,
    rate=24,
    step=1,
    channels=WIDTH,
    clips=(),
    lists=(
        ("rgb.list", tuple(map(_name, _of_split(_XD, "train")))),
        ("rgb_test.list", tuple(map(_name, _of_split(_XD, "test")))),
        ("annotations.txt", tuple(_line(_name(video), *_bounds(video)) for video in _XD_ABNORMAL)),
        (
            "annotations_multiclasses.txt",
            tuple(
                _line(_name(video), *(_line(video.category, *event) for event in video.events))
                for video in _XD_ABNORMAL
            ),
        ),
    ),
)
