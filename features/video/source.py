"""Sources (video files and image folders): their content digest and the listing of their frames.

A digest depends only on the content, not on the source's own name, path or timestamps.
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
# Flow images written by open-mmlab/denseflow and yjxiong/dense_flow, next to the frames or in their own folder.
FLOW_PICTURE = re.compile(r"flow_(?P<component>[xy])_(?P<number>\d+)\.\w+", re.IGNORECASE)
# File timestamps are coarse (2 s on FAT), so a file younger than this can change without a new signature.
SETTLED_NS = 2_000_000_000
SIGNATURE_BYTES = 16


def source_digest(path: Path, beat: Callable[[], None] = lambda: None) -> str:
    """Compute the SHA-256 (64 hex digits) of a file, or of the files in a folder.

    A folder's digest covers one line per file, sorted by name as bytes: the name, size and SHA-256 of the content,
    separated by zero bytes. It includes the frames and flow images or, if there are none (as with precomputed poses or
    masks), all visible files. Renaming the folder keeps the digest; renaming a file in it does not. `beat` is a
    heartbeat callback, called every few megabytes.

    Raises Transient if the path does not exist or is unreadable.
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
    """List the frames directly inside a folder, in natural order: `9.jpg` before `10.jpg`.

    Skips hidden files (`._001.tif`, `.DS_Store`), other file types (`Thumbs.db`), flow images, and images whose names
    mark them as not being frames (`features.video.frame_names`).

    Raises SourceError if no frame remains.
    """
    return [folder / name for name in frames_in(folder).names]


def frames_in(folder: Path) -> Frames:
    """Sort a folder's images into frames and other images, and find missing frames.

    Raises SourceError if there are no frames.
    """
    listing = _without_masks(folder, [image.name for image in image_files(folder)])
    if not listing.names:
        broken_links = any(path.is_symlink() and is_image_name(path.name) for path in folder.iterdir())
        reason = (
            "its images are broken symlinks" if broken_links else f"the folder has no {', '.join(IMAGE_SUFFIXES)} files"
        )
        raise SourceError(f"{folder}: no frames, {reason}; check the path")
    return listing


def _without_flow(names: Iterable[str]) -> list[str]:
    return [name for name in names if not FLOW_PICTURE.fullmatch(name)]


def _without_masks(folder: Path, names: Sequence[str]) -> Frames:
    """Select the frames among a folder's images. If names do not separate them from masks, inspect a sample."""
    names = _without_flow(names)
    listing = frames_among(names)
    # Testing the high byte also excludes depth maps. This choice affects the digest, so it must never change.
    masks = [
        series for series in listing.series if show_masks([folder / name for name in series.values()], high_byte=True)
    ]
    if not masks or len(masks) == len(listing.series):
        return listing
    excluded = {name for series in masks for name in series.values()}
    listing = frames_among([name for name in names if name not in excluded])
    return listing._replace(others=[*listing.others, *sorted(excluded)])


def _signed_images(names: Sequence[str]) -> Sequence[str]:
    """Return the images that a folder's signature covers: flow and possible frames. No file is opened."""
    if pattern_of(names):
        return names
    listing = frames_among(_without_flow(names))
    others = set(listing.others).difference(*(series.values() for series in listing.series))
    return [name for name in names if name not in others]


def image_files(folder: Path) -> list[Path]:
    """List the images (frames or flow) directly inside a folder, unordered. Raises Transient if it is unreadable."""
    try:
        with os.scandir(folder) as entries:
            return [folder / name for name in _images_of(entries)]
    except OSError as error:
        raise unreadable(folder, error) from None


def _images_of(entries: Iterable[os.DirEntry[str]]) -> Sequence[str]:
    """Return the names of the images among directory entries, skipping folders and broken symlinks.

    Formats that earlier versions did not read are used only if there are no other images.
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
    """Build the error for a file or folder that exists but cannot be read."""
    return Transient(f"{path}: cannot be read ({error.strerror}); check its permissions and its disk")


def is_image_name(name: str) -> bool:
    """Return whether a file name is that of a visible image."""
    return name.lower().endswith(IMAGE_SUFFIXES) and not name.startswith(".")


# If the first paths take longer than `SLOW_SECONDS` each, as on a file server, the rest are queried concurrently.
TRIED, SLOW_SECONDS, ASKED_AT_ONCE = 256, 100e-6, 32


class Signature(NamedTuple):
    """A fingerprint of a path's file system metadata, which detects changes without reading the content.

    value   16-byte hash of real path, size, mtime, ctime and inode. For a folder it covers the images, or all visible
            files if there are none. The device number is left out, because it differs between clients of a network file
            system
    newest  latest mtime or ctime, in nanoseconds
    """

    value: bytes
    newest: int

    def settled(self, moment: int) -> bool:
        """Return whether any change after time `moment` (nanoseconds) is certain to alter the signature."""
        return self.newest <= moment - SETTLED_NS


# Signature formats. Versions may share a store, and the format keeps each from reading the lines of later versions.
# `device`: includes the device number, which can change on reboot.
# `release`: omits it. Some sources with such signatures were misread; see `features.video.legacy`.
# `spelled`: the current format, but of the path as written, without resolving `..` and symlinks.
Edition = Literal["", "device", "release", "spelled"]
FORMER: tuple[Edition, ...] = ("release", "device")
EARLIER: tuple[Edition, ...] = ("spelled", *FORMER)


def signature_of(path: Path, edition: Edition = "") -> Signature | None:
    """Return the signature of a file or folder, or None if it is missing or unreadable.

    `edition` selects a legacy signature format.
    """
    name = os.path.join(os.getcwd(), path)  # noqa: PTH109, PTH118 - a million Paths would take a minute
    fields = _signature(name if edition else os.path.realpath(name), edition)
    return Signature(*fields) if fields else None


def _signature(name: str, edition: Edition) -> tuple[bytes, int] | None:
    """Return the fields of a `Signature` as a plain tuple. A million instances would cost half a second."""
    try:
        # Callers resolve the folder. The last component is resolved only if it is a symlink, which saves a system call.
        status = os.stat(name, follow_symlinks=bool(edition))  # noqa: PTH116
        if stat.S_ISLNK(status.st_mode):
            name = os.path.realpath(name)
            status = os.stat(name)  # noqa: PTH116
        if not stat.S_ISDIR(status.st_mode):
            return _hash(name, status, edition), max(status.st_mtime_ns, status.st_ctime_ns)
        return _folder_signature(name, status.st_mtime_ns, edition)
    except OSError:
        return None


def _folder_signature(folder: str, folder_mtime: int, edition: Edition) -> tuple[bytes, int]:
    with os.scandir(folder) as entries:
        visible = sorted((entry.name, entry) for entry in entries if not entry.name.startswith("."))
    images = set(_signed_images(_images_of(entry for _, entry in visible)))
    files = [(name, entry.stat()) for name, entry in visible if (name in images if images else entry.is_file())]
    digest = hashlib.blake2b(os.fsencode(folder), digest_size=SIGNATURE_BYTES)
    for name, status in files:
        digest.update(_hash(name, status, edition))
    newest = max((max(status.st_mtime_ns, status.st_ctime_ns) for _, status in files), default=folder_mtime)
    return digest.digest(), newest


def _hash(name: str, status: os.stat_result, edition: Edition) -> bytes:
    text = f"{name}\0{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns} {status.st_ino}"
    if edition == "device":
        text += f" {status.st_dev}"
    elif edition != "release":
        text += " 2"
    return hashlib.blake2b(text.encode("utf-8", "surrogateescape"), digest_size=SIGNATURE_BYTES).digest()


def signatures_of(paths: Sequence[Path], edition: Edition = "") -> tuple[np.ndarray, np.ndarray]:
    """Return the signatures of many paths, uint64 (n, 2), and a bool (n,) mask of those that exist.

    This takes 4 us per path on a local disk. A file server is a hundred times slower but handles requests concurrently.
    """
    cwd = os.path.join(os.getcwd(), "")  # noqa: PTH109, PTH118
    absent, folders = bytes(SIGNATURE_BYTES), _RealFolders()

    def value(path: Path) -> bytes:
        name = str(path)
        if edition:
            name = name if name.startswith("/") else cwd + name
        else:
            folder, slash, last = name.rpartition("/")
            name = os.path.realpath(name) if last in ("", ".", "..") else folders[folder + slash] + last
        fields = _signature(name, edition)
        return fields[0] if fields else absent

    signatures = halves(_for_each(value, paths))
    exists: np.ndarray = np.any(signatures, axis=1)
    return signatures, exists


def earlier_signatures_of(paths: Sequence[Path]) -> np.ndarray:
    """Return the signatures of many paths in every legacy format, with one `stat` per file: uint64 (n, formats, 2)."""
    cwd = os.path.join(os.getcwd(), "")  # noqa: PTH109, PTH118

    def values(path: Path) -> bytes:
        name = str(path)
        name = name if name.startswith("/") else cwd + name
        try:
            status = os.stat(name)  # noqa: PTH116
            if stat.S_ISDIR(status.st_mode):
                return b"".join([_folder_signature(name, 0, edition)[0] for edition in EARLIER])
        except OSError:
            return bytes(SIGNATURE_BYTES * len(EARLIER))
        return b"".join([_hash(name, status, edition) for edition in EARLIER])

    return halves(_for_each(values, paths)).reshape(len(paths), len(EARLIER), 2)


class _RealFolders(dict[str, str]):
    """A cache of folder -> real path, both with a trailing slash; "" is the current folder. One `lstat` each."""

    def __missing__(self, folder: str) -> str:
        parent, slash, last = folder[:-1].rpartition("/")
        if last in ("", ".", "..") or os.path.islink(folder[:-1]):  # noqa: PTH114
            real = os.path.realpath(folder).rstrip("/") + "/"
        else:
            real = f"{self[parent + slash]}{last}/"
        self[folder] = real
        return real


def _for_each(value: Callable[[Path], bytes], paths: Sequence[Path]) -> bytes:
    """Apply `value` to every path and join the results, using threads if the file system is slow."""
    start = time.perf_counter()
    results = list(map(value, paths[:TRIED]))
    if time.perf_counter() - start > TRIED * SLOW_SECONDS:
        with ThreadPoolExecutor(ASKED_AT_ONCE) as pool:
            results += pool.map(value, paths[TRIED:])
    else:
        results += map(value, paths[TRIED:])
    return b"".join(results)


def halves(values: bytes) -> np.ndarray:
    """Split n concatenated signatures into uint64 (n, 2)."""
    return np.frombuffer(values, ">u8").reshape(-1, 2).astype(np.uint64)


class FileWatch:
    """A guard that detects whether files or folders changed during a computation."""

    def __init__(self, paths: Sequence[Path]) -> None:
        now = time.time_ns()
        self._signatures = {path: signature_of(path) for path in paths}
        # A recently modified file can change without a new signature, so its content is compared too.
        unsettled = [path for path, signature in self._signatures.items() if signature and not signature.settled(now)]
        self._digests = {path: source_digest(path) for path in unsettled}

    def require_unchanged(self) -> None:
        """Raise Transient if any of the paths has changed."""
        for path, before in self._signatures.items():
            require_same(path, before)
            if path in self._digests and source_digest(path) != self._digests[path]:
                raise changed_while_read(path)


def require_same(path: Path, before: Signature | None) -> None:
    """Raise Transient if a path's signature differs from `before`."""
    if signature_of(path) != before:
        raise changed_while_read(path)


def changed_while_read(path: Path) -> Transient:
    """Build the error for a file that changed during a read."""
    return Transient(f"{path}: changed while it was being read; run again when it is complete")
