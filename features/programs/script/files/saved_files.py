"""What trainings have saved below named paths. No model holds these files, so a later training may replace them.

`score` runs only while those that it can reach are as its own training has left them. Logs may grow.
"""

import hashlib
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from features.errors import UserCodeError
from features.programs.script.files.job_writes import Attempt, Signatures, WriteMode, WriteRecords
from features.programs.script.files.named_paths import WatchedPath, read_signatures

_TAIL_BYTES = 4096


@contextmanager
def recording_training(model: str, watched: Mapping[Path, WatchedPath], records: WriteRecords) -> Iterator[None]:
    """Record what the training of a model leaves. Its command runs inside, with `recording_writes`."""
    if not watched:
        yield
        return

    file = records.start_attempt(Attempt(model, [*map(str, watched)], {}, {}, {}, has_ended=False))
    try:
        yield
    finally:
        written = [each for each in watched.values() if each.written]
        records.end_attempt(file, _describe_attempt(model, written))


def _describe_attempt(model: str, written: Collection[WatchedPath]) -> Attempt:
    left = _read_all(each.path for each in written)
    logs = {}
    saved = {}
    for each in written:
        for file in each.written.keys() & left.keys():
            tail = _read_tail(file, left[file][0])
            if _is_log(each.written[file], tail):
                logs[file] = hashlib.sha256(tail).hexdigest()
            else:
                saved[file] = left[file]
    return Attempt(model, [str(each.path) for each in written], left, saved, logs, has_ended=True)


def _is_log(how: WriteMode, tail: bytes) -> bool:
    """Only Python shows whether it appends. A shell's log has lines of text, and a library's checkpoint does not."""
    if how == "unseen":
        return b"\0" not in tail and tail[-1:] in b"\r\n"
    return how == "appended"


def _read_tail(file: str, size: int) -> bytes:
    """Return the end of a file's first `size` bytes."""
    with suppress(OSError), Path(file).open("rb") as opened:
        start = opened.seek(max(0, size - _TAIL_BYTES))
        return opened.read(size - start)
    return b""


def _read_all(paths: Iterable[Path]) -> Signatures:
    return {file: signature for path in paths for file, signature in read_signatures(path).items()}


def require_as_trained(model: str, paths: Collection[Path], records: WriteRecords, own: Collection[str] = ()) -> None:
    """Raise UserCodeError unless what trainings have written below `paths` is as that of `model` has left it.

    `own` are the files that this job's `score` has written.
    """
    attempts = records.read_attempts() if paths else []
    ended = [each for each in attempts if each.model == model and each.has_ended]
    if not ended:  # it has written nothing outside its folders, so the keys cover these paths
        return

    last = ended[-1]
    others = [each for each in attempts if each.model != model]
    now = _read_all(map(Path, last.paths))
    changed = {*_replaced(last, attempts, now), *_saved_by_others(last, others, now)}
    changed.update(_added_by_running(last, others, now, records))
    if reached := sorted(file for file in changed.difference(own) if _is_below(file, paths)):
        raise UserCodeError(
            f"'score' may read {reached[0]}, which is not as this model's training left it; "
            "save checkpoints in {out}, and only append to logs elsewhere"
        )


def _replaced(last: Attempt, attempts: Collection[Attempt], now: Signatures) -> Iterator[str]:
    """Yield the trainings' files that have changed since `last`. Logs may grow, and others' files may be deleted."""
    saved = {file for each in attempts for file in each.saved} - last.logs.keys()
    own = {file for each in attempts if each.model == last.model for file in each.saved}
    yield from saved.intersection(own, last.left).difference(now)
    for file in last.left.keys() & now.keys():
        if now[file] != last.left[file] and (file in saved or _has_lost_lines(last, file)):
            yield file


def _has_lost_lines(last: Attempt, file: str) -> bool:
    """A text that a shell has replaced was no log after all."""
    return file in last.logs and hashlib.sha256(_read_tail(file, last.left[file][0])).hexdigest() != last.logs[file]


def _saved_by_others(last: Attempt, others: Iterable[Attempt], now: Signatures) -> Iterator[str]:
    """Yield the files that other trainings have added since, and those that may be from either of two at once."""
    for other in others:
        for file in other.saved.keys() & now.keys():
            if file not in last.left or last.saved.get(file) == other.saved[file]:
                yield file


def _added_by_running(last: Attempt, others: Iterable[Attempt], now: Signatures, records: WriteRecords) -> list[str]:
    """List the new files of trainings that have not yet recorded theirs, or were killed."""
    paths = {Path(path) for other in others if not other.has_ended for path in other.paths}
    known = {file for path in last.paths for file, *_ in records.read(Path(path)).left}
    new = (file for file in now.keys() - last.left.keys() - known if _is_below(file, paths))
    return [file for file in new if not _is_log("unseen", _read_tail(file, now[file][0]))]


def _is_below(file: str, paths: Iterable[Path]) -> bool:
    """Return whether any of these paths stands for a file, also through a link."""
    names = (file, os.path.realpath(file))
    for path in paths:
        separators = "/" if os.path.exists(path) else "/."  # noqa: PTH110  # it never raises
        starts = tuple(f"{start}{end}" for start in (path, os.path.realpath(path)) for end in separators)
        if any(f"{name}/".startswith(starts) for name in names):
            return True
    return False
