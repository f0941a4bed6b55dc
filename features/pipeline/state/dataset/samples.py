"""A run on a sample: a folder with clearly fewer videos than an earlier run had. It never replaces that run."""

import os
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from features.pipeline.state.run import Run
from features.store.lookup.naming import FOLDER_DATASET
from features.store.manifest import Manifest, is_superseded, manifest_name
from features.store.runs.data import dataset_kind, dataset_options
from features.store.runs.names import RunName, name_of, parse_name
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
    folder = manifest.folder or manifest.place or name_of(manifest).root
    return relative_if_inside(Path.cwd(), folder) if folder else ""


def set_apart_from_sample(former: Manifest, run: Run) -> Manifest:
    """Add its `root` to the name of a run whose file now names a sample. It would otherwise count as an old version.

    The sample's run stays in the same way once the full folder has returned.
    """
    name = name_of(former)
    if name.root or name != parse_name(run.origin or run.named):
        return former

    folder = recorded_folder(former)
    current = run.config.find_root()
    is_elsewhere = folder and current and os.path.realpath(folder) != os.path.realpath(current)
    if not is_elsewhere:
        return former

    if is_sample_of(run, former) or (Path(folder).exists() and has_returned(run)):
        return replace(former, origin=str(RunName(name.config, name.data | {f"root={folder}"})))
    return former


def has_returned(run: Run) -> bool:
    """Return whether a run's folder of own videos is that of a run which was set apart. It may take its name back."""
    own = manifest_name(run.named, run.called)
    names = (name for name in run.store.manifest_names() if name.startswith(own) and is_superseded(name))
    apart = (each for each in run.manifests.read_all(run.store, names) if each.place and name_of(each).root)
    return any(each.place == run.config.own_folder for each in apart)
