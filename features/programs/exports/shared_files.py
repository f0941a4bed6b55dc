"""The forms in which trainings share the features of a trainer's layout, and how each layout links to them."""

import json
import os
from collections.abc import Sequence
from dataclasses import asdict, replace
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from features.config.stages import ModelStage
from features.errors import NotStored
from features.exchange.export.clips import StoredClips, describe_clips, write_trainer_clips
from features.exchange.export.cubes import export_for_cube_trainer
from features.exchange.export.output import file_names
from features.exchange.export.poses import read_consecutive_poses
from features.exchange.trainers.clips.shared.layout import TrainerLayout
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.cubes.table import CUBE_TRAINERS
from features.exchange.trainers.layouts import Trainer
from features.exchange.trainers.poses.layout import PoseLayout
from features.exchange.trainers.poses.table import POSE_LAYOUTS
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.estimates.sizes import feature_bytes
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import shared_exports, usable_rows
from features.pipeline.state.training.exports import ExportSize, SharedExport, Written
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.run_library import RunLibrary, require_planned_videos
from features.video.scan import open_scan_cache

# Stands for a video's name in those of its shared files.
STEM = "video"
_COPIES_OF_CUBES = {"lbrspr": 2}  # one set for its training, and one for its test


def layout_features(stage: ModelStage, trainer: Trainer) -> tuple[str, ...]:
    """Return the names of the features in a trainer's layout. A script may read further ones."""
    return tuple(map(stage.feature, trainer.reads))


def _layout_rows(data: ModelData) -> tuple[int, ...]:
    """Return the usable rows without those of the validation videos, which no layout has."""
    listed = set(data.training_rows)
    return tuple(row for row in usable_rows(data) if row in listed)


def trainer_export(data: ModelData, trainer: Trainer, crop: int | None, size: ExportSize) -> SharedExport:
    """Return the export of a model's features in a trainer's layout. Its lists and labels are each training's own."""
    if trainer.kind == "clips":
        return clip_export(data, data.stage.reads["clips"], TRAINERS[trainer.layout], crop, size)
    if trainer.kind == "poses":
        return _pose_export(data, trainer, size)
    return _cube_export(data, trainer, size)


def clip_export(data: ModelData, name: str, layout: TrainerLayout, crop: int | None, size: ExportSize) -> SharedExport:
    """Return the export of a clip feature in a layout's format. Its facts are each video's `StoredClips`, in order."""
    run = data.run
    library = cache(lambda: RunLibrary(data, {"clips": name}))
    together = _layout_rows(data) if layout.format.holds_many else ()
    ids = [run.videos[row].id for row in together]

    def write(row: int, folder: Path) -> Written:
        stems = file_names(ids, together=True) or {run.videos[row].id: STEM}
        stored = [describe_clips(library(), run.called, video) for video in stems]
        files = write_trainer_clips(library(), layout, stored, stems, crop, folder)
        summaries = [asdict(replace(each, dataset="", video="")) for each in stored]
        return Written(files[stems[stored[0].video]], {"videos": summaries})

    form = layout.format.encoding
    if layout.segments:
        form += "-segments"
    if crop is not None:
        form += f"-crop{crop}"
    return SharedExport(run, (name,), form, write, size, together, listing=json.dumps(ids))


def _pose_export(data: ModelData, trainer: Trainer, size: ExportSize) -> SharedExport:
    run = data.run
    name = trainer.layout
    library = cache(lambda: RunLibrary(data))
    scans = cache(lambda: open_scan_cache(run.store))

    def write(row: int, folder: Path) -> Written:
        people, _ = read_consecutive_poses(library(), scans(), run.called, run.videos[row], POSE_LAYOUTS[name])
        POSE_LAYOUTS[name].write(folder, STEM, people)
        return Written(_list_files(folder), {})

    return SharedExport(run, layout_features(data.stage, trainer), name, write, size)


def _cube_export(data: ModelData, trainer: Trainer, size: ExportSize) -> SharedExport:
    """Both trainers number the cubes and frames of a whole split, which has no abnormal training videos."""
    run = data.run
    name = trainer.layout
    together = _layout_rows(data)
    facts = [run.exported_facts[row] if run.videos[row].split == "train" else run.videos[row].id for row in together]

    def write(row: int, folder: Path) -> Written:
        for kind in CUBE_TRAINERS[name].reads:
            _, missing = export_for_cube_trainer(RunLibrary(data), run.config, kind, folder, name)
            if missing and kind == "cubes":
                raise NotStored(missing[0].strip())
        require_planned_videos(data, open_dataset(run.config))
        return Written(_list_files(folder), {})

    def layout_bytes(videos: RunVideos, rows: Sequence[int]) -> int:
        return _COPIES_OF_CUBES.get(name, 1) * size(videos, rows) + _image_bytes(run, name, videos, rows)

    listing = json.dumps([run.dataset.name, facts])
    return SharedExport(run, layout_features(data.stage, trainer), name, write, layout_bytes, together, listing)


def _image_bytes(run: Run, layout: str, videos: RunVideos, rows: Sequence[int]) -> int:
    """Estimate the size of the frames that a trainer of cubes reads as image files."""
    trainer = CUBE_TRAINERS[layout]
    if "frames" not in trainer.reads:
        return 0
    codec = "jpeg" if trainer.place(run.dataset.name).suffix == ".jpg" else "lossless"
    return feature_bytes(FramesRecipe.resolve(codec), videos, np.array(rows), run.stages.sampling)


def _list_files(folder: Path) -> list[Path]:
    return [Path(parent, name) for parent, _, names in os.walk(folder) for name in sorted(names)]


class LinkedVideos:
    """Gives a trainer's layout the files of a model's `trainer_export`, by video ID."""

    def __init__(self, data: ModelData, links: Links) -> None:
        run = data.run
        export = next(iter(shared_exports([data])))
        self._export = export
        self._dataset_name = run.called
        self.dataset = open_dataset(run.config)  # it lists the videos when an export first asks for them
        self._rows = {run.videos[row].id: row for row in data.trained_on.used}
        self._links = links
        self._files = cache(export.files)
        self._positions = {row: position for position, row in enumerate(export.together)}

    def describe(self, video: str) -> StoredClips:
        """Return the summary of a video's clips. Raises NotStored if it has none."""
        if video not in self._rows:
            raise NotStored(f"this run has no clips of {video}")
        summaries: list[dict[str, Any]] = self._files(self._row(video)).facts["videos"]
        facts = summaries[self._positions.get(self._rows[video], 0)]
        streams = tuple((stream, channels) for stream, channels in facts["streams"])
        return replace(StoredClips(**facts), dataset=self._dataset_name, video=video, streams=streams)

    def link(self, video: str, paths: Sequence[str]) -> None:
        """Make a video's clips appear under these paths."""
        self._links.add(self._files(self._row(video)), paths)

    def link_poses(self, video: str, layout: PoseLayout, folder: Path, clip: str) -> None:
        """Make a video's poses appear in `folder`, as `layout.write` would name them."""
        shared = self._files(self._row(video))
        stem = clip.replace("_", layout.separator)
        self._links.add(shared, [folder / name.replace(STEM, stem, 1) for name in shared.files])

    def link_cubes(self, folder: Path) -> None:
        """Make the cubes of all videos appear in `folder`."""
        self._links.add_tree(self._files(self._export.together[0]), folder)

    def _row(self, video: str) -> int:
        """Return the row that stands for a video's files, so that those of a whole dataset are checked only once."""
        return self._export.together[0] if self._export.together else self._rows[video]
