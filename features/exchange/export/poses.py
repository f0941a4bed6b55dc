"""Poses from the store, and frame labels of a data set, as files."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from features.config.schema import Config
from features.datasets.files import write_array
from features.datasets.formats import pose_format
from features.datasets.people import People
from features.errors import ConfigError, NotStored
from features.exchange.export.cube_files import TRAINERS
from features.exchange.export.output import file_names, placed
from features.exchange.view.videos import known_index, listed_video, stored_index
from features.extract.poses.table import read_people
from features.pipeline.run_loader import open_dataset
from features.registry import nearest
from features.store.library import Library
from features.utils.atomic import write_text
from features.utils.formatting import count
from features.utils.quoting import csv_table
from features.video.index import Index
from features.video.sampling import Sampling, frame_size, sampled_frames


@dataclass(frozen=True)
class LabelLayout:
    """How a trainer stores the labels of a video.

    dtype     of the array
    abnormal  value of an abnormal frame, 1 or 0; a normal one has the other
    name      of the file, `{}` is the clip; the content is npy whatever it ends in
    splits    whose videos have labels
    """

    dtype: str
    abnormal: int
    name: str
    splits: tuple[str, ...]


# orhir/STG-NF @c95d6d3: where its code looks for every data set but UBnormal.
STGNF = Path("data/ShanghaiTech")
MASKS = "gt/test_frame_mask"

LAYOUTS = {
    # orhir/STG-NF @edb5f32: data/ShanghaiTech/gt/test_frame_mask, and the test files of data/UBnormal/gt.
    "shanghaitech": LabelLayout("uint8", 1, "{}.npy", ("test",)),
    "ubnormal": LabelLayout("float64", 0, "{}_tracks.txt", ("test",)),
    # mininiii/STG-NF-AIHub @38f93f3, gen_gt.py: labels of training and testing together.
    "aihub": LabelLayout("float64", 1, "{}.npy", ("train", "test")),
}


def write_labels(folder: Path, clip: str, labels: np.ndarray, layout: LabelLayout) -> Path:
    """Write the labels of one video, int8 (frames,), 1 abnormal, 0 normal; the file.

    Raises ConfigError where a frame's label is unknown (-1): no layout has a value for it.
    """
    if (labels < 0).any():
        frame = int(np.flatnonzero(labels < 0)[0])
        raise ConfigError(f"{clip}: the label of frame {frame} is unknown, for which the layout has no value")
    path = folder / layout.name.format(clip)
    write_array(path, np.where(labels == 1, layout.abnormal, 1 - layout.abnormal).astype(layout.dtype))
    return path


def export_labels(config: Config, out: Path, layout: str, replace: bool = False) -> str:
    """Write an array of frame labels for each video of the config's data set; returns a summary in one line.

    Raises ConfigError if there are no labels, if the label of a frame is unknown, or if a file would be replaced that
    may not be (`placed`).
    """
    if layout not in LAYOUTS:
        known = (*LAYOUTS, *TRAINERS)
        raise ConfigError(f"labels have no layout {layout!r}{nearest(layout, known)}; there are: {', '.join(known)}")
    chosen, dataset = LAYOUTS[layout], open_dataset(config)
    videos = [video.id for video in dataset.videos() if video.split in chosen.splits]
    names = file_names(videos)
    files = frames = abnormal = 0
    with placed(out, replace) as folder:
        for video in videos:
            labels = dataset.labels(video)
            if labels is not None:
                write_labels(folder, names[video], labels, chosen)
                files, frames, abnormal = files + 1, frames + len(labels), abnormal + int((labels == 1).sum())
        if not files:
            raise ConfigError(f"{dataset.name} has no frame labels of {' and '.join(chosen.splits)} videos")
    missing = f"; {len(videos) - files} videos have no labels" if files < len(videos) else ""
    return f"{out}: {files} files, {frames} frames, {abnormal} abnormal{missing}"


def export_poses(
    library: Library,
    videos: Sequence[tuple[str, str]],
    out: Path,
    format_name: str,
    config: Callable[[], Config],
    replace: bool = False,
    names: Mapping[str, str] | None = None,
) -> tuple[list[str], list[str]]:
    """Write a file of poses for each (data set, video). `names` are those of the clips; by default the videos' own.

    Returns a line for each file, followed by what the format could not hold, and a line for each video without poses.
    `config` is called only if frames were sampled or scaled. It must list the videos.
    Raises ConfigError if a file would be replaced that may not be (`placed`).
    """
    chosen, names = pose_format(format_name), names or file_names([video for _, video in videos])
    written: list[str] = []
    missing: list[str] = []
    with placed(out, replace) as folder:
        for dataset, video in videos:
            try:
                found = _people(library, dataset, video, config)
            except NotStored as error:
                missing.append(f"  {error}")
                continue
            if chosen.keyed and len(found) and (found.ids < 0).all():
                missing.append(f"  {dataset}/{video} has poses but no tracks, which {chosen.name} needs; add tracks")
                continue
            name = chosen.file_name(names[video])
            remarks = chosen.write(found, folder / name)
            written += [f"{out / name}: {len(found)} poses", *(f"  {remark}" for remark in remarks)]
    return written, missing


def export_for_stgnf(
    library: Library, config: Config, out: Path, layout: str, replace: bool = False
) -> tuple[list[str], list[str]]:
    """Write the poses of the config's data set, and the masks of its test videos, as STG-NF reads ShanghaiTech's.

    `out` is the folder of its code. Returns lines about what was written, and a line for each video without poses.
    Raises ConfigError if a label is unknown, or if files of others are there: STG-NF reads all of a folder.
    """
    if layout != "stgnf":
        raise ConfigError(f"poses have no layout {layout!r}{nearest(layout, ['stgnf'])}; there are: stgnf")
    dataset = open_dataset(config)
    videos, called = dataset.videos(), config.called(dataset.name)
    names = clip_numbers([video.id for video in videos])
    remarks: dict[str, None] = {}
    written: list[str] = []
    missing: list[str] = []
    with placed(out, replace) as folder:
        place = folder / STGNF
        for split in ("train", "test"):
            listed = [(called, video.id) for video in videos if video.split == split]
            poses = place / "pose" / split
            lines, lost = export_poses(library, listed, poses, "tracked-person", lambda: config, names=names)
            written.append(f"{out / STGNF}/pose/{split}: poses of {count(len(listed) - len(lost), 'video')}")
            remarks |= dict.fromkeys(line for line in lines if line.startswith("  "))
            missing += lost
        scored = {path.name.split("_alphapose")[0] for path in (place / "pose/test").glob("*")}
        tested = [video.id for video in videos if video.split == "test" and names[video.id] in scored]
        for video in tested:
            labels = dataset.labels(video)
            if labels is None:
                raise ConfigError(f"{video} has no labels, and STG-NF needs those of all test videos")
            write_labels(place / MASKS, names[video], labels, LAYOUTS["shanghaitech"])
        _refuse_others(place, out / STGNF)
        rows = [(names[video.id], video.id) for video in videos]
        write_text(place / "clips.csv", csv_table(("clip", "video"), rows, names=["video"]))
    written.append(f"{out / STGNF / MASKS}: labels of {count(len(tested), 'video')}")
    return [*written, f"{out / STGNF}/clips.csv: which clip is which video", *remarks], missing


def clip_numbers(videos: Sequence[str]) -> dict[str, str]:
    """Names of clips as ShanghaiTech has them: two numbers. Other videos are numbered in their order.

    >>> clip_numbers(["test/01_0014"]), clip_numbers(["train/1", "test/1"])
    ({'test/01_0014': '01_0014'}, {'train/1': '01_0001', 'test/1': '01_0002'})
    """
    names = {video: video.rpartition("/")[2] for video in videos}
    if len({*names.values()}) == len(names) and all(re.fullmatch("[0-9]+_[0-9]+", name) for name in names.values()):
        return names
    return {video: f"01_{number:04d}" for number, video in enumerate(videos, start=1)}


def _refuse_others(made: Path, place: Path) -> None:
    """Raise ConfigError if a folder of poses or masks has files that are not among those that were made."""
    for folder in ("pose/train", "pose/test", MASKS):
        mine = {path.name for path in (made / folder).glob("*")}
        if others := sorted(path.name for path in (place / folder).glob("*") if path.name not in mine):
            raise ConfigError(
                f"{place / folder} has {others[0]}, and STG-NF reads all that is there; move the folder away"
            )


def _people(library: Library, dataset: str, video: str, config: Callable[[], Config]) -> People:
    """A video's poses with their tracks, in frames and pixels of the source.

    Raises NotStored if there are no poses, or if tracks are planned but not there.
    """
    with ExitStack() as stack:
        poses = stack.enter_context(library.read(dataset, video, "poses"))
        tracks = None
        if "tracks" in library.kinds(dataset):
            tracks = stack.enter_context(library.read(dataset, video, "tracks"))
        of_poses = tracks is not None and tracks.meta["recipe"]["parameters"]["rows"]["kind"] == "poses"
        found = read_people(poses, tracks if of_poses else None)
        sampled = poses.meta["recipe"]["parameters"]["frames"]["parameters"]
        stretched = poses.meta.get("statistics", {}).get("stretched")
    if sampled["policy"] == "native" and sampled["max_side"] is None and not stretched:
        return found
    known = listed_video(config(), dataset, video)
    index = (stored_index(library, dataset, known) or known_index(library, known)) if known else None
    if index is None:
        raise ConfigError(
            f"the config knows no {dataset}/{video} that was read, and its frames were sampled or scaled; say "
            "--config-file with the config of that run"
        )
    return in_source(found, index, sampled)


def in_source(found: People, index: Index, sampled: dict[str, Any]) -> People:
    """People of sampled frames, in frames and pixels of the source. If a frame was sampled twice, the first counts."""
    sampling = Sampling(**{name: sampled[name] for name in ("policy", "every", "fps", "max_side")})
    numbers, first = np.unique(sampled_frames(index, sampling), return_index=True)
    kept = found.only(np.isin(found.frames, first))
    height, width, _ = frame_size(index, sampling)
    source_height, source_width = index.unstretched_size
    scale = np.array([source_width / width, source_height / height, 1.0])
    frames = numbers[np.searchsorted(first, kept.frames)]
    boxes = kept.boxes * np.array([*scale[:2], *scale[:2], 1.0])
    return People(frames, kept.ids, kept.keypoints * scale, kept.scores, boxes)
