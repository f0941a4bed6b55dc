"""A folder for each video whose frames share a folder with others, made of links in the work folder.

Readers, plug-ins and external programs then see an ordinary folder of frames, with the digest that it would have
anywhere else.
"""

import hashlib
import os
import shutil
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from features.datasets.discovery.file_types import is_video_name
from features.datasets.discovery.frame_groups import FrameGroups, group_frames
from features.datasets.discovery.videos import NO_MEDIA, video_id_of
from features.errors import DatasetError
from features.utils.files.atomic import atomic_write, make_folder
from features.utils.text.formatting import format_count
from features.utils.text.layout import and_more
from features.video.image_folders.image_rate import inherit_rate


def separate_videos(
    paths: Mapping[str, Path], work: Path, is_named: Callable[[str, Collection[str]], bool], notes: list[str]
) -> dict[str, dict[str, Path]]:
    """Return folder ID -> (video name -> path) for the folders of frames that hold several videos.

    A folder stays whole if labels or the split file call it a video (`is_named`, given its ID and the videos in it),
    or if its names leave doubt. Lines on what was done are appended to `notes`.
    """
    found = {video: groups for video, path in paths.items() if (groups := _groups_of(path))}
    several = [video for video, groups in found.items() if len(groups.videos) > 1]
    certain = {
        video: found[video] for video in several if found[video].certain and not is_named(video, found[video].videos)
    }
    if whole := sorted(set(several) - certain.keys()):
        notes.append(f"read as one video although the names of its images restart: {_first(whole)}")
    if not certain:
        return {}
    copied: list[str] = []
    parts = {video: _link_videos(paths[video], groups, work, copied) for video, groups in certain.items()}
    depths = {video.count("/") for video in certain}
    # In such a layout, a class that has only one video is a folder of videos too.
    for video in found.keys() - several:
        (name,) = found[video].videos
        if name and name not in paths[video].name and video.count("/") in depths and not is_named(video, [name]):
            parts[video] = {video_id_of(name, with_suffix=True): paths[video]}
    notes.append(
        f"frames are grouped into {format_count(sum(map(len, parts.values())), 'video')} by the prefixes of their "
        f"names, in {_first(parts)}; set the dataset option prefixes: none to read each folder as one video"
    )
    if skipped := [f"{video}/{name}" for video, groups in certain.items() for name in groups.skipped]:
        notes.append(f"images skipped because they are frames of none of these videos: {_first(skipped)}")
    if copied:
        notes.append(f"{work} cannot hold links, so {format_count(len(copied), 'frame is', 'frames are')} copied there")
    return parts


def _first(names: Collection[str]) -> str:
    return min(names) + and_more(names, 1)


def _groups_of(path: Path) -> FrameGroups | None:
    """Group the frames of a folder. None for a file, or for an unreadable folder, which indexing reports."""
    with suppress(OSError):
        if not is_video_name(path.name):  # the name is checked first, since a file server is slow
            return group_frames(path)
    return None


def _link_videos(folder: Path, groups: FrameGroups, work: Path, copied: list[str]) -> dict[str, Path]:
    """Give each video of a folder its own folder under `work`. Raises DatasetError if that cannot be written."""
    source = folder.resolve()
    # The folder's name is kept, because it may hold the date of the videos.
    parent = work / "frames" / hashlib.sha256(os.fsencode(source)).hexdigest()[:16] / source.name
    try:
        make_folder(parent)
        if not (marker := work / "frames" / NO_MEDIA).exists():  # `work` may be under the dataset's root
            marker.touch()
        inherit_rate(source, parent)
        for name, images in groups.videos.items():
            copied += _mirror(source, images, parent / name)
    except OSError as error:
        raise DatasetError(
            f"{folder} holds several videos, which need a folder each in {work} ({error.strerror}); "
            "set 'work' to a folder that can be written"
        ) from None
    return {video_id_of(name, with_suffix=True): parent / name for name in groups.videos}


def _mirror(source: Path, images: Sequence[str], target: Path) -> list[str]:
    """Make `target` hold exactly these images of `source`. Returns those that are copies, for lack of links.

    Several processes may do this at once.
    """
    make_folder(target)
    with os.scandir(target) as entries:
        is_link = {entry.name: entry.is_symlink() for entry in entries if not entry.name.startswith(".")}
    for name in is_link.keys() - set(images):
        (target / name).unlink(missing_ok=True)
    copies = [name for name in images if not (is_link[name] if name in is_link else _link(source, name, target))]
    for original, copy in ((source / name, target / name) for name in copies):
        if not copy.exists() or copy.stat().st_mtime_ns < original.stat().st_ctime_ns:
            with atomic_write(copy) as temporary:
                shutil.copyfile(original, temporary)
    return copies


def _link(source: Path, name: str, target: Path) -> bool:
    """Link an image into `target`. Returns False if that fails."""
    try:
        os.symlink(f"{source}/{name}", f"{target}/{name}")  # noqa: PTH211 - there may be a million
    except OSError as error:
        return isinstance(error, FileExistsError)
    return True
