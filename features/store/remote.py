"""A store behind an fsspec address (`https://...`, `s3://...`, `hf://...`, `memory://...`).

It is read, and artifacts can be copied into it. Nothing is computed into it. Roots and keys are found in the lists of
its folders. If its server lists none, they are found in `SHA256SUMS`, which names every file of a published set.
"""

import sys
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import cached_property
from json import JSONDecodeError
from pathlib import Path, PurePosixPath
from typing import Any

from features.errors import NotStored, StoreError, Unreachable
from features.store.artifact import Artifact, read_artifact
from features.store.checksums import require_seal
from features.store.layout import (
    LAYOUT,
    SUFFIXES,
    SUMS,
    check_version,
    failure_path,
    is_prefix,
    object_path,
    parse_object,
    summed,
)
from features.store.manifest import Root, as_json, parse_root, root_path
from features.store.retry import TRIES, Answer, answer, is_web, page, remote
from features.store.store import Failure, Store, parse_failure
from features.utils.safe_read import error_text
from features.utils.urls import redact

# Object stores have no folders. Their clients would make a bucket instead, if its name is mistyped.
WITHOUT_FOLDERS = ("s3", "gs", "gcs", "az", "abfs")


class RemoteStore:
    """The methods of `Store` that `Library` and `features push` need.

    `create` makes a store if there is none. Raises StoreError if there is no store, or if its server fails, and
    PackageMissing if fsspec is not installed.
    """

    def __init__(self, address: str, create: bool = False) -> None:
        self.path = address.rstrip("/")
        self._create = create
        if create and not self.exists("format"):
            self.write("format", f"{LAYOUT}\n".encode())
        else:
            check_version(self.read("format"), self.path)
        self.others: tuple[Store, ...] = ()

    def __str__(self) -> str:
        """The URL without its credentials, for messages."""
        return redact(self.path)

    def has(self, kind: str, key: str) -> bool:
        """True if an artifact exists."""
        return self._find(kind, key) is not None

    def open(self, kind: str, key: str) -> Artifact:
        """An artifact, to read from.

        Raises NotStored if it does not exist, and Damaged if its file is not what was committed.
        """
        if address := self._find(kind, key):
            with suppress(FileNotFoundError):  # the set names a file that did not arrive
                return read_artifact(address)
        raise NotStored(f"no {kind} {key[:12]} in {self.path}; check the address, or compute it in a store of yours")

    def failure(self, kind: str, key: str) -> Failure | None:
        """Why an artifact could not be made. None if nothing is recorded."""
        name = str(failure_path(key))
        return parse_failure(self.read(name), kind, f"{self.path}/{name}") if self._has(name) else None

    def matching(self, prefix: str) -> list[tuple[str, str]]:
        """(kind, key) of the artifacts whose key begins with `prefix`, two or more hex digits."""
        if not is_prefix(prefix):
            return []
        found = (parse_object(path) for path in self._files(f"objects/{prefix[:2]}"))
        return [(stored.kind, stored.key) for stored in found if stored and stored.key.startswith(prefix)]

    def root_names(self) -> list[str]:
        """The names of all roots."""
        return sorted(path.stem for path in self._files("roots") if path.match("[!.]*.json"))

    def root(self, name: str) -> Root:
        """The root of this name. Raises StoreError if its file is damaged."""
        path = f"roots/{name}.json"
        return parse_root(self.read(path), f"{self.path}/{path}")

    def write_root(self, name: str, root: Root) -> None:
        """Write what a config refers to. An older root of this name is replaced."""
        self.write(root_path(name), as_json(root))

    def take(self, address: Path | str) -> int:
        """Copy the file of a local artifact into this store. Returns its size. Raises Damaged if its checksum is wrong.

        Object stores show a file when it is complete.
        """
        path = Path(address)
        with path.open("rb") as file:
            require_seal(file, path)
        self.put(f"objects/{path.name[:2]}/{path.name}", path)
        return path.stat().st_size

    def put(self, name: str, path: Path) -> None:
        """Copy a local file to this name."""
        self._make(name, lambda system, place: system.put_file(str(path), place))

    def write(self, name: str, content: bytes) -> None:
        """Write a small file."""
        self._make(name, lambda system, place: system.pipe_file(place, content))

    def finish(self) -> None:
        """Send what waits. Here nothing does."""

    def _find(self, kind: str, key: str) -> str | None:
        names = (str(object_path(kind, key, suffix)) for suffix in SUFFIXES.values())
        return next((f"{self.path}/{name}" for name in names if self._has(name)), None)

    def _has(self, name: str) -> bool:
        """`exists`, without a request if all names are known. Object storage refuses what is absent, and not absent."""
        folder, _, file = name.rpartition("/")
        return self.exists(name) if self._published is None else file in self._published.get(folder, ())

    def exists(self, name: str) -> bool:
        """True if there is a file of this name. Raises Unreachable if the server does not say."""
        try:
            info = self._ask(name, lambda system, place: system.info(place))
        except FileNotFoundError:
            return False
        if info.get("mimetype") == "text/html":
            raise page(f"{self.path}/{name}")
        return True

    @cached_property
    def _published(self) -> Mapping[str, Collection[str]] | None:
        """Folder -> files of a published set, if its server lists no folders. None if it does, or is no set."""
        if self._create:  # what is being written may not have arrived
            return None
        try:
            listed, web = self._listed("roots", tries=1), is_web(self.path)
            if not web or any(path.suffix == ".json" for path in listed):  # other links are those of a page for people
                return None
        except (FileNotFoundError, Unreachable):
            pass
        try:
            return summed(self.read(SUMS))
        except StoreError as error:
            if isinstance(error, Unreachable) and not error.refused:
                raise
            return None

    def _files(self, folder: str) -> list[PurePosixPath]:
        """The files in a folder; none if there is no such folder."""
        if self._published is not None:
            return [PurePosixPath(folder, name) for name in self._published.get(folder, ())]
        try:
            return self._listed(folder)
        except FileNotFoundError:
            if self._create or folder != "roots" or not is_web(self.path):
                return []
        except Unreachable as error:
            if not error.refused:
                raise
            if self._create:
                return []
        advice = f"ask for index pages, or for a set by features publish: its {SUMS} names all files"
        raise StoreError(f"{self.path} does not list its folders, so nothing is found by name; {advice}")

    def _listed(self, folder: str, tries: int = TRIES) -> list[PurePosixPath]:
        # Web servers know folders by the slash at the end.
        found = self._ask(f"{folder}/", lambda system, place: system.ls(place, detail=False), tries)
        return [PurePosixPath(folder, path.rstrip("/").rpartition("/")[2]) for path in found]

    def read(self, name: str) -> bytes:
        """The content of a small file. Raises StoreError if there is none."""
        try:
            content = bytes(self._ask(name, lambda system, place: system.cat_file(place)))
        except FileNotFoundError:
            what = "no feature store at" if name == "format" else f"no {name} in the store at"
            raise StoreError(f"{what} {self.path}; check the address") from None
        if content.lstrip()[:1] == b"<":
            raise page(f"{self.path}/{name}")
        return content

    def _ask(self, name: str, ask: Callable[[Any, str], Answer], tries: int = TRIES) -> Answer:
        """The answer of a file's system, which is asked with the file's path in there."""
        address = f"{self.path}/{name}"
        system, place = remote(address)
        return answer(address, lambda: ask(system, place), tries)

    def _make(self, name: str, write: Callable[[Any, str], object]) -> None:
        """Write a file. Its folder is made."""

        def made(system: Any, place: str) -> None:
            if self.path.partition("://")[0] not in WITHOUT_FOLDERS:
                system.makedirs(place.rpartition("/")[0], exist_ok=True)
            write(system, place)

        try:
            self._ask(name, made)
        except FileNotFoundError as error:
            reason = error_text(error.__cause__) if isinstance(error.__cause__, Exception) else error_text(error)
            raise StoreError(f"{self.path} cannot be written ({reason}); make the bucket first") from error


# A store on the Hugging Face hub, at `hf://datasets/NAME/REPOSITORY`. What is copied into it is sent as one commit. A
# commit for each file would take seconds, and the hub allows few in an hour.

HUB = "hf://"
# Files in a commit. The hub takes 25,000; with fewer, less is sent again after an interruption.
MOST = 1000


class HubStore(RemoteStore):
    """Files wait until `finish`, or until there are many. If there is no such repository, a private one is made."""

    def __init__(self, address: str, create: bool = False) -> None:
        self._waiting: dict[str, Path | bytes] = {}
        self._place = _data_set(address)
        super().__init__(address, create)

    @property
    def owner(self) -> str:
        """Whose repository it is: a user or an organisation."""
        return str(self._place.id).partition("/")[0]

    @property
    def page(self) -> str:
        """The web page of the data set, or of its folder."""
        page, _, folder = self.web_address("").partition("/resolve/")
        return page if folder == "main/" else f"{page}/tree/{folder}".rstrip("/")

    def web_address(self, name: str) -> str:
        """Where a browser finds a file."""
        from huggingface_hub import hf_hub_url

        place = self._place
        return str(
            hf_hub_url(place.id, name, subfolder=place.path_in_repo, repo_type=place.type, revision=place.revision)
        )

    def put(self, name: str, path: Path) -> None:
        """Send a local file with the next commit."""
        self._add(name, path)

    def write(self, name: str, content: bytes) -> None:
        """Send a small file with the next commit."""
        self._add(name, content)

    def _add(self, name: str, content: Path | bytes) -> None:
        self._waiting[name] = content
        if len(self._waiting) >= MOST:
            self.finish()

    def finish(self) -> None:
        """Send what waits as one commit. The hub's client leaves out what is there already."""
        if self._waiting:
            try:
                answer(self.path, self._commit)
            except FileNotFoundError as error:
                raise StoreError(f"{self.path} cannot be written; check its name, and say hf auth login") from error
        self._waiting = {}

    def _commit(self) -> None:
        from huggingface_hub import CommitOperationAdd, HfApi
        from huggingface_hub.utils import disable_progress_bars  # type: ignore[attr-defined]

        if not sys.stderr.isatty():
            disable_progress_bars()
        api, place = HfApi(), self._place
        folder = f"{place.path_in_repo}/" if place.path_in_repo else ""
        if not api.repo_exists(place.id, repo_type=place.type):
            api.create_repo(place.id, repo_type=place.type, private=True)
        files = [CommitOperationAdd(f"{folder}{name}", content) for name, content in self._waiting.items()]
        message = f"Add {len(files)} files of features"
        try:
            api.create_commit(place.id, files, commit_message=message, repo_type=place.type, revision=place.revision)
        except JSONDecodeError:  # something else answered in the hub's place
            raise
        except ValueError as error:
            advice = "change what it names, then say the same again: it goes on where it ended"
            raise StoreError(f"the hub refuses what {self.path} would hold ({error}); {advice}") from error
        remote(self.path)[0].invalidate_cache()


def _data_set(address: str) -> Any:
    """The repository in an address, the revision and the folder in it. Raises StoreError if it is no data set's."""
    remote(address)  # raises PackageMissing without the hub's client
    from huggingface_hub import parse_hf_uri

    with suppress(ValueError):
        place = parse_hf_uri(address.rstrip("/"))
        if place.type == "dataset":
            return place
    raise StoreError(f"{address} is no data set of the hub; write {HUB}datasets/NAME/REPOSITORY")
