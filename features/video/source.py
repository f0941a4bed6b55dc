"""The identity of a source (a video file or a folder of images).

- Its **digest** is made from its bytes. It does not depend on name, path or times.
- Its **signature** is made from what the file system says of it, without reading it. It shows whether a file changed.
"""

import hashlib
import os
import re
import stat
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np

from features.errors import SourceError, Transient
from features.utils.safe_read import refuse_endless
from features.video.frame_names import Frames, frames_among, pattern_of
from features.video.images import show_masks

USUAL_IMAGES = (".jpg", ".jpeg", ".png", ".tif", ".tiff", ".bmp")
IMAGE_SUFFIXES = (*USUAL_IMAGES, ".ppm", ".pgm", ".webp")
BLOCK = 1 << 22
# Pictures of flow as open-mmlab/denseflow and yjxiong/dense_flow write them, beside the frames or in their own folder.
FLOW_PICTURE = re.compile(r"flow_(?P<component>[xy])_(?P<number>\d+)\.\w+", re.IGNORECASE)
# Clocks of file systems are coarse (2 s on FAT). A younger file may change without a new signature.
SETTLED_NS = 2_000_000_000
SIGNATURE_BYTES = 16


def source_digest(path: Path, beat: Callable[[], None] = lambda: None) -> str:
    """sha256 (64 hex digits) of a file's bytes, or of the files in a folder.

    The digest of a folder covers one line per file, sorted by the bytes of the names: name, size and sha256 of the
    content, separated by zero bytes. It covers the folder's frames and pictures of flow. If the folder has neither, as
    with published poses or masks, it covers all visible files. Renaming the folder keeps the digest. Renaming a file in
    it does not. `beat` is called after every few megabytes.

    Raises SourceError if nothing is there, or if it cannot be read.
    """
    if not path.exists():
        raise Transient(f"{path}: no such file or folder; check the path")
    if not path.is_dir():
        return _file_digest(path, beat)
    names = [file.name for file in image_files(path)]
    others = set(_without_masks(path, names).others)
    chosen = [path / name for name in names if name not in others] or _visible_files(path)
    files = sorted((os.fsencode(file.name), file) for file in chosen)
    digest = hashlib.sha256(b"folder\0")
    for name, file in files:
        digest.update(b"%s\0%d\0%s\n" % (name, file.stat().st_size, _file_digest(file, beat).encode()))
    return digest.hexdigest()


def _file_digest(path: Path, beat: Callable[[], None]) -> str:
    refuse_endless(path)
    digest = hashlib.sha256()
    try:
        with path.open("rb", buffering=0) as file:
            while block := file.read(BLOCK):
                digest.update(block)
                beat()
    except OSError as error:
        raise unreadable(path, error) from None
    return digest.hexdigest()


def list_images(folder: Path) -> list[Path]:
    """The frames in a folder (not in its subfolders), in natural order: `9.jpg` before `10.jpg`.

    Ignores hidden files (`._001.tif`, `.DS_Store`), files of other types (`Thumbs.db`), pictures of flow, and images
    whose names say that they are no frames (`features.video.frame_names`).

    Raises SourceError if no image is left.
    """
    return [folder / name for name in frames_in(folder).names]


def frames_in(folder: Path) -> Frames:
    """The frames in a folder by name, those that are missing, and the images that are no frames.

    Raises SourceError if there is no frame.
    """
    found = _without_masks(folder, [image.name for image in image_files(folder)])
    if not found.names:
        lost = any(path.is_symlink() and is_image_name(path.name) for path in folder.iterdir())
        why = (
            "its images are links that lead nowhere" if lost else f"the folder has no {', '.join(IMAGE_SUFFIXES)} files"
        )
        raise SourceError(f"{folder}: no frames, {why}; check the path")
    return found


def _without_flow(names: Iterable[str]) -> list[str]:
    return [name for name in names if not FLOW_PICTURE.fullmatch(name)]


def _without_masks(folder: Path, names: Sequence[str]) -> Frames:
    """The frames among the images of a folder. Where names do not tell them from masks, some images are looked at."""
    names = _without_flow(names)
    found = frames_among(names)
    # By the high byte, which also leaves out depth maps. The choice enters the digest, so it must never change.
    masks = [
        series for series in found.series if show_masks([folder / name for name in series.values()], high_byte=True)
    ]
    if not masks or len(masks) == len(found.series):
        return found
    left_out = {name for series in masks for name in series.values()}
    found = frames_among([name for name in names if name not in left_out])
    return found._replace(others=[*found.others, *sorted(left_out)])


def _signed_images(names: Sequence[str]) -> Sequence[str]:
    """The images of a folder that are flow or may be frames, judged by their names alone: nothing is opened."""
    if pattern_of(names):
        return names
    found = frames_among(_without_flow(names))
    others = set(found.others).difference(*(series.values() for series in found.series))
    return [name for name in names if name not in others]


def image_files(folder: Path) -> list[Path]:
    """The images in a folder (not in its subfolders), of frames or of flow, in any order.

    Raises SourceError if the folder cannot be read.
    """
    try:
        with os.scandir(folder) as entries:
            return [folder / name for name in _images_of(entries)]
    except OSError as error:
        raise unreadable(folder, error) from None


def _images_of(entries: Iterable[os.DirEntry[str]]) -> Sequence[str]:
    """The names of images. Folders are none, and a link that leads nowhere is a missing image.

    Images of types that earlier versions did not read count only where there are no others.
    """
    names = [
        entry.name
        for entry in entries
        if is_image_name(entry.name) and (os.path.exists(entry) if entry.is_symlink() else not entry.is_dir())  # noqa: PTH110
    ]
    return [name for name in names if name.lower().endswith(USUAL_IMAGES)] or names


def _visible_files(folder: Path) -> list[Path]:
    return [entry for entry in folder.iterdir() if entry.is_file() and not entry.name.startswith(".")]


def unreadable(path: Path, error: OSError) -> Transient:
    """The error to raise for a file or folder that exists but cannot be read."""
    return Transient(f"{path}: cannot be read ({error.strerror}); check its permissions and its disk")


def is_image_name(name: str) -> bool:
    """True if a file of this name counts as an image."""
    return name.lower().endswith(IMAGE_SUFFIXES) and not name.startswith(".")


# If the first `TRIED` paths take longer than `SLOW_SECONDS` each, a file server is asked for many at once.
TRIED, SLOW_SECONDS, ASKED_AT_ONCE = 256, 100e-6, 32


class Signature(NamedTuple):
    """What the file system says of a path.

    value   16 bytes: a hash of real path, size, mtime, ctime and inode. For a folder: of its images, or of all its
            visible files if it has no images. Without the device number, which differs between clients of a network
            file system.
    newest  the latest mtime or ctime, in nanoseconds
    """

    value: bytes
    newest: int

    def settled(self, moment: int) -> bool:
        """True if every change after `moment` (nanoseconds) gives another signature."""
        return self.newest <= moment - SETTLED_NS


# The signatures of earlier versions. Versions may share a store. So a version does not read the lines of later ones.
# `device`: with the device number, which can change when a machine starts. `release`: without it; some of these sources
# were read wrongly (`features.video.legacy`). `spelled`: as today's, but of the path as written, with its `..` and
# symlinks; the two are equal for a path without these.
Edition = Literal["", "device", "release", "spelled"]
FORMER: tuple[Edition, ...] = ("release", "device")
EARLIER: tuple[Edition, ...] = ("spelled", *FORMER)


def signature_of(path: Path, edition: Edition = "") -> Signature | None:
    """The signature of a file or folder. None if it does not exist or cannot be read.

    `edition` gives the signatures of earlier versions.
    """
    name = os.path.join(os.getcwd(), path)  # noqa: PTH109, PTH118 - a million Paths would take a minute
    found = _signature(name if edition else os.path.realpath(name), edition)
    return Signature(*found) if found else None


def _signature(name: str, edition: Edition) -> tuple[bytes, int] | None:
    """The fields of a `Signature`. A million of these classes would take half a second."""
    try:
        # Callers resolve the folder. Resolving the last part only if it is a symlink costs other files no system call.
        found = os.stat(name, follow_symlinks=bool(edition))  # noqa: PTH116
        if stat.S_ISLNK(found.st_mode):
            name = os.path.realpath(name)
            found = os.stat(name)  # noqa: PTH116
        if not stat.S_ISDIR(found.st_mode):
            return _hash(name, found, edition), max(found.st_mtime_ns, found.st_ctime_ns)
        return _folder_signature(name, found.st_mtime_ns, edition)
    except OSError:
        return None


def _folder_signature(folder: str, changed: int, edition: Edition) -> tuple[bytes, int]:
    with os.scandir(folder) as entries:
        visible = sorted((entry.name, entry) for entry in entries if not entry.name.startswith("."))
    images = set(_signed_images(_images_of(entry for _, entry in visible)))
    files = [(name, entry.stat()) for name, entry in visible if (name in images if images else entry.is_file())]
    digest = hashlib.blake2b(os.fsencode(folder), digest_size=SIGNATURE_BYTES)
    for name, found in files:
        digest.update(_hash(name, found, edition))
    newest = max((max(found.st_mtime_ns, found.st_ctime_ns) for _, found in files), default=changed)
    return digest.digest(), newest


def _hash(name: str, found: os.stat_result, edition: Edition) -> bytes:
    facts = f"{name}\0{found.st_size} {found.st_mtime_ns} {found.st_ctime_ns} {found.st_ino}"
    if edition == "device":
        facts += f" {found.st_dev}"
    elif edition != "release":
        facts += " 2"
    return hashlib.blake2b(facts.encode("utf-8", "surrogateescape"), digest_size=SIGNATURE_BYTES).digest()


def signatures_of(paths: Sequence[Path], edition: Edition = "") -> tuple[np.ndarray, np.ndarray]:
    """uint64 (n, 2) signatures of many paths, and bool (n,): whether each exists.

    4 us per path on a local disk. A file server takes a hundred times as long to answer, but answers many at a time.
    """
    here = os.path.join(os.getcwd(), "")  # noqa: PTH109, PTH118
    nothing, folders = bytes(SIGNATURE_BYTES), _RealFolders()

    def value(path: Path) -> bytes:
        name = str(path)
        if edition:
            name = name if name.startswith("/") else here + name
        else:
            folder, slash, last = name.rpartition("/")
            name = os.path.realpath(name) if last in ("", ".", "..") else folders[folder + slash] + last
        found = _signature(name, edition)
        return found[0] if found else nothing

    signatures = halves(_for_each(value, paths))
    exists: np.ndarray = np.any(signatures, axis=1)
    return signatures, exists


def earlier_signatures_of(paths: Sequence[Path]) -> np.ndarray:
    """uint64 (n, editions, 2): the signatures of many paths in each of the `EARLIER` editions, by one `stat` a file."""
    here = os.path.join(os.getcwd(), "")  # noqa: PTH109, PTH118

    def values(path: Path) -> bytes:
        name = str(path)
        name = name if name.startswith("/") else here + name
        try:
            found = os.stat(name)  # noqa: PTH116
            if stat.S_ISDIR(found.st_mode):
                return b"".join([_folder_signature(name, 0, edition)[0] for edition in EARLIER])
        except OSError:
            return bytes(SIGNATURE_BYTES * len(EARLIER))
        return b"".join([_hash(name, found, edition) for edition in EARLIER])

    return halves(_for_each(values, paths)).reshape(len(paths), len(EARLIER), 2)


class _RealFolders(dict[str, str]):
    """Folder -> its real path, both with a trailing slash; "" is the current folder. Each costs one `lstat`."""

    def __missing__(self, folder: str) -> str:
        parent, slash, last = folder[:-1].rpartition("/")
        if last in ("", ".", "..") or os.path.islink(folder[:-1]):  # noqa: PTH114
            real = os.path.realpath(folder).rstrip("/") + "/"
        else:
            real = f"{self[parent + slash]}{last}/"
        self[folder] = real
        return real


def _for_each(value: Callable[[Path], bytes], paths: Sequence[Path]) -> bytes:
    """The joined values of all paths. A slow file system is asked for many at once."""
    start = time.perf_counter()
    found = list(map(value, paths[:TRIED]))
    if time.perf_counter() - start > TRIED * SLOW_SECONDS:
        with ThreadPoolExecutor(ASKED_AT_ONCE) as pool:
            found += pool.map(value, paths[TRIED:])
    else:
        found += map(value, paths[TRIED:])
    return b"".join(found)


def halves(values: bytes) -> np.ndarray:
    """uint64 (n, 2): the two halves of n signatures that stand one after the other."""
    return np.frombuffer(values, ">u8").reshape(-1, 2).astype(np.uint64)


class FileWatch:
    """Tells whether files and folders changed while something was computed from them."""

    def __init__(self, paths: Sequence[Path]) -> None:
        moment = time.time_ns()
        self._signatures = {path: signature_of(path) for path in paths}
        # Young files can change without a new signature, so their bytes are compared too.
        young = [path for path, found in self._signatures.items() if found and not found.settled(moment)]
        self._digests = {path: source_digest(path) for path in young}

    def require_unchanged(self) -> None:
        """Raise Transient, with the path, if one of them changed."""
        for path, before in self._signatures.items():
            require_same(path, before)
            if path in self._digests and source_digest(path) != self._digests[path]:
                raise changed_while_read(path)


def require_same(path: Path, before: Signature | None) -> None:
    """Raise Transient if the signature of a path is not `before` any more."""
    if signature_of(path) != before:
        raise changed_while_read(path)


def changed_while_read(path: Path) -> Transient:
    """The error to raise for a file that changed while it was read."""
    return Transient(f"{path}: changed while it was read; run again when it is complete")
