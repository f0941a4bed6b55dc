"""A store at an fsspec URL (`https://...`, `s3://...`, `hf://...`, `memory://...`).

A remote store can be read and copied into, but not computed into. Manifests and keys are found by listing its folders
or, if the server cannot list them, in the `SHA256SUMS` file of a published store.
"""

import errno
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Any

from features.errors import NotStored, StoreError, Unreachable
from features.store.artifact import Artifact, read_artifact
from features.store.formats.checksums import require_seal
from features.store.layout import (
    CHECKSUM_FILE,
    LAYOUT,
    SUFFIXES,
    check_version,
    failure_path,
    is_key_prefix,
    object_path,
    parse_checksum_file,
    parse_object,
)
from features.store.links import writable_path
from features.store.manifest import Manifest, manifest_path, parse_manifest, serialise_manifest
from features.store.sharing.retry import (
    MAX_ATTEMPTS,
    call_with_retries,
    is_http_url,
    open_filesystem,
    web_page_error,
)
from features.store.store import Failure, Store, parse_failure
from features.utils.files.atomic import temporary_name
from features.utils.readers.safe_read import error_text
from features.utils.text.urls import redact

# Object stores have no folders. `makedirs` would create a new bucket if the name is mistyped.
OBJECT_STORE_SCHEMES = ("s3", "gs", "gcs", "az", "abfs")


class RemoteStore:
    """A remote store, with the subset of the `Store` interface that `Library` and `features push` need.

    With `create`, a missing store is created. Raises StoreError if the store does not exist or its server fails, and
    PackageMissing if fsspec is not installed.
    """

    def __init__(self, address: str, create: bool = False) -> None:
        self.path = address.rstrip("/")
        self._create = create
        filesystem, _ = open_filesystem(self.path)
        with suppress(AttributeError):  # fsspec registers any class, also one without its cache
            filesystem.invalidate_cache()  # it keeps listings for the life of the process
        if create and not self.exists("format"):
            self.write("format", f"{LAYOUT}\n".encode())
        else:
            check_version(self.read("format"), self.path)
        self.others: tuple[Store, ...] = ()

    def __str__(self) -> str:
        """Return the URL without credentials, for messages."""
        return redact(self.path)

    def has(self, kind: str, key: str) -> bool:
        """Return whether an artifact exists."""
        return self._find_artifact_path(kind, key) is not None

    def open(self, kind: str, key: str) -> Artifact:
        """Open an artifact for reading. Raises NotStored if it does not exist, and Damaged if it is corrupt."""
        if address := self._find_artifact_path(kind, key):
            with suppress(FileNotFoundError):  # listed in SHA256SUMS but never uploaded
                return read_artifact(address)
        raise NotStored(f"no {kind} {key[:12]} in {self.path}; check the URL, or compute it in a local store")

    def failure(self, kind: str, key: str) -> Failure | None:
        """Return the recorded failure of an artifact, or None."""
        name = str(failure_path(key))
        return parse_failure(self.read(name), kind, f"{self.path}/{name}") if self._has(name) else None

    def matching(self, prefix: str) -> list[tuple[str, str]]:
        """Return (kind, key) of the artifacts whose key starts with `prefix` (at least two hex digits)."""
        if not is_key_prefix(prefix):
            return []
        artifacts = (parse_object(path) for path in self._files(f"objects/{prefix[:2]}"))
        return [(stored.kind, stored.key) for stored in artifacts if stored and stored.key.startswith(prefix)]

    def manifest_names(self) -> list[str]:
        """Return the names of all manifests."""
        return sorted(path.stem for path in self._files("roots") if path.match("[!.]*.json"))

    def strict_manifest_names(self) -> list[str]:
        """List the manifests for code that deletes or overwrites. Here, `manifest_names` is as strict."""
        return self.manifest_names()

    def read_manifest(self, name: str) -> Manifest:
        """Read a manifest. Raises StoreError if it is damaged."""
        path = f"roots/{name}.json"
        return parse_manifest(self.read(path), f"{self.path}/{path}")

    def write_manifest(self, name: str, manifest: Manifest) -> None:
        """Write a manifest, replacing any of the same name."""
        self.write(manifest_path(name), serialise_manifest(manifest))

    def take(self, address: Path | str) -> int:
        """Upload a local artifact file and return its size. Raises Damaged if its checksum is wrong."""
        path = Path(address)
        with path.open("rb") as file:
            require_seal(file, path)
        self.put(f"objects/{path.name[:2]}/{path.name}", path)
        return path.stat().st_size

    def put(self, name: str, path: Path) -> None:
        """Upload a local file as `name`."""
        self._write_file(name, lambda fs, remote_path: fs.put_file(str(path), remote_path))

    def write(self, name: str, content: bytes) -> None:
        """Write a small file."""
        self._write_file(name, lambda fs, remote_path: fs.pipe_file(remote_path, content))

    def finish(self) -> None:
        """Flush pending uploads. The base class has none."""

    def _find_artifact_path(self, kind: str, key: str) -> str | None:
        names = (str(object_path(kind, key, suffix)) for suffix in SUFFIXES.values())
        return next((f"{self.path}/{name}" for name in names if self._has(name)), None)

    def _has(self, name: str) -> bool:
        """Like `exists`, but use the published file list if there is one.

        That saves a request, and object storage may report a missing file as forbidden rather than not found.
        """
        folder, _, file = name.rpartition("/")
        return self.exists(name) if self._published_files is None else file in self._published_files.get(folder, ())

    def exists(self, name: str) -> bool:
        """Return whether a file exists. Raises Unreachable if the server does not give a clear response."""
        try:
            info = self._request(name, lambda fs, remote_path: fs.info(remote_path))
        except FileNotFoundError:
            return False
        if info.get("mimetype") == "text/html":
            raise web_page_error(f"{self.path}/{name}")
        return True

    @cached_property
    def _published_files(self) -> Mapping[str, Collection[str]] | None:
        """Folder -> file names from `SHA256SUMS`. None if the server lists folders or there is no such file."""
        if self._create:  # files that are being uploaded may be listed but missing
            return None
        try:
            listed, web = self._list_folder("roots", tries=1), is_http_url(self.path)
            if not web or any(path.suffix == ".json" for path in listed):  # an ordinary HTML page has other links
                return None
        except FileNotFoundError, Unreachable:
            pass
        try:
            return parse_checksum_file(self.read(CHECKSUM_FILE))
        except StoreError as error:
            if isinstance(error, Unreachable) and not error.refused:
                raise
            return None

    def _files(self, folder: str) -> list[PurePosixPath]:
        """List the files in a folder. A missing folder is empty."""
        if self._published_files is not None:
            return [PurePosixPath(folder, name) for name in self._published_files.get(folder, ())]
        try:
            return self._list_folder(folder)
        except FileNotFoundError:
            if self._create or folder != "roots" or not is_http_url(self.path):
                return []
        except Unreachable as error:
            if not error.refused:
                raise
            if self._create:
                return []
        advice = f"enable directory listings, or use features publish, which lists all files in {CHECKSUM_FILE}"
        raise StoreError(f"{self.path} does not list its folders, so names cannot be looked up; {advice}")

    def _list_folder(self, folder: str, tries: int = MAX_ATTEMPTS) -> list[PurePosixPath]:
        # Web servers recognise folders by the trailing slash.
        paths = self._request(f"{folder}/", lambda fs, remote_path: fs.ls(remote_path, detail=False), tries)
        return [PurePosixPath(folder, path.rstrip("/").rpartition("/")[2]) for path in paths]

    def read(self, name: str) -> bytes:
        """Read a small file. Raises StoreError if it does not exist."""
        try:
            content = bytes(self._request(name, lambda fs, remote_path: fs.cat_file(remote_path)))
        except FileNotFoundError:
            problem = "no feature store at" if name == "format" else f"no {name} in the store at"
            raise StoreError(f"{problem} {self.path}; check the URL") from None
        if content.lstrip()[:1] == b"<":
            raise web_page_error(f"{self.path}/{name}")
        return content

    def _request[ResponseT](
        self, name: str, request: Callable[[Any, str], ResponseT], tries: int = MAX_ATTEMPTS
    ) -> ResponseT:
        """Call `ask(file system, path)` for a file of the store, with retries."""
        address = f"{self.path}/{name}"
        fs, remote_path = open_filesystem(address)
        return call_with_retries(address, lambda: request(fs, remote_path), tries)

    def _write_file(self, name: str, write: Callable[[Any, str], object]) -> None:
        """Write a file, creating its folder first. It appears only when it is complete."""
        if self.path.startswith(("file://", "local://")):
            writable_path(Path(open_filesystem(self.path)[1]), name)

        def write_with_parents(fs: Any, remote_path: str) -> None:
            if self.path.partition("://")[0] in OBJECT_STORE_SCHEMES:  # they expose only complete files
                write(fs, remote_path)
            else:
                _write_and_rename(fs, remote_path, write)

        try:
            self._request(name, write_with_parents)
        except FileNotFoundError as error:
            reason = error_text(error.__cause__) if isinstance(error.__cause__, Exception) else error_text(error)
            raise StoreError(f"{self.path} cannot be written ({reason}); create the bucket first") from error


def _write_and_rename(fs: Any, path: str, write: Callable[[Any, str], object]) -> None:
    """Write a file of an fsspec file system under a temporary name, so that an interruption leaves no part of it."""
    folder, _, name = path.rpartition("/")
    fs.makedirs(folder, exist_ok=True)
    temporary = f"{folder}/{temporary_name(name)}"
    try:
        write(fs, temporary)
        _replace(fs, temporary, path)
    except BaseException:
        with suppress(Exception):  # the connection may be gone; readers ignore temporary files
            fs.rm(temporary)
        raise


def _replace(fs: Any, source: str, target: str) -> None:
    try:
        fs.mv(source, target)
    except OSError as error:
        if error.errno != errno.EEXIST:  # SMB does not rename onto an existing file
            raise
        fs.rm(target)
        fs.mv(source, target)
