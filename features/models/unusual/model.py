"""Training and scoring of the `unusual` model."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.models.base import Features, Model, ProgressCallback
from features.models.scores import ScoresWriter
from features.models.unusual import camera_model, speed_cue
from features.models.unusual.camera_model import CameraModel, match_camera
from features.models.unusual.cues import CueMeasurements, merge_cues
from features.models.unusual.feedback import build_mark
from features.models.unusual.fit import fit_cameras, fit_unseen_camera, read_camera_signature
from features.models.unusual.marks import CameraFeedback, Mark
from features.models.unusual.person_cue import measure_person_cue
from features.models.unusual.recipe import CueName, UnusualRecipe
from features.models.unusual.return_period import return_period_threshold
from features.models.unusual.speed_cue import MIN_CLIP_SECONDS
from features.models.unusual.time_of_day import TimeOfDayScorer
from features.store.artifact import Artifact, ArtifactWriter
from features.utils.formatting import format_count


def measure_cues(video: Features, place: CameraModel, said: CameraFeedback) -> dict[CueName, CueMeasurements]:
    """Measure each enabled cue in a video. `said` is the user feedback for this camera."""
    cues: dict[CueName, CueMeasurements] = {}
    if place.passages is not None:
        cues["speed"] = speed_cue.measure_speed_cue(video, place.passages, place.seconds, said)
    if place.persons is not None:
        cues["persons"] = measure_person_cue(video, place.persons, place.numbers.get(video.source), said)
    return cues


NO_NORMAL_VIDEOS_REMARK = (
    "no normal videos: events are ranked against what is usual in these videos, and no alarms are raised; "
    "every video has a top event, even if nothing unusual happens"
)
# Pose estimation errors look anomalous, so this is subtracted from the person cue's log return period when the speed
# cue is also used.
PERSON_CUE_PENALTY = 1.0
UNSEEN_CAMERA_REMARK = "no normal footage from this camera; the video is compared only with itself"


class UnusualModel(Model[UnusualRecipe]):
    """Models what is usual for each camera: the speed at each location, and the motion and pose of people."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Fit and write the camera models and the alarm threshold. Without normal videos, fit on the test videos."""
        normal = all(video.split == "train" for video in videos)
        # Sort by digest, so that the model, like its key, does not depend on the video names.
        models = fit_cameras(sorted(videos, key=lambda video: video.source), self.recipe.use, normal)
        camera_model.write_camera_models(out, models)
        progress(f"{format_count(len(videos), 'video')} from {format_count(len(models), 'camera')}")
        if not normal:
            out.note(remarks=[NO_NORMAL_VIDEOS_REMARK])
            return
        per_hour, hours = self.recipe.false_alarms, sum(model.seconds for model in models) / 3600
        calibration = {
            "value": return_period_threshold(per_hour),
            "quantile": 1 - per_hour / 3600,
            "per_hour": per_hour,
            "hours": hours,
        }
        calibration["estimated"] = True
        out.note(threshold=calibration)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score each frame by its rarest cue, and each moving region and person individually."""
        models, statistics = camera_model.read_camera_models(model), model.meta["statistics"]
        days = TimeOfDayScorer(place.hours for place in models)
        writer = ScoresWriter(out, reasons=days.reasons, times=True)
        remarks = {}
        for number, video in enumerate(videos, start=1):
            remarks[video.source] = self._score(video, models, writer, days)
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        out.note(**days.noted())
        writer.close()
        unseen = [source for source, notes in remarks.items() if UNSEEN_CAMERA_REMARK in notes]
        out.note(of_videos={source: notes for source, notes in remarks.items() if notes}, strangers=unseen)
        out.note(**{name: statistics[name] for name in ("remarks", "threshold") if name in statistics})

    def mark(self, model: Artifact, video: Features, frames: slice, alarm: float) -> Mark | None:
        """Build the feedback that keeps `frames` below the alarm threshold."""
        models = camera_model.read_camera_models(model)
        if not video.camera:  # the store does not keep the dataset's camera names
            models = [replace(place, camera=replace(place.camera, name="")) for place in models]
        place, _ = self._camera_model(video, models)
        return build_mark(video, place, CameraFeedback.before(place.numbers, self.recipe.normal), frames, alarm)

    def _score(
        self, video: Features, models: Sequence[CameraModel], writer: ScoresWriter, days: TimeOfDayScorer
    ) -> list[str]:
        """Write the scores of one video, and return the remarks to show with them."""
        model, known = self._camera_model(video, models)
        cues = measure_cues(video, model, CameraFeedback.before(model.numbers, self.recipe.normal))
        scored = [
            cue.rare(model.rarity[name], PERSON_CUE_PENALTY if name == "persons" and len(cues) > 1 else 0.0)
            for name, cue in cues.items()
        ]
        scored += days.look(video, model.hours, model.passages, [cue.amounts for cue in scored])
        frames, objects, reasons, times = merge_cues(scored, video.frames)
        if not known:  # without normal footage from this camera, stay below the alarm threshold
            frames = np.minimum(frames, 0.99 * return_period_threshold(self.recipe.false_alarms))
        writer.video(video.source, frames, objects, reasons=days.widened(reasons), times=times)
        return [*([] if known else [UNSEEN_CAMERA_REMARK]), *(cue.remark for cue in cues.values() if cue.remark)]

    def _camera_model(self, video: Features, models: Sequence[CameraModel]) -> tuple[CameraModel, bool]:
        """Return the model for the video's camera, and whether that camera was seen in training.

        A short clip cannot serve as its own reference, so it uses the most similar known camera.
        """
        camera, cameras = read_camera_signature(video, self.recipe.use), [model.camera for model in models]
        index = match_camera(camera, cameras)
        if index is None and video.frames / video.rate < MIN_CLIP_SECONDS:
            index = match_camera(camera, cameras, least=-0.99)
        return (fit_unseen_camera(video, self.recipe.use), False) if index is None else (models[index], True)
