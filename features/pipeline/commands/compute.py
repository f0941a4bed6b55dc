"""The implementation of `features.compute`: in-process extraction for one video, with the pipeline's keys."""

import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from features.config.expansion.only import only_entry, replacement_notes
from features.config.resolve import resolve
from features.config.schema import Config, open_store, read_config, read_config_keys
from features.config.stages import Stages
from features.config.store_variable import warn_of_ignored_variable
from features.config.timm_keys import timm_key_variants
from features.datasets.base import Video
from features.datasets.discovery.file_types import is_video
from features.datasets.discovery.videos import skipped_image_notes
from features.datasets.folder.dataset import Folder
from features.datasets.precomputed.boxes import with_frame_offsets
from features.errors import ConfigError, ConfigErrors, SourceError, StoreError, Transient, WeightsUnavailable
from features.extract.motion.bursts import is_stamped_in_bursts
from features.extract.pretrained.weights import allow_missing_weights
from features.extract.user_function import own_environment
from features.installation import find_config_file
from features.pipeline.checks.required_weights import describe_missing_weights, own_missing_weights
from features.pipeline.checks.stale_results import require_current_results, reuse_warnings
from features.pipeline.commands.compute_manifest import add_to_manifest
from features.pipeline.jobs.artifact_wait import artifact_lock
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.notices.missed_people import warn_of_missed_people
from features.pipeline.planning.run_loader import build_run, list_videos, open_dataset
from features.pipeline.state.dataset.sources import cached_index, file_digests, index_video, scan_cache_for
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run
from features.pipeline.steps.extraction.video import Extraction
from features.pipeline.steps.repair import with_repairs
from features.registry import names, require_name
from features.store.artifact import Artifact
from features.store.sharing.linked import with_linked_stores
from features.user_code.failures import runs_foreign_code
from features.user_code.references import anchor_override, map_references
from features.user_code.running.function_objects import registered_functions
from features.user_code.running.loader import reject_call_on_import
from features.utils.process.interrupts import entering_safely, remembering_interrupts, unless_interrupted
from features.utils.process.signal_errors import call_until_signal_error
from features.utils.process.system import usable_cores
from features.validation import FeatureMissing, require_known
from features.video.index import VideoIndex, describe_defects, describe_gaps

# The config keys that affect features. The others concern models, reports or scheduling.
COMPUTE_CONFIG_KEYS = (
    "store",
    "weights",
    "device",
    "format",
    "reader",
    "dataset",
    "published",
    "retry",
    "work",
    "features",
)
THREAD_VARIABLES = ("OMP_NUM_THREADS", "MKL_NUM_THREADS")


class _Artifacts(dict[str, Artifact]):
    """The result of `features.compute`, which explains a missing feature."""

    def __missing__(self, name: str) -> Artifact:
        advice = '; frames need a codec to be stored, as in frames={"codec": "lossless"}' if name == "frames" else ""
        raise KeyError(f"no feature {name} was stored; available: {', '.join(self)}{advice}")


def compute_features(
    video: object, options: Mapping[str, Any], file: Path | str | None, threads: int | None, keep: bool
) -> dict[str, Artifact]:
    """Compute or reuse the features of one video in this process. Implements `features.compute`."""
    reject_call_on_import("features.compute")
    threads = _plain_value(threads)
    if threads is not None and (not isinstance(threads, int) or threads < 1):
        raise ConfigError(f"'threads' is {threads!r}; expected a positive integer")

    def compute() -> dict[str, Artifact]:
        with registered_functions() as register:
            path = _video_path(video)
            config = _config(options, file, register)
            if "store" not in options:
                warn_of_ignored_variable(config)
            return _compute(path, config, threads, keep)

    return call_until_signal_error(compute, runs_foreign_code)


def _compute(path: Path, config: Config, threads: int | None, keep: bool) -> dict[str, Artifact]:
    stages = _resolve(config)
    if not stages.features:
        raise ConfigError('no feature is requested; name one, e.g. flow="dis", or store frames with frames="jpeg"')
    run = _open_run(config, stages, path)
    require_current_results(run)
    _require_weights(run)
    for warning in reuse_warnings(run):
        LOGGER.warning("%s", warning)
    threads = threads or _default_threads()
    artifacts = _Artifacts()
    with entering_safely(_restored_threads()):
        for name in stages.features:
            artifacts[name] = with_repairs(partial(_open_or_compute, run, name, threads), lambda: run, threads, [])
    warn_of_missed_people(run, artifacts)
    if keep:
        _protect(run)
    return artifacts


def _resolve(config: Config) -> Stages:
    """Resolve the recipes. An error advises an argument instead of a config, and omits the resolver's traceback."""
    try:
        with allow_missing_weights():
            return resolve(config, open_dataset(config).name)
    except ConfigError as error:
        for each in error.args if isinstance(error, ConfigErrors) else [error]:
            if isinstance(each, FeatureMissing):
                each.place = "as an argument of features.compute"
        raise error.with_traceback(None) from None


def _video_path(video: object) -> Path:
    """Validate the `video` argument and return it as a path."""
    if not isinstance(video, str | os.PathLike):
        raise ConfigError(f"'video' is a {type(video).__name__}; expected the path of one video file or image folder")
    path = Path(video).expanduser()
    if not path.exists():
        raise SourceError(f"{path} does not exist; check the path")
    if not path.is_dir() and not is_video(path):
        raise SourceError(f"{path} is not a video; pass a video file or a folder of images")
    return path


def _config(options: Mapping[str, Any], file: Path | str | None, register: Callable[[str, Any], Any]) -> Config:
    """Build a config from keyword arguments, which override the keys and features of the config file."""
    kinds = names("feature")
    if "captions" in options:
        require_name("feature", "captions")  # its error points to the example
    require_known("features.compute", options, [*kinds, *COMPUTE_CONFIG_KEYS], "argument")
    from_file = {} if file is None else read_config_keys(find_config_file(str(file)))
    values = {key: value for key, value in from_file.items() if key in (*COMPUTE_CONFIG_KEYS, "only")}
    values |= {key: value for key, value in options.items() if key in COMPUTE_CONFIG_KEYS and value is not None}
    chosen = {**(values.get("features") or {}), **{kind: options[kind] for kind in kinds if kind in options}}
    features = {kind: register(kind, _plain_value(choice)) for kind, choice in chosen.items() if choice is not None}
    if file is not None:
        features = map_references({"features": features}, partial(anchor_override, config=Path(file)))["features"]
    values = {"dataset": "folder", **values, "features": features}
    config = read_config(values)
    for note in replacement_notes(values | {"features": chosen}):
        LOGGER.warning("%s", note)
    # None removes a feature, also one that the dataset has by default.
    removed = chosen.keys() - features.keys() - set(only_entry(values)[1].get("features", ()))
    kept = {kind: choice for kind, choice in config.features.items() if kind not in removed}
    return config.model_copy(update={"features": kept, "models": ()})


def _plain_value(value: Any) -> Any:
    """Convert paths, and the numbers of NumPy and torch, to what a config file would hold, at any depth."""
    if isinstance(value, Mapping):
        return {name: _plain_value(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        entries = [_plain_value(entry) for entry in value]
        return entries if isinstance(value, list) else tuple(entries)
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    return np.asarray(value).tolist() if hasattr(value, "__array__") and not callable(value) else value


def _open_run(config: Config, stages: Stages, path: Path) -> Run:
    """Open a run for one video, indexing it unless it is in the scan cache."""
    dataset = Folder(path, config.work / "datasets", labels="none")
    listed = list_videos(config, dataset, stages)
    if len(listed) != 1:
        raise ConfigError(
            f"{path} contains {len(listed):,} videos; call compute() once per video, or use `features run`"
        )
    store = open_store(config)
    if not store.others:
        store = with_linked_stores(store)
        config = config.model_copy(update={"store": (store.path, *(other.path for other in store.others))})
    scans = scan_cache_for(config, store)
    video = listed[0]
    index = cached_index(scans, video) or index_video(scans, video)
    for remark in filter(None, (describe_defects(index), describe_gaps(index))):
        LOGGER.warning("%s: %s", path, remark)
    for note in skipped_image_notes([video.path]):
        LOGGER.warning("%s", note)
    files = {role: [file_digest] for role, file_digest in file_digests(scans, video, stages.roles).items()}
    videos = _video_table(with_frame_offsets(listed, [index.frames]), index, files)
    runs = [build_run(config, "", dataset, variant, store, videos) for variant in timm_key_variants(stages)]
    return max(runs, key=lambda run: sum(present[0] for present in run.present.values()))


def _video_table(listed: Sequence[Video], index: VideoIndex, files: Mapping[str, list[str]]) -> RunVideos:
    """Build the video table of a run that has a single, already indexed video."""
    numbers = (np.array([value]) for value in (index.frames, index.height, index.width, index.rate))
    frames, heights, widths, rates = numbers
    return RunVideos(
        listed,
        [index.digest],
        [""],
        frames,
        heights,
        widths,
        rates,
        files,
        {0: index.to_json()},
        gapped={0} if index.gaps else set(),
        in_bursts={0} if is_stamped_in_bursts(index) else set(),
    )


def _require_weights(run: Run) -> None:
    """Raise one WeightsUnavailable for all weights that the missing features need."""
    pending = [name for name in run.stages.features if not run.present[name][0]]
    missing = [weights for name in pending for weights in own_missing_weights(run.stages, name)]
    if missing:
        raise WeightsUnavailable(describe_missing_weights(missing, run.config))


def _open_or_compute(run: Run, name: str, threads: int) -> Artifact:
    """Open one feature, computing it first if no store has it."""
    store, kind, key = run.store, run.stages.recipes[name].kind, run.keys[name][0]
    if run.config.retry == "failed":
        store.forget_failure(kind, key)
    with artifact_lock(store, kind, key) as must_compute:
        if must_compute:
            _extract_feature(run, name, threads)
    if not store.has(kind, key) and (failure := store.failure(kind, key)):
        raise SourceError(f'{name} failed in an earlier run: {failure.reason}; pass retry="failed" to try again')
    return store.open(kind, key)


def _extract_feature(run: Run, name: str, threads: int) -> None:
    video = run.videos[0]
    extraction = Extraction(run.config, run.stages, name, threads)
    environment = own_environment(extraction.recipe)
    try:
        with remembering_interrupts(), unless_interrupted(), entering_safely(environment()):
            extraction.write(video, run.index(0), run.store)
    except SourceError as error:
        if not isinstance(error, Transient):
            run.store.fail(extraction.recipe.kind, run.keys[name][0], str(error), name=video.id, where=str(video.path))
        raise


def _default_threads() -> int:
    limit = os.environ.get(THREAD_VARIABLES[0], "")
    return int(limit) if limit.isdecimal() and int(limit) else usable_cores()


@contextmanager
def _restored_threads() -> Iterator[None]:
    """Restore the caller's thread settings, which an extraction changes for the whole process."""
    import cv2

    variables = {name: os.environ.get(name) for name in THREAD_VARIABLES}
    torch = sys.modules.get("torch")
    opencv_threads = cv2.getNumThreads()
    torch_threads = torch.get_num_threads() if torch else 0
    try:
        yield
    finally:
        for name, value in variables.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
        cv2.setNumThreads(opencv_threads)
        if torch:
            torch.set_num_threads(torch_threads)


def _protect(run: Run) -> None:
    """Protect the artifacts from `features gc`. If the store is read-only, only log a warning."""
    try:
        add_to_manifest(run)
    except (StoreError, OSError) as error:
        LOGGER.warning("the features of %s are not protected from features gc: %s", run.videos[0].path, error)
