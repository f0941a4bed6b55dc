"""A trainer's layout with `test_labels: false`: its features and lists, with nothing that tells a test video's label.

The file with the test labels is left out, or holds NaN. With placeholders such as zeros, code that keeps its best
checkpoint would silently keep an arbitrary one.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import NORMAL, Annotation
from features.datasets.files import write_array
from features.errors import ConfigError
from features.exchange.export.clips import StoredClips, modality_of, require_listable, write_lists
from features.exchange.export.poses import read_consecutive_poses
from features.exchange.trainers.clips.shared.lists import (
    NORMAL_CODE,
    XD_NORMAL_MARKER,
    ClipExport,
    ClipVideo,
    video_codes,
)
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.layouts import Trainer
from features.exchange.trainers.poses.table import POSE_LAYOUTS
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, write_score_order
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import RunRecipe
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.run_library import RunLibrary
from features.programs.exports.shared_files import LinkedVideos
from features.programs.exports.unlabelled_export import anonymous_name
from features.video.scan import open_scan_cache

# The loaders of UCF-Crime and XD-Violence recognise a normal training video by one of these words.
_NORMAL_SUFFIX = f"_Normal{XD_NORMAL_MARKER}"

# (split, the name in the layout) -> a video's row.
Rows = dict[tuple[str, str], int]


def layout_names(trainer: Trainer, sources: Iterable[str], scene: int = 1) -> dict[str, str]:
    """Return digest -> name for one split's videos, in the order of both. Loaders of poses parse two numbers."""
    ordered = sorted(set(sources))
    if trainer.kind == "poses":
        return {source: f"{scene:02d}_{number:04d}" for number, source in enumerate(ordered, 1)}
    return {source: anonymous_name(source) for source in ordered}


def listed_name(name: str, training_class: str) -> str:
    """Return a video's name in the lists of clips."""
    return name + _NORMAL_SUFFIX if training_class == NORMAL else name


def export_unlabelled_layout(data: ModelData, trainer: Trainer, crop: int | None, folder: Path, links: Links) -> None:
    """Write the layout, and `test.csv` with the test videos in the order of its lists and folders."""
    run = data.run
    rows: Rows = {(run.videos[row].split, name): row for row, name in _name_rows(data, trainer).items()}
    linked = LinkedVideos(data, links)
    if trainer.kind == "clips":
        lengths = _export_clips(run, linked, trainer, rows, crop, folder)
    else:
        lengths = _export_poses(run, RunLibrary(data), linked, trainer, rows, folder)
    write_score_order(folder / SCORE_ORDER_NAME, lengths.items())


def _name_rows(data: ModelData, trainer: Trainer) -> dict[int, str]:
    """Return row -> name, in the order of the splits and the names."""
    assert isinstance(data.recipe, RunRecipe)
    # The inputs of both splits share a folder, so their numbers must differ.
    scenes = {"train": 2 if data.recipe._plain_inputs else 1, "test": 1}
    digests = data.run.videos.digests
    names: dict[int, str] = {}
    for split, scene in scenes.items():
        of_split = (row for row in data.trained_on.used if data.run.videos[row].split == split)
        rows = sorted(of_split, key=digests.__getitem__)
        by_source = layout_names(trainer, (digests[row] for row in rows), scene)
        names |= {row: by_source[digests[row]] for row in rows}
    return names


def unlabelled_names(data: ModelData, trainer: Trainer) -> dict[int, str]:
    """Return row -> a video's name in the layout's lists and folders."""
    names = _name_rows(data, trainer)
    if trainer.kind != "clips":
        return names
    return {row: listed_name(name, data.run.training_category(row)) for row, name in names.items()}


def write_unlabelled_lists(
    run: Run, trainer: Trainer, stored: Sequence[StoredClips], rows: Rows, crop: int | None, folder: Path
) -> ClipExport:
    """Write the lists of clips, in which the test videos count as normal. Raises ConfigError for unsuitable clips."""
    require_listable(stored, trainer.layout)
    if not all(each.consecutive for each in stored):
        advice = "add 'length: 16, stride: 16, fps: null' to 'clips', import such features, or remove 'layout'"
        raise ConfigError(f"layout {trainer.layout!r} needs consecutive clips of 16 frames; {advice}")

    videos = [
        _anonymous_video(run, row, name, clips) for ((_, name), row), clips in zip(rows.items(), stored, strict=True)
    ]
    modality = modality_of(stored[0]) or "rgb"
    export = write_lists(TRAINERS[trainer.layout], stored, videos, run.dataset.classes, modality, crop, folder, folder)
    for truth in folder.glob("gt*.npy"):  # VadCLIP's segments would show every test video as normal; others are empty
        truth.unlink()
    return export


def _anonymous_video(run: Run, row: int, name: str, clips: StoredClips) -> ClipVideo:
    category = run.training_category(row)
    return ClipVideo(
        name=listed_name(name, category),
        split=run.videos[row].split,
        annotation=Annotation(category or NORMAL),
        labels=None,
        rows=clips.rows,
        aligned=True,
        codes=video_codes(clips.video) if category else NORMAL_CODE,
    )


def _export_clips(
    run: Run, linked: LinkedVideos, trainer: Trainer, rows: Rows, crop: int | None, folder: Path
) -> dict[str, int]:
    """Return each test video's name -> its frames."""
    stored = [linked.describe(run.videos[row].id) for row in rows.values()]
    export = write_unlabelled_lists(run, trainer, stored, rows, crop, folder)
    for video, clips in zip(export.videos, stored, strict=True):
        linked.link(clips.video, export.files[video.name])
    return {video.name: CLIP_FRAMES * video.rows for video in export.of_split("test")}


def _export_poses(
    run: Run, library: RunLibrary, linked: LinkedVideos, trainer: Trainer, rows: Rows, folder: Path
) -> dict[str, int]:
    """Return each test video's name -> its frames. These trainers take all their training videos for normal."""
    layout = POSE_LAYOUTS[trainer.layout]
    root = folder / layout.root
    scans = open_scan_cache(run.store)
    lengths = {}
    for (split, name), row in rows.items():
        if split == "train" and run.training_category(row) != NORMAL:
            continue
        linked.link_poses(run.videos[row].id, layout, root / layout.poses[split], name)
        if split == "test":  # its evaluation takes the videos and their lengths from the masks
            _, frames = read_consecutive_poses(library, scans, run.called, run.videos[row], layout)
            lengths[name] = frames.index().frames if frames.numbers is None else len(frames.numbers)
            write_array(root / layout.masks / f"{name}.npy", np.full(lengths[name], np.nan))
    return lengths
