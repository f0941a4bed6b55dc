"""Source signatures: fingerprints of file system metadata that detect changes without reading the content."""

import hashlib
import os
import stat
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np

from features.errors import SourceError, Transient
from features.video.image_folders import image_rate
from features.video.image_folders.frame_names import select_frames, single_counter_pattern
from features.video.source import has_frames, images_of, order_tag, source_digest, without_flow_images

# File timestamps are coarse (2 s on FAT), so a file younger than this can change without a new signature.
SETTLED_NS = 2_000_000_000
SIGNATURE_BYTES = 16


def _signed_images(names: Sequence[str]) -> Sequence[str]:
    """Return the images that a folder's signature covers: flow and possible frames. No file is opened."""
    if single_counter_pattern(names):
        return names
    listing = select_frames(without_flow_images(names))
    others = set(listing.others).difference(*(series.values() for series in listing.series))
    return [name for name in names if name not in others]


# If the first paths take longer than `SLOW_SECONDS` each, as on a file server, the rest are queried concurrently.
TRIAL_PATHS, SLOW_SECONDS, STAT_THREADS = 256, 100e-6, 32


class Signature(NamedTuple):
    """A fingerprint of a path's file system metadata, which detects changes without reading the content.

    value   16-byte hash of real path, size, mtime, ctime and inode. For a folder it covers the images and their stated
            rate, or all visible files if there are none. The device number is left out, because it differs between
            clients of a network file system
    newest  latest mtime or ctime, in nanoseconds
    """

    value: bytes
    newest: int

    def settled(self, moment: int) -> bool:
        """Return whether any change after time `moment` (nanoseconds) is certain to alter the signature."""
        return self.newest <= moment - SETTLED_NS


# Signature formats. Versions may share a store, and the format keeps each from reading the lines of later versions.
# `device`: includes the device number, which can change on reboot.
# `release`: omits it. Some sources with such signatures were misread; see `features.video.scan_cache.legacy`.
# `spelled`: the current format, but of the path as written, without resolving `..` and symlinks.
SignatureFormat = Literal["", "device", "release", "spelled"]
MISREADING_FORMATS: tuple[SignatureFormat, ...] = ("release", "device")
LEGACY_FORMATS: tuple[SignatureFormat, ...] = ("spelled", *MISREADING_FORMATS)


def signature_of(path: Path, edition: SignatureFormat = "") -> Signature | None:
    """Return the signature of a file or folder, or None if it is missing or unreadable.

    `edition` selects a legacy signature format.
    """
    # A decoder gets absolute paths, and may outlive its working folder. A million Paths would take a minute.
    name = os.path.join(os.getcwd(), path) if edition else os.path.realpath(path)  # noqa: PTH109, PTH118
    fields = _signature(name, edition, image_rate.rate_finder())
    return Signature(*fields) if fields else None


def _signature(name: str, edition: SignatureFormat, rates: image_rate.RateFinder) -> tuple[bytes, int] | None:
    """Return the fields of a `Signature` as a plain tuple. A million instances would cost half a second."""
    try:
        # Callers resolve the folder. The last component is resolved only if it is a symlink, which saves a system call.
        status = os.stat(name, follow_symlinks=bool(edition))  # noqa: PTH116
        if stat.S_ISLNK(status.st_mode):
            name = os.path.realpath(name)
            status = os.stat(name)  # noqa: PTH116
        if not stat.S_ISDIR(status.st_mode):
            return _hash(name, status, edition), max(status.st_mtime_ns, status.st_ctime_ns)
        return _folder_signature(name, status.st_mtime_ns, edition, rates)
    except OSError, SourceError:
        return None


def _folder_signature(
    folder: str, folder_mtime: int, edition: SignatureFormat, rates: image_rate.RateFinder
) -> tuple[bytes, int]:
    """Return a hash of the file metadata in an image folder, and the time of its latest change in ns."""
    with os.scandir(folder) as entries:
        visible = sorted((entry.name, entry) for entry in entries if not entry.name.startswith("."))
    names = images_of(entry for _, entry in visible)
    images = set(_signed_images(names))
    files = [(name, entry.stat()) for name, entry in visible if (name in images if images else entry.is_file())]
    digest = hashlib.blake2b(os.fsencode(folder) + order_tag(names), digest_size=SIGNATURE_BYTES)
    if has_frames(names):
        real = rates.real_folders[f"{folder}/"] if edition else folder
        digest.update(image_rate.rate_tag(rates.find_in_listed(real, (name for name, _ in visible))))
    for name, status in files:
        digest.update(_hash(name, status, edition))
    newest = max((max(status.st_mtime_ns, status.st_ctime_ns) for _, status in files), default=folder_mtime)
    return digest.digest(), newest


def _hash(name: str, status: os.stat_result, edition: SignatureFormat) -> bytes:
    """Hash a file's name, size, times and inode in the given signature format."""
    text = f"{name}\0{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns} {status.st_ino}"
    if edition == "device":
        text += f" {status.st_dev}"
    elif edition != "release":
        text += " 2"
    return hashlib.blake2b(text.encode("utf-8", "surrogateescape"), digest_size=SIGNATURE_BYTES).digest()


def signatures_of(paths: Sequence[Path]) -> tuple[np.ndarray, np.ndarray]:
    """Return the signatures of many paths, uint64 (n, 2), and a bool (n,) mask of those that exist.

    This takes 4 us per path on a local disk. A file server is a hundred times slower but handles requests concurrently.
    """
    absent = bytes(SIGNATURE_BYTES)
    rates = image_rate.rate_finder()
    folders = rates.real_folders

    def value(path: Path) -> bytes:
        """Return one path's signature, which is all zeros if it does not exist."""
        name = str(path)
        folder, slash, last = name.rpartition("/")
        name = os.path.realpath(name) if last in ("", ".", "..") else folders[folder + slash] + last
        fields = _signature(name, "", rates)
        return fields[0] if fields else absent

    signatures = unpack_signatures(_for_each(value, paths))
    exists: np.ndarray = np.any(signatures, axis=1)
    return signatures, exists


def legacy_signatures_of(paths: Sequence[Path]) -> np.ndarray:
    """Return the signatures of many paths in every legacy format, with one `stat` per file: uint64 (n, formats, 2)."""
    cwd = os.path.join(os.getcwd(), "")  # noqa: PTH109, PTH118
    rates = image_rate.rate_finder()

    def values(path: Path) -> bytes:
        """Return one path's signatures in all legacy formats, concatenated."""
        name = str(path)
        name = name if name.startswith("/") else cwd + name
        try:
            status = os.stat(name)  # noqa: PTH116
            if stat.S_ISDIR(status.st_mode):
                return b"".join([_folder_signature(name, 0, edition, rates)[0] for edition in LEGACY_FORMATS])
        except OSError, SourceError:
            return bytes(SIGNATURE_BYTES * len(LEGACY_FORMATS))
        return b"".join([_hash(name, status, edition) for edition in LEGACY_FORMATS])

    return unpack_signatures(_for_each(values, paths)).reshape(len(paths), len(LEGACY_FORMATS), 2)


def _for_each(value: Callable[[Path], bytes], paths: Sequence[Path]) -> bytes:
    """Apply `value` to every path and join the results, using threads if the file system is slow."""
    start = time.perf_counter()
    results = list(map(value, paths[:TRIAL_PATHS]))
    if time.perf_counter() - start > TRIAL_PATHS * SLOW_SECONDS:
        with ThreadPoolExecutor(STAT_THREADS) as pool:
            results += pool.map(value, paths[TRIAL_PATHS:])
    else:
        results += map(value, paths[TRIAL_PATHS:])
    return b"".join(results)


def unpack_signatures(values: bytes) -> np.ndarray:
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
            require_same_signature(path, before)
            if path in self._digests and source_digest(path) != self._digests[path]:
                raise file_changed_error(path)


def require_same_signature(path: Path, before: Signature | None) -> None:
    """Raise Transient if a path's signature differs from `before`."""
    if signature_of(path) != before:
        raise file_changed_error(path)


def file_changed_error(path: Path) -> Transient:
    """Build the error for a file that changed during a read."""
    return Transient(f"{path}: changed while it was being read; run again when it is complete")
