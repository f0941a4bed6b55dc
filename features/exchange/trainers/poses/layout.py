"""What a trainer of tracked poses declares, what it is told about an export, and what all such trainers need."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from features.datasets.people import People
from features.exchange.export.frames import ExportedFrames
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, SCORE_ORDER_SUMMARY, write_score_order
from features.exchange.trainers.steps import SCORES_FILE, Obstacle, Remark, Repository, Scores, Step
from features.forensics.audit_checks import format_names
from features.utils.files.atomic import write_text
from features.utils.text.quoting import csv_table

CLIP_NAMES = "clips.csv"
BEYOND_LABELS = "It must skip the poses after a video's last label"
TRACKING_ADVICE = "try lower thresholds under 'tracks' (docs/features/tracks.md)"


@dataclass(frozen=True, eq=False)
class PoseVideo:
    """An exported video.

    clip    its name in the export: two numbers, as in ShanghaiTech
    tracks  the frames of each person, int64 (poses,) in ascending order
    labels  int8 (frames,); empty for a training video
    is_abnormal  whether it is a training video with an anomaly
    """

    frames: ExportedFrames
    clip: str
    tracks: Sequence[np.ndarray]
    labels: np.ndarray
    is_abnormal: bool = False

    @property
    def longest_track(self) -> int:
        """The most poses that one person has, without the track's gaps; 0 if there is nobody."""
        return max(map(len, self.tracks), default=0)


@dataclass(frozen=True)
class PoseExport:
    """The videos of an export, in the order of their clips' names as text, in which the trainers read them.

    folder    the staging folder, where the layout's files are written
    root      where they will be
    names     video ID -> clip name, also of the videos that were not exported
    abnormal  the number of abnormal training videos, exported or not
    unread    the IDs of the test videos whose poses could not be read
    untracked  video ID -> frames, for the test videos that were left out because all their tracks are too short
    """

    folder: Path
    root: Path
    train: Sequence[PoseVideo]
    test: Sequence[PoseVideo]
    names: Mapping[str, str]
    abnormal: int
    unread: Sequence[str] = ()
    untracked: Mapping[str, int] = field(default_factory=dict)

    @property
    def frames_beyond_labels(self) -> int:
        """The most frames by which a test video's poses outlast its labels, as they can in AI Hub."""
        return max([0, *(int(track[-1]) + 1 - len(video.labels) for video in self.test for track in video.tracks)])


@dataclass(frozen=True)
class PoseLayout:
    """The export layout for trainers of tracked poses. They read whole folders, and concatenate their scores.

    root            the folder within `--out` that has all files
    poses           split -> its folder within `root`
    masks           the folder of the test labels within `root`
    write           writes a clip's poses into its split's folder; returns notes on what the files cannot represent
    finish          calls `write_lists`; returns a summary line per file or folder
    normal_only     whether abnormal training videos are left out
    shortest_track  a video without a track of this many frames is left out
    separator       what `write` puts between the two numbers of a clip's name
    """

    root: Path
    poses: Mapping[str, str]
    masks: str
    write: Callable[[Path, str, People], Iterable[str]]
    finish: Callable[[PoseExport], Iterable[str]]
    repositories: Sequence[Repository[PoseExport]]
    normal_only: bool = False
    shortest_track: int = 0
    separator: str = "_"

    @property
    def trainer(self) -> str:
        """The name of the trainer in messages."""
        return self.repositories[0].name


def split_by_track(people: People) -> list[People]:
    """Return the poses of each tracked person."""
    tracked = people.only(people.ids >= 0)
    order = np.argsort(tracked.ids, kind="stable")
    starts = np.unique(tracked.ids[order], return_index=True)[1]
    return [tracked.only(rows) for rows in np.split(order, starts)[1:]]


def write_lists(export: PoseExport, names: Mapping[str, str]) -> list[str]:
    """Write the clip name of each video ID in `names`, and the order of the scores. Return their summary lines."""
    clips = [(clip, video) for video, clip in names.items()]
    write_text(export.folder / CLIP_NAMES, csv_table(("clip", "video"), clips, names=["video"]))
    order = [(video.frames.video.id, len(video.labels)) for video in export.test]
    write_score_order(export.folder / SCORE_ORDER_NAME, order)
    return [
        f"{export.root / CLIP_NAMES}: maps clip names to videos",
        f"{export.root / SCORE_ORDER_NAME}: {SCORE_ORDER_SUMMARY}",
    ]


def score_steps(export: PoseExport, protocol: str = "") -> Iterator[Step]:
    """Yield the last steps, which bring back the saved scores. All these trainers smooth them, some as a `protocol`."""
    if export.untracked:
        yield Remark(
            f"It cannot read {format_names(list(export.untracked))}, where no track is long enough. The script gives "
            "those frames 0, its score for a frame without people. Your table counts them, but its own AUC does not."
        )
    if export.unread:  # these may well show people, so they get no score
        yield Remark(
            f"It cannot score {format_names(export.unread)}, whose poses are missing. Your table needs every test "
            "video that can be decoded, so compute those poses and export again."
        )
    order = export.root.absolute() / SCORE_ORDER_NAME
    yield Scores(SCORES_FILE, order, smoothed=True, protocol=protocol, zeros=export.untracked)


def require_both_splits(export: PoseExport) -> Iterator[Obstacle]:
    """Require training videos, and test videos on which an AUC is defined."""
    for videos, kind, split in ((export.train, "normal training", "train"), (export.test, "test", "test")):
        if not videos:
            yield Obstacle(
                f"it needs {kind} videos with tracked people, but none was exported; "
                f"add some to {split}/, or mark them in split.csv"
            )
    kinds = {label for video in export.test for label in np.unique(video.labels)}
    for label, kind in enumerate(("normal", "abnormal")):
        if label not in kinds:
            yield Obstacle(f"its test fails without {kind} frames; add a test video with some, and label its frames")
