"""Verification of a weights file against its catalog entry. The result is `verified`, `wrong` or `unknown`."""

import hashlib
import re
from pathlib import Path
from typing import Literal, NamedTuple

from features.extract.pretrained.catalog import CatalogEntry
from features.store.digest import file_digest
from features.utils.readers.safe_read import LFS_POINTER_PREFIX
from features.utils.text.formatting import format_size

_MARKUP = re.compile(rb"(\xef\xbb\xbf)?\s*<(!doctype|!--|\?xml|[a-z][a-z0-9]*[\s/>])", re.I)
# The plain-text responses of GitHub, the Hub and proxies, which `curl -o` saves like a file.
_SERVER_MESSAGE = re.compile(
    rb"\d{3}:? \w|HTTP/\d|(\w+ )?not found|[\w ]+\. Redirecting to |Invalid username|Forbidden|Unauthorized"
    rb'|Access (denied|to )|Too many requests|\{\s*"(error|message)"',
    re.I,
)


class Integrity(NamedTuple):
    """The result of a verification, with the reason."""

    status: Literal["verified", "wrong", "unknown"]
    reason: str = ""


def check_file(path: Path, entry: CatalogEntry, downloaded: str = "") -> Integrity:
    """Compare a file with its catalogue entry, which may be empty.

    Args:
        path: The file.
        entry: Its published size and digests.
        downloaded: The sha256 that the file had when it was downloaded, if that was recorded. It can show that a file
            has changed, but never verifies one.
    """
    if reason := content_problem(path, entry):
        return Integrity("wrong", reason)
    if path.suffix == ".onnx" and _read_head(path).startswith(b"PK\x03\x04"):
        return Integrity("wrong", "it is a zip archive, not an ONNX file")
    if entry.git_blob and not entry.full_digest:
        return _compare_checksum("git blob ID", git_blob_id(path), entry.git_blob)
    if not entry.sha256 and not downloaded:
        return Integrity("unknown", "no digest is known")
    actual = file_digest(path)
    if not entry.sha256:
        unchanged = Integrity("unknown", "no digest is known; unchanged since its download")
        return unchanged if actual == downloaded else _compare_checksum("sha256", actual, downloaded)
    if entry.unconfirmed and actual == downloaded and not actual.startswith(entry.sha256):
        return Integrity("unknown", "unchanged since its download, but differs from the unconfirmed digest in its name")
    return _compare_checksum("sha256", actual, entry.sha256)


def content_problem(path: Path, entry: CatalogEntry) -> str:
    """Run checks that need no digest (empty file, HTML, LFS pointer, size). Return the problem, or ""."""
    head = _read_head(path)
    if not head.strip():
        return "it is empty"
    if _MARKUP.match(head):
        return "it is a web page"
    if _SERVER_MESSAGE.match(head):
        return "it is a web server's message"
    if head.startswith(LFS_POINTER_PREFIX):
        return "it is a Git LFS pointer"
    # Some published sizes are estimates from the number of parameters, so only a gross shortfall counts.
    if path.stat().st_size < entry.size_bytes / 2:
        return f"its size is {format_size(path.stat().st_size)}, expected {entry.size}"
    return ""


def _read_head(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(1024)


def git_blob_id(path: Path) -> str:
    """Compute the file's blob ID, as `git hash-object` does."""
    header = b"blob %d\0" % path.stat().st_size
    with path.open("rb") as file:
        return hashlib.file_digest(file, lambda: hashlib.sha1(header, usedforsecurity=False)).hexdigest()


def _compare_checksum(kind: str, actual: str, expected: str) -> Integrity:
    if actual.startswith(expected):
        return Integrity("verified")
    return Integrity("wrong", f"its {kind} is {actual[:16]}..., expected {expected[:16]}...")
