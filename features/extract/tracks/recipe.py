"""The feature `tracks`: an id for each row of a stored table of poses or boxes."""

from collections.abc import Mapping
from typing import Any, ClassVar

import numpy as np

from features.datasets.people import NOBODY
from features.errors import ConfigError
from features.extract.boxes.backend import USUAL_BOXES
from features.extract.feature import Extractor, FeatureRecipe, Machine, Progress, VideoInput
from features.extract.poses.table import POSES, boxes_of, read_people, write_tracks
from features.extract.tracks.backend import Detections, TrackBackend, TrackBackendRecipe
from features.extract.tracks.online import OnlineRecipe
from features.recipe import Context, Recipe
from features.registry import find, nearest
from features.store.artifact import Artifact, ArtifactWriter

BOXES = "boxes"
TABLES = (POSES, BOXES)


class Tracks(Extractor):
    """Gives each row of the table `poses` or `boxes` an id. The table itself does not change."""

    def __init__(self, table: str, tracker: TrackBackend) -> None:
        self.table, self.tracker = table, tracker

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write `ids` (rows,) and `frame_offsets`. The table's boxes and ids and one block of frames are in memory."""
        detections = detections_of(video.upstream[self.table])
        tracked = self.tracker.track(video, detections, progress)
        write_tracks(out, tracked.ids, detections.offsets)
        nobody = tracked.ids == NOBODY
        out.note(tracks=len(np.unique(tracked.ids[~nobody])), rows_without_track=int(nobody.sum()), **tracked.notes)
        progress(video.frames)


def detections_of(artifact: Artifact) -> Detections:
    """The rows of a `poses` or a `boxes` artifact. A pose without a box gets the smallest box around its joints."""
    if artifact.kind == BOXES:
        table = artifact.table(BOXES)
        corners = np.asarray(table.values[:, :4], np.float64)
        return Detections(corners, np.asarray(table.column("score"), np.float64), table.frame_offsets)
    people = read_people(artifact)
    return Detections(boxes_of(people), people.boxes[:, 4], artifact.table(POSES).frame_offsets)


class TracksRecipe(FeatureRecipe):
    """Ids for the rows of a table.

    rows     the recipe of the table, of poses or of boxes
    tracker  the backend's recipe
    """

    kind: ClassVar[str] = "tracks"
    backend: ClassVar[str] = "rows"
    memory: ClassVar[int] = 1500

    rows: Recipe
    tracker: TrackBackendRecipe

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "TracksRecipe":
        """The recipe for a config entry: a backend, or a mapping such as `{backend: botsort, of: boxes}`.

        By default, ByteTrack tracks poses. `of: boxes` tracks boxes, `backend` chooses another tracker.
        """
        entry = {"backend": choice} if isinstance(choice, str) else dict(choice)
        of = str(entry.pop("of", "poses"))
        backend: type[TrackBackendRecipe] = find("tracks", str(entry.pop("backend", "bytetrack")))
        return cls(rows=_table(of, context), tracker=backend.configured(entry, context))

    @property
    def reads(self) -> tuple[str, ...]:
        """The table, and what the tracker reads."""
        return (*super().reads, self.rows.kind)

    @property
    def splits_at_gaps(self) -> bool:
        """True for the built-in trackers. Imported IDs stay as the file gives them."""
        return isinstance(self.tracker, OnlineRecipe)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """About a dozen ids of eight bytes for each frame, and the offsets. Both compress to about a quarter."""
        return frames * (USUAL_BOXES + 1) * 2

    def load(self, machine: Machine) -> Tracks:
        """The extractor with its tracker."""
        return Tracks(self.rows.kind, self.tracker.load(machine))


def _table(of: str, context: Context) -> Recipe:
    if of not in TABLES:
        raise ConfigError(f"tracks: of is {of!r}{nearest(of, TABLES)}; expected one of: {', '.join(TABLES)}")
    if of not in context.recipes:
        other = "; or say of: boxes" if of == "poses" and "boxes" in context.recipes else ""
        raise ConfigError(f"tracks needs {of}; add it below 'features' in the config{other}")
    return context.recipes[of]
