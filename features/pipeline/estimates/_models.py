"""The time and memory that a model's recipe declares for training on, or scoring, some videos of a run."""

from collections.abc import Callable, Sequence

import numpy as np

from features.config.stages import ModelStage
from features.extract.clips.recipe import ClipsRecipe
from features.models.base import ModelRecipe, Workload
from features.pipeline._state.run import Run
from features.pipeline.estimates._rows import count_rows
from features.pipeline.estimates.costs import GPU_SPEEDUP
from features.pipeline.estimates.sizes import expected_frames


def declared_seconds(
    run: Run, stage: ModelStage, rule: str, rows: Sequence[int], frames: np.ndarray, on_gpu: bool
) -> float | None:
    """Estimate `train` or `score` for these rows, which have `frames` sampled frames. None if the recipe cannot."""
    recipe = stage.recipe
    workload = _workload(run, stage, rows, frames)
    seconds = (recipe.estimated_training_seconds if rule == "train" else recipe.estimated_scoring_seconds)(workload)
    return None if seconds is None else seconds / (GPU_SPEEDUP if on_gpu else 1)


def declared_megabytes(run: Run, stage: ModelStage, all_frames: Callable[[], np.ndarray]) -> int:
    """Estimate the memory that a model's training data need. `all_frames` returns each video's sampled frames."""
    if type(stage.recipe).estimated_training_memory is ModelRecipe.estimated_training_memory:
        return 0  # saves reading the headers of new videos
    rows = run.training_rows(stage)
    workload = _workload(run, stage, rows, all_frames()[rows])
    return int(stage.recipe.estimated_training_memory(workload) // 10**6)


def _objects_per_frame(run: Run, stage: ModelStage, rows: Sequence[int], frames: np.ndarray) -> float | None:
    """Estimate the cubes or poses per frame of these rows, which have `frames` sampled frames. None if unknown."""
    kind = next((kind for kind in ("cubes", "poses") if kind in stage.reads), None)
    if kind is None or not frames.any():
        return None
    videos = np.zeros(len(run.videos), bool)
    videos[list(rows)] = True
    all_frames = expected_frames(run.videos, run.stages.sampling)
    all_frames[list(rows)] = frames
    count = count_rows(run, stage.reads[kind], videos, all_frames)
    return None if count is None else count.rows / int(frames.sum())


def _workload(run: Run, stage: ModelStage, rows: Sequence[int], frames: np.ndarray) -> Workload:
    videos = [run.videos[row] for row in rows]
    abnormal = sum(video.annotation is not None and video.annotation.abnormal for video in videos)
    clips = run.stages.feature(stage.feature("clips")) if "clips" in stage.reads else None
    objects = _objects_per_frame(run, stage, rows, frames)
    if not isinstance(clips, ClipsRecipe) or not videos:
        return Workload(frames, abnormal, np.zeros_like(frames), objects_per_frame=objects)
    counts = np.array([clips.source.usual_clips(count) for count in frames.tolist()])
    return Workload(frames, abnormal, counts, *clips.source.estimated_shape(videos[0]), objects_per_frame=objects)
