"""The part of a training video's annotation that a model's supervision allows it to see."""

from dataclasses import replace
from typing import TYPE_CHECKING

from features.datasets.annotations.folder_annotations import abnormal_runs
from features.datasets.base import Annotation
from features.models.base import Supervision

if TYPE_CHECKING:
    from features.pipeline.state.run import Run


def sampled_annotation(run: Run, row: int, taught: Supervision) -> Annotation | None:
    """Like `visible_annotation`, with the frame numbers that the `frames` recipe samples, as in all features."""
    visible = visible_annotation(run, row, taught)
    if visible is None or not visible.runs or not resamples_frames(run):
        return visible
    labels = visible.labels(run.index(row).frames)
    return Annotation(visible.category, abnormal_runs(labels[run.frame_numbers(row)]))


def resamples_frames(run: Run) -> bool:
    """Return whether the features count other frames than the videos' own."""
    return "frames" in run.config.features and run.stages.sampling.policy != "native"


def visible_annotation(run: Run, row: int, taught: Supervision) -> Annotation | None:
    """Return a video's class, and for the supervision `frames` its intervals too; None for any other model."""
    annotation = run.videos[row].annotation if taught in ("videos", "frames") else None
    if annotation and annotation.runs and run.dataset:  # its intervals may depend on the video's length
        annotation = run.dataset._annotation_for(run.videos[row].id, int(run.videos.frames[row])) or annotation
    if annotation is None:
        return None
    return _on_decodable_frames(run, annotation, row) if taught == "frames" else Annotation(annotation.category)


def _on_decodable_frames(run: Run, annotation: Annotation, row: int) -> Annotation:
    """Shift the intervals of a video that lacks frames, as the evaluation does with its labels."""
    video = run.videos[row]
    dataset = run._dataset_of(video)
    is_indexed_file = run.videos.digests[row] and not run.videos.problems[row] and not video.recording
    if annotation.runs and dataset and video.recording:
        dataset._require_placed([video.id])
    if not (annotation.runs and dataset and is_indexed_file):
        return annotation
    if dataset.label_frames(video.id) == run.videos.frames[row]:  # saves reading the index
        return annotation
    index = run.index(row)
    if not index.missing:
        return annotation
    original_length = index.original_length
    labels = dataset.labels_for(video.id, original_length)
    if labels is None:
        return annotation
    positions = index.places(len(labels))
    if positions is None:
        return annotation
    return replace(annotation, runs=abnormal_runs(labels[positions]))
