"""The baselines of an evaluation, with the frame rate, training footage and smoothing that its models have."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from functools import cached_property, partial
from typing import TYPE_CHECKING

import numpy as np

from features.config.stages import ModelStage
from features.evaluate.baselines.catalogue import BASELINES, BY_PLACE_BASELINE, Baseline, baseline_scores, smoothed_name
from features.evaluate.baselines.flow import BOX_FLOW, MEAN_FLOW
from features.evaluate.baselines.pixels import PIXELS
from features.evaluate.evaluation import System
from features.evaluate.recipe import BaselineRecipe
from features.extract.feature import VideoInput
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.jobs.part_store import Part, PartStore
from features.pipeline.state.evaluation.baseline_footage import training_footage
from features.pipeline.state.evaluation.caveats import input_caveats
from features.pipeline.state.evaluation.scope import smoothing_name
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.model_inputs import open_features
from features.pipeline.steps.evaluation.flow_parts import FlowParts, read_flow_scores
from features.pipeline.steps.evaluation.frame_differences import DifferencedVideo
from features.store.artifact import Artifact
from features.store.digest import digest
from features.utils.text.formatting import format_count
from features.video.scan_cache.signature import file_changed_error

if TYPE_CHECKING:
    from features.evaluate.baselines.by_location import PlaceBaseline

# Baselines that read these features take about as long as a model, so their scores are stored per video.
DENSE_FEATURES = frozenset(("flow", "motion"))


def comparable_baselines(names: Sequence[str], stage: ModelStage) -> tuple[str, ...]:
    """Return the names of the baselines that are smoothed as this model is, or that no smoothing would improve."""
    smoothing = smoothing_name(stage)
    return tuple(smoothed_name(name, smoothing) if smoothing and BASELINES[name].reads else name for name in names)


class BaselineSystems:
    """Computes baselines for the videos `rows` (video ID -> row of the run). Those on flow use the `threads`."""

    def __init__(self, run: Run, rows: Mapping[str, int], parts: PartStore, threads: int = 1) -> None:
        self._run, self._rows, self._parts = run, rows, parts
        self._threads = threads

    def build(self, names: Sequence[str]) -> list[System]:
        """Return the named baselines, followed by a smoothed copy of each for every smoothing that a model has."""
        plain = [self._system(BASELINES[name]) for name in names]
        return [*plain, *self._smoothed([system for system in plain if BASELINES[system.name].reads])]

    def _smoothed(self, systems: Sequence[System]) -> Iterator[System]:
        if not systems:
            return

        smoothings = {
            smoothing_name(stage): (each, stage)
            for stage in self._run.stages.models
            if (each := stage.recipe.smoothing)
        }
        for smoothing, stage in smoothings.values():
            videos = {video: open_features(ModelData(self._run, stage), row) for video, row in self._rows.items()}
            for system in systems:
                scores = {video: smoothing.apply(values, videos[video]) for video, values in system.scores.items()}
                name = smoothed_name(system.name, smoothing_name(stage))
                yield System(name, "baseline", scores, system.training, caveats=system.caveats)

    def _system(self, baseline: Baseline) -> System:
        return System(
            baseline.name,
            "baseline",
            self._scores_by_video(baseline),
            self._footage_note() if baseline.name == BY_PLACE_BASELINE else "",
            objects=partial(self._objects, baseline) if baseline.objects else None,
            caveats=input_caveats(self._run, baseline.reads),
        )

    def _scores_by_video(self, baseline: Baseline) -> dict[str, np.ndarray]:
        if baseline.name in (MEAN_FLOW, BOX_FLOW):
            scores = read_flow_scores(self._run, [*self._rows.values()], baseline.name, self._parts, self._threads)
            return dict(zip(self._rows, scores, strict=True))

        score = self._stored_scores if {*DENSE_FEATURES, PIXELS}.intersection(baseline.reads) else self._scores
        return {video: score(baseline, video) for video in self._rows}

    def _stored_scores(self, baseline: Baseline, video: str) -> np.ndarray:
        row = self._rows[video]
        inputs = {kind: self._input_key(kind, row) for kind in baseline.reads}
        if baseline.name == BY_PLACE_BASELINE:
            inputs["context"] = digest("context", [self._footage_digest, self._camera(row)])
        part = Part(BaselineRecipe(name=baseline.name, revision=baseline.version), inputs, video)
        if stored := self._parts.load(part):
            return stored[0]["scores"]
        scores = self._scores(baseline, video)
        self._parts.save(part, {"scores": scores}, {})
        return scores

    def _input_key(self, kind: str, row: int) -> str:
        if kind == PIXELS:
            return digest(PIXELS, [self._run.videos.digests[row], self._frames.pixels().digest])
        return self._run.keys[kind][row]

    def _frame_differences(self, row: int) -> np.ndarray:
        """Return what the feature jobs noted of a video's frame differences, completed from its frames."""
        run, frames = self._run, self._frames
        with ExitStack() as stack:
            stored = stack.enter_context(run.store.open("frames", run.keys["frames"][row])) if frames.needed else None
            source = VideoInput(run.videos[row], run.index(row), frames.sampling, {}, stored, reader=run.config.reader)
            video = DifferencedVideo.of(source, frames, run.config.work)
            stack.callback(video.discard)
            if video.reads_source:
                stack.callback(self._require_indexed_content, row)
            return video.differences()

    def _require_indexed_content(self, row: int) -> None:
        """Raise Transient if a video has changed since the run began, because the key has its earlier digest."""
        if not self._run.is_unchanged(row):
            raise file_changed_error(self._run.videos[row].path)

    @cached_property
    def _frames(self) -> FramesRecipe:
        frames = self._run.stages.recipes["frames"]
        assert isinstance(frames, FramesRecipe)
        return frames

    def _scores(self, baseline: Baseline, video: str) -> np.ndarray:
        run, row = self._run, self._rows[video]
        if PIXELS in baseline.reads:
            return baseline.compute({PIXELS: self._frame_differences(row)}, run.frames(row))
        if baseline.name == BY_PLACE_BASELINE:
            from features.evaluate.baselines.by_location import MotionVideo

            return self._by_place.scores(MotionVideo(run.keys["motion"][row], self._camera(row)), run.fps(row))
        return baseline_scores(baseline, {video: run.frames(row)}, self._read)[video]

    def _objects(self, baseline: Baseline, video: str) -> np.ndarray:
        if baseline.name == BOX_FLOW:
            return FlowParts(self._run, self._rows[video], self._parts).objects()
        assert baseline.objects is not None
        return baseline.objects({kind: self._read(video, kind) for kind in baseline.reads})

    def _read(self, video: str, kind: str) -> Artifact:
        return self._run.store.open(kind, self._run.keys[kind][self._rows[video]])

    def _camera(self, row: int) -> str:
        """Return a video's camera name. The names of another dataset's training videos are unknown, so "" for those."""
        return "" if any(stage.learned for stage in self._run.stages.models) else self._run.videos[row].camera

    @cached_property
    def _footage(self) -> list[tuple[str, str]]:
        return training_footage(self._run)

    @cached_property
    def _footage_digest(self) -> str:
        return digest("footage", self._footage)

    @cached_property
    def _by_place(self) -> "PlaceBaseline":
        from features.evaluate.baselines.by_location import (
            MotionVideo,
            PlaceBaseline,
        )  # slow to import, and often not needed

        return PlaceBaseline([MotionVideo(*each) for each in self._footage], partial(self._run.store.open, "motion"))

    def _footage_note(self) -> str:
        if not self._footage:
            return "no training footage is available, so the usual speeds come from each video itself"
        videos = format_count(len(self._footage), "training video")
        return f"usual speeds from the model's {videos}; for other cameras, from each video itself"
