"""The store's record of what scripts have written outside their own folders, such as logs.

Like the scan cache beside it, it describes files of this site, and is never copied. Without it, a script trains again.
"""

import json
import secrets
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Literal, NamedTuple

from features.store.digest import digest
from features.utils.files.atomic import remove_path, write_text

# A file's absolute path -> its size and modification time.
Signatures = dict[str, list[int]]
# How a job's Python has written a file. It does not see the writes of a shell or a compiled library.
WriteMode = Literal["appended", "replaced", "unseen"]

# Has each Python of a command append to a journal the files that it writes under the watched paths.
_HOOK = """
def _watch(journal, watched):
    import json
    seen = {(journal, False), (journal, True)}
    def note(event, arguments):
        if event == "open":
            paths = arguments[:1] if arguments[2] & (os.O_WRONLY | os.O_RDWR) else ()
            appends = bool(arguments[2] & os.O_APPEND)
        elif event in ("os.rename", "os.remove"):
            paths = arguments[:2]
            appends = False
        else:
            return
        for path in paths:
            if isinstance(path, (str, bytes, os.PathLike)):
                try:
                    path = os.path.realpath(os.fsdecode(path))
                    if (path, appends) not in seen and (path + "/").startswith(watched):
                        seen.add((path, appends))
                        with open(journal, "a") as file:
                            file.write(json.dumps({"path": path, "appends": appends}) + "\\n")
                except (OSError, ValueError):  # the file then counts as an input
                    pass
    if hasattr(sys, "addaudithook"):
        sys.addaudithook(note)
"""


class Writes(NamedTuple):
    """What all jobs have done under one named path.

    left        each file's path, size and time, as a job has left it
    opened      the real paths of the files that a job's Python has written
    is_watched  whether a job that names the path is running, or was killed
    """

    left: set[tuple[Any, ...]]
    opened: set[str]
    is_watched: bool


class Journal(NamedTuple):
    """The file in which a running job notes its writes, and the code for `sitecustomize` that does so."""

    file: Path
    site_code: str

    def opened(self) -> dict[str, WriteMode]:
        """Return the real path of each file that the job's Python has written, and how."""
        lines = [line for line in _read_lines(self.file) if isinstance(line, dict)]
        replaced = {line["path"] for line in lines if not line["appends"]}
        return {line["path"]: "replaced" if line["path"] in replaced else "appended" for line in lines}


class Attempt(NamedTuple):
    """One start of a model's training.

    paths  the named paths below which it has written; until it has ended, all where it may
    left   all their files at its end
    saved  those that it has written, except logs
    logs   each of its logs -> the digest of its last bytes
    """

    model: str
    paths: list[str]
    left: Signatures
    saved: Signatures
    logs: dict[str, str]
    has_ended: bool


class WriteRecords:
    """Each job writes files of its own, since many end at once."""

    def __init__(self, store: Path) -> None:
        self._folder = store.resolve() / "sources" / "written"

    def read(self, path: Path) -> Writes:
        """Return what jobs have done under a path."""
        # The journals come first, since a job deletes its own only after it has written the other record.
        lines = [line for journal in self._folder.glob("*.jsonl") for line in _read_lines(journal)]
        opened = {line["path"] for line in lines if isinstance(line, dict)}
        is_watched = any(str(path) in line for line in lines if isinstance(line, list))

        left = set()
        for record in (each for file in self._folder_of(path).glob("left-*") for each in _read_lines(file)):
            left |= {(file, *signature) for file, signature in record["left"].items()}
            opened |= set(record["opened"])
        return Writes(left, opened, is_watched)

    def add(self, path: Path, left: Mapping[str, list[int]], opened: Collection[str]) -> None:
        """Record what one job has done under a path."""
        record = {"left": left, "opened": sorted(opened)}
        write_text(self._folder_of(path) / f"left-{secrets.token_hex(8)}.json", json.dumps(record))

    def kept_digest(self, path: Path, script: str, others: str) -> str | None:
        """Return the digest of a path before `script` wrote there, if its other files had the digest `others`."""
        return next(_read_lines(self._digest_file(path, script, others)), None)

    def keep_digest(self, path: Path, script: str, others: str, planned: str) -> None:
        """Record the result of `kept_digest`."""
        write_text(self._digest_file(path, script, others), json.dumps(planned))

    def start_attempt(self, attempt: Attempt) -> Path:
        """Record that a training starts, and return the file for `end_attempt`."""
        file = self._folder / "trainings" / f"{time.time_ns()}-{secrets.token_hex(8)}.json"
        write_text(file, json.dumps(attempt))
        return file

    def end_attempt(self, file: Path, attempt: Attempt) -> None:
        """Record what a training has left, if anything."""
        if attempt.paths:
            write_text(file, json.dumps(attempt))
        else:
            remove_path(file)

    def read_attempts(self) -> list[Attempt]:
        """Return the trainings that have written below a named path, or may be doing so, oldest first."""
        files = sorted(self._folder.glob("trainings/[0-9]*.json"))
        return [Attempt(*record) for file in files for record in _read_lines(file)]

    @contextmanager
    def journal(self, paths: Iterable[Path]) -> Iterator[Journal]:
        """Yield the journal of a job that may write under these paths."""
        paths = list(paths)
        file = self._folder / f"{secrets.token_hex(8)}.jsonl"
        watched = tuple(f"{path.resolve()}{end}" for path in paths for end in "/.")
        write_text(file, json.dumps([*map(str, paths)]) + "\n")
        try:
            yield Journal(file, f"{_HOOK}_watch({str(file)!a}, {watched!a})\n")
        finally:
            remove_path(file)

    def _folder_of(self, path: Path) -> Path:
        return self._folder / digest("named path", ascii(str(path)))[:32]

    def _digest_file(self, path: Path, script: str, others: str) -> Path:
        return self._folder_of(path) / f"digest-{digest('script', [ascii(script), others])[:32]}.json"


def _read_lines(file: Path) -> Iterator[Any]:
    """Yield a file's JSON values. If it is gone, private or cut short, more files count as inputs."""
    with suppress(OSError, ValueError):
        yield from map(json.loads, file.read_bytes().splitlines())
