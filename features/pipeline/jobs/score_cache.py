"""A trained model's per-video scores in the store, so that a run scores only the videos that are new."""

from collections.abc import Mapping, Sequence

from features.config.stages import ModelStage
from features.models.base import Features, VideoScores
from features.pipeline.jobs.part_store import Part, PartStore
from features.pipeline.state.run import Run
from features.store.artifact import Artifact
from features.store.digest import artifact_key, digest
from features.video.rate import snap_rate


class StoredScoreCache:
    """The `ScoreCache` of one model of a run.

    reused  whether any video's scores were found in the store
    """

    def __init__(self, run: Run, stage: ModelStage, model: Artifact, parts: PartStore) -> None:
        self._stage, self._model, self._parts = stage, model.key, parts
        self._keys = {run.videos.digests[row]: _feature_keys(run, stage, row) for row in run.scored(stage).used}
        self._trained_cameras = _trained_cameras(run, stage, model)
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
            shape = [video.frames, video.height, video.width, video.rate]
            if snap_rate(video.rate) != video.rate:  # earlier releases derived widths from the exact rate
                shape.append(snap_rate(video.rate))
            self._digests[identity] = digest("video", [*identity, self._keys[video.source], shape])
        return self._digests[identity]


def _feature_keys(run: Run, stage: ModelStage, row: int) -> Mapping[str, str]:
    return {kind: run.keys[name][row] for kind, name in stage.reads.items()}


def _trained_cameras(run: Run, stage: ModelStage, model: Artifact) -> set[str]:
    """Return the IDs of the cameras that the model may know, and "", which stands for an unknown camera."""
    trained = {key for kind in stage.reads for key in model.meta["inputs"].get(kind, ())}
    cameras = run.cameras(stage).items()
    return {"", *(camera for row, camera in cameras if trained.intersection(_feature_keys(run, stage, row).values()))}
