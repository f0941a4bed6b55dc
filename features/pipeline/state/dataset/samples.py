"""A run on a sample: a folder with clearly fewer videos than an earlier run had. It never replaces that run."""

import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.errors import StoreError
from features.pipeline.state.run import Run
from features.store.lookup.naming import FOLDER_DATASET
from features.store.manifest import Manifest, manifest_name
from features.store.runs.data import dataset_kind, dataset_options
from features.utils.files.local_paths import relative_if_inside


def count_videos(run: Run) -> int:
    """Count the videos in a run's folder, with those that `limit` leaves out."""
    count = _count_in_folder([video.id for video in run.videos], run.config.asked) + run.left_out.total
    if _has_normal_folder(run.config.asked):
        count -= run.left_out.counts.get("train", 0)
    return count


def count_listed_videos(manifest: Manifest) -> int:
    """Count the videos that an earlier run had in its folder."""
    return sum(_count_in_folder(videos, manifest.asked) for videos in manifest.datasets.values())


def _count_in_folder(ids: Collection[str], asked: Mapping[str, Any]) -> int:
    """Leave out the videos of the option `normal`. A sample has them too, and would pass for the whole folder."""
    if not _has_normal_folder(asked):
        return len(ids)
    return sum(not video.startswith("normal/") for video in ids)


def _has_normal_folder(asked: Mapping[str, Any]) -> bool:
    return dataset_kind(asked) == FOLDER_DATASET and dataset_options(asked).get("normal", "none") != "none"


def is_sample_of(run: Run, earlier: Manifest) -> bool:
    """Return whether a run's folder has less than nine tenths as many videos as an earlier run."""
    return 10 * count_videos(run) < 9 * count_listed_videos(earlier)


def recorded_folder(manifest: Manifest) -> str:
    """Return the folder of a run of this project; "" for a benchmark's in a file, before 0.9.0."""
    folder = manifest.folder or manifest.place or manifest.identity.root
    return relative_if_inside(Path.cwd(), folder) if folder else ""


def set_apart_from_sample(former: Manifest, run: Run) -> Manifest | None:
    """Add its `root` to the name of a run whose file now names a sample. It would otherwise count as an old version.

    The sample's run stays in the same way once the full folder has returned. Returns None for any other run.
    """
    name = former.identity
    if name.root or name.videos:
        return None

    folder = recorded_folder(former)
    current = run.config.find_root()
    is_elsewhere = folder and current and os.path.realpath(folder) != os.path.realpath(current)
    if not is_elsewhere:
        return None

    if is_sample_of(run, former) or (Path(folder).exists() and has_returned(run)):
        return former.renamed(name._replace(data=name.data | {f"root={folder}"}))
    return None


def has_returned(run: Run) -> bool:
    """Return whether a run's folder of own videos is that of a run which was set apart. It may take its name back."""
    if not run.config.own_folder:
        return False
    name = run.identity
    folder = relative_if_inside(Path.cwd(), run.config.own_folder)
    apart = name._replace(data=name.data | {f"root={folder}"})
    with suppress(StoreError):
        return not name.root and bool(run.manifests.read_current(run.store, manifest_name(apart, run.called)))
    return False
