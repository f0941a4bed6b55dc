"""Caveats on a run's results: random weights, ground-truth inputs, and people who get no score."""

from collections.abc import Collection, Iterable

import numpy as np

from features.evaluate.baselines.catalogue import BASELINES, smoothed_name
from features.evaluate.evaluation import Evaluation
from features.extract.boxes.backend import DETECTOR
from features.extract.boxes.onnx import OnnxDetectorRecipe
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import BackendRecipe, FeatureRecipe
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.table import IDS, POSES
from features.extract.things.recipe import ThingsRecipe
from features.extract.tracks.recipe import TracksRecipe
from features.extract.user_function import UserFunctionRecipe
from features.pipeline.notices.clip_shapes import shape_warnings
from features.pipeline.notices.code_changes import untrained_model_notices
from features.pipeline.notices.damaged_videos import damage_warnings
from features.pipeline.notices.missed_people import missed_people_warnings
from features.pipeline.notices.moving_camera import moving_camera_warnings
from features.pipeline.notices.resized_flow import resized_flow_notes
from features.pipeline.notices.unscored import unscored_caveats
from features.pipeline.notices.unscored_advice import tracker_advice
from features.pipeline.notices.weak_poses import untracked_weak_rows
from features.pipeline.state.evaluation.caveats import ground_truth_inputs, untrained_features
from features.pipeline.state.run import Run
from features.report.data import ModelInfo
from features.report.results.caveats.shared import GROUND_TRUTH_NOTICE, UNTRAINED_NOTICE
from features.utils.text.formatting import format_count

MAX_UNTRACKED_FRACTION = 0.2  # fraction of poses
SAMPLED_VIDEOS = 100  # videos whose tracks are counted


def baseline_infos(run: Run, evaluation: Evaluation) -> list[ModelInfo]:
    """Return the untrained and ground-truth inputs of each evaluated baseline."""
    evaluated = {row.system for row in evaluation.rows if row.role == "baseline"}
    smoothings = {smoothing.name for stage in run.stages.models if (smoothing := stage.recipe.smoothing)}
    return [
        ModelInfo(
            name,
            untrained=untrained_features(run, baseline.reads),
            ground_truth=ground_truth_inputs(run, baseline.reads),
        )
        for plain, baseline in BASELINES.items()
        for name in (plain, *(smoothed_name(plain, smoothing) for smoothing in sorted(smoothings)))
        if name in evaluated
    ]


def collect_caveats(run: Run) -> list[str]:
    """Return one message for each caveat that affects how far the results can be trusted."""
    unscored = unscored_caveats(run)
    explained = {name for stages in unscored.values() for stage in stages for name in stage.reads.values()}
    return [
        *untrained_model_notices(run),
        *_untrained_caveats(run),
        *_ground_truth_caveats(run),
        *damage_warnings(run),
        *_no_detection_caveats(run),
        *missed_people_warnings(run),
        *moving_camera_warnings(run),
        *shape_warnings(run),
        *resized_flow_notes(run),
        *_untracked_caveats(run, explained),
        *unscored,
    ]


def _untrained_caveats(run: Run) -> list[str]:
    """Return a warning about features from randomly initialised networks and the models that read them."""
    names = untrained_features(run, run.stages.features)
    if not names:
        return []
    models = [stage.label for stage in run.stages.models if untrained_features(run, stage.reads.values())]
    effect = f"So are the results of {', '.join(models)}." if models else "No model reads them."
    listed = ", ".join(names)
    return [f"{UNTRAINED_NOTICE} the values of {listed} come from random weights and are meaningless. {effect}"]


def _ground_truth_caveats(run: Run) -> list[str]:
    """Return a warning about features taken from the ground truth and the models that read them."""
    names = ground_truth_inputs(run, run.stages.features)
    if not names:
        return []
    models = [stage.label for stage in run.stages.models if ground_truth_inputs(run, stage.reads.values())]
    listed = " and ".join(filter(None, [", ".join(models[:-1]), *models[-1:]]))
    effect = f" The AUC of {listed} depends on them; expect lower values on real videos." if models else ""
    return [
        f"{GROUND_TRUTH_NOTICE} the {' and '.join(names)} come from the renderer and are not estimated from the "
        f"frames.{effect}"
    ]


def _no_detection_caveats(run: Run) -> list[str]:
    """Return a warning for each feature whose detector found no objects."""
    messages = []
    for name, recipe in run.stages.features.items():
        network = _detecting_network(recipe)
        stored = np.flatnonzero(run.present[name]).tolist() if network else []
        if network and stored and not any(_has_detections(run, name, row) for row in stored):
            advice = _no_detection_advice(network)
            if isinstance(recipe, BoxesRecipe) and recipe.only:
                advice = f"'only' keeps nothing but {', '.join(recipe.only)}. {advice}"
            messages.append(
                f"No detections: {network._network_name} found nothing for {name} in "
                f"{format_count(len(stored), 'video')}. {advice}"
            )
    return messages


def _detecting_network(recipe: FeatureRecipe) -> BackendRecipe | None:
    """Return a feature's trained backend that detects objects or people in whole frames, if it has one."""
    if isinstance(recipe, BoxesRecipe | ThingsRecipe):
        detector = recipe.detector
        return detector if detector and detector.origin == DETECTOR and not detector.untrained else None
    if isinstance(recipe, PosesRecipe) and not (recipe.reads or recipe.roles or recipe.untrained):
        return recipe.estimator
    return None


def _has_detections(run: Run, name: str, row: int) -> bool:
    """Return whether a video has any detection, not counting motion boxes. Reads only metadata."""
    with run.store.open(run.stages.features[name].kind, run.keys[name][row]) as artifact:
        notes = artifact.meta["statistics"]
    return bool(notes["boxes"]["detector"] if "boxes" in notes else notes.get("persons", notes.get("things", True)))


def _no_detection_advice(network: BackendRecipe) -> str:
    if isinstance(network, OnnxDetectorRecipe) and network.input == "auto":
        return (
            "If objects are visible, it may expect other pixel values: set the detector's input to those of its "
            "training: unit, imagenet, normalised or plain. Alternatively, lower its score threshold."
        )
    if isinstance(network, UserFunctionRecipe):
        return "If objects are visible, check that it returns corners in pixels, or lower score and min_area."
    return "If objects are visible, check its weights and input options, or lower its score threshold."


def _untracked_caveats(run: Run, explained: Collection[str]) -> list[str]:
    """Return a warning for each tracker that left too many poses without a track ID, unless it is `explained`."""
    messages = []
    for name, recipe in run.stages.features.items():
        if name in explained or not isinstance(recipe, TracksRecipe) or recipe.rows.kind != POSES:
            continue
        stored = np.flatnonzero(run.present[name])
        untracked, total = _count_untracked(run, name, stored[:SAMPLED_VIDEOS].tolist())
        if total and untracked >= MAX_UNTRACKED_FRACTION * total:
            where = f" in the first {SAMPLED_VIDEOS} videos" if len(stored) > SAMPLED_VIDEOS else ""
            messages.append(
                f"Poses without a track: {untracked:,} of {total:,}{where} ({untracked / total:.0%}) have no ID in "
                f"{name}, so models that follow people ignore them; {tracker_advice(run.stages, name)}."
            )
    return messages


def _count_untracked(run: Run, name: str, rows: Iterable[int]) -> tuple[int, int]:
    """Count the poses without a track, and all poses. Both leave out weak poses without a track."""
    untracked = total = 0
    for row in rows:
        weak = len(untracked_weak_rows(run, name, row))
        with run.store.open("tracks", run.keys[name][row]) as tracks:
            untracked += int(tracks.meta["statistics"].get("rows_without_track", 0)) - weak
            total += len(tracks[IDS]) - weak
    return untracked, total
