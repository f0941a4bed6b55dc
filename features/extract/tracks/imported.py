"""The `import` backend: the track IDs that come with imported poses."""

from typing import ClassVar

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.errors import SourceError
from features.extract.feature import PlainRecipe, Progress, VideoInput
from features.extract.poses.table import IDS
from features.extract.tracks.backend import Detections, TrackBackend, TrackBackendRecipe, TrackingResult


class TrackImportRecipe(PlainRecipe, TrackBackendRecipe, TrackBackend):
    """The track IDs of the imported poses, unchanged."""

    backend: ClassVar[str] = "import"

    def track(self, video: VideoInput, detections: Detections, progress: Progress) -> TrackingResult:
        """Return the IDs stored in the `poses` artifact.

        Raises SourceError if there are none, as for estimated poses and files without IDs.
        """
        poses = video.upstream.get("poses")
        ids = None if poses is None or IDS not in poses.names else np.asarray(poses[IDS][:], np.int64)
        if ids is None or (len(ids) and (ids == NO_TRACK_ID).all()):
            raise SourceError(
                f"{video.names[0]}: its poses have no ids; import poses with ids, or set tracks: bytetrack"
            )
        return TrackingResult(ids)
