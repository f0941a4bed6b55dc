"""What the previews of a video draw for one model. They share it, and read poses and maps only for their own frames."""

import hashlib
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cached_property, partial

import numpy as np

from features.config.stages import ModelStage
from features.datasets.people import People
from features.extract.poses.reader import PoseReader
from features.extract.poses.table import tracks_match_poses
from features.pipeline.state.run import Run
from features.pipeline.steps.reporting.scored_events import ModelScores
from features.report.media import overlays


@dataclass(frozen=True)
class ModelOutput:
    """A model's output for the video in one row of a run."""

    run: Run
    row: int
    scorer: ModelScores

    @property
    def source(self) -> str:
        """The video's SHA-256."""
        return self.run.videos.digests[self.row]

    @cached_property
    def objects(self) -> np.ndarray:
        """The scored objects, (n, 6)."""
        return self.scorer.scores.objects(self.source)

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of the objects."""
        return hashlib.sha256(self.objects.tobytes()).hexdigest()

    @cached_property
    def overlay(self) -> overlays.Overlay:
        """The skeletons coloured by score, or else the scored boxes."""
        if self.scorer.persons is None:
            return overlays.boxes_overlay(self.objects)
        read = partial(read_people_between, self.run, self.row, self.scorer.stage)
        return self.scorer.persons.drawing_in_blocks(self.source, read)

    def maps_overlay(self, masks: Mapping[int, np.ndarray]) -> overlays.Overlay:
        """Return an overlay of the anomaly maps, with the outlines of these frames' ground-truth masks."""

        def draw(image: np.ndarray, number: int, scale: float) -> np.ndarray:
            maps = self.scorer.scores._maps_of(self.source, slice(number, number + 1))
            return overlays.anomaly_map_overlay(maps, {0: masks[number]} if number in masks else {})(image, 0, scale)

        return draw


def read_people_between(run: Run, row: int, stage: ModelStage, start: int, stop: int) -> People:
    """Read the people in the frames `start` to `stop` - 1 as a model sees them, with IDs if its tracks follow them."""
    keys = {kind: run.keys.get(stage.feature(kind)) for kind in ("poses", "tracks")}
    assert keys["poses"] is not None
    with ExitStack() as stack:
        poses = stack.enter_context(run.store.open("poses", keys["poses"][row]))
        if keys["tracks"] is None:
            return PoseReader(poses).between(start, stop)
        tracks = stack.enter_context(run.store.open("tracks", keys["tracks"][row]))
        return PoseReader(poses, tracks if tracks_match_poses(poses, tracks) else None).between(start, stop)
