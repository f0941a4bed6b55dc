"""OC-SORT (Cao et al., CVPR 2023): SORT that favours recent observations and their direction over its prediction."""

from typing import Any, ClassVar

from pydantic import Field

from features.extract.tracks.online import OnlineTrackerRecipe, with_box_recording


class OcSortRecipe(OnlineTrackerRecipe):
    """OC-SORT. Parameter names and defaults follow `trackers` 2.6.

    minimum_consecutive_frames  consecutive matches after the first box that confirm a track; one at a video's start
    minimum_iou_threshold  minimum IoU with the predicted or last box
    direction_consistency_weight  weight of the direction term, relative to a weight of 1 for IoU
    high_conf_det_threshold  boxes with a lower score are ignored
    delta_t  number of frames over which the direction is estimated
    """

    backend: ClassVar[str] = "ocsort"

    minimum_consecutive_frames: int = Field(3, ge=1)
    minimum_iou_threshold: float = Field(0.3, ge=0, le=1)
    direction_consistency_weight: float = Field(0.2, ge=0)
    high_conf_det_threshold: float = Field(0.6, ge=0, le=1)
    delta_t: int = Field(3, ge=1)

    def tracker(self, fps: float) -> Any:
        """Create an OC-SORT tracker."""
        from trackers import OCSORTTracker
        from trackers.utils.state_representations import XCYCSRStateEstimator

        estimator = with_box_recording(XCYCSRStateEstimator)
        return OCSORTTracker(**self.model_dump(exclude={"two_way"}), frame_rate=fps, state_estimator_class=estimator)
