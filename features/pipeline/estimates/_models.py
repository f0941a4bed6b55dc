"""The time and memory that a model's recipe declares for training on, or scoring, some videos of a run."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np

from features.config.stages import ModelStage
from features.errors import FeaturesError
from features.extract.clips.recipe import ClipsRecipe
from features.models.base import ModelRecipe, Workload
from features.pipeline.estimates.costs import GPU_SPEEDUP
from features.pipeline.run import Run

# A plan opens at most this many artifacts of a feature to count their objects.
SAMPLED_VIDEOS = 32


def declared_seconds(
    run: Run, stage: ModelStage, rule: str, rows: Sequence[int], frames: np.ndarray, on_gpu: bool
) -> float | None:
    """Estimate `train` or `score` for these rows, which have `frames` sampled frames. None if the recipe cannot."""
    recipe, workload = stage.recipe, _workload(run, stage, rows, frames)
    seconds = (recipe.estimated_training_seconds if rule == "train" else recipe.estimated_scoring_seconds)(workload)
    return None if seconds is None else seconds / (GPU_SPEEDUP if on_gpu else 1)


def declared_megabytes(run: Run, stage: ModelStage, all_frames: Callable[[], np.ndarray]) -> int:
    """Estimate the memory that a model's training data need. `all_frames` returns each video's sampled frames."""
    if type(stage.recipe).estimated_training_memory is ModelRecipe.estimated_training_memory:
        return 0  # saves reading the headers of new videos
    rows, frames = run.training_rows(stage), all_frames()
    objects = _objects_per_frame(run, stage, rows, frames)
    workload = replace(_workload(run, stage, rows, frames[rows]), objects_per_frame=objects)
    return int(stage.recipe.estimated_training_memory(workload) // 10**6)


def _objects_per_frame(run: Run, stage: ModelStage, rows: Sequence[int], frames: np.ndarray) -> float | None:
    """Count the cubes or poses in a sample of the stored videos, since scenes differ tenfold. None without any."""
    kind = next((kind for kind in ("cubes", "poses") if kind in stage.reads), None)
    if kind is None:
        return None
    name, counts = stage.reads[kind], dict[int, int]()
    stored = [row for row in rows if run.present[name][row]]
    for row in stored[:: len(stored) // SAMPLED_VIDEOS + 1]:
        # The job reports or repairs an unreadable file.
        with suppress(FeaturesError, OSError, KeyError), run.store.open(kind, run.keys[name][row]) as artifact:
            counts[row] = artifact.meta["leaves"][kind]["shape"][0]
    return sum(counts.values()) / int(frames[list(counts)].sum()) if counts else None


def _workload(run: Run, stage: ModelStage, rows: Sequence[int], frames: np.ndarray) -> Workload:
    videos = [run.videos[row] for row in rows]
    abnormal = sum(video.annotation is not None and video.annotation.abnormal for video in videos)
    clips = run.stages.feature(stage.feature("clips")) if "clips" in stage.reads else None
    if not isinstance(clips, ClipsRecipe) or not videos:
        return Workload(frames, abnormal, np.zeros_like(frames))
    counts = np.array([clips.source.usual_clips(count) for count in frames.tolist()])
    return Workload(frames, abnormal, counts, *clips.source.estimated_shape(videos[0]))
