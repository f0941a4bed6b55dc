"""Checks whether an artifact is what was committed, and finds the damaged places.

The seal finds any changed byte. The leaves in the metadata say which rows of which array are damaged. Three depths:

structure   name, end record, metadata, digests, shapes, and whether every chunk exists; this reads a few kB of a zip
share       also a random share of the blocks of rows, which are decoded and compared with their leaves
everything  also all other blocks, and the seal over all bytes

HDF5's structures have no checksums. One flipped bit in them can make the library crash or run forever. So the seal of
an HDF5 file is checked at every depth. If it is broken, another process looks into the file, with a time limit.
"""

import multiprocessing
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import numpy as np

from features.errors import Damaged, FeaturesError, Newer
from features.store.artifact import Artifact
from features.store.checksums import array_digest, artifact_digest, blocks, hdf5_seal_holds, leaf, zip_seal_holds
from features.store.invariants import Invariant, stored_violations
from features.store.layout import SUFFIXES
from features.store.manifest import parse_root
from features.store.store import parse_failure
from features.utils.timeout import Patience

Depth = Literal["structure", "share", "everything"]
DEPTHS: tuple[Depth, ...] = ("structure", "share", "everything")
# Time limit for a file with a broken seal: a fixed part, and more for each byte, at the rate of slow decoding.
_SECONDS, _BYTES_PER_SECOND = 20.0, 10e6
_REQUIRED = ("format_version", "key", "kind", "statistics", "leaves", "digest")


@dataclass(frozen=True)
class Problem:
    """One thing that is wrong in a file: where, and what."""

    path: Path
    where: str
    what: str

    def __str__(self) -> str:
        return f"{self.path}: {self.where}: {self.what}"


def check(path: Path, depth: Depth = "everything", share: float = 0.1) -> list[Problem]:
    """What is wrong with the artifact at `path`. Empty if nothing is.

    `share` (0 to 1) is the part of the blocks of rows that depth `share` reads, at least one per array.
    Raises FileNotFoundError if there is no file, and ValueError for an unknown depth.
    """
    if depth not in DEPTHS:
        raise ValueError(f"depth {depth!r} is not one of {', '.join(DEPTHS)}")
    part = {"structure": 0.0, "share": share, "everything": 1.0}[depth]
    hdf5 = path.name.endswith(SUFFIXES["hdf5"])
    if hdf5 or depth == "everything":
        with path.open("rb") as file:
            sealed = hdf5_seal_holds(file) if hdf5 else zip_seal_holds(file)
        if not sealed:
            what = "the file's bytes are not those that were committed, or it was never finished"
            return [Problem(path, "seal", what), *(_problems_by_fork(path, part) if hdf5 else _problems(path, part))]
    return _problems(path, part)


def implausible_values(path: Path, invariants_of: Callable[[Mapping[str, Any]], Sequence[Invariant]]) -> list[Problem]:
    """The values of an intact artifact that break the invariants which `invariants_of` gives for its metadata."""
    with Artifact(path) as artifact:
        try:
            violations = list(stored_violations(artifact, invariants_of(artifact.meta)))
        except Damaged as error:  # in rows that a sample did not read
            return [Problem(path, "file", _text(error, path))]
    return [Problem(path, name, f"implausible values: {what}") for name, what in violations]


def broken_records(store: Path) -> list[Problem]:
    """Roots and failures that are damaged. Those of a newer version are not.

    Nobody knows what a damaged root refers to. While there is one, do not delete artifacts as unused.
    """
    found = []
    for path in [*(store / "roots").glob("[!.]*.json"), *(store / "failed").glob("*/[!.]*.json")]:
        try:
            text = path.read_bytes()
            parse_root(text, str(path)) if path.parent.name == "roots" else parse_failure(text, "", str(path))
        except Newer:
            continue
        except (FeaturesError, OSError) as error:
            found.append(Problem(path, "record", _text(error, path)))
    return found


def _problems(path: Path, part: float) -> list[Problem]:
    """What is wrong inside a file. `part` is the share of its blocks of rows that is read."""
    found = []
    with Artifact(path) as artifact:
        try:
            for where, what in differences(artifact, part):
                found.append(Problem(path, where, what))
        except FileNotFoundError:
            raise
        except Exception as error:  # damaged metadata can cause any error
            found.append(Problem(path, "file", _text(error, path)))
    return found


def _problems_by_fork(path: Path, part: float) -> list[Problem]:
    """The same, by another process, which may crash or run forever."""
    here, there = multiprocessing.Pipe(duplex=False)
    # A fork, because a new interpreter takes longer to start than most files to read. If the fork inherits a locked
    # lock, the time limit ends it.
    fork = multiprocessing.get_context("fork")
    child = fork.Process(target=lambda: there.send(_problems(path, part)), daemon=True)
    child.start()
    there.close()
    assert child.pid is not None
    patience = Patience(child.pid, _SECONDS + path.stat().st_size / _BYTES_PER_SECOND)
    try:
        while not here.poll(patience.left):
            if not patience.left:
                return [Problem(path, "file", "HDF5 does not come back from reading it")]
        found: list[Problem] = here.recv()
        return found
    except EOFError:
        return [Problem(path, "file", "HDF5 crashes when it reads it")]
    finally:
        here.close()
        child.kill()
        child.join()


def differences(artifact: Artifact, share: float) -> Iterator[tuple[str, str]]:
    """(where, what) of everything that differs from the metadata. `share` (0 to 1) of the blocks of rows is read."""
    meta, reader = artifact.meta, artifact.reader
    absent = [name for name in _REQUIRED if name not in meta]
    if absent:
        yield "metadata", f"{', '.join(absent)} is missing"
        return
    leaves = meta["leaves"]
    if artifact_digest(leaves) != meta["digest"]:
        yield "metadata", "its digest is not that of its leaves"
    for name in sorted(set(reader.names()) - set(leaves)) + reader.unknown():
        yield name, "it is in the file, but not in the metadata"
    for name, entry in leaves.items():
        try:
            sound = True
            for found in _array_differences(artifact, name, entry):
                sound = False
                yield found
            if sound:
                yield from _content_differences(artifact, name, entry, share)
        except FeaturesError as error:
            yield name, _text(error, Path(artifact.address))


def _array_differences(artifact: Artifact, name: str, entry: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    array = artifact.raw(name)
    wanted, found = (entry["dtype"], entry["shape"]), (array.spec.dtype, list(array.shape))
    if wanted != found:
        yield name, f"it is {found[0]} {found[1]}, the metadata says {wanted[0]} {wanted[1]}"
    elif array_digest(array.spec, entry) != entry["digest"]:
        yield name, "its scale, units, names or leaves are not those that were committed"
    missing = artifact.reader.missing(name)
    if missing:
        more = f" and {len(missing) - 1:,} more" if len(missing) > 1 else ""
        yield name, f"not in the file: {missing[0]}{more}"


def _content_differences(
    artifact: Artifact, name: str, entry: Mapping[str, Any], share: float
) -> Iterator[tuple[str, str]]:
    array = artifact.raw(name)
    for start, stop, expected in _sample(blocks(entry), share):
        where = f"{name}, rows {start:,} to {stop - 1:,}"
        try:
            if leaf(array[start:stop]) != expected:
                yield where, "the values are not those that were committed"
        except FeaturesError as error:
            yield where, _text(error, Path(artifact.address))


def _sample(found: list[tuple[int, int, str]], share: float) -> list[tuple[int, int, str]]:
    """A random share of blocks, in their order. Each check takes others, so many checks read all."""
    if share <= 0 or not found:
        return []
    count = min(len(found), max(1, round(share * len(found))))
    chosen = np.random.default_rng().choice(len(found), count, replace=False)
    return [found[i] for i in sorted(chosen)]


def _text(error: Exception, path: Path) -> str:
    """An error's message on one line, without its advice, and without the path, which is already in the Problem."""
    if isinstance(error, FeaturesError):
        return str(error).removeprefix(f"{path}: ").removeprefix(f"{path} ").partition("; ")[0]
    return f"it cannot be read ({type(error).__name__}: {' '.join(str(error).split())})"
