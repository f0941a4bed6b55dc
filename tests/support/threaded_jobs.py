"""Running a feature's job with several threads."""

import threading
from dataclasses import replace

from features.pipeline.jobs.job import Job
from features.pipeline.state.receipts import write_receipt
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.extraction.worker_pool import process_videos
from tests.support.lab import do
from tests.support.segments import contents

FRAMES, SEGMENT = 96, 16


def last_job(lab, features, threads=4, segment=SEGMENT, store="store", **settings):
    """Run the jobs up to the last feature's, and return that one. It computes all segments itself."""
    plan = lab.plan(features=features, models=[], batch=9, store=lab.folder / store, weights=lab.folder, **settings)
    *earlier, last = plan.stages.features
    for rule in ("index", "survey", *earlier):
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))
    plan = replace(plan, config=plan.config.model_copy(update={"segment_frames": segment}))
    return ExtractionJob(Job(plan, last, plan.batches[last][0].id, threads), last)


def run(job):
    """Run a job and return its store's contents. Whatever the outcome, it must leave no thread and no lease."""
    before = set(threading.enumerate())
    try:
        process_videos([video.id for video in job.run.videos], job.work_on, job.reject, job.workers)
    finally:
        assert set(threading.enumerate()) <= before
        assert not list(job.work.store.path.glob("leases/*"))
    return contents(job.work.store)
