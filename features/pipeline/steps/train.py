"""The `train` and `score` steps: train a model, score videos with it, and store both results."""

import shutil
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from features.config.stages import ModelStage
from features.errors import StoreError, UserCodeError
from features.evaluate.scores import Scores
from features.extract.runtime._gpu_order import device_of_run
from features.extract.runtime._own_code import plugins_on
from features.extract.runtime.devices import configure_machine
from features.extract.runtime.gpus import GpuMonitor
from features.models._fusion import Fusion
from features.models._user_model.checkpoints import Checkpoints
from features.models.base import Features, Model
from features.models.scores import SCORES
from features.pipeline._coverage.missed_people import warn_of_missed_people
from features.pipeline._training.lazy_inputs import portable
from features.pipeline._training.validation_notes import validation_sources, withheld_warning
from features.pipeline._training.validation_videos import VALIDATION_SOURCES, as_validation_video
from features.pipeline.artifact_wait import artifact_lock, require_artifacts
from features.pipeline.estimates._models import declared_seconds
from features.pipeline.ground_truth import load_ground_truth
from features.pipeline.job import Job
from features.pipeline.job_logging import LOGGER
from features.pipeline.model_inputs import open_features
from features.pipeline.part_store import PartStore
from features.pipeline.receipts import Receipt, read_batch_receipts
from features.pipeline.run import Run, VideoSelection
from features.pipeline.run_loader import open_job_run
from features.pipeline.score_cache import StoredScoreCache
from features.pipeline.steps.repair import repairs_damaged
from features.recipe import Recipe
from features.store.artifact import ArtifactWriter
from features.utils.atomic import make_folder

ModelWork = Callable[[Model[Any], Sequence[Features], ArtifactWriter], None]


@dataclass(frozen=True)
class StepOutput:
    """One artifact that is computed from many videos.

    more    its inputs other than the features of these videos
    taught  True if the model gets the videos' annotations
    """

    kind: str
    key: str
    recipe: Recipe
    videos: VideoSelection
    more: Mapping[str, str | list[str]]
    taught: bool = False


@repairs_damaged
def train_model(job: Job) -> Receipt:
    """Train the job's model, unless the store has it. An interrupted training resumes after its last epoch."""
    run = open_job_run(job)
    stage = run.stages.model(job.name)
    key = run.model_key(stage)
    resume = job.plan.config.work / "checkpoints" / key

    def train(model: Model[Any], videos: Sequence[Features], out: ArtifactWriter) -> None:
        warn_of_missed_people(run)
        if warning := withheld_warning(run, stage):
            LOGGER.warning("%s: %s", stage.label, warning)
        make_folder(resume)
        validation = [_open_validation_video(run, row, stage) for row in validated.used]
        model.train([*videos, *validation], out, resume, LOGGER.info)
        if validation:
            out.note(**{VALIDATION_SOURCES: validation_sources(run, stage)})

    selection, validated = run.trained_on(stage), run._validated_on(stage)
    _require_any(selection, run.trained_splits(stage), stage.recipe.taught == "pixels")
    labels = {"annotations": run.annotations_digest(stage, selection.used)} if stage.recipe.taught else {}
    metadata = {**labels, **_metadata_inputs(run, stage, selection)}
    if validated.total:
        _require_working_features(job, run, stage, validated)
        require_artifacts(run, validated, stage.reads.values())
        metadata["validation"] = run._validation_digest(stage)
    output = StepOutput("model", key, stage.recipe, selection, metadata, taught=bool(labels))
    receipt = _compute_output(job, run, stage, output, train)
    for folder in (resume, Checkpoints(resume).job_folder):
        shutil.rmtree(folder, ignore_errors=True)
    return receipt


@repairs_damaged
def score_model(job: Job) -> Receipt:
    """Score with the job's model, unless the store has the scores. The model may reuse those of single videos."""
    run = open_job_run(job)
    stage = run.stages.model(job.name)
    selection = run.scored(stage)
    _require_any(selection, stage.recipe.scores_on)
    model_key, parts = run.model_key(stage), PartStore(run.store)
    reused = False

    def score(model: Model[Any], videos: Sequence[Features], out: ArtifactWriter) -> None:
        nonlocal reused
        with run.store.open("model", model_key) as trained, ExitStack() as stack:
            if isinstance(model, Fusion):
                keys = {name: run.scores_key(run.stages.model(label)) for name, label in stage.members.items()}
                model.members = {
                    name: Scores(stack.enter_context(run.store.open("scores", key))).frames
                    for name, key in keys.items()
                }
            model.cache = cache = StoredScoreCache(run, stage, trained, parts)
            model.score(trained, videos, out, LOGGER.info)
        if count := out.statistics(SCORES).non_finite:
            raise UserCodeError(f"{count} of {sum(video.frames for video in videos)} scores are not finite")
        parts.list_in(out)
        reused = cache.reused

    more: dict[str, str | list[str]] = {"model": model_key, **_metadata_inputs(run, stage, selection)}
    more |= run.member_inputs(stage)
    output = StepOutput("scores", run.scores_key(stage), stage.scores, selection, more)
    receipt = _compute_output(job, run, stage, output, score)
    receipt.repaired += parts.repaired
    # The speed of scoring is measured only without reuse, which would make it look faster than it is.
    receipt.frames = 0 if reused else receipt.frames
    return receipt


def _metadata_inputs(run: Run, stage: ModelStage, videos: VideoSelection) -> dict[str, list[str]]:
    """Return the digests of cameras and start times as inputs, for a model that uses them."""
    cameras, start_times = (digest(stage, videos.used) for digest in (run.cameras_digest, run.began_digest))
    return {name: digests for name, digests in (("cameras", cameras), ("began", start_times)) if digests}


def _require_any(videos: VideoSelection, splits: Sequence[str], labelled: bool = False) -> None:
    """Raise StoreError if the dataset has no video in these splits. A pretrained model needs none."""
    if splits and not videos.total:
        noun, advice = ("labelled video", "; to train on test videos, set folds: 4") if labelled else ("video", "")
        raise StoreError(f"this dataset has no {noun} in {' or '.join(splits)}{advice}")


def _require_working_features(job: Job, run: Run, stage: ModelStage, videos: VideoSelection) -> None:
    """Raise UserCodeError if the user's code failed on one of the videos. A result on the rest would hide the bug."""
    failed = {run.videos[row].id for row in videos.failed}
    for name in run.stages.needed(stage.reads.values()) if failed else ():
        for receipt in read_batch_receipts(job.plan, name, job.plan.batches.get(name, ())):
            if video := next((video for video in receipt.errors if video in failed), None):
                LOGGER.info("the log of %s is %s", name, job.plan._log(name, receipt.batch))
                raise UserCodeError(f"{name} failed on {video}: {receipt.errors[video]}")


def _compute_output(job: Job, run: Run, stage: ModelStage, output: StepOutput, work: ModelWork) -> Receipt:
    """Run `work` under the artifact's lock and store its result, unless the store already has it."""
    _require_working_features(job, run, stage, output.videos)
    receipt = job.receipt(
        recipe=output.recipe.digest, failed=require_artifacts(run, output.videos, stage.reads.values())
    )
    start = time.perf_counter()
    with artifact_lock(run.store, output.kind, output.key) as must_compute:
        if must_compute:
            machine = configure_machine(job.config.device if stage.recipe.uses_gpu else "cpu", job.threads)
            cameras = run.cameras(stage)
            videos = [
                replace(open_features(run, row, stage, output.taught), camera=cameras.get(row, ""))
                for row in output.videos.used
            ]
            if output.kind == "model" and run.trains_on_labelled_test(stage):  # they serve as the training split
                videos = [replace(video, split="train") for video in videos]
            with (
                run.store.create(
                    output.kind,
                    output.key,
                    recipe=stage.recipe._for_training() if output.kind == "model" else output.recipe,
                    inputs={**output.more, **_input_keys(run, stage, output.videos.used)},
                    names=[run.videos[row].id for row in output.videos.used],
                    device=device_of_run(machine.device),
                ) as out,
                plugins_on(machine.device, stage.recipe),
                _logging_gpu_utilisation(machine.device),
            ):
                work(stage.recipe.load(machine), videos, out)
            receipt.device = machine.device
            receipt.frames = sum(video.frames for video in videos)
            receipt.seconds = round(time.perf_counter() - start, 3)
            frames, on_gpu = np.array([video.frames for video in videos], np.int64), machine.device != "cpu"
            declared = declared_seconds(run, stage, job.rule, output.videos.used, frames, on_gpu)
            receipt.frame_cost = (declared or 0.0) / max(1, receipt.frames)  # later plans scale it by the measurement
    (receipt.computed if must_compute else receipt.reused).append(stage.label)
    receipt.bytes = run.store.size(output.kind, output.key) if must_compute else 0
    return receipt


@contextmanager
def _logging_gpu_utilisation(device: str) -> Iterator[None]:
    """Log how busy a GPU was during the block, which shows whether a model waits for its data."""
    monitor = GpuMonitor(device)
    try:
        yield
    finally:
        if (busy := monitor.end()) is not None:
            LOGGER.info("the GPU was busy %.0f %% of the time", 100 * busy)


def _input_keys(run: Run, stage: ModelStage, rows: Sequence[int]) -> dict[str, list[str]]:
    return {kind: [run.keys[name][row] for row in rows] for kind, name in stage.reads.items()}


def _open_validation_video(run: Run, row: int, stage: ModelStage) -> Features:
    """Open a validation video's features, with all its labels, whatever the model's supervision."""
    category = annotation.category if (annotation := run.videos[row].annotation) else ""
    return as_validation_video(open_features(run, row, stage), category, portable(load_ground_truth(run, row)))
