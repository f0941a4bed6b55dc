"""Extraction of one feature for one video: read the video and the stored inputs, compute, and store the result."""

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cached_property
from threading import Lock

from features.config.corrections import Timing
from features.config.keys import VideoFacts, feature_inputs, feature_keys, row_of, uncorrected_key
from features.config.schema import Config, open_store
from features.config.stages import Stages
from features.datasets.base import Video, files_of
from features.datasets.precomputed.boxes import video_input_digests
from features.extract.checked_writer import CheckedWriter
from features.extract.clips.function import FunctionBackend
from features.extract.feature import Extractor, VideoInput
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionRecipe
from features.extract.runtime.devices import configure_machine
from features.extract.runtime.fallbacks import collect_fallbacks
from features.extract.runtime.gpu_order import device_of_run
from features.extract.runtime.own_code import plugins_on
from features.extract.runtime.precision import recorded_precision
from features.extract.user_function import noting_opened_files
from features.pipeline.jobs.job import raise_if_cancelled
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.jobs.provisional_index import confirm_and_cache
from features.pipeline.state.dataset.sources import file_digests, has_digest, scan_cache_for
from features.pipeline.steps.evaluation.frame_differences import DifferencedVideo
from features.store.artifact import ArtifactWriter
from features.store.store import Store
from features.video.confirmation import is_unchanged
from features.video.index import VideoIndex
from features.video.scan import ScanCache
from features.video.scan_cache.signature import FileWatch, file_changed_error

# Each thread of a threaded feature holds up to 300 MB of frames and results, and one decoder cannot feed more of them.
MAX_BLOCK_THREADS = 16


def _no_progress(frames: int) -> None:
    """Report no progress, but raise if the job was cancelled."""
    raise_if_cancelled()


@dataclass(frozen=True)
class OpenVideo:
    """A video ready for extraction: its frames and stored inputs, and the `key` and `inputs` of its artifact."""

    source: VideoInput
    key: str
    inputs: Mapping[str, str]
    watch: FileWatch

    @property
    def frame_side(self) -> int:
        """The longest side of the source frames and the sampled frames, in pixels."""
        source = self.source
        return max(source.index.height, source.index.width, source.height, source.width)


class Extraction:
    """The extraction of one configured feature. Its network is loaded once, when the first video needs it.

    storing   total seconds that threads spent writing artifacts
    decoding  number of threads that decode one video

    With `differences`, reading a test video also notes its frame differences, for a baseline of the evaluation.
    It is True for all of them, or their IDs.
    """

    def __init__(
        self, config: Config, stages: Stages, name: str, threads: int, differences: bool | Collection[str] = False
    ) -> None:
        self.stages = stages
        self.name = name
        self.recipe = stages.feature(name)
        self.store: Store = open_store(config)
        self.scans: ScanCache = scan_cache_for(config, self.store)

        if stages.threaded(name):
            threads = min(threads, MAX_BLOCK_THREADS)
        self.threads = threads
        self.decoding = threads
        device = config.device if self.recipe.uses_gpu else "cpu"
        if self.recipe._computes_in_subprocess:
            self.machine = configure_machine(device, threads, for_subprocess=True)
        else:
            self.machine = configure_machine(device, threads)

        # The user's code may change the working folder while a thread reads ahead.
        self._work_folder = config.work.absolute()
        self.reader = config.reader
        self.checksum_cache = self._work_folder / "frame-checksums"

        self.storing = 0.0
        self._lock = Lock()
        self._fallbacks = 0  # networks that ended up on the CPU; known only once `extractor` is loaded
        self._differences = differences
        self._opened_early: dict[str, tuple[OpenVideo, ExitStack]] = {}

    @cached_property
    def extractor(self) -> Extractor:
        """The object that computes the feature, with its network loaded."""
        with collect_fallbacks() as problems, plugins_on(self.machine.device, self.recipe):
            extractor: Extractor = self.recipe.load(self.machine)
        self._fallbacks = len(problems)
        return extractor

    @property
    def device(self) -> str:
        """The device that the loaded networks run on: `cpu` after a fallback, `cuda:N+cpu` if only some fell back."""
        if not self._fallbacks:
            return self.machine.device
        networks = sum(backend.uses_gpu for backend in self.recipe.backends)
        return "cpu" if self._fallbacks >= networks else f"{self.machine.device}+cpu"

    @property
    def precision(self) -> str:
        """The precision in which the loaded built-in networks compute; "" if the feature has none."""
        own_flow = [self.recipe.flow] if isinstance(self.recipe, MotionRecipe) else []
        return recorded_precision(self.device, [self.recipe, *self.recipe.backends, *own_flow])

    def write(
        self, video: Video, index: VideoIndex, into: Store, progress: Callable[[int], None] = _no_progress
    ) -> int:
        """Compute one video from the inputs in this store, and write the artifact to `into`. Returns its frame count.

        `progress` receives the number of finished source frames.

        Raises SourceError if the video is unusable. Raises Transient, and writes nothing, if the video's files differ
        from the index or change during extraction, since the key would no longer match the content. The same applies to
        values that violate the feature's invariants.
        """
        with self.open(video, index) as opened:
            extractor = self.loaded_extractor()
            source = opened.source
            with (
                self.create(opened, into, self.precision) as out,
                plugins_on(self.machine.device, self.recipe),
                noting_opened_files(out),
            ):
                checked = CheckedWriter(out, self.recipe.invariants, opened.frame_side)
                extractor.extract(source, checked, lambda done: progress(done * index.frames // source.frames))
        return source.frames

    @contextmanager
    def open(self, video: Video, index: VideoIndex) -> Iterator[OpenVideo]:
        """Open a video's stored inputs. Raises Transient if its files differ from the index."""
        if video.id in self._opened_early:
            opened, stack = self._opened_early.pop(video.id)
            with stack:
                yield opened
        else:
            with ExitStack() as stack:
                yield self._open(video, index, stack)

    def _read_ahead(self, video: Video, index: VideoIndex) -> None:
        """Open a video before its turn, and start on its first batch for the user's clip function."""
        backend = self.loaded_extractor()
        assert isinstance(backend, FunctionBackend)
        with ExitStack() as stack:
            opened = self._open(video, index, stack)
            stack.enter_context(backend.reading_ahead(opened.source))
            self._opened_early[video.id] = opened, stack.pop_all()

    def stop_reading_ahead(self, keep: str | None = None) -> None:
        """Close the videos that were opened before their turn, except the one with the ID `keep`."""
        for name in self._opened_early.keys() - {keep}:
            _, stack = self._opened_early.pop(name)
            stack.close()

    def _open(self, video: Video, index: VideoIndex, stack: ExitStack) -> OpenVideo:
        """Derive a video's key from its files as they are now, and open its inputs on `stack`."""
        precomputed = [path for role in self.recipe.roles for path in files_of(video.files, role)]
        watch = FileWatch([video.path, *precomputed])
        matches_index = is_unchanged(video.path, index) or has_digest(self.scans, video, index.digest)
        if not matches_index:
            raise file_changed_error(video.path)

        files = video_input_digests(video, file_digests(self.scans, video, self.stages.roles))
        facts = VideoFacts.of_one(index.digest, files, Timing.of(index), video.id)
        columns = feature_keys(self.stages, facts)
        inputs = row_of(feature_inputs(self.stages, self.name, facts, columns), 0)
        keys = row_of(columns, 0)
        key = keys[self.name]
        self._log_if_corrected(video, key, inputs)

        source = self._input(video, index, keys, stack)
        if isinstance(source, DifferencedVideo):
            stack.callback(source.discard_if_changed, watch)
        return OpenVideo(source, key=key, inputs=inputs, watch=watch)

    def _log_if_corrected(self, video: Video, key: str, inputs: Mapping[str, str]) -> None:
        """Explain why a video is computed again if the store has it from before timestamps entered keys."""
        legacy_key = uncorrected_key(self.recipe, inputs)
        if legacy_key != key and self.store.has(self.recipe.kind, legacy_key):
            LOGGER.info("%s: an earlier version used wrong timestamps for its %s; recomputing", video.id, self.name)

    @contextmanager
    def create(self, video: OpenVideo, into: Store, precision: str = "") -> Iterator[ArtifactWriter]:
        """Yield the writer of a video's artifact, and commit it unless the video's files changed in the meantime.

        An artifact that is joined from segments gets its `precision` from them.
        """
        if self.machine.device != "cpu":
            self.loaded_extractor()  # only loading reveals a fallback, and a job that joins segments may not have

        with into.create(
            self.recipe.kind,
            video.key,
            recipe=self.recipe,
            inputs=video.inputs,
            names=video.source.names,
            device=device_of_run(self.device),
            precision=precision,
            threads=self.threads,
        ) as out:
            yield out
            video.watch.require_unchanged()
            confirm_and_cache(self.scans, video.source.video, video.source.index, self.decoding)
        self.count_storing(out.spent)

    def loaded_extractor(self) -> Extractor:
        """Return `extractor`, which is loaded only once even if several threads need it."""
        with self._lock:
            return self.extractor

    def count_storing(self, seconds: float) -> None:
        """Add to the total time spent writing artifacts. Thread-safe."""
        with self._lock:
            self.storing += seconds

    def _input(self, video: Video, index: VideoIndex, keys: Mapping[str, str], stack: ExitStack) -> VideoInput:
        """Build the extractor's input for a video, opening its upstream features and stored frames on `stack`."""
        upstream = {
            kind: stack.enter_context(self.store.open(kind, keys[name]))
            for kind, name in self.stages.reads(self.name).items()
        }

        stored = None
        may_read_stored_frames = self.recipe.kind != "frames" and "frames" in keys
        if may_read_stored_frames and self.store.has("frames", keys["frames"]):
            stored = stack.enter_context(self.store.open("frames", keys["frames"]))

        source = VideoInput(
            video,
            index,
            self.stages.sampling,
            upstream,
            stored,
            threads=self.decoding,
            reader=self.reader,
            checksum_cache=self.checksum_cache,
        )

        frames = self.stages.recipes["frames"]
        assert isinstance(frames, FramesRecipe)
        # With JPEG frames, the decoded pixels are not those that models and baselines get.
        has_final_pixels = stored is not None or not frames.needed
        if self._notes_differences(video) and has_final_pixels:
            return DifferencedVideo.of(source, frames, self._work_folder)
        return source

    def _notes_differences(self, video: Video) -> bool:
        if video.split != "test":
            return False
        if isinstance(self._differences, bool):
            return self._differences
        return video.id in self._differences
