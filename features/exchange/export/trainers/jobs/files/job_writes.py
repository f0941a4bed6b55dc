"""The store's record of what scripts have written outside their own folders, such as logs.

Like the scan cache beside it, it describes files of this site, and is never copied. Without it, a script trains again.
"""

import json
import secrets
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from features.store.digest import digest
from features.utils.files.atomic import remove_path, write_text

# A file's absolute path -> its size and modification time.
Signatures = dict[str, list[int]]

# Has each Python of a command append to a journal the files that it writes under the watched paths.
_HOOK = """
def _watch(journal, watched):
    import json
    seen = {journal}
    def note(event, arguments):
        if event == "open":
            paths = arguments[:1] if arguments[2] & (os.O_WRONLY | os.O_RDWR) else ()
        elif event in ("os.rename", "os.remove"):
            paths = arguments[:2]
        else:
            return
        for path in paths:
            if isinstance(path, (str, bytes, os.PathLike)):
                try:
                    path = os.path.realpath(os.fsdecode(path))
                    if path not in seen and (path + "/").startswith(watched):
                        seen.add(path)
                        with open(journal, "a") as file:
                            file.write(json.dumps(path) + "\\n")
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

    def opened(self) -> set[str]:
        """Return the real paths of the files that the job's Python has written."""
        return {line for line in _read_lines(self.file) if isinstance(line, str)}


class WriteRecords:
    """Each job writes files of its own, since many end at once."""

    def __init__(self, store: Path) -> None:
        self._folder = store.resolve() / "sources" / "written"

    def read(self, path: Path) -> Writes:
        """Return what jobs have done under a path."""
        # The journals come first, since a job deletes its own only after it has written the other record.
        lines = [line for journal in self._folder.glob("*.jsonl") for line in _read_lines(journal)]
        opened = {line for line in lines if isinstance(line, str)}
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

    @contextmanager
    def journal(self, paths: Iterable[Path]) -> Iterator[Journal]:
        """Yield the journal of a job that may write under these paths."""
        paths = list(paths)
        file = self._folder / f"{secrets.token_hex(8)}.jsonl"
        watched = tuple(f"{path.resolve()}/" for path in paths)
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
