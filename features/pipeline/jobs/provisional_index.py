"""The life cycle of a provisional index in a run: the `index` job builds it, and the first feature job confirms it.

It is kept only in the plan. The scan cache receives the confirmed index, or one from a decoding pass if decoding
contradicts the packets.
"""

import time
from collections.abc import Callable
from pathlib import Path

from features.config.corrections import Timing
from features.config.keys import video_keys
from features.datasets.base import Video
from features.datasets.precomputed.boxes import video_input_digests
from features.errors import Transient
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.dataset.sources import file_digests
from features.pipeline.state.plan import Plan
from features.store.store import Store
from features.utils.files.atomic import write_text
from features.video.confirmation import confirm_index, discard_checksums, has_same_frames, make_provisional_index
from features.video.decoder import DecoderLimits
from features.video.index import IndexMismatch, VideoIndex, describe_defects
from features.video.scan import ScanCache
from features.video.scan_cache.signature import require_same_signature, signature_of

# With `index: auto`, smaller videos are decoded by the `index` job, which takes about two seconds at most.
MIN_PIXELS = 10**9
# This file in a plan's folder says that the plan was made for a wrong number of frames, and another run will succeed.
REPLAN_MARKER = "replan"


def try_provisional_index(plan: Plan, store: Store, scans: ScanCache, video: Video) -> VideoIndex | None:
    """Index a video from its packets, if it is regular and a feature job of this plan is going to decode it."""
    config, stages = plan.config, plan.stages
    if config.index == "decode" or config.reader == "decord" or video.recording is not None:
        return None
    decoding = [name for name, recipe in stages.features.items() if recipe.decodes and plan.batches.get(name)]
    min_pixels = MIN_PIXELS if config.index == "auto" else 0
    index = make_provisional_index(video.path, config.work / "frame-checksums", min_pixels) if decoding else None
    if index is None or (index.display and scans.as_stored):
        return None
    files = video_input_digests(video, file_digests(scans, video, stages.roles))
    keys = video_keys(stages, index.digest, files, Timing(index.rate), video.id)
    is_stored = all(keys[name] and store.has(stages.feature(name).kind, keys[name]) for name in decoding)
    return None if is_stored else index


def confirm_and_cache(scans: ScanCache, video: Video, index: VideoIndex, threads: int) -> VideoIndex:
    """Return the final index. A provisional one is confirmed and cached; raises IndexMismatch if it is wrong."""
    if not index.provisional:
        return index
    if final := _cached(scans, video):
        if final.damaged or not has_same_frames(index, final):
            raise IndexMismatch(f"{video.path}: another job found that the video is damaged")
    else:
        before = signature_of(video.path)
        started = time.time_ns()
        final = confirm_index(video.path, index, DecoderLimits(threads=threads))
        require_same_signature(video.path, before)
        write_text(_confirmed_marker(Path(index.provisional.folder).parent, index), "")
        scans.add(video.path, final, started)
    discard_checksums(index)
    return final


def is_from_packets(index: VideoIndex, checksum_cache: Path) -> bool:
    """Return whether an index is provisional, or was confirmed by a run with this `checksum_cache`."""
    return bool(index.provisional) or _confirmed_marker(checksum_cache, index).exists()


def _confirmed_marker(checksum_cache: Path, index: VideoIndex) -> Path:
    return checksum_cache / f"{index.digest}.confirmed"


def with_final_index[Result](
    compute: Callable[[VideoIndex], Result], plan: Plan, scans: ScanCache, video: Video, index: VideoIndex
) -> Result:
    """Call `compute` with a video's index. If that is provisional and wrong, decode the video and call it again.

    Raises Transient if the video's frames differ from those that the plan was made for.
    """
    if not index.provisional:
        return compute(index)
    if not (final := _cached(scans, video)):
        try:
            return compute(index)
        except IndexMismatch as error:
            LOGGER.info("%s; indexing the video by decoding it", error)
        discard_checksums(index)
        final = _cached(scans, video) or scans.make_index(video.path)
        if defects := describe_defects(final):
            LOGGER.warning("%s: %s", video.id, defects)
    if not has_same_frames(index, final):
        (plan.folder / REPLAN_MARKER).touch()
        reason = describe_defects(final) or "its frames differ from its packets"
        raise Transient(
            f"{video.path}: {reason}; run the same command again to compute its features from the usable frames"
        )
    return compute(final)


def _cached(scans: ScanCache, video: Video) -> VideoIndex | None:
    """Return the index that any job has cached by now, without hashing an unknown file."""
    scans = scans.reopened()
    return scans.index(video.path) if scans.digest(video.path) else None
