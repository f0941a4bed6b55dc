"""Adds the segment mAP by class to the results of the models that give scores per class."""

from collections.abc import Mapping
from dataclasses import replace

import numpy as np

from features.config.stages import ModelStage
from features.datasets.base import ABNORMAL, NORMAL
from features.errors import DatasetError
from features.evaluate.evaluation import Evaluation
from features.evaluate.metrics.class_map import (
    CLASS_MAP,
    PUBLISHED_CLASS_MAP,
    ClassVideo,
    class_map,
    published_class_map,
    undefined,
)
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL, MetricValue
from features.evaluate.scores import Scores
from features.pipeline.state.evaluation.scope import all_test_videos_annotated
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.utils.run_lengths import find_runs

CLASSES_ADVICE = "for your own videos, split.csv gives them in its column label, as in a.mp4,test,fighting"


def with_class_maps(
    run: Run, evaluation: Evaluation, rows: Mapping[str, int], labels: Mapping[str, np.ndarray]
) -> Evaluation:
    """Add the metrics under every protocol, which they ignore. `rows` and the frame `labels` are by video ID."""
    if not evaluation.rows:
        return evaluation
    labels_by_row = {row: labels[video] for video, row in rows.items() if video in labels}
    by_model = {stage.label: _model_metrics(run, stage, labels_by_row) for stage in run.stages.models}

    results = [replace(row, metrics={**row.metrics, **by_model.get(row.system, {})}) for row in evaluation.rows]
    notes = [
        f"{model}: {metric.note}"
        for model, metrics in by_model.items()
        for name, metric in metrics.items()
        if metric.note
    ]
    return replace(evaluation, rows=tuple(results), notes=(*evaluation.notes, *notes))


def _model_metrics(run: Run, stage: ModelStage, labels: Mapping[int, np.ndarray]) -> dict[str, MetricValue]:
    """Compute a model's metrics, by name; none if it gives no scores per class."""
    if not stage.recipe._may_score_classes:
        return {}
    normal_class = run.dataset._published_normal_class

    with run.store.open("scores", ModelData(run, stage).scores_key) as artifact:
        scores = Scores(artifact)
        if not scores.class_names:
            return {}
        try:
            videos = _read_videos(run, scores, labels)
        except DatasetError as error:
            metrics = undefined(CLASS_MAP, str(error))
            return metrics | undefined(PUBLISHED_CLASS_MAP, str(error)) if normal_class else metrics

    metrics = class_map(videos)
    if normal_class:
        metrics |= published_class_map(videos, run.dataset.classes, detects_normal=normal_class == "detected")
    return metrics


def _read_videos(run: Run, scores: Scores, labels: Mapping[int, np.ndarray]) -> list[ClassVideo]:
    """Read the frames whose label is known, as `segment_map` does. Raises DatasetError if a class is unknown."""
    if not all_test_videos_annotated(run.videos.listed):  # then the evaluation's key covers no classes
        raise DatasetError(f"not all test videos have classes; {CLASSES_ADVICE}")

    videos = []
    for row, values in labels.items():
        known = values != UNKNOWN_LABEL
        if known.any():
            by_class = scores.classes(run.videos.digests[row])
            kept = {name: column[known] for name, column in by_class.items()}
            videos.append(ClassVideo(kept, _class_intervals(run, row, values)))
    return videos


def _class_intervals(run: Run, row: int, labels: np.ndarray) -> dict[str, np.ndarray]:
    """Return class -> half-open intervals (n, 2), among a video's sampled frames whose label is known."""
    video = run.videos[row]
    annotation = video._listed_annotation
    assert annotation
    known = labels != UNKNOWN_LABEL
    if not annotation.abnormal:
        return {NORMAL: np.array([[0, known.sum()]])}
    if annotation.category == ABNORMAL:
        raise DatasetError(f"not all test videos have classes ({video.id} is only abnormal); {CLASSES_ADVICE}")

    listed = run.dataset._class_intervals(video.id)
    if listed is None:
        return {annotation.category: find_runs(labels[known] == 1)}

    numbers = run.index(row).whole[run.frame_numbers(row)][known]  # annotations also count undecodable frames
    sampled = {name: np.searchsorted(numbers, runs) for name, runs in listed.items()}
    return {name: runs[runs[:, 0] < runs[:, 1]] for name, runs in sampled.items()}
