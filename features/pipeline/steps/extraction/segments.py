"""Extraction of one feature for one long video, in segments that are checkpointed in the store and then joined.

A segment that was read through a provisional index holds the checksums of the frames that it was made from. It is
joined only if they match the final index, whichever run made it.
"""

import hashlib
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from threading import Event, Lock
from typing import Any, NamedTuple

import numpy as np

from features.errors import Damaged, StoreError
from features.extract.checked_writer import CheckedWriter
from features.extract.cuts import STATES, Segment, split_into_segments
from features.extract.feature import VideoInput
from features.extract.join import ORIGIN, UNVERIFIED_READS, SegmentWriter, join_segments
from features.extract.runtime.own_code import plugins_on
from features.extract.user_function import has_other_order, noting_opened_files
from features.pipeline.jobs.artifact_wait import POLL_SECONDS
from features.pipeline.jobs.job import raise_if_cancelled, sleep
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.jobs.provisional_index import confirm_and_cache, is_from_packets
from features.pipeline.steps.extraction.video import Extraction, OpenVideo
from features.pipeline.steps.extraction.worker_pool import WorkerPool, map_in_threads
from features.store.arrays.excerpt import ArtifactExcerpt
from features.store.artifact import Artifact, read_artifact
from features.store.commit import delete_file
from features.store.digest import digest
from features.store.segments import SegmentFolder
from features.video.read_log import Spans, logged_reads, restore_spans, spans_match

State = tuple[int, ...]


class SegmentRange(NamedTuple):
    """The frames of a stored segment that go into the artifact: all, unless it started from a wrong state."""

    frames: range
    file: Path


class SegmentedExtraction:
    """The segments of one video. `progress` receives the number of finished source frames.

    Any number of jobs may work on them at once, each on as many as its `workers` have free slots. Errors are those of
    `Extraction.write`.

    computed  number of sampled frames that this object has computed, excluding the overlap
    """

    def __init__(
        self,
        work: Extraction,
        video: OpenVideo,
        count: int,
        progress: Callable[[int], None],
        workers: WorkerPool | None = None,
    ) -> None:
        self._work, self._video, self._machine, self._progress = work, video, work.machine, progress
        self._cuts = work.recipe.cuts(video.source, self._machine)
        self._folder = SegmentFolder(work.store, work.recipe.kind, video.key)
        self.segments = split_into_segments(self._cuts, video.source.frames, count)
        self._span = range(video.source.frames)
        # A provisional index may have wrong timestamps, which select other frames.
        self._timestamps = hashlib.sha256(np.array(video.source.index.seconds, "<f8").tobytes()).hexdigest()
        self._from_packets = is_from_packets(video.source.index, work.checksum_cache)
        self._workers = workers or WorkerPool()
        self._lock, self._stop = Lock(), Event()
        self._finished_frames = dict.fromkeys((segment.start for segment in self.segments), 0)
        self.computed = 0

    def compute_part(self, part: int, parts: int) -> None:
        """Compute the missing segments in one of `parts` equal shares, numbered from 0."""
        if share := self._share(part, parts):
            self._span = range(self.segments[share[0]].start, self.segments[share[-1]].stop)
            with self._folder.in_use(part):
                self._unless_stored(lambda: self._compute_missing(share))

    def wait(self, finished: Sequence[Sequence[int]], until: float) -> None:
        """Wait for a network file system to show the `finished` (part, parts), at most until this monotonic time."""
        segments = [self.segments[number] for part in finished for number in self._share(*part)]
        while time.monotonic() < until and not self._is_stored() and not all(map(self._is_visible, segments)):
            sleep(POLL_SECONDS)

    def _is_visible(self, segment: Segment) -> bool:
        """Return whether a part's segment has appeared. Its job may have used an index that has since been replaced."""
        return any(self._file_for(segment, from_packets).exists() for from_packets in (False, True))

    def write(self) -> None:
        """Compute the missing segments, commit the artifact, and delete the segments."""
        if stored := sum(self._file(segment).exists() for segment in self.segments):
            LOGGER.info("%s: %d of %d segments are already stored", self._name, stored, len(self.segments))
        self._unless_stored(self._join)
        self._folder.delete()

    @property
    def _name(self) -> str:
        """The video ID, for log messages."""
        return self._video.source.video.id

    def _share(self, part: int, parts: int) -> range:
        """Return the indices of the segments in one of `parts` equal shares."""
        return range(part * len(self.segments) // parts, (part + 1) * len(self.segments) // parts)

    def _unless_stored(self, step: Callable[[], None]) -> None:
        """Run a step until it succeeds or another run has stored the artifact, which also deletes the segments.

        A damaged segment is deleted and computed again, once.
        """
        damaged: set[Path] = set()
        while not self._is_stored():
            try:
                step()
                return
            except Damaged as error:
                file = self._folder.file(error.key) if error.key else None
                if file is None or not file.exists() or file in damaged:
                    raise
                LOGGER.warning("%s: the segment %s is damaged; recomputing it", self._name, file)
                damaged.add(file)
                delete_file(file)
            except StoreError, FileNotFoundError:
                if not self._is_stored():
                    raise

    def _is_stored(self) -> bool:
        return self._work.store.has(self._folder.kind, self._folder.key)

    def _file(self, segment: Segment, *variant: State) -> Path:
        """Return a segment's file for this job's index."""
        return self._file_for(segment, self._from_packets, *variant)

    def _file_for(self, segment: Segment, from_packets: bool, *variant: State) -> Path:
        """Return a segment's file. Its key covers the device and batch size, which change a network's last bits."""
        reading = [self._timestamps, from_packets]
        machine = [self._machine.device.partition(":")[0], self._machine.batch]
        key = digest("segment", [self._video.key, reading, segment.start, segment.stop, machine, *map(list, variant)])
        return self._folder.file(key)

    def _compute_missing(self, numbers: range) -> None:
        """Compute those of the given segments that are not stored. A failure stops the others, but no other video."""
        missing = sum(not self._file(self.segments[number]).exists() for number in numbers)
        at_once = 1 if self._cuts.stateful else max(1, min(missing, self._workers.slots))
        try:
            map_in_threads(partial(self._ensure_numbered, at_once), numbers, at_once, self._stop)
        except Exception:
            self._stop.clear()  # the step may be tried again
            raise

    def _ensure_numbered(self, at_once: int, number: int) -> None:
        """Like `_compute_if_missing`, continuing from the state of the previous segment if possible."""
        segment = self.segments[number]
        previous = self._file(self.segments[number - 1])
        if self._cuts.stateful and number and previous.exists():
            segment = replace(segment, lead=_states(previous)[segment.start])
        self._compute_if_missing(segment, self._file(segment), at_once)

    def _compute_if_missing(self, segment: Segment, file: Path, at_once: int = 1) -> None:
        """Compute a segment unless a usable one exists. If another job is computing it, wait for that job."""
        while not self._is_usable(file):
            self._raise_if_stopped()
            if self._is_stored():
                raise FileNotFoundError(file)
            with (
                self._workers.slot(self._raise_if_stopped),
                self._work.store.lease(self._folder.kind, _key(file)) as acquired,
            ):
                if acquired and not self._is_usable(file):
                    if file.exists():
                        LOGGER.info("%s: the segment %s is outdated; recomputing it", self._name, file)
                        delete_file(file)
                    self._compute(segment, file, at_once)
            if not acquired:
                sleep(POLL_SECONDS)
        self._report(segment, segment.stop - segment.start)

    def _is_usable(self, file: Path) -> bool:
        """Return whether a segment is stored, with these options and, once the index is final, the right pixels."""
        index = self._video.source.index
        try:
            if not file.exists() or has_other_order(self._work.recipe, _statistics(file)):
                return False
            return bool(index.provisional) or spans_match(index, _unverified_reads(file))
        except FileNotFoundError:  # another job is replacing it
            return False

    def _compute(self, segment: Segment, file: Path, at_once: int) -> None:
        """Extract the feature for one segment and store it in `file`. `at_once` segments share the job's cores."""
        extractor = self._work.loaded_extractor()
        with ExitStack() as stack:
            source = self._input(segment, at_once, stack)
            threads = max(1, self._work.threads // at_once)
            writer = self._folder.create(_key(file), threads, self._work.recipe, self._work.precision)
            out = SegmentWriter(stack.enter_context(writer), origin=segment.start - len(segment.lead))
            index, reads = stack.enter_context(logged_reads(source.index))
            stack.enter_context(plugins_on(self._work.machine.device, self._work.recipe))
            stack.enter_context(noting_opened_files(out))
            extractor.extract(
                replace(source, index=index),
                CheckedWriter(out, self._work.recipe.invariants, self._video.frame_side),
                lambda done: self._report(segment, done - len(segment.lead)),
            )
            out.finish(segment)
            out.note(**{UNVERIFIED_READS: {str(first): span.hex() for first, span in reads().items()}})
            self._video.watch.require_unchanged()
        self._work.count_storing(out.spent)
        with self._lock:
            self.computed += segment.stop - segment.start
        LOGGER.info("%s: stored the segment of frames %d to %d", self._name, segment.start, segment.stop - 1)

    def _input(self, segment: Segment, at_once: int, stack: ExitStack) -> VideoInput:
        """Build the extractor's input for a segment, with readers of its own that are opened on `stack`."""
        whole = self._video.source
        frames = range(segment.start - len(segment.lead), segment.end)
        upstream = {
            kind: stack.enter_context(ArtifactExcerpt(artifact.address, frames))
            for kind, artifact in ({} if self._cuts.stateful else whole.upstream).items()
        }
        stored = None if whole.stored is None else stack.enter_context(read_artifact(whole.stored.address))
        threads = max(1, whole.threads // at_once)
        return replace(whole, segment=segment, upstream=upstream, stored=stored, threads=threads)

    def _raise_if_stopped(self) -> None:
        """Raise KeyboardInterrupt if the job was cancelled, or another of this video's segments has failed."""
        raise_if_cancelled()
        if self._stop.is_set():
            raise KeyboardInterrupt("stopped")

    def _report(self, segment: Segment, frames: int) -> None:
        """Note a segment's finished frames, and report those of all, rescaled from this job's range to the video."""
        self._raise_if_stopped()
        with self._lock:
            finished = self._finished_frames
            if segment.start in finished:  # otherwise it corrects frames that are already counted
                finished[segment.start] = max(finished[segment.start], min(frames, segment.stop - segment.start))
            in_range = sum(count for start, count in finished.items() if start in self._span)
            self._progress(in_range * self._video.source.index.frames // len(self._span))

    def _join(self) -> None:
        """Compute any missing segments and concatenate all of them into the video's artifact."""
        self._compute_missing(range(len(self.segments)))
        if self._video.source.index.provisional:
            self._confirm_index()
            self._compute_missing(range(len(self.segments)))
        pieces = list(self._segment_ranges())
        with self._open(pieces) as parts, self._work.create(self._video, self._work.store) as out:
            join_segments(self._cuts, parts, out, lambda: self._progress(self._video.source.index.frames))
            self._work.recipe.finish_join(self._video.source, parts, out)

    def _confirm_index(self) -> None:
        """Confirm the provisional index with the segments' reads, and use the final one from here on."""
        source = self._video.source
        for segment in self.segments:
            restore_spans(source.index, _unverified_reads(self._file(segment)))
        self._video.watch.require_unchanged()
        final = confirm_and_cache(self._work.scans, source.video, source.index, self._work.decoding)
        self._video = replace(self._video, source=replace(source, index=final))

    def _segment_ranges(self) -> Iterator[SegmentRange]:
        """Yield the pieces of the artifact in order, so that each continues the state of the one before."""
        state: State | None = None
        for segment in self.segments:
            file = self._file(segment)
            start = segment.start
            states = _states(file) if self._cuts.stateful else {}
            for first, stop in pairwise(segment.checkpoints):
                if state is None or state == states[first]:
                    break
                correction = Segment(first, stop, state, min(segment.end, stop + self._cuts.after))
                self._compute_if_missing(correction, corrected := self._file(correction, state))
                yield SegmentRange(range(first, stop), corrected)
                start = stop
                state = _states(corrected)[stop]
            if start < segment.stop:
                yield SegmentRange(range(start, segment.stop), file)
                state = states.get(segment.stop)

    @contextmanager
    def _open(self, pieces: Sequence[SegmentRange]) -> Iterator[list[ArtifactExcerpt]]:
        """Open each piece as an artifact excerpt for the duration of the context."""
        with ExitStack() as stack:
            yield [stack.enter_context(_excerpt(piece, self._cuts.untrimmed)) for piece in pieces]


def _key(file: Path) -> str:
    """Return the artifact key in a segment's file name."""
    return file.name.partition(".")[0]


def _statistics(file: Path) -> dict[str, Any]:
    with Artifact(file) as stored:
        return dict(stored.meta["statistics"])


def _states(file: Path) -> dict[int, State]:
    """Read a stored segment's state before each of its checkpoints."""
    return {int(frame): tuple(state) for frame, state in _statistics(file)[STATES].items()}


def _unverified_reads(file: Path) -> Spans:
    """Read the checksums of the frames that a stored segment received through a provisional index."""
    return {int(first): bytes.fromhex(span) for first, span in _statistics(file)[UNVERIFIED_READS].items()}


def _excerpt(piece: SegmentRange, untrimmed: Sequence[str]) -> ArtifactExcerpt:
    """Open the frames that a piece covers in its segment file."""
    origin = _statistics(piece.file)[ORIGIN]
    return ArtifactExcerpt(piece.file, range(piece.frames.start - origin, piece.frames.stop - origin), untrimmed)
