"""A trained model's per-video scores in the store, so that a run scores only the videos that are new."""

from collections.abc import Sequence

from features.config.corrections import video_width_markers
from features.models.base import Features, VideoScores
from features.pipeline.jobs.part_store import Part, PartStore
from features.pipeline.state.training.model_data import ModelData
from features.store.artifact import Artifact
from features.store.digest import artifact_key, digest


class StoredScoreCache:
    """The `ScoreCache` of one model of a run.

    reused  whether any video's scores were found in the store
    """

    def __init__(self, data: ModelData, model: Artifact, parts: PartStore) -> None:
        self._stage = data.stage
        self._model = model.key
        self._parts = parts
        self._keys = {data.run.videos.digests[row]: data.feature_keys(row) for row in data.scored.used}
        self._trained_cameras = _trained_cameras(data, model)
        self._digests: dict[tuple[str, str, str], str] = {}
        self.reused = False

    def load(self, video: Features, context: Sequence[Features]) -> VideoScores | None:
        """Return the stored results for a video in this context, or None."""
        stored = self._parts.load(self._part(video, context))
        self.reused |= stored is not None
        return VideoScores(*stored) if stored else None

    def save(self, video: Features, context: Sequence[Features], scores: VideoScores) -> None:
        """Store the results for a video in this context."""
        self._parts.save(self._part(video, context), scores.arrays, scores.facts)

    def _part(self, video: Features, context: Sequence[Features]) -> Part:
        videos = [video, *context]
        # The ID of a camera without training videos changes with each new video. It only says which videos share one.
        others = [*dict.fromkeys(each.camera for each in videos if each.camera not in self._trained_cameras)]
        cameras = [str(others.index(each.camera)) if each.camera in others else each.camera for each in videos]
        # The videos are numbered, because a key sorts its inputs.
        ordered = [f"{number:08x}{each}" for number, each in enumerate(map(self._digest, videos, cameras, strict=True))]
        inputs = {"model": self._model, **self._keys[video.source], "context": artifact_key(self._model, ordered)}
        return Part(self._stage.scores, inputs, video.id)

    def _digest(self, video: Features, camera: str) -> str:
        """Return the digest of all that a model can know about a video. Its name is not part of that."""
        identity = (video.source, camera, video.began)
        if identity not in self._digests:
            shape = [video.frames, video.height, video.width, video.rate, *video_width_markers(video.rate)]
            self._digests[identity] = digest("video", [*identity, self._keys[video.source], shape])
        return self._digests[identity]


def _trained_cameras(data: ModelData, model: Artifact) -> set[str]:
    """Return the IDs of the cameras that the model may know, and "", which stands for an unknown camera."""
    trained = {key for kind in data.stage.reads for key in model.meta["inputs"].get(kind, ())}
    cameras = data.cameras.items()
    return {"", *(camera for row, camera in cameras if trained.intersection(data.feature_keys(row).values()))}
