"""The `index` step: hash each video of a batch, and read its frame count and timestamps."""

import time

from features.config.schema import open_store
from features.datasets.base import Video
from features.errors import SourceError, Transient
from features.pipeline.jobs.job import Job
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.jobs.progress import BatchProgress
from features.pipeline.jobs.provisional_index import try_provisional_index
from features.pipeline.state.dataset.sources import cached_index, file_digests, index_video, scan_cache_for
from features.pipeline.state.dataset.videos import IndexResult, write_index_results
from features.pipeline.state.receipts import Receipt
from features.pipeline.steps.extraction.worker_pool import process_videos
from features.video.index import describe_defects, describe_gaps


class IndexJob:
    """One `index` job: at most one pass over each video of a batch and over its precomputed files."""

    def __init__(self, job: Job) -> None:
        members = job.plan.members(job.rule, job.batch)
        self.rows, self.videos = list(members), list(members.values())
        self.plan, self.store = job.plan, open_store(job.plan.config)
        self.scans = scan_cache_for(job.plan.config, self.store)
        self.receipt = job.receipt()
        self.progress = BatchProgress(dict.fromkeys([video.id for video in self.videos], 0), file=job.progress)
        self.found: dict[int, IndexResult] = {}

    def work_on(self, number: int, last: bool) -> bool:
        """Build or reuse one video's frame index, and record the result in the receipt."""
        video = self.videos[number]
        if video._read_error:
            raise Transient(video._read_error)
        start = time.perf_counter()
        cached = cached_index(self.scans, video)
        index = (
            cached or try_provisional_index(self.plan, self.store, self.scans, video) or index_video(self.scans, video)
        )
        files = file_digests(self.scans, video, [*_roles(video), *self.plan.stages.roles])
        for remark in filter(None, (describe_defects(index), describe_gaps(index))):
            LOGGER.warning("%s: %s", video.id, remark)
        if index.correction and not cached and self.scans.former(video.path):
            LOGGER.info("%s: in an earlier version %s; recomputing its features", video.id, index.correction)
        self.found[self.rows[number]] = IndexResult(index.digest, None if video.recording else index, files=files)
        (self.receipt.reused if cached else self.receipt.computed).append(video.id)
        if not cached and not index.provisional:  # later runs estimate the time of a decoding pass from this
            self.receipt.frames += index.frames
            self.receipt.seconds = round(self.receipt.seconds + time.perf_counter() - start, 3)
        if not cached:
            self.progress.count(video.id, index.frames, index.frames)
        self.progress.end(video.id)
        return True

    def reject(self, number: int, error: SourceError) -> None:
        """Record that a video is unusable in this run."""
        video = self.videos[number]
        LOGGER.warning("%s: %s", video.id, error)
        self.found[self.rows[number]] = IndexResult(self.scans.digest(video.path), None, str(error))
        self.receipt.failed[video.id] = str(error)
        self.progress.end(video.id)


def _roles(video: Video) -> list[str]:
    """Return the roles of a video's precomputed files."""
    return list(dict.fromkeys(name.partition("/")[0] for name in video.files))


def index_batch(job: Job) -> Receipt:
    """Index every video of one batch, and save the results, or why decoding failed, for the rest of the run."""
    work = IndexJob(job)
    process_videos([video.id for video in work.videos], work.work_on, work.reject)
    write_index_results(job.plan, job.batch, work.found)
    return work.receipt
