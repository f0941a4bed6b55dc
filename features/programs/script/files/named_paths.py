"""The files and folders that a script's commands name by an absolute path.

They are inputs, apart from what the script writes there itself. No plan can know that beforehand, so each job records
it. From then on, the path keeps the digest that it had before, until someone else changes it.
"""

import glob
import json
import os
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from features.config.script_writes import are_program_writes_ignored
from features.errors import UserCodeError
from features.pipeline.jobs.job_logging import LOGGER
from features.programs.script.files.job_writes import Signatures, WriteMode, WriteRecords, Writes
from features.programs.script.files.score_code import PROGRAM_SUFFIXES
from features.store.digest import digest
from features.user_code.running.opened_files import MAX_SMALL_FILES, content_digest, files_in
from features.utils.files.atomic import write_text
from features.utils.files.hashing import cached_sha256
from features.utils.process.system import PROCESS_PATHS
from features.utils.text.layout import MAX_LISTED, join_first

# Every plan reads a folder. Of a larger one, such as a dataset, it takes only the names, sizes and times.
_MAX_HASHED_BYTES = 2**32
_SCRATCH_FOLDERS = ("/tmp", "/dev/shm")  # noqa: S108  # they are only compared


class NamedPath(NamedTuple):
    """A path, which need not exist, and the identity of the command that names it."""

    path: Path
    script: str

    def of_program(self) -> NamedPath:
        """Return the identity that the command shares with those that start the same programs with other options."""
        code, _, command = self.script.partition(": ")
        words = (word.strip("'\"") for word in command.split())
        return self._replace(script=ascii([code, *(word for word in words if word.endswith(PROGRAM_SUFFIXES))]))


def is_location(path: Path, own_folders: Sequence[Path]) -> bool:
    """Return whether a path changes in every run, as does a folder that holds the run's own, such as `~`."""
    if f"{path}/".startswith(PROCESS_PATHS):
        return True
    busy = (*map(str, own_folders), tempfile.gettempdir(), *_SCRATCH_FOLDERS)
    return any(Path(os.path.realpath(folder)).is_relative_to(os.path.realpath(path)) for folder in busy)


def input_digest(named: NamedPath, records: WriteRecords | None) -> str:
    """Return what a path adds to a key; "" if it has no files. Raises OSError for a named file that cannot be read."""
    if are_program_writes_ignored():
        named = named.of_program()
    files = read_signatures(named.path)
    if records and (writes := records.read(named.path)).left:
        kept = records.kept_digest(*named, _digest_of_others(named.path, files, writes))
        if kept is not None:
            return kept
    return _digest_files(named.path, files)


def read_signatures(path: Path) -> Signatures:
    """Describe the files that a path stands for."""
    signatures = {}
    for file in _list_files(path):
        with suppress(FileNotFoundError):  # a job has just deleted it
            if file.is_file():
                status = file.stat()
                signatures[str(file)] = [status.st_size, status.st_mtime_ns]
    return signatures


def _list_files(path: Path) -> list[Path]:
    """A path that does not exist stands for `NAME.*`, as that of a TensorFlow checkpoint does."""
    if os.path.exists(path):  # noqa: PTH110  # it never raises
        return files_in(path)
    return sorted(path.parent.glob(f"{glob.escape(path.name)}.*"))


def _digest_files(path: Path, files: Signatures) -> str:
    if not files:
        return ""
    if str(path) in files:
        return cached_sha256(path)

    is_large = len(files) > MAX_SMALL_FILES or sum(size for size, _ in files.values()) > _MAX_HASHED_BYTES
    contents = files.values() if is_large else (content_digest(Path(file)) for file in files)
    names = (file.removeprefix(str(path)) for file in files)
    return digest("named folder", ascii([*zip(names, contents, strict=True)]))


def _digest_of_others(path: Path, files: Signatures, writes: Writes) -> str:
    """Hash the files that are not as a job has left them."""
    return _digest_files(path, {file: each for file, each in files.items() if (file, *each) not in writes.left})


def save_planned(named: NamedPath, planned: str, plan_folder: Path, records: WriteRecords | None = None) -> None:
    """Note a path's digest and files for the plan's jobs, which must tell each other's writes from an edit."""
    file = _planned_file(named, plan_folder)
    if not file.exists():
        write_text(file, json.dumps([planned, read_signatures(named.path), input_digest(named.of_program(), records)]))


def _planned_file(named: NamedPath, plan_folder: Path) -> Path:
    return plan_folder / "code" / f"{digest('named path', ascii([str(named.path), named.script]))}.json"


def _changed_files(before: Signatures, after: Signatures) -> set[str]:
    return {file for file in before.keys() | after.keys() if before.get(file) != after.get(file)}


class WatchedPath:
    """A named path during one job.

    planned   its digest in the job's key
    is_input  whether the job's own command names it. Otherwise only the entry's other command does
    written   each file that the command has written, and how, once it has ended
    """

    def __init__(self, named: NamedPath, is_input: bool, plan_folder: Path, records: WriteRecords) -> None:
        self.path = named.path
        self.is_input = is_input
        self.written: dict[str, WriteMode] = {}
        self._named = named
        self._records = records
        self._at_start = read_signatures(named.path)
        try:
            self.planned, self._at_plan, self._of_program = json.loads(_planned_file(named, plan_folder).read_bytes())
        except FileNotFoundError:
            raise UserCodeError(f"the run's plan lacks the state of {named.path}; start the run again") from None
        # A path without files at the plan may exist only on the job's node.
        self._is_as_planned = not (self._at_plan or self.planned) or input_digest(named, records) == self.planned

    def require_planned(self) -> None:
        """Raise UserCodeError if it has changed, unless by other jobs. If it is their log, it may be this one's too."""
        if self.is_input and not self._is_as_planned and not self._has_only_writes_of_jobs(self._at_start):
            raise self._changed_error()

    def record(self, opened: Mapping[str, WriteMode]) -> bool:
        """Record what the command has written here, given the files that its Python has `opened`; False if nothing."""
        files = read_signatures(self.path)
        writes = self._records.read(self.path)
        changed = _changed_files(self._at_start, files)
        by_jobs = self._written_by_jobs(_changed_files(self._at_plan, files), writes, may_be_new=True)
        real = {file: os.path.realpath(file) for file in changed & by_jobs}
        # Only Python's writes show their author. For any other, it is enough that no one else has created the file.
        own = [file for file, each in real.items() if each in opened or each not in writes.opened]
        if not own:
            return False

        self.written = {file: opened.get(real[file], "unseen") for file in own}
        self._warn_of_assumed(files, writes)
        left = {file: files[file] for file in by_jobs if file in files}
        self._records.add(self.path, left, set(real.values()).intersection(opened))
        is_edited = bool(changed - by_jobs) or not (self._is_as_planned or self._has_only_writes_of_jobs(files))
        if not is_edited:
            others = _digest_of_others(self.path, files, self._records.read(self.path))
            self._records.keep_digest(*self._named, others, self.planned)
            self._records.keep_digest(*self._named.of_program(), others, self._of_program)
        return True

    def _warn_of_assumed(self, files: Signatures, writes: Writes) -> None:
        """Name the new files without a known author. `torch.save` leaves no more trace than a colleague's `cp`."""
        known = {file for file, *_ in writes.left}
        unseen = {file for file, how in self.written.items() if how == "unseen"}
        if assumed := sorted(unseen.intersection(files) - known):
            LOGGER.warning(
                "files that appeared while the script ran count as its output: %s; touch any input among them, "
                "and run again",
                join_first(assumed, MAX_LISTED),
            )

    def check_result(self, has_written: bool) -> None:
        """Raise UserCodeError if the command has read other jobs' output in place of what its key covers."""
        if not (self._is_as_planned or has_written):
            raise self._changed_error()
        has_changed = read_signatures(self.path) != self._at_start
        if has_changed and input_digest(self._named, self._records) != self.planned:
            advice = "if the script writes it, delete it once or name a path in {out}"
            LOGGER.warning("%s has changed, so the next run starts the script again; %s", self.path, advice)

    def _has_only_writes_of_jobs(self, files: Signatures) -> bool:
        writes = self._records.read(self.path)
        changed = _changed_files(self._at_plan, files)
        by_jobs = self._written_by_jobs(changed | files.keys(), writes, may_be_new=writes.is_watched)
        return bool(by_jobs) and changed <= by_jobs

    def _written_by_jobs(self, files: Iterable[str], writes: Writes, may_be_new: bool) -> set[str]:
        """Select the files that a job has created or opened for writing. The user may replace any other meanwhile."""
        known = {file for file, *_ in writes.left}
        return {
            file
            for file in files
            if file in known or (may_be_new and file not in self._at_plan) or os.path.realpath(file) in writes.opened
        }

    def _changed_error(self) -> UserCodeError:
        return UserCodeError(f"{self.path} has changed since the plan was made; start the run again")


@contextmanager
def recording_writes(watched: Mapping[Path, WatchedPath], records: WriteRecords) -> Iterator[str]:
    """Yield the code for the `sitecustomize` of a command. Its writes are recorded also if it fails, so it resumes."""
    if not watched:
        yield ""
        return

    with records.journal(watched) as journal:
        try:
            yield journal.site_code
        finally:
            opened = journal.opened()
            written = [path for path, each in watched.items() if each.record(opened)]
    for path, each in watched.items():
        if each.is_input:
            each.check_result(path in written)
