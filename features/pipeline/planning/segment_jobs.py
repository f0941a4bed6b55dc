"""How many segments a long video has, and how many jobs share them."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from features.config.schema import Config
from features.extract.feature import FeatureRecipe, VideoInput
from features.pipeline.estimates import costs
from features.pipeline.state.plan import Batch, Plan, batch_id
from features.pipeline.state.receipts import read_batch_receipts

# 3 minutes 20 seconds at 25 fps. A killed job loses those in progress, and the overlap adds under 3 % to the work.
SEGMENT_FRAMES = 5000
# A shorter job would spend a noticeable part of its time on starting and on loading its network.
MIN_JOB_SECONDS = 60.0
# The most that decoding an unseekable video from its start for every segment may add to the run time.
MAX_EXTRA_DECODING = 0.25


def segment_count(config: Config, frames: int) -> int:
    """Return the number of segments of a video with this many source frames; 1 if it is computed whole."""
    length = SEGMENT_FRAMES if config.segment_frames is None else config.segment_frames
    return max(1, frames // length) if length else 1


def affordable_segments(recipe: FeatureRecipe, video: VideoInput, on_gpu: bool) -> int:
    """Return the most segments that pay off if each must be decoded from the start of the file.

    n segments decode the video (n - 1) / 2 more times.
    """
    index = video.index
    decoding = index.frames * costs.decoding_seconds("h264", index.height * index.width / 1e6)
    computing = video.frames * costs.computing_seconds(recipe, video.height, video.width, on_gpu)
    return int(1 + 2 * MAX_EXTRA_DECODING * (computing + decoding) / decoding)


def segment_job_counts(config: Config, frames: np.ndarray, seconds: np.ndarray, job_seconds: float) -> np.ndarray:
    """Return int64 (videos,) the number of jobs that share each video's segments; 0 if its batch computes them.

    `frames` are the source frames and `seconds` the estimated work, which is 0 for a video that needs none. A job gets
    about `job_seconds` of work, or one segment if the config sets their length.
    """
    counts = np.zeros(len(frames), np.int64)
    for row in np.flatnonzero((seconds > 0) & (frames >= 2 * (config.segment_frames or SEGMENT_FRAMES))).tolist():
        wanted = math.inf if config.segment_frames else math.ceil(seconds[row] / max(job_seconds, MIN_JOB_SECONDS))
        jobs = min(segment_count(config, int(frames[row])), wanted)
        counts[row] = jobs if jobs > 1 else 0
    return counts


def segment_batches(rule: str, whole: Batch, jobs: int) -> Iterator[Batch]:
    """Divide `whole`, a batch of one video, into `jobs` batches that each compute a share of its segments."""
    for part in range(jobs):
        name = f"{whole.name} (part {part + 1} of {jobs})"
        share = replace(whole, videos=0, frames=whole.frames // jobs, seconds=whole.seconds / jobs)
        yield replace(share, id=_part_id(rule, whole.name, part, jobs), name=name, part=(part, jobs))


def finished_parts(plan: Plan, rule: str, video: str) -> list[Sequence[int]]:
    """Return the (part, parts) of a video whose jobs report that they computed their segments."""
    planned = [each for each in plan.batches[rule] if each.part and each.id == _part_id(rule, video, *each.part)]
    productive = {each.batch for each in read_batch_receipts(plan, rule, planned) if each.frames}
    return [each.part for each in planned if each.part and each.id in productive]


def _part_id(rule: str, video: str, part: int, parts: int) -> str:
    return batch_id(rule, [video, f"{part}/{parts}"])
