"""Export of stored poses, optionally in STG-NF's directory layout."""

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
    """The format in which a trainer stores a video's frame labels.

    dtype     array dtype
    abnormal  value of an abnormal frame, 1 or 0; normal frames get the other
    name      file name, with `{}` for the clip name; the content is npy whatever the suffix
    splits    the splits that have label files
    """

    dtype: str
    abnormal: int
    name: str
    splits: tuple[str, ...]


# orhir/STG-NF @c95d6d3 reads every dataset except UBnormal from this folder.
STGNF = Path("data/ShanghaiTech")
MASKS = "gt/test_frame_mask"

LAYOUTS = {
    # orhir/STG-NF @edb5f32: data/ShanghaiTech/gt/test_frame_mask, and the test files of data/UBnormal/gt.
    "shanghaitech": LabelLayout("uint8", 1, "{}.npy", ("test",)),
    "ubnormal": LabelLayout("float64", 0, "{}_tracks.txt", ("test",)),
    # mininiii/STG-NF-AIHub @38f93f3, gen_gt.py: training and test labels share a folder.
    "aihub": LabelLayout("float64", 1, "{}.npy", ("train", "test")),
}


def write_labels(folder: Path, clip: str, labels: np.ndarray, layout: LabelLayout) -> Path:
    """Write one video's labels, int8 (frames,) with 1 for abnormal and 0 for normal, and return the path.

    Raises ConfigError if a label is unknown (-1), which no layout can represent.
    """
    if (labels < 0).any():
        frame = int(np.flatnonzero(labels < 0)[0])
        raise ConfigError(f"{clip}: the label of frame {frame} is unknown, which the layout cannot represent")
    path = folder / layout.name.format(clip)
    write_array(path, np.where(labels == 1, layout.abnormal, 1 - layout.abnormal).astype(layout.dtype))
    return path


def export_labels(config: Config, out: Path, layout: str, replace: bool = False) -> str:
    """Export the frame labels of each video of the config's dataset, and return a one-line summary.

    Raises ConfigError if there are no labels, if a frame's label is unknown, or if an existing file would be
    overwritten without `replace`.
    """
    if layout not in LAYOUTS:
        known = (*LAYOUTS, *TRAINERS)
        raise ConfigError(f"unknown label layout {layout!r}{nearest(layout, known)}; choose from: {', '.join(known)}")
    label_layout, dataset = LAYOUTS[layout], open_dataset(config)
    videos = [video.id for video in dataset.videos() if video.split in label_layout.splits]
    names = file_names(videos)
    files = frames = abnormal = 0
    with placed(out, replace) as folder:
        for video in videos:
            labels = dataset.labels(video)
            if labels is not None:
                write_labels(folder, names[video], labels, label_layout)
                files, frames, abnormal = files + 1, frames + len(labels), abnormal + int((labels == 1).sum())
        if not files:
            raise ConfigError(f"{dataset.name} has no frame labels for {' and '.join(label_layout.splits)} videos")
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
    """Export one pose file per (dataset, video). `names` maps video IDs to clip names, by default their own.

    Returns one line per file, followed by notes on what the format could not represent, and one line per video without
    poses. `config` is only called if frames were sampled or resized, and must list the videos.

    Raises ConfigError if an existing file would be overwritten without `replace`.
    """
    file_format, names = pose_format(format_name), names or file_names([video for _, video in videos])
    written: list[str] = []
    missing: list[str] = []
    with placed(out, replace) as folder:
        for dataset, video in videos:
            try:
                people = _read_source_poses(library, dataset, video, config)
            except NotStored as error:
                missing.append(f"  {error}")
                continue
            if file_format.keyed and len(people) and (people.ids < 0).all():
                missing.append(
                    f"  {dataset}/{video} has poses but no tracks, which {file_format.name} needs; add tracks"
                )
                continue
            name = file_format.file_name(names[video])
            remarks = file_format.write(people, folder / name)
            written += [f"{out / name}: {len(people)} poses", *(f"  {remark}" for remark in remarks)]
    return written, missing


def export_for_stgnf(
    library: Library, config: Config, out: Path, layout: str, replace: bool = False
) -> tuple[list[str], list[str]]:
    """Export the poses and test labels of the config's dataset in the layout that STG-NF uses for ShanghaiTech.

    `out` is STG-NF's code folder. Returns summary lines and one line per video without poses.

    Raises ConfigError if a label is unknown, or if the folders contain other files, which STG-NF would also read.
    """
    if layout != "stgnf":
        raise ConfigError(f"unknown pose layout {layout!r}{nearest(layout, ['stgnf'])}; choose from: stgnf")
    dataset = open_dataset(config)
    videos, dataset_name = dataset.videos(), config.called(dataset.name)
    names = clip_numbers([video.id for video in videos])
    remarks: dict[str, None] = {}
    written: list[str] = []
    missing: list[str] = []
    with placed(out, replace) as folder:
        data_dir = folder / STGNF
        for split in ("train", "test"):
            listed = [(dataset_name, video.id) for video in videos if video.split == split]
            poses = data_dir / "pose" / split
            lines, skipped = export_poses(library, listed, poses, "tracked-person", lambda: config, names=names)
            written.append(f"{out / STGNF}/pose/{split}: poses of {count(len(listed) - len(skipped), 'video')}")
            remarks |= dict.fromkeys(line for line in lines if line.startswith("  "))
            missing += skipped
        scored = {path.name.split("_alphapose")[0] for path in (data_dir / "pose/test").glob("*")}
        tested = [video.id for video in videos if video.split == "test" and names[video.id] in scored]
        for video in tested:
            labels = dataset.labels(video)
            if labels is None:
                raise ConfigError(f"{video} has no labels, and STG-NF needs labels for all test videos")
            write_labels(data_dir / MASKS, names[video], labels, LAYOUTS["shanghaitech"])
        _reject_other_files(data_dir, out / STGNF)
        rows = [(names[video.id], video.id) for video in videos]
        write_text(data_dir / "clips.csv", csv_table(("clip", "video"), rows, names=["video"]))
    written.append(f"{out / STGNF / MASKS}: labels of {count(len(tested), 'video')}")
    return [*written, f"{out / STGNF}/clips.csv: maps clip names to videos", *remarks], missing


def clip_numbers(videos: Sequence[str]) -> dict[str, str]:
    """Return ShanghaiTech-style clip names (two numbers). If any ID has another form, all are numbered in order.

    >>> clip_numbers(["test/01_0014"]), clip_numbers(["train/1", "test/1"])
    ({'test/01_0014': '01_0014'}, {'train/1': '01_0001', 'test/1': '01_0002'})
    """
    names = {video: video.rpartition("/")[2] for video in videos}
    if len({*names.values()}) == len(names) and all(re.fullmatch("[0-9]+_[0-9]+", name) for name in names.values()):
        return names
    return {video: f"01_{number:04d}" for number, video in enumerate(videos, start=1)}


def _reject_other_files(staging: Path, destination: Path) -> None:
    """Raise ConfigError if a destination folder of poses or masks has files that are not part of the export."""
    for folder in ("pose/train", "pose/test", MASKS):
        exported = {path.name for path in (staging / folder).glob("*")}
        if others := sorted(path.name for path in (destination / folder).glob("*") if path.name not in exported):
            raise ConfigError(
                f"{destination / folder} contains {others[0]}, which STG-NF would also read; move the folder away"
            )


def _read_source_poses(library: Library, dataset: str, video: str, config: Callable[[], Config]) -> People:
    """Read a video's poses with their track IDs, in source frames and pixels.

    Raises NotStored if there are no poses, or if tracks are configured but not stored.
    """
    with ExitStack() as stack:
        poses = stack.enter_context(library.read(dataset, video, "poses"))
        tracks = None
        if "tracks" in library.kinds(dataset):
            tracks = stack.enter_context(library.read(dataset, video, "tracks"))
        tracks_poses = tracks is not None and tracks.meta["recipe"]["parameters"]["rows"]["kind"] == "poses"
        people = read_people(poses, tracks if tracks_poses else None)
        sampled = poses.meta["recipe"]["parameters"]["frames"]["parameters"]
        stretched = poses.meta.get("statistics", {}).get("stretched")
    if sampled["policy"] == "native" and sampled["max_side"] is None and not stretched:
        return people
    listed = listed_video(config(), dataset, video)
    index = (stored_index(library, dataset, listed) or known_index(library, listed)) if listed else None
    if index is None:
        raise ConfigError(
            f"the frames of {dataset}/{video} were sampled or resized, but the config lists no such indexed video; "
            "pass --config-file with the config of that run"
        )
    return in_source(people, index, sampled)


def in_source(found: People, index: Index, sampled: dict[str, Any]) -> People:
    """Map poses from sampled frames to source frames and pixels. A frame sampled twice uses the first sample."""
    sampling = Sampling(**{name: sampled[name] for name in ("policy", "every", "fps", "max_side")})
    numbers, first = np.unique(sampled_frames(index, sampling), return_index=True)
    kept = found.only(np.isin(found.frames, first))
    height, width, _ = frame_size(index, sampling)
    source_height, source_width = index.unstretched_size
    scale = np.array([source_width / width, source_height / height, 1.0])
    frames = numbers[np.searchsorted(first, kept.frames)]
    boxes = kept.boxes * np.array([*scale[:2], *scale[:2], 1.0])
    return People(frames, kept.ids, kept.keypoints * scale, kept.scores, boxes)
