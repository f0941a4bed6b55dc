"""Whether a sample stands in for videos that cannot be read now. Their alarm clips could not be cut again."""

import os
from pathlib import Path

from features.errors import FeaturesError
from features.pipeline.planning.moved_folders import folder_of
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.samples import is_sample_of
from features.pipeline.state.dataset.sources import lookup_videos, scan_cache_for
from features.pipeline.state.manifest import runs_of_same_file
from features.pipeline.state.run import Run
from features.pipeline.state.training.validation_videos import listed_with_validation
from features.store.manifest import Manifest
from features.store.runs.moves import without_replaced


def is_sample_of_lost_folder(run: Run) -> bool:
    """Return whether the config has a run on more videos of this dataset, and any of them cannot be read now."""
    latest_by_folder: dict[str, Manifest] = {}
    for earlier in _standing_runs(run):
        if is_sample_of(run, earlier) and _shares_name_or_video(earlier, run):
            latest_by_folder.setdefault(folder_of(earlier, run), earlier)

    # A video that was deleted from the run's own folder takes its clips with it.
    elsewhere = (folder for folder in latest_by_folder if not _is_own_folder(folder, run))
    return any(_digests(latest_by_folder[folder]) - _readable_digests(folder, run) for folder in elsewhere)


def _standing_runs(run: Run) -> list[Manifest]:
    """Return the config's runs in all stores, with any overrides, since they all write to its work folder."""
    stores = (run.store, *run.store.others)
    return [each for store in stores for each in without_replaced(runs_of_same_file(run, store))]


def _shares_name_or_video(earlier: Manifest, run: Run) -> bool:
    return run.called in earlier.datasets or not _digests(earlier).isdisjoint(run.videos.digests)


def _digests(earlier: Manifest) -> set[str]:
    return {digest for videos in earlier.datasets.values() for digest in videos.values() if digest}


def _is_own_folder(folder: str, run: Run) -> bool:
    own = run.config.find_root()
    return bool(folder and own and os.path.realpath(folder) == os.path.realpath(own))


def _readable_digests(folder: str, run: Run) -> set[str]:
    """Return the known digests of a folder's videos. An unplugged disk may leave a mount point, links or files."""
    if not folder:
        return set()

    config = run.config.model_copy(update={"root": Path(folder)})
    try:
        listed = listed_with_validation(config, open_dataset(config))
        readable = [video for video in listed if os.access(video.path, os.R_OK)]
        return set(lookup_videos(scan_cache_for(config, run.store), readable, roles=()).digests)
    except FeaturesError, OSError, ValueError:
        return set()
