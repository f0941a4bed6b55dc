"""Extraction of one feature for one video: read the video and the stored inputs, compute, and store the result."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import cached_property, partial, wraps
from threading import Lock
from typing import TypeVar

from features.config.schema import Config, open_store
from features.config.stages import Stages
from features.datasets.base import Video, files_of
from features.datasets.precomputed.boxes import own_files
from features.errors import Damaged, StoreError
from features.extract.checked_writer import CheckedWriter
from features.extract.feature import Extractor, VideoInput
from features.extract.runtime.devices import machine_for
from features.pipeline.artifact_wait import artifact_lock
from features.pipeline.job import LOGGER, Job, look_up
from features.pipeline.receipts import Receipt
from features.pipeline.run import Run
from features.pipeline.run_loader import run_of
from features.pipeline.sources import file_digests, is_content_of, scans_for
from features.store.digest import artifact_key
from features.store.layout import kind_of
from features.store.store import Store
from features.utils.telemetry import disable_telemetry
from features.video.index import Index
from features.video.scan import ScanCache
from features.video.source import FileWatch, changed_while_read

# Each thread of a threaded feature holds up to 300 MB of frames and results, and one decoder cannot feed more of them.
MAX_BLOCK_THREADS = 16


def _no_progress(frames: int) -> None:
    """Report no progress, but raise if the job was cancelled."""
    look_up()


class Extraction:
    """The extraction of one configured feature. Its network is loaded once, when the first video needs it.

    storing   total seconds that threads spent writing artifacts
    decoding  number of threads that decode one video
    """

    def __init__(self, config: Config, stages: Stages, name: str, threads: int) -> None:
        disable_telemetry()
        self.stages, self.name = stages, name
        self.recipe = stages.feature(name)
        self.store: Store = open_store(config)
        self.scans: ScanCache = scans_for(config, self.store)
        threads = min(threads, MAX_BLOCK_THREADS) if stages.threaded(name) else threads
        self.threads = self.decoding = threads
        self.machine = machine_for(config.device if self.recipe.uses_gpu else "cpu", threads)
        self.reader, self.checksum_cache = config.reader, config.work / "frame-checksums"
        self.storing = 0.0
        self._lock = Lock()

    @cached_property
    def extractor(self) -> Extractor:
        """The object that computes the feature, with its network loaded."""
        extractor: Extractor = self.recipe.load(self.machine)
        return extractor

    def write(self, video: Video, index: Index, into: Store, progress: Callable[[int], None] = _no_progress) -> int:
        """Compute one video from the inputs in this store, and write the artifact to `into`. Returns its frame count.

        `progress` receives the number of finished source frames.

        Raises SourceError if the video is unusable. Raises Transient, and writes nothing, if the video's files differ
        from the index or change during extraction, since the key would no longer match the content. The same applies to
        values that violate the feature's invariants.
        """
        watch = FileWatch([video.path, *(path for role in self.recipe.roles for path in files_of(video.files, role))])
        if not is_content_of(self.scans, video, index.digest):
            raise changed_while_read(video.path)
        files = own_files(video, file_digests(self.scans, video, self.stages.roles))
        keys = self.stages.keys(index.digest, files, index.rate, bool(index.gaps))
        inputs = self.stages.inputs(self.name, index.digest, files, keys, index.rate, bool(index.gaps))
        legacy_key = artifact_key(
            self.recipe.digest, [key for role, key in inputs.items() if role not in ("times", "gaps")]
        )
        if legacy_key != keys[self.name] and self.store.has(self.recipe.kind, legacy_key):
            LOGGER.info("%s: an earlier version used wrong timestamps for its %s; recomputing", video.id, self.name)
        with self._lock:
            extractor = self.extractor
        with ExitStack() as stack:
            source = self._input(video, index, keys, stack)
            out = stack.enter_context(
                into.create(
                    self.recipe.kind,
                    keys[self.name],
                    recipe=self.recipe,
                    inputs=inputs,
                    names=source.names,
                    device=self.machine.device,
                    threads=self.threads,
                )
            )
            frame_side = max(index.height, index.width, source.height, source.width)
            checked = CheckedWriter(out, self.recipe.invariants, frame_side)
            extractor.extract(source, checked, lambda done: progress(done * index.frames // source.frames))
            watch.require_unchanged()
        with self._lock:
            self.storing += out.spent
        return source.frames

    def _input(self, video: Video, index: Index, keys: Mapping[str, str], stack: ExitStack) -> VideoInput:
        read = self.stages.reads(self.name).items()
        upstream = {kind: stack.enter_context(self.store.open(kind, keys[name])) for kind, name in read}
        stored = None
        if self.recipe.kind != "frames" and "frames" in keys and self.store.has("frames", keys["frames"]):
            stored = stack.enter_context(self.store.open("frames", keys["frames"]))
        return VideoInput(
            video,
            index,
            self.stages.sampling,
            upstream,
            stored,
            threads=self.decoding,
            reader=self.reader,
            checksum_cache=self.checksum_cache,
        )


Outcome = TypeVar("Outcome")


def repairing(step: Callable[[Job], Outcome]) -> Callable[[Job], Outcome]:
    """Decorate a dataset-wide step so that it repairs the damaged features that it reads, and then restarts."""

    @wraps(step)
    def run(job: Job) -> Outcome:
        repaired: list[str] = []
        outcome = with_repairs(partial(step, job), lambda: run_of(job), job.threads, repaired)
        if isinstance(outcome, Receipt):
            outcome.repaired += repaired
        return outcome

    return run


def with_repairs(work: Callable[[], Outcome], look: Callable[[], Run], threads: int, repaired: list[str]) -> Outcome:
    """Call `work`, repairing each damaged artifact that it hits and retrying. Appends their names to `repaired`.

    Raises Damaged if the same artifact is damaged again.
    """
    while True:
        try:
            return work()
        except Damaged as error:
            name = repair(look(), error, threads)
            if name in repaired:
                raise
            repaired.append(name)


def repair(run: Run, damaged: Damaged, threads: int) -> str:
    """Recompute a damaged feature and any damaged inputs. Returns its name, such as `flow of test/01`.

    Raises StoreError for other artifacts, such as models, which the next run recomputes.
    """
    kind, key = damaged.kind, damaged.key
    run.store.discard(kind, key, str(damaged))
    name = next((name for name, keys in run.keys.items() if kind_of(name) == kind and key in keys), None)
    if name is None:
        raise StoreError(f"{kind} {key[:12]} was damaged and has been discarded; run snakemake again to recompute it")
    row = run.keys[name].index(key)
    label = f"{name} of {run.videos[row].id}"
    LOGGER.warning("%s; recomputing %s", damaged, label)
    with artifact_lock(run.store, kind, key) as must_compute:
        if must_compute:
            _recompute(run, name, row, threads)
    return label


def _recompute(run: Run, name: str, row: int, threads: int) -> None:
    work = Extraction(run.config, run.stages, name, threads)
    write = partial(work.write, run.videos[row], run.index(row), run.store)
    with_repairs(write, lambda: run, threads, [])
