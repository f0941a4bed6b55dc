"""The steps before feature extraction: `prepare` renders synthetic videos, and `survey` validates the dataset."""

from features.datasets.precomputed.boxes import check_boxes
from features.errors import SourceError
from features.pipeline.checks.required_weights import require_weights
from features.pipeline.estimates.measurements import refuse_if_full
from features.pipeline.ground_truth import facts_of
from features.pipeline.job import LOGGER, Job
from features.pipeline.manifest import write_root
from features.pipeline.receipts import Receipt
from features.pipeline.run import Run
from features.pipeline.run_loader import open_dataset, run_of
from features.pipeline.videos import Videos, gather
from features.store.commit import DAY
from features.store.store import Store
from features.utils.formatting import count


def prepare(job: Job) -> Receipt:
    """Render the videos of a synthetic dataset, unless they exist."""
    dataset = open_dataset(job.plan.config)
    if dataset.ready():
        return job.receipt(reused=[dataset.name])
    dataset.prepare()
    return job.receipt(computed=[dataset.name])


def survey(job: Job) -> Receipt:
    """Validate all videos and write the manifest. Raises the errors of `look_over`."""
    run, receipt = look_over(job)
    write_root(run, "", facts_of(run))
    return receipt


def look_over(job: Job) -> tuple[Run, Receipt]:
    """Write the video table for later jobs, and check frame counts against the labels and sizes against the disk.

    Raises DatasetError if a video's labels have a different number of frames, NoSpace, and StoreError if no video is
    usable.
    """
    gather(job.plan)
    run = run_of(job)
    require_any(run.videos)
    counted = {
        video.id: int(frames)
        for video, frames, problem in zip(run.videos, run.videos.frames, run.videos.problems, strict=True)
        if frames and not problem
    }
    rows = {video.id: row for row, video in enumerate(run.videos)}
    run.dataset.check_frames(counted, lambda video, labels: run.index(rows[video]).places(labels) is not None)
    check_boxes(run.videos.listed, run.videos.frames.tolist(), run.videos.problems)
    tidy(run.store)
    refuse_if_full(run)
    require_weights(run)
    for note in run.dataset.notes():
        LOGGER.info("%s", note)
    undecodable = {v.id: p for v, p in zip(run.videos, run.videos.problems, strict=True) if p}
    LOGGER.info("%d of %d videos can be used", len(run.videos) - len(undecodable), len(run.videos))
    return run, job.receipt(computed=[run.dataset.name], failed=undecodable, frames=sum(counted.values()))


def tidy(store: Store, older: float = DAY) -> None:
    """Delete what killed jobs left in the store. Failure is only a warning, since the files may be another user's."""
    try:
        store.sweep(older)
    except OSError as error:
        LOGGER.warning("%s cannot be deleted (%s); delete it yourself", error.filename or store.path, error.strerror)


def require_any(videos: Videos) -> None:
    """Raise SourceError, with the first reason, if none of the videos can be used."""
    if len(videos) and all(videos.problems):
        raise SourceError(f"none of {count(len(videos), 'video')} can be used: {videos.problems[0]}")
