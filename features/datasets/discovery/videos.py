"""Finding videos, folders of images and published files below a folder, by their names."""

import os
import re
import unicodedata
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import compress
from pathlib import Path
from typing import Any

from features.datasets.discovery.sidecars import are_numbered, is_about_videos, made_of_frames, made_of_others
from features.errors import DatasetError, SourceError
from features.video.frame_names import videos_among
from features.video.source import FLOW_PICTURE, frames_in, is_image_name

USUAL_SUFFIXES = (
    *(".mp4", ".avi", ".mkv", ".mov", ".webm", ".m4v", ".mpg", ".mpeg", ".ts", ".mts", ".m2ts"),
    *(".wmv", ".flv", ".vob", ".3gp", ".ogv", ".mxf"),
)
VIDEO_SUFFIXES = (
    *USUAL_SUFFIXES,
    *(".asf", ".h264", ".264", ".h265", ".265", ".hevc", ".h263", ".mjpg", ".mjpeg", ".dav"),
)
# Files that are no videos, or a camera's small copies of them, backups, or not complete. Other types are opened.
NO_VIDEO = re.compile(
    r"\..*|.*\.(?:bmp|csv|docx?|exe|exr|flo|gif|gz|h5|hdf5|html?|ini|jpe?g|json|log|m|m4a|mat|md|mp3|npy|npz|onnx|pdf"
    r"|pickle|pkl|png|pth?|py|srt|svg|tar|tiff?|toml|tsv|txt|vtt|wav|webp|xlsx?|xml|ya?ml|zip|zst"
    r"|dng|hei[cf]|jp2|p[bgnp]m|raw|lrv|lrf|thm|bak|old|part|crdownload|tmp)|.*~",
    re.IGNORECASE | re.DOTALL,
)
# Pictures that are not read as frames.
OTHER_PICTURES = (".gif", ".heic", ".heif", ".avif", ".jp2", ".jxl", ".dng", ".exr", ".pbm")
# A folder of this name at the top, in any letter case, holds labels, not videos.
LABELS = "labels"
# A folder with this file holds no videos of the user's. Phones know it, too.
NO_MEDIA = ".nomedia"
# Folders of systems, with copies or small pictures of what lies beside them.
LITTER = re.compile(
    r"[@#~$][\w-]*(?:eadir|recycle(?:\.bin)?|snapshots?|sharebin)|@gmt-.*|__macosx|system volume information",
    re.IGNORECASE | re.DOTALL,
)
LOOKED_AT = 4096
# How the files of videos begin. So a video is found whatever its name is, and nothing has to be decoded.
BEGINNING = re.compile(
    # mp4, unless it holds a picture or sound; its first box may be a small one
    rb"....(?:moov|mdat|ftyp(?!hei|hev|mif|msf|avi|crx|M4A|M4B|M4P))|\0...(?:free|skip|wide|pnot)"
    rb"|\x1a\x45\xdf\xa3"  # Matroska, WebM
    rb"|\x30\x26\xb2\x75\x8e\x66\xcf\x11"  # ASF, WMV
    rb"|\xb7\xd8\x00\x20\x37\x49\xda\x11"  # WTV
    rb"|\x06\x0e\x2b\x34\x02\x05\x01\x01"  # MXF
    rb"|DHAV[\xf0\xf1\xfc\xfd]|DAHUA"  # Dahua: a frame of sound, of metadata or of video; a recorder's header
    rb"|RIFF....AVI|FLV\x01|YUV4MPEG2 |DKIF|nut/multimedia container|\.RMF|\x1f\x07\x00|\x12\x00\x0a"
    rb"|OggS.*(?:theora|OVP80|BBCD\x00|\x01video)"
    # MPEG program and elementary streams; parameter sets, delimiters and pictures of H.264; the same of HEVC
    rb"|\0{2,8}\x01(?:[\xb0\xb3\xba\xbb\xe0-\xef]|[\x06\x07\x09\x21\x25\x27\x41\x45\x47\x61\x65\x67]|[\x40-\x4e]\x01)",
    re.DOTALL,
)
# Each packet of an MPEG transport stream begins with the letter G. It is one of three lengths; the first may be cut.
PACKETS = re.compile(rb"G(?=(?:.{187}G){4}|(?:.{191}G){4}|(?:.{203}G){4})", re.DOTALL)


def begins_like_a_video(path: Path) -> bool:
    """Whether the first bytes of a file are those of a format that is read. False if the file cannot be read."""
    try:
        with path.open("rb", buffering=0) as file:
            return is_beginning(file.read(LOOKED_AT))
    except OSError:
        return False


def is_beginning(head: bytes) -> bool:
    """Whether a video begins with these bytes."""
    return BEGINNING.match(head) is not None or (b"\0" in head and PACKETS.search(head) is not None)


def is_video_name(name: str) -> bool:
    """Whether a file of this name is taken for a video; hidden files such as `._a.avi` are not."""
    return name.lower().endswith(VIDEO_SUFFIXES) and not name.startswith(".")


def is_video(path: Path) -> bool:
    """Whether a file is taken for a video: by its suffix, or by its first bytes if the suffix is not known."""
    if is_video_name(path.name) or NO_VIDEO.fullmatch(path.name):
        return is_video_name(path.name)
    return os.path.isfile(path) and begins_like_a_video(path)  # noqa: PTH113 - a Path raises if it may not look


def _name_of(path: Path, is_folder: bool) -> str:
    """The name of a video. Frames may lie in a folder that is called `01_001.avi`."""
    return path.name if is_folder and not is_video_name(path.name) else without_suffix(path.name)


def without_suffix(file: str) -> str:
    """The name or the path of a video file without its suffix. `lobby.2024` has none."""
    begin, dot, suffix = file.rpartition(".")
    known = (suffix.isalnum() and not suffix.isdigit()) or f".{suffix}" in VIDEO_SUFFIXES
    return begin if dot and known else file


def images_left_out(videos: Iterable[Path]) -> list[str]:
    """A line on the images that are no frames in some folders of images, and one on folders with several videos."""
    others: list[Path] = []
    several: list[str] = []
    for path in videos:
        if not is_video_name(path.name) and path.is_dir():  # asking for each file may take a file server long
            with suppress(SourceError):  # a recording may be a folder without images
                found = frames_in(path)
                others += [path / name for name in found.others]
                if len(begins := videos_among(found.names)) > 1:
                    several.append(f"{path} ({begins[0]}*, {begins[1]}*)")
    notes = [f"not taken for frames, but for copies and the like: {min(others)}{_more(others)}"] if others else []
    if several:
        notes.append(
            f"read as one video, but maybe several: {several[0]}{_more(several)}; give each a folder of its own"
        )
    return notes


def _more(found: Collection[Any]) -> str:
    return f" and {len(found) - 1:,} more" if len(found) > 1 else ""


def is_image_folder(folder: Path) -> bool:
    """Whether any image lies directly in a folder."""
    with os.scandir(folder) as entries:
        return any(is_image_name(entry.name) for entry in entries)


def composed(name: str) -> str:
    """A name in Unicode's composed form (NFC), in which ids of videos are written."""
    return unicodedata.normalize("NFC", name)


def named(folders: Iterable[Path], name: str, ending: str) -> dict[str, Path]:
    """Clip name -> file or folder, of the entries called `name` (a regular expression) and `ending`, sorted by name.

    Raises DatasetError where a clip is there twice.
    """
    found = _entries(folders, name + re.escape(ending))
    return _by_clip((entry.name.removesuffix(ending), entry) for entry in found)


def pictures(folders: Iterable[Path], name: str) -> dict[str, Path]:
    """Clip name -> video file or folder of images, of the entries called `name`, with or without a suffix.

    Raises DatasetError where a clip is there twice, or is a folder without images.
    """
    found = [entry for entry in _entries(folders, name + r"(\.\w+)?") if entry.is_dir() or is_video(entry)]
    for entry in found:
        if entry.is_dir() and not is_image_folder(entry):
            raise DatasetError(f"{entry}: a clip without frames; unpack it again, or remove the folder")
    return _by_clip((_name_of(entry, entry.is_dir()), entry) for entry in found)


def _entries(folders: Iterable[Path], name: str) -> list[Path]:
    inside = (entry for folder in folders if folder.is_dir() for entry in folder.iterdir())
    return sorted((entry for entry in inside if re.fullmatch(name, entry.name)), key=lambda entry: entry.name)


def _by_clip(pairs: Iterable[tuple[str, Path]]) -> dict[str, Path]:
    found: dict[str, Path] = {}
    for name, path in pairs:
        if found.setdefault(name, path) != path:
            raise DatasetError(f"{found[name]} and {path} are both clip {name}; remove one")
    return found


def find_videos(root: Path, notes: list[str] | None = None) -> list[tuple[Path, bool]]:
    """Everything below a folder that is a video: its path, and whether it is a folder of images.

    Hidden files and folders are left out, and so are folders with a file `.nomedia`, such as work folders. Links are
    followed, but no folder is entered twice. Masks and the like beside videos are left out, too, and folders that
    cannot be read; `notes` gets a line on each kind.
    """
    walk = _Walk(root)
    found = _videos_below(root, walk)
    made = walk.made | set(walk.labels if len(walk.labels) < len(found) else ())
    if notes is not None:
        kinds = {
            "cannot be read and left out": walk.unreadable,
            "not taken for videos, but for masks and the like beside them": made,
            "not taken for frames, since videos lie beside or below them": walk.loose,
            "folders of images of a type that is not read; save them as png": walk.strange,
        }
        notes += [f"{what}: {min(paths).relative_to(root)}{_more(paths)}" for what, paths in kinds.items() if paths]
    return [(path, is_folder) for path, is_folder in found if path not in made] if made else found


@dataclass
class _Walk:
    """What was seen on the way through the folders below `root`.

    entered     the folders, by device and inode
    made        what is made of videos: folders with nothing but pictures of flow, results beside frames
    labels      what lies in the folder of labels
    unreadable  folders that cannot be read
    loose       the first of several images that lie where videos do
    strange     folders with nothing but pictures of other types
    """

    root: Path
    entered: set[tuple[int, int]] = field(default_factory=set)
    made: set[Path] = field(default_factory=set)
    labels: list[Path] = field(default_factory=list)
    unreadable: list[Path] = field(default_factory=list)
    loose: list[Path] = field(default_factory=list)
    strange: list[Path] = field(default_factory=list)


def _videos_below(folder: Path, walk: _Walk) -> list[tuple[Path, bool]]:
    """All videos in a folder and below it, and what looks like them."""
    try:
        status = folder.stat()
        known = (status.st_dev, status.st_ino) in walk.entered
        walk.entered.add((status.st_dev, status.st_ino))
        if known or (folder != walk.root and (folder / NO_MEDIA).exists()):
            return []
        names, folders, images, others = _inside(folder)
        # `iterdir` makes a path in a third of the time that `folder / name` takes.
        files = [path for path in folder.iterdir() if path.name in names] if names else []
    except OSError:
        if folder == walk.root:
            raise
        walk.unreadable.append(folder)
        return []
    found = [(path, False) for path in files]
    rivals = list(found)
    for inner in reversed(folders):
        below = _videos_below(inner, walk)
        found += below
        if folder == walk.root and inner.name.lower() == LABELS:
            walk.labels += [path for path, _ in below if path != inner]
        rivals += [] if is_about_videos(inner.name) and folder != walk.root else below
    if not images:
        walk.strange += [folder] if are_numbered(others) and not found else []
    elif rivals and not made_of_frames(folder, images, rivals):
        walk.loose += [folder / min(images)] if are_numbered(images) else []
    elif all(map(FLOW_PICTURE.fullmatch, images)):
        walk.made.add(folder)
    else:
        walk.made.update(path for path, _ in rivals)
        found = found if folder == walk.root else [(folder, True), *found]
    walk.made |= made_of_others(walk.root, folder, (*names, *(path.name for path in folders)), found)
    return found


def _inside(folder: Path) -> tuple[set[str], list[Path], list[str], list[str]]:
    """The names of the video files in a folder, its folders, and the names of images and of other pictures.

    Hidden ones are left out.
    """
    files, folders, images, others = set(), [], [], []
    with os.scandir(folder) as entries:
        for entry in entries:
            name = entry.name
            if name.startswith("."):
                continue
            # `entry.is_dir` raises for a link to itself, or into a folder that cannot be read.
            if os.path.isdir(entry) if entry.is_symlink() else entry.is_dir():  # noqa: PTH112
                folders += [] if LITTER.fullmatch(name) else [folder / name]
            elif is_image_name(name):
                images.append(name)
            elif is_video_name(name) or is_video(folder / name):
                files.add(name)
            elif name.lower().endswith(OTHER_PICTURES):
                others.append(name)
    return files, folders, images, others


def _is_usual(path: Path) -> bool:
    """Whether a file has one of the suffixes that earlier versions knew. It comes before others of the same name."""
    return path.name.lower().endswith(USUAL_SUFFIXES)


def videos_by_name(root: Path, meant: Mapping[str, str] | None = None) -> dict[str, Path]:
    """Name -> video file, else folder of images, of everything below a folder.

    `meant` has the names that matter, and the folder in which a list says that each lies. If several videos have one
    name, the one in that folder is taken, or in the one that is called most like it.

    Raises DatasetError where two video files, or two folders, have one name, and no list says which is meant.
    """
    found: dict[str, tuple[int, list[Path]]] = {}
    for path, is_folder in find_videos(root):
        name, rank = _name_of(path, is_folder), 2 if is_folder else 1 - _is_usual(path)
        best, paths = found.get(name, (rank, []))
        if rank <= best:
            found[name] = rank, [*(paths if rank == best else []), path]
    chosen = {name: _most_like(paths, (meant or {}).get(name, "")) for name, (_, paths) in found.items()}
    twice = [name for name, paths in chosen.items() if len(paths) > 1 and (meant is None or name in meant)]
    if twice:
        one, other = sorted(chosen[twice[0]])[:2]
        others = f" ({len(twice) - 1} more are there twice)" if len(twice) > 1 else ""
        raise DatasetError(f"{one} and {other} are both video {twice[0]}; remove one{others}")
    return {name: paths[0] for name, paths in chosen.items()}


def _most_like(paths: Sequence[Path], folder: str) -> Sequence[Path]:
    """Those of some paths whose folders have most words of this one's name."""
    if len(paths) < 2 or not folder:
        return paths
    words = [len(_words(folder) & _words(str(path.parent))) for path in paths]
    return [path for path, number in zip(paths, words, strict=True) if number == max(words)]


def _words(text: str) -> set[str]:
    return set(re.split(r"[\W_]+", text.lower()))


def videos_by_id(root: Path, notes: list[str] | None = None) -> dict[str, Path]:
    """Id -> path of all videos below a folder. An id keeps its suffix where two videos would have the same id.

    `notes` gets a line on what was left out, if anything was. The root may be a video itself.

    Raises DatasetError for two videos whose names differ in their Unicode form alone.
    """
    if root.is_file():
        return {composed(without_suffix(root.name)): root} if is_video(root) else {}
    begin = len(str(root / "_")) - 1  # of a path below the root; `relative_to` takes ten times as long
    paths = find_videos(root, notes)
    plain = [_id_of(str(path)[begin:], with_suffix=folder) for path, folder in paths]
    if len(found := dict(zip(plain, [path for path, _ in paths], strict=True))) == len(paths):
        return found
    usual = [folder or _is_usual(path) for path, folder in paths]
    shared = {True: Counter(compress(plain, usual)), False: Counter(plain)}
    found = {}
    for name, (path, _), known in zip(plain, paths, usual, strict=True):
        video = _id_of(str(path)[begin:], with_suffix=True) if shared[known][name] > 1 else name
        if video in found:
            both = f"{str(found[video])[begin:]!a} and {str(path)[begin:]!a}"
            raise DatasetError(
                f"dataset 'folder': two videos are called {video} ({both} in Unicode); rename one of them"
            )
        found[video] = path
    return found


def _id_of(path: str, with_suffix: bool) -> str:
    name = path if with_suffix else without_suffix(path)
    # Names that are no valid Unicode are shown by their bytes: an id can be printed and stored everywhere.
    return name if name.isascii() else composed(os.fsencode(name).decode("utf-8", "backslashreplace"))


def listing(folder: Path, most: int = 8) -> str:
    """The first names in a folder, for messages: `Train, Test and 3 more`."""
    names = sorted(entry.name for entry in folder.iterdir() if not entry.name.startswith("."))
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more if names else "nothing"


def ranges(numbers: Sequence[int]) -> str:
    """Sorted numbers in short: `1-4, 9`."""
    runs: list[list[int]] = []
    for number in numbers:
        if runs and number == runs[-1][-1] + 1:
            runs[-1].append(number)
        else:
            runs.append([number])
    return ", ".join(str(run[0]) if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in runs)
