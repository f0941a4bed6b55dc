"""Frames, flow, boxes and cubes of a data set in the folders of LBR-SPR and HF2-VAD."""

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from features.config.schema import Config
from features.datasets.base import Split, Video
from features.datasets.clip_formats.lists import write_objects
from features.errors import ConfigError, NotStored
from features.exchange.export.cube_files import CubeTrainer, FrameCubes, Place, cube_trainer, frame_cubes
from features.exchange.export.output import file_names, placed, refuse_changed
from features.exchange.view.videos import footage_of
from features.extract.cubes.cut import hold_pixels
from features.extract.flow.backend import frame_flows
from features.extract.flow.recipe import working_scale
from features.pipeline.run_loader import open_dataset
from features.registry import nearest
from features.store.artifact import Artifact
from features.store.facts import VideoFacts
from features.store.library import Library
from features.utils.atomic import make_folder
from features.video.source import list_images

SPLITS: tuple[Split, Split] = ("train", "test")


@dataclass(frozen=True)
class Clip:
    """A video, the name of its folder, and what is known of its frames."""

    video: Video
    name: str
    facts: VideoFacts

    @property
    def frames(self) -> Sequence[str]:
        """The names of its frames: those of its images, or else their numbers."""
        if self.video.path.is_dir() and len(images := list_images(self.video.path)) == self.facts.frames:
            return [image.stem for image in images]
        return [f"{number:06d}" for number in range(self.facts.frames)]


@dataclass(frozen=True)
class Job:
    """A data set in the store, and where a trainer wants it.

    out      the folder to write into
    target   where this gets its place
    layout   the trainer's name
    dataset  the data set's name in the store
    """

    library: Library
    out: Path
    target: Path
    layout: str
    trainer: CubeTrainer
    place: Place
    dataset: str

    def path(self, template: str, split: Split) -> Path:
        """A path of the trainer's layout."""
        return self.out / template.format(name=self.place.name, folder=self.place.folder(split), split=split)

    def read(self, clip: Clip, kind: str) -> Artifact:
        """The artifact of a video."""
        return self.library.read(self.dataset, clip.video.id, kind)


def export_for_cubes(
    library: Library, config: Config, kind: str, out: Path, layout: str, replace: bool = False
) -> tuple[list[str], list[str]]:
    """Write one of `WRITERS` of the config's data set below `out`, the folder of the trainer's code.

    Returns lines about what was written, and a line for each video that lacks the artifact.
    Raises ConfigError if the trainer reads no such kind, or was made for flow or cubes of another form; and if one of
    its folders is there already with other files, or if a file would be replaced that may not be (`placed`).
    """
    trainer, dataset = cube_trainer(layout), open_dataset(config)
    if kind not in WRITERS:
        raise ConfigError(f"{layout} reads no {kind}{nearest(kind, WRITERS)}; it reads: {', '.join(WRITERS)}")
    job = Job(library, out, out, layout, trainer, trainer.place(dataset.name), config.called(dataset.name))
    parts: list[tuple[Split, list[Clip]]] = []
    missing: list[str] = []
    for split in _splits(kind, trainer):
        videos = [video for video in dataset.videos() if video.split == split]
        lacking = [] if kind == "labels" else _lacking(job, videos, "boxes" if kind == "frames" else kind)
        missing += lacking
        if videos and not lacking:
            parts.append((split, _clips(job, videos)))
    folders = [job.path(template, split) for split, _ in parts for template in trainer.folders.get(kind, ())]
    with placed(out, replace, folders) as place:
        there = dataclasses.replace(job, out=place)
        written = [line for split, clips in parts for line in WRITERS[kind](there, split, clips)]
    written = [line.replace(str(place), str(out), 1) for line in written]
    if kind == "labels" and trainer.lengths and dataset.name not in trainer.places:
        frames = [clip.facts.frames for _, clips in parts for clip in clips]
        written.append(f"write into {trainer.lengths}: testing_video_num {len(frames)}, testing_frames_cnt {frames}")
    return [*written, f"the trainer's name of this data set: {job.place.name}"], missing


def _lacking(job: Job, videos: Sequence[Video], kind: str) -> list[str]:
    """A line for each video without an artifact of a kind. If one is left out, the frames after it are misplaced."""
    lines = []
    for video in videos:
        try:
            job.library.read(job.dataset, video.id, kind).close()
        except NotStored as error:
            lines.append(f"  {error}")
    return lines


def _splits(kind: str, trainer: CubeTrainer) -> Sequence[Split]:
    if kind in ("frames", "flow"):
        return SPLITS
    return ("test",) if kind == "labels" else trainer.splits


def _clips(job: Job, videos: Sequence[Video]) -> list[Clip]:
    """The videos of a split in the trainer's order."""
    names, facts = file_names([video.id for video in videos]), job.library.dataset(job.dataset)
    return sorted((Clip(video, names[video.id], facts[video.id]) for video in videos), key=lambda clip: clip.name)


def _frames(job: Job, split: Split, clips: Sequence[Clip]) -> list[str]:
    """The pictures in which the boxes were found."""

    def write(video: Path, frame: str, picture: np.ndarray) -> None:
        _, data = cv2.imencode(job.place.suffix, picture[..., ::-1])
        (video / f"{frame}{job.place.suffix}").write_bytes(data.tobytes())

    folder = job.path(job.trainer.folders["frames"][0], split)
    _write_frames(job, folder, clips, partial(_pictures, job), write)
    return [f"{folder}: frames of {len(clips)} videos"]


def _write_frames(
    job: Job,
    folder: Path,
    clips: Sequence[Clip],
    read: Callable[[Clip], Iterator[np.ndarray]],
    write: Callable[[Path, str, np.ndarray], None],
) -> None:
    """Make a folder for each video, and `write` into it what is `read` of each frame, by the frame's name.

    If another one is there already, that is told after the first video, not after hours.
    """
    for clip in clips:
        make_folder(video := folder / clip.name)
        for name, values in zip(clip.frames, read(clip), strict=True):
            write(video, name, values)
        refuse_changed(video, job.target / video.relative_to(job.out))


def _pictures(job: Job, clip: Clip) -> Iterator[np.ndarray]:
    with job.read(clip, "boxes") as boxes:
        footage = footage_of(job.library, job.dataset, clip.video.id, {"boxes": boxes}, lambda: clip.video)
    return footage.frames(range(footage.count))


def _flow(job: Job, split: Split, clips: Sequence[Clip]) -> list[str]:
    """An array (height, width, 2) for each frame, in pixels of the flow's working size, as published."""

    def write(video: Path, frame: str, flow: np.ndarray) -> None:
        np.save(video / job.trainer.of_flow.format(frame=frame, suffix=job.place.suffix), flow)

    folder = job.path(job.trainer.folders["flow"][0], split)
    _write_frames(job, folder, clips, partial(_vectors, job), write)
    return [f"{folder}: flow of {len(clips)} videos"]


def _vectors(job: Job, clip: Clip) -> Iterator[np.ndarray]:
    with job.read(clip, "flow") as artifact:
        recipe = artifact.meta["recipe"]["parameters"]
        _require(job, clip, "flow", recipe, {"pairing": job.trainer.pairing})
        scale = working_scale(recipe["size"], *artifact["flow"].shape[2:])
        yield from (flow * scale for flow in frame_flows(artifact["flow"], range(clip.facts.frames)))


def _boxes(job: Job, split: Split, clips: Sequence[Clip]) -> list[str]:
    """One file for all frames of the split, with an array (k, 4) for each. Boxes without a pixel are left out."""
    frames: list[np.ndarray] = []
    for clip in clips:
        with job.read(clip, "boxes") as artifact:
            table = artifact.table("boxes")
        size = clip.facts.height, clip.facts.width
        for found in map(table.frame, range(table.frames)):
            frames.append(np.maximum(found[hold_pixels(found, *size), :4], 0))
    path = job.path(job.trainer.boxes, split)
    write_objects(path, frames)
    return [f"{path}: {sum(map(len, frames))} boxes in {len(frames)} frames"]


def _cubes(job: Job, split: Split, clips: Sequence[Clip]) -> list[str]:
    """The cubes of all frames of the split."""
    for clip in clips:
        with job.read(clip, "cubes") as artifact:
            recipe = artifact.meta["recipe"]["parameters"]
            _require(job, clip, "cubes", recipe, job.trainer.cubes)
            _require(job, clip, "flow", (recipe["flow"] or {}).get("parameters", {}), {"pairing": job.trainer.pairing})

    def frames() -> Iterator[FrameCubes]:
        for clip in clips:
            with job.read(clip, "cubes") as artifact:
                yield from frame_cubes(artifact)

    size = clips[0].facts.height, clips[0].facts.width
    count = job.trainer.write_cubes(job.out, job.place, split, frames(), size)
    return [f"{job.out / 'data'}: {count} cubes of {len(clips)} {split} videos"]


def _labels(job: Job, split: Split, clips: Sequence[Clip]) -> list[str]:
    """The labels of test videos. Raises ConfigError if that of a frame is unknown."""
    labels = {clip.name: clip.facts.labels for clip in clips}
    known = {name: found for name, found in labels.items() if found is not None and (found >= 0).all()}
    if unknown := next((name for name in labels if name not in known), None):
        raise ConfigError(f"the labels of {unknown} are not known, and {job.layout} needs those of all test videos")
    path = job.trainer.write_labels(job.out, job.place, known)
    return [f"{path}: labels of {len(known)} {split} videos"]


def _require(job: Job, clip: Clip, kind: str, recipe: Mapping[str, Any], wanted: Mapping[str, object]) -> None:
    """Raise ConfigError if the parameters of an artifact are not those that the trainer was made for."""
    for name, value in wanted.items():
        if recipe.get(name) != value:
            raise ConfigError(
                f"{kind} of {job.dataset}/{clip.video.id} has {name} {recipe.get(name)!r}, and {job.layout} needs "
                f"{value!r}; set {ADVICE[kind].format(job.layout)} below features in the config"
            )


# What to set for a trainer.
ADVICE = {"flow": "flow: {{pairing: {}, ...}}", "cubes": "cubes: {}"}
WRITERS: Mapping[str, Callable[[Job, Split, Sequence[Clip]], list[str]]] = {
    "frames": _frames,
    "flow": _flow,
    "boxes": _boxes,
    "cubes": _cubes,
    "labels": _labels,
}
