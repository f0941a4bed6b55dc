"""ByteTrack (Zhang et al., ECCV 2022): matches high-confidence boxes first, then extends tracks with the rest."""

from typing import Any, ClassVar

from pydantic import Field

from features.extract.tracks.buffered_iou import IouBuffer, buffered_iou
from features.extract.tracks.online import OnlineTrackerRecipe, with_box_recording


class ByteTrackRecipe(OnlineTrackerRecipe):
    """ByteTrack. Parameters follow `trackers` 2.6, but its score thresholds of 0.7 and 0.6 lose distant people.

    track_activation_threshold  minimum score that starts a track; no effect below `high_conf_det_threshold`
    minimum_consecutive_frames  number of consecutive boxes needed to confirm a track, but at least two
    minimum_iou_threshold  minimum IoU with the predicted box
    high_conf_det_threshold  minimum score of a high-confidence box; these are matched first
    iou_buffer  enlarge boxes by this fraction on each side before matching, which keeps fast people tracked
    """

    backend: ClassVar[str] = "bytetrack"

    track_activation_threshold: float = Field(0.5, ge=0, le=1)
    minimum_consecutive_frames: int = Field(2, ge=1)
    minimum_iou_threshold: float = Field(0.1, ge=0, le=1)
    high_conf_det_threshold: float = Field(0.4, ge=0, le=1)
    iou_buffer: IouBuffer = 0.0

    def tracker(self, fps: float) -> Any:
        """Create a ByteTrack tracker."""
        from trackers import ByteTrackTracker
        from trackers.utils.state_representations import XYXYStateEstimator

        estimator = with_box_recording(XYXYStateEstimator)
        return ByteTrackTracker(
            **self.model_dump(exclude={"iou_buffer", "two_way"}),
            iou=buffered_iou(self.iou_buffer),
            frame_rate=fps,
            state_estimator_class=estimator,
        )
