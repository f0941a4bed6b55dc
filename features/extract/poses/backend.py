"""What a backend of `poses` is: it finds the persons in each frame of a video; and how they are stored."""

from abc import abstractmethod
from collections.abc import Iterator
from typing import ClassVar

import numpy as np

from features.datasets.people import COCO17, People
from features.extract.feature import BackendRecipe, Extractor, Machine, Progress, VideoInput
from features.extract.poses.table import BOX, PosesWriter, rows_of
from features.store.artifact import ArtifactWriter
from features.video.display import SQUARE

# The rows of one frame, with the columns of `features.extract.poses.table`, and the persons' ids if they are known.
FramePoses = tuple[np.ndarray, np.ndarray | None]
# The scores whose mean is noted, with their columns.
SCORES = {"box_score": BOX.index("box_score"), "score": len(BOX)}


class PoseBackendRecipe(BackendRecipe):
    """The recipe of one way to get poses.

    dtype        of the table; float64 for published files, so that their numbers do not change
    third_party  the poses come from another program, so their scores may have any range
    """

    kind: ClassVar[str] = "poses"
    dtype: ClassVar[str] = "float32"
    third_party: ClassVar[bool] = False

    @property
    def identified(self) -> bool:
        """True if persons have ids."""
        return False


class PoseBackend(Extractor):
    """One way to get poses. Each backend has a file of its own, with its recipe."""

    def __init__(self, recipe: PoseBackendRecipe, machine: Machine) -> None:
        self.recipe, self.machine = recipe, machine

    @abstractmethod
    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """(k, 57) rows, and int64 (k,) ids or None, for each frame of the video, in order, in bounded memory.

        Raises SourceError if this video cannot be used.
        """

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write one table for the video, and note the number of persons and their mean scores, None without any."""
        table = PosesWriter(out, self.recipe.dtype, self.recipe.identified)
        persons = frames = 0
        sums, counts = np.zeros((2, len(SCORES)))
        for frame, (rows, ids) in enumerate(self.poses(video)):
            table.frame(rows, ids)
            persons, frames = persons + len(rows), frames + (len(rows) > 0)
            scores = rows[:, list(SCORES.values())].astype(np.float64)
            sums += np.nansum(scores, axis=0)
            counts += np.isfinite(scores).sum(axis=0)
            progress(frame + 1)
        table.close()
        means = [float(total / count) if count else None for total, count in zip(sums, counts, strict=True)]
        out.note(persons=persons, frames_with_persons=frames, mean_scores=dict(zip(SCORES, means, strict=True)))
        if video.index.display.aspect != SQUARE:
            out.note(stretched=True)  # an export must undo that


def estimated_rows(boxes: np.ndarray, joints: np.ndarray) -> np.ndarray:
    """float32 (k, 57): rows of the table from boxes (k, 5) with scores and joints (k, 17, 3) in pixels of the frame.

    A person's score is the mean of the joints' scores; the box has its own. A joint without a positive score was not
    found. Its position has no meaning, so x = y = score = 0, as for all missing joints.
    """
    found = np.where(joints[:, :, 2:] > 0, joints, 0)
    scores = found[:, :, 2].mean(axis=1, keepdims=True)
    flat = found.reshape(len(found), 3 * len(COCO17))
    return np.concatenate([boxes, scores, flat], axis=1, dtype=np.float32)


def sampled_people(found: People, video: VideoInput) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """float64 (k, 57) rows and int64 (k,) ids for each frame that the video's sampling keeps.

    `found` are the persons in all frames of the source. Their coordinates are scaled like the frames.
    """
    height, width = video.index.unstretched_size
    x, y = video.width / width, video.height / height
    rows = rows_of(found) * np.array([x, y, x, y, 1, 1, *([x, y, 1] * len(COCO17))])
    for number in video.numbers:
        frame = slice(*np.searchsorted(found.frames, [number, number + 1]))
        yield rows[frame], found.ids[frame]
