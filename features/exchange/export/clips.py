"""Clip features from the store as files; for a trainer also with the lists and the ground truth that it reads."""

import dataclasses
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.config.schema import Config
from features.datasets.annotations.clip_labels import runs_of
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Video
from features.datasets.clip_formats import clip_format
from features.datasets.clip_formats.base import UNTRAINED, ClipFile, ClipFormat, of_array
from features.datasets.clip_formats.lists import ClipVideo, Export
from features.datasets.clip_formats.trainers import trainer
from features.errors import ConfigError, NotStored
from features.exchange.export.output import file_names, placed, refuse_replaced
from features.exchange.view.videos import index_of
from features.extract.clips.segments import sultani_segments, unit_length
from features.extract.clips.table import read_clips
from features.pipeline.run_loader import open_dataset
from features.store.artifact import Artifact
from features.store.library import Library

CLIP_FRAMES = 16


@dataclass(frozen=True)
class StoredClips:
    """The clips of one video in the store.

    segments   whether rows are segments already
    aligned    whether row k is the clip of frames 16 k to 16 k + 15 of the source
    untrained  whether a network with random weights made them
    """

    dataset: str
    video: str
    rows: int
    crops: int
    segments: bool
    aligned: bool
    untrained: bool


def export_clips(
    library: Library,
    videos: Sequence[tuple[str, str]],
    out: Path,
    format_name: str,
    crop: int | None,
    replace: bool = False,
) -> tuple[list[str], list[str]]:
    """Write the features of each (data set, video). Names of files say if a network was untrained.

    Returns a line for each file, and a line for each video without clips.
    Raises ConfigError for untrained features if the format does not leave the names of files free, and if a file would
    be replaced that may not be (`placed`).
    """
    chosen = clip_format(format_name)
    stored, missing = _find(library, videos)
    if not chosen.by_video:
        _refuse_untrained(stored, f"format {chosen.name!r}")
    names = file_names([each.video for each in stored])
    names |= {each.video: names[each.video] + UNTRAINED for each in stored if each.untrained}
    with placed(out, replace) as folder:
        features = ((names[each.video], clips) for each, clips in _read(library, stored, crop))
        files = _moved(chosen.write(folder, features), folder, out)
    return [_written(each, files[names[each.video]]) for each in stored], missing


def _moved(files: Mapping[str, Sequence[Path]], folder: Path, out: Path) -> dict[str, list[Path]]:
    """The files of a folder when they have their places below `out`."""
    return {video: [out / path.relative_to(folder) for path in paths] for video, paths in files.items()}


def _written(stored: StoredClips, paths: Sequence[Path]) -> str:
    others = f" and {len(paths) - 1} more" if len(paths) > 1 else ""
    return f"{paths[0]}{others}: {stored.rows} {'segments' if stored.segments else 'clips'}"


def _refuse_untrained(stored: Sequence[StoredClips], layout: str) -> None:
    """Raise ConfigError for features of an untrained network: in this layout nothing would say so."""
    found = next((each for each in stored if each.untrained), None)
    if found is not None:
        raise ConfigError(
            f"clips of {found.dataset}/{found.video} are by an untrained network, and the names of files cannot say so "
            f"in {layout}; name weights below clips in the config, or export with --format rtfm"
        )


def export_for_trainer(
    library: Library, config: Config, out: Path, layout: str, modality: str, crop: int | None, replace: bool = False
) -> tuple[list[str], list[str]]:
    """Write the features of the config's data set with the lists and the ground truth that a trainer reads.

    Returns lines about what was written, and a line for each video without clips.
    Raises ConfigError if the trainer cannot use them, or if a file would be replaced that may not be (`placed`).
    """
    chosen, dataset = trainer(layout), open_dataset(config)
    called = config.called(dataset.name)
    listed = {video.id: video for video in dataset.videos()}
    stored, missing = _find(library, [(called, video) for video in listed])
    _refuse_untrained(stored, f"layout {layout!r}")
    names = file_names([each.video for each in stored], together=True)
    videos = [_clip_video(dataset, listed[each.video], names[each.video], each, library) for each in stored]
    chosen.check(videos)
    features = Path(chosen.features.format(modality))
    places = {each.video: chosen.place(video) for each, video in zip(stored, videos, strict=True)}
    with placed(out, replace) as folder:
        # Lists come first: if one of them would replace another, that is told before features are written for hours.
        files = _moved(_named(chosen.format, folder, stored, places, crop), folder, out.absolute() / features)
        by_name = {names[each.video]: files[each.video] for each in stored}
        remarks = chosen.finish(Export(folder, videos, by_name, called.replace("/", "-"), dataset.classes))
        if not replace:
            refuse_replaced(folder, out)
        clips = (
            (places[each.video], _segments(found, each) if chosen.segments else found)
            for each, found in _read(library, stored, crop)
        )
        chosen.format.write(folder / features, clips)
    return [f"{out / features}: features of {len(videos)} videos", *remarks], missing


def _named(
    chosen: ClipFormat, folder: Path, stored: Sequence[StoredClips], places: Mapping[str, str], crop: int | None
) -> dict[str, list[Path]]:
    """The files that each video will have. The first of each number of crops is written empty, and deleted.

    Raises ConfigError if the format holds one view, and there are several crops.
    """
    endings: dict[int, list[str]] = {}
    found = {}
    for each in stored:
        begin, crops = "" if chosen.holds_many else places[each.video], 1 if crop is not None else each.crops
        if crops not in endings:
            empty = ClipFile(each.video, 0, crops, 1, lambda first, after: np.empty(0))
            made = chosen.write(folder, [(places[each.video], empty)])[places[each.video]]
            endings[crops] = [str(path.relative_to(folder)).removeprefix(begin) for path in made]
            for path in made:
                path.unlink()
        found[each.video] = [folder / f"{begin}{ending}" for ending in endings[crops]]
    return found


def _clip_video(dataset: Dataset, video: Video, name: str, stored: StoredClips, library: Library) -> ClipVideo:
    """What a trainer's lists say of a video. If labels are intervals, the video itself says how long it is.

    Where a data set has labels of frames and no list of abnormal stretches, these are found in the labels.
    """
    labels = dataset.labels(video.id)
    if labels is None:
        labels = dataset.labels_for(video.id, index_of(library, video).frames)
    annotation = video.annotation or _annotation(video, labels)
    if annotation.abnormal and annotation.runs is None and labels is not None and (labels >= 0).all():
        annotation = dataclasses.replace(annotation, runs=runs_of(labels))
    return ClipVideo(name, video.split, annotation, labels, stored.rows, stored.aligned)


def _annotation(video: Video, labels: np.ndarray | None) -> Annotation:
    """The category of a video that its data set does not annotate: from its labels. Training videos are normal."""
    if (labels is None or (labels < 0).all()) and video.split == "test":
        raise ConfigError(f"{video.id} has no label, which lists of trainers need; leave --layout out")
    abnormal = labels is not None and bool((labels == 1).any())
    return Annotation(ABNORMAL if abnormal else NORMAL)


def _find(library: Library, videos: Iterable[tuple[str, str]]) -> tuple[list[StoredClips], list[str]]:
    """The clips of videos that are in the store, and a line for each video without clips.

    Raises NotStored if no video has clips.
    """
    found: list[StoredClips] = []
    missing: list[str] = []
    for dataset, video in videos:
        try:
            with library.read(dataset, video, "clips") as artifact:
                found.append(_describe(dataset, video, artifact))
        except NotStored as error:
            missing.append(f"  {error}")
    if not found:
        raise NotStored(missing[0].strip() if missing else "no videos; check the config")
    return found, missing


def _describe(dataset: str, video: str, artifact: Artifact) -> StoredClips:
    clips, recipe = read_clips(artifact), artifact.meta["recipe"]["parameters"]
    segments = recipe["source"]["parameters"].get("layout") == "segments"
    native = recipe["frames"]["parameters"]["policy"] == "native"
    in_row = (clips.start[:-1] == CLIP_FRAMES * np.arange(len(clips) - 1)).all()
    aligned = native and not segments and bool(in_row) and bool((clips.stop - clips.start).max() <= CLIP_FRAMES)
    return StoredClips(dataset, video, len(clips), clips.features.shape[1], segments, aligned, artifact.untrained)


def _read(library: Library, stored: Sequence[StoredClips], crop: int | None) -> Iterator[tuple[StoredClips, ClipFile]]:
    """The features of one video after the other, each open until the next; only one crop if `crop` is set."""
    for each in stored:
        with library.read(each.dataset, each.video, "clips") as artifact:
            found = of_array(each.video, read_clips(artifact).features)
            if crop is not None and not 0 <= crop < found.crops:
                raise ConfigError(f"{each.video} has {found.crops} crops, so there is no --crop {crop}")
            yield each, found if crop is None else found.crop(crop)


def _segments(found: ClipFile, stored: StoredClips) -> ClipFile:
    """32 segments of unit length by Sultani's rule; rows that are segments already stay as they are."""
    if stored.segments:
        return found
    found.one_view(stored.video, "the trainer")
    return of_array(found.name, unit_length(sultani_segments(found.read(0, found.rows))), segments=True)
