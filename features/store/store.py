"""The store: a folder of artifacts, found by kind and key."""

import errno
import json
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from features import __version__
from features.errors import NotStored, StoreError
from features.store import layout
from features.store import manifest as roots
from features.store.artifact import Artifact, ArtifactWriter, open_writer, read_artifact
from features.store.checksums import require_seal
from features.store.commit import DAY, Disk, as_store_error, new_file, replacing_file, sweep
from features.store.layout import SUFFIXES, Stored, failure_path, object_path, refusal_path
from features.store.manifest import Root
from features.store.ranges import open_ranges
from features.utils.safe_read import from_record, readable

if TYPE_CHECKING:
    from features.recipe import Recipe

# Packages whose versions are recorded in each artifact, if they are loaded. They can explain why two machines differ.
_RECORDED = ("numpy", "torch", "torchvision", "transformers", "cv2", "av", "onnxruntime", "sklearn", "scipy", "PIL")

# A folder with a file for each root whose run also read from other stores: a JSON list of their paths. Roots cannot
# hold it, because earlier versions reject unknown fields in them.
OTHERS = "others"

# Artifacts are copied in blocks of this size, in bytes.
_BLOCK = 8 << 20


@dataclass(frozen=True)
class Failure:
    """Why one artifact could not be made.

    reason   one line for people
    name     what it was made for, e.g. the video id
    where    the file or step in which it went wrong, or ""
    time     when it was recorded, in seconds since 1970
    """

    kind: str
    key: str
    reason: str
    name: str
    where: str
    time: float


def parse_failure(text: bytes, kind: str, where: str) -> Failure | None:
    """The failure in a file at `where`. None if it is of another kind. Raises StoreError if the file is damaged."""
    try:
        failure = from_record(Failure, json.loads(text))
        if not all(isinstance(each, str) for each in (failure.kind, failure.key, failure.reason, failure.name)):
            raise ValueError("kind, key, reason and name are not all text")
    except (ValueError, TypeError, AttributeError, RecursionError) as error:
        raise StoreError(f"{where} is no failed outcome ({error}); delete it and run again") from None
    return failure if failure.kind == kind else None


class Store:
    """A folder of artifacts. Store objects pickle, so they can be sent to worker processes.

    `format` (`zarr` or `hdf5`) is the format of new artifacts. Both formats can be read. `create` makes a store if
    there is none. `others` are the folders of more stores. Artifacts and failures that this store lacks are read from
    them. Nothing is written to them. `linked` stores are read in the same way, but their names are not used.

    Raises StoreError if there is no store, if it has another layout, or if the folder holds other files.
    """

    def __init__(
        self,
        path: Path | str,
        format: str = "zarr",  # noqa: A002  (the config's word)
        create: bool = False,
        others: Sequence[Path | str] = (),
        *,
        disk: Disk | None = None,
        linked: Sequence[Path | str] = (),
    ) -> None:
        if format not in SUFFIXES:
            raise StoreError(f"format {format!r} is not known; there are: {', '.join(SUFFIXES)}")
        self.path = Path(path)
        self.format = format
        self._disk = disk or Disk()
        if create and not (self.path / "format").exists():
            self._create()
        layout.check_layout(self.path)
        self.others = tuple(Store(other, format) for other in (*others, *linked))
        self.named_others = self.others[: len(others)]

    def __reduce__(self) -> Any:
        paths, named = [other.path for other in self.others], len(self.named_others)
        return partial(type(self), linked=paths[named:]), (self.path, self.format, False, paths[:named])

    def __repr__(self) -> str:
        return f"Store({str(self)!r}, {self.format!r})"

    def __str__(self) -> str:
        """The folders of this store and the others, for messages."""
        return ", ".join(str(store.path) for store in (self, *self.others))

    def _create(self) -> None:
        with as_store_error(self.path / "format"):
            if self.path.exists() and not layout.may_become_store(self.path):
                raise StoreError(f"{self.path} holds other things; give the store a folder of its own")
            for folder in layout.FOLDERS:
                self._disk.make_folder(self.path / folder)
        with new_file(self._disk, self.path / "format") as file:
            file.write(f"{layout.LAYOUT}\n".encode())

    # Artifacts

    def find(self, kind: str, key: str) -> Path | None:
        """The file of an artifact. None if it does not exist.

        A file in this store comes before those in others, and a file in the store's format before one in the other.
        """
        suffixes = sorted(SUFFIXES.values(), key=lambda suffix: suffix != SUFFIXES[self.format])
        paths = [self.path / object_path(kind, key, suffix) for suffix in suffixes]
        found = next((path for path in paths if path.exists()), None)
        if found or not self.others or (self.path / refusal_path(kind, key)).exists():
            return found
        return next(filter(None, (other.find(kind, key) for other in self.others)), None)

    def has(self, kind: str, key: str) -> bool:
        """True if an artifact exists now."""
        return self.find(kind, key) is not None

    def size(self, kind: str, key: str) -> int:
        """The size of an artifact's file in bytes; 0 if it does not exist."""
        path = self.find(kind, key)
        return path.stat().st_size if path else 0

    def present(self, kind: str, keys: Sequence[str]) -> np.ndarray:
        """bool (len(keys),): which artifacts exist."""
        return self.all_present({kind: keys})[kind]

    def all_present(self, keys: Mapping[str, Sequence[str]]) -> dict[str, np.ndarray]:
        """The same for several features. Each folder is listed once: some seconds for a million keys of three."""
        found = layout.present(self.path, keys)
        refused = layout.refused(self.path) if self.others else {}
        for other in self.others:
            for name, there in layout.present(other.path, keys).items():
                found[name] |= there - refused.get(layout.kind_of(name), set())
        return {
            name: np.fromiter(map(found[name].__contains__, asked), bool, len(asked)) for name, asked in keys.items()
        }

    def open(self, kind: str, key: str) -> Artifact:
        """An artifact, to read from.

        Raises NotStored if it does not exist, and Damaged if its file is not what was committed.
        """
        for attempt in range(2):
            path = self.find(kind, key)
            if path is None:
                break
            try:
                return read_artifact(path)
            except OSError as error:
                # A network file system may remember a file that is gone, and fail with ESTALE. The second look is true.
                if error.errno not in (errno.ESTALE, errno.ENOENT) or attempt:
                    raise
        raise NotStored(f"no {kind} {key[:12]} in {self}; run the pipeline that makes it, or see `features ls`")

    @contextmanager
    def create(
        self,
        kind: str,
        key: str,
        *,
        recipe: "Recipe",
        inputs: Mapping[str, str | Sequence[str]],
        names: Sequence[str] = (),
        device: str = "cpu",
        threads: int = 1,
    ) -> Iterator[ArtifactWriter]:
        """A writer for a new artifact. It is committed when the block ends, and dropped if the block raises an error.

        If another job commits the same artifact first, that one is kept: equal keys mean equal content. A recorded
        failure of this artifact is removed. Several `threads` compress while the caller computes. Raises NoSpace or
        StoreError if the disk fails.
        """
        header = {
            "recipe": recipe.content(),
            "recipe_digest": recipe.digest,
            "inputs": {role: entry if isinstance(entry, str) else list(entry) for role, entry in inputs.items()},
            "names": list(names),
            "software": software(),
            "device": device,
        }
        start = time.perf_counter()
        with new_file(self._disk, self.path / object_path(kind, key, SUFFIXES[self.format])) as file:
            writer = open_writer(file, self.format, key, kind, header, threads)
            yield writer
            writer.close(seconds=round(time.perf_counter() - start, 3))
        self.forget_failure(kind, key)

    def take(self, address: Path | str) -> int:
        """Copy an artifact file of another store, or behind an fsspec address, into this one. Returns its size.

        The copy gets its name after its checksum was compared. Raises Damaged if that is wrong.
        """
        key, kind = layout.parse_name(address) or ("", "")
        suffix = str(address).rpartition("/")[2].removeprefix(f"{key}.{kind}")
        final = self.path / object_path(kind, key, suffix)
        with closing(open_ranges(address)) as source, new_file(self._disk, final) as file:
            for start in range(0, source.size, _BLOCK):
                file.write(source.read(start, min(start + _BLOCK, source.size)))
            require_seal(file, address)
        self.forget_failure(kind, key)
        return source.size

    def discard(self, kind: str, key: str, why: str) -> Path:
        """Move an artifact to the trash, so that it can be computed again. Returns the new path of its file.

        For artifacts that are damaged or wrong. `why` is written beside the file. A copy in another store stays there.
        A note in `refused` says that it is not used, and the path of this note is returned if there is no other file.

        Two processes may do this at the same time: both get the same path. Raises NotStored if the artifact is neither
        in a store nor in the trash, and StoreError if the store cannot be written.
        """
        trash = self.path / "trash"
        files = [self.path / object_path(kind, key, suffix) for suffix in SUFFIXES.values()]
        with as_store_error(trash):
            self._disk.make_folder(trash)
            for file in files:
                with suppress(FileNotFoundError):
                    self._disk.replace(file, trash / file.name)
        moved = next((trash / file.name for file in files if (trash / file.name).exists()), None)
        notes = [trash / f"{key}.{kind}.txt"] if moved else []
        if any(other.has(kind, key) for other in self.others):
            notes.append(self.path / refusal_path(kind, key))
        if not notes:
            advice = "run the pipeline, it computes what is missing"
            raise NotStored(f"no {kind} {key[:12]} in {self} to discard; {advice}")
        for note in notes:
            with replacing_file(self._disk, note) as reason:
                reason.write(f"{why}\n".encode())
        return moved or notes[-1]

    def artifacts(self) -> Iterator[Stored]:
        """All artifact files of this store, without the others, sorted by key."""
        return layout.objects(self.path)

    def matching(self, prefix: str) -> list[tuple[str, str]]:
        """(kind, key) of the artifacts whose key begins with `prefix`, two or more hex digits."""
        if not layout.is_prefix(prefix):
            return []
        found = (stored for store in (self, *self.others) for stored in layout.objects(store.path, prefix[:2]))
        return [(stored.kind, stored.key) for stored in found if stored.key.startswith(prefix)]

    def lease(self, kind: str, key: str) -> AbstractContextManager[bool]:
        """A lock on an artifact for a `with` block. True if this job must compute it, False if another job does.

        It does not wait. It only saves work: if two jobs compute the same artifact, the first commit is kept.
        """
        from features.store.leases import lease  # filelock is not needed for reading

        object_path(kind, key, "")  # raises StoreError for an invalid kind or key
        return lease(self.path, key)

    def sweep(self, older: float = DAY) -> list[Path]:
        """Delete files that killed writers left, and the trash, after `older` seconds. Returns the deleted files."""
        folders = (path for path in (self.path, *self.path.glob("*"), *self.path.glob("*/??")) if path.is_dir())
        deleted = [path for folder in folders for path in sweep(self._disk, folder, older)]
        for path in (self.path / "trash").glob("[!.]*"):
            with suppress(FileNotFoundError):  # another process was faster
                # Moving a file to the trash changes its ctime, but not its mtime.
                if time.time() - path.stat().st_ctime > older:
                    self._disk.unlink(path)
                    deleted.append(path)
        return deleted

    # Failures

    def fail(self, kind: str, key: str, reason: str, *, name: str, where: str = "") -> None:
        """Record why an artifact cannot be made. An older record of this artifact is replaced."""
        failure = Failure(kind, key, reason, name, where, time.time())
        with replacing_file(self._disk, self.path / failure_path(key)) as file:
            file.write(json.dumps(asdict(failure), ensure_ascii=False, indent=1).encode())

    def failure(self, kind: str, key: str) -> Failure | None:
        """Why an artifact could not be made. None if nothing is recorded, or if the record is damaged."""
        path = self.path / failure_path(key)
        paths = [path] if path.exists() else []
        own = next(readable(paths, lambda path: parse_failure(path.read_bytes(), kind, str(path))), None)
        return own or next(filter(None, (other.failure(kind, key) for other in self.others)), None)

    def failures(self, kind: str, keys: Sequence[str]) -> dict[str, Failure]:
        """The recorded failures of these artifacts, by key."""
        # Failures are few, so it is faster to list them all than to look for each key.
        recorded = {path.stem for path in (self.path / "failed").glob("[0-9a-f][0-9a-f]/[!.]*.json")}
        found = (self.failure(kind, key) for key in sorted(recorded.intersection(keys)))
        elsewhere = {key: failure for other in self.others for key, failure in other.failures(kind, keys).items()}
        return elsewhere | {failure.key: failure for failure in found if failure is not None}

    def forget_failure(self, kind: str, key: str) -> None:
        """Delete the record of a failure, if there is one, so that the artifact is tried again."""
        path = self.path / failure_path(key)
        if self.failure(kind, key) is not None:
            with as_store_error(path), suppress(FileNotFoundError):
                self._disk.unlink(path)

    # Roots

    def write_root(self, name: str, root: Root) -> None:
        """Write what a config refers to. An older root of this name is replaced.

        Raises StoreError if the name cannot be a file name, or if the root refers to something that is no digest.
        """
        with replacing_file(self._disk, self.path / roots.root_path(name)) as file:
            file.write(roots.as_json(root))
        self._record_others(name)

    def root_names(self) -> list[str]:
        """The names of all roots of this store, without the others."""
        return sorted(path.stem for path in (self.path / "roots").glob("[!.]*.json"))

    def root(self, name: str) -> Root:
        """The root of this name. Raises StoreError if its file is damaged, FileNotFoundError if there is none."""
        path = self.path / "roots" / f"{name}.json"
        return roots.parse_root(path.read_bytes(), str(path))

    def _record_others(self, name: str) -> None:
        """Record the other stores of the run that writes a root, so that readers find the artifacts that it reuses."""
        record = self.path / OTHERS / f"{name}.json"
        if self.others:
            with replacing_file(self._disk, record) as file:
                file.write(json.dumps([str(other.path.resolve()) for other in self.others]).encode())
        elif record.exists():
            with as_store_error(record), suppress(FileNotFoundError):
                self._disk.unlink(record)

    def recorded_others(self) -> list[Path]:
        """The stores that runs have used together with this one. Unreadable records are ignored."""
        paths: list[Path] = []
        for file in sorted((self.path / OTHERS).glob("[!.]*.json")):
            with suppress(OSError, ValueError, TypeError, RecursionError):
                if (self.path / "roots" / file.name).exists():
                    paths += [path for path in map(Path, json.loads(file.read_bytes())) if path.is_absolute()]
        return paths

    def roots(self) -> list[Root]:
        """What all projects refer to, the newest first. Damaged roots are logged and left out."""
        return roots.read_all(self.root, self.root_names())


def software() -> dict[str, str]:
    """The versions of Python, of this package, and of the loaded packages that compute."""
    found = {name: str(sys.modules[name].__version__) for name in _RECORDED if name in sys.modules}
    return {"python": sys.version.split()[0], "features": __version__, **found}
