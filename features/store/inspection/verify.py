"""Integrity checks that detect and locate corruption in artifacts.

The seal (the file's checksum) detects any changed byte. The leaves (block checksums in the metadata) identify the
damaged array and rows. There are three depths:

structure   name, end record, metadata, digests, shapes and presence of every chunk; reads only a few kB of a zip
share       also decodes a random fraction of the blocks and compares them with their leaves
everything  also all remaining blocks, and the seal

HDF5's internal structures have no checksums, and one flipped bit can crash or hang the library. The seal of an HDF5
file is therefore checked at every depth. If it does not match, the file is inspected in a subprocess with a timeout.
"""

import multiprocessing
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import numpy as np

from features.errors import Damaged, FeaturesError, Newer
from features.store.arrays.invariants import Invariant, find_stored_violations
from features.store.artifact import Artifact
from features.store.formats.checksums import (
    array_digest,
    artifact_digest,
    hdf5_seal_matches,
    leaf_blocks,
    leaf_digest,
    zip_seal_matches,
)
from features.store.layout import SUFFIXES
from features.store.manifest import parse_manifest
from features.store.store import parse_failure
from features.utils.files.system_errors import naming_file, visible_paths
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.process.timeout import ProcessTimeout
from features.utils.readers.safe_read import is_transient
from features.utils.text.layout import and_more

Depth = Literal["structure", "share", "everything"]
DEPTHS: tuple[Depth, ...] = ("structure", "share", "everything")
# Timeout for a file with a broken seal: a constant, plus its size at a slow decoding rate.
_SECONDS, _BYTES_PER_SECOND = 20.0, 10e6
_REQUIRED_FIELDS = ("format_version", "key", "kind", "statistics", "leaves", "digest")


@dataclass(frozen=True)
class IntegrityProblem:
    """One defect in a file: its location (`where`) and description (`what`)."""

    path: Path
    where: str
    what: str

    def __str__(self) -> str:
        return f"{self.path}: {self.where}: {self.what}"


def verify_artifact(path: Path, depth: Depth = "everything", share: float = 0.1) -> list[IntegrityProblem]:
    """Verify the artifact at `path` and return its problems; empty if it is intact.

    At depth `share`, the argument `share` (0 to 1) is the fraction of blocks to read, at least one per array. Raises
    OSError if the file is missing or the system fails to read it, and ValueError for an unknown depth.
    """
    if depth not in DEPTHS:
        raise ValueError(f"unknown depth {depth!r}; available: {', '.join(DEPTHS)}")
    fraction = {"structure": 0.0, "share": share, "everything": 1.0}[depth]
    hdf5 = path.name.endswith(SUFFIXES["hdf5"])
    if hdf5 or depth == "everything":
        with naming_file(path), path.open("rb") as file:
            sealed = hdf5_seal_matches(file) if hdf5 else zip_seal_matches(file)
        if not sealed:
            message = "checksum mismatch: the file is corrupt or incomplete"
            return [
                IntegrityProblem(path, "seal", message),
                *(_inspect_in_subprocess(path, fraction) if hdf5 else _locate_damage(path, fraction)),
            ]
    return _inspect(path, fraction)


def find_implausible_values(
    path: Path, invariants_of: Callable[[Mapping[str, Any]], Sequence[Invariant]]
) -> list[IntegrityProblem]:
    """Check an intact artifact's values against the invariants that `invariants_of` returns for its metadata."""
    with Artifact(path) as artifact:
        try:
            violations = list(find_stored_violations(artifact, invariants_of(artifact.meta)))
        except Damaged as error:  # in rows that a sampled check skipped
            return [IntegrityProblem(path, "file", _describe_error(error, path))]
    return [IntegrityProblem(path, name, f"implausible values: {violation}") for name, violation in violations]


def find_damaged_records(store: Path) -> list[IntegrityProblem]:
    """Find damaged manifests and failure records. Those written by a newer version are skipped.

    A damaged manifest's references are unknown, so no artifact may be deleted as unused while one exists.
    Raises OSError if a record cannot be listed or read.
    """
    problems = []
    folders = [store / "roots", *visible_paths(store / "failed")]
    for path in (path for folder in folders for path in visible_paths(folder) if path.suffix == ".json"):
        try:
            with naming_file(path):
                text = path.read_bytes()
            if path.parent.name == "roots":
                parse_manifest(text, str(path))
            else:
                parse_failure(text, "", str(path))
        except Newer:
            continue
        except FileNotFoundError:  # unless it is a link, it was deleted since it was listed
            if path.is_symlink():
                problems.append(IntegrityProblem(path, "record", "a broken link"))
        except (FeaturesError, IsADirectoryError) as error:
            problems.append(IntegrityProblem(path, "record", _describe_error(error, path)))
    return problems


def _inspect(path: Path, fraction: float) -> list[IntegrityProblem]:
    """Inspect a file's contents, reading the given fraction of its blocks."""
    problems = []
    with Artifact(path) as artifact:
        try:
            for where, what in find_mismatches(artifact, fraction):
                problems.append(IntegrityProblem(path, where, what))
        except FileNotFoundError:
            raise
        except Exception as error:  # damaged metadata can cause any error
            raise_if_from_handler(error)
            if isinstance(error, OSError) and is_transient(error):
                raise
            problems.append(IntegrityProblem(path, "file", _describe_error(error, path)))
    return problems


def _locate_damage(path: Path, fraction: float) -> list[IntegrityProblem]:
    """Inspect a file whose seal has proved it damaged. Its offsets may be so wrong that the system rejects them."""
    try:
        return _inspect(path, fraction)
    except FileNotFoundError:
        raise
    except OSError as error:
        return [IntegrityProblem(path, "file", _describe_error(error, path))]


def _inspect_in_subprocess(path: Path, fraction: float) -> list[IntegrityProblem]:
    """Inspect a file in a subprocess, which may crash or hang."""
    receiver, sender = multiprocessing.Pipe(duplex=False)
    # Fork, because starting an interpreter takes longer than reading most files. If the child inherits a held lock, the
    # timeout ends it.
    fork = multiprocessing.get_context("fork")
    child = fork.Process(target=lambda: sender.send(_locate_damage(path, fraction)), daemon=True)
    child.start()
    sender.close()
    assert child.pid is not None
    timeout = ProcessTimeout(child.pid, _SECONDS + path.stat().st_size / _BYTES_PER_SECOND)
    try:
        while not receiver.poll(timeout.left):
            if not timeout.left:
                return [IntegrityProblem(path, "file", "HDF5 hangs while reading it")]
        problems: list[IntegrityProblem] = receiver.recv()
        return problems
    except EOFError:
        return [IntegrityProblem(path, "file", "HDF5 crashes while reading it")]
    finally:
        receiver.close()
        child.kill()
        child.join()


def find_mismatches(artifact: Artifact, share: float) -> Iterator[tuple[str, str]]:
    """Yield (location, description) of each mismatch with the metadata, reading the fraction `share` of blocks."""
    meta, reader = artifact.meta, artifact.reader
    absent = [name for name in _REQUIRED_FIELDS if name not in meta]
    if absent:
        yield "metadata", f"{', '.join(absent)} is missing"
        return
    leaves = meta["leaves"]
    if artifact_digest(leaves) != meta["digest"]:
        yield "metadata", "the digest does not match the block checksums"
    for name in sorted(set(reader.names()) - set(leaves)) + reader.unknown():
        yield name, "present in the file but not in the metadata"
    for name, entry in leaves.items():
        try:
            intact = True
            for mismatch in _array_differences(artifact, name, entry):
                intact = False
                yield mismatch
            if intact:
                yield from _content_differences(artifact, name, entry, share)
        except FeaturesError as error:
            yield name, _describe_error(error, Path(artifact.address))


def _array_differences(artifact: Artifact, name: str, entry: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield (location, problem) for an array's wrong dtype, shape or digest, and for missing chunks."""
    array = artifact.raw(name)
    expected, actual = (entry["dtype"], entry["shape"]), (array.spec.dtype, list(array.shape))
    if expected != actual:
        yield name, f"stored as {actual[0]} {actual[1]}, but the metadata has {expected[0]} {expected[1]}"
    elif array_digest(array.spec, entry) != entry["digest"]:
        yield name, "the scale, units, names or block checksums do not match the digest"
    missing = artifact.reader.missing(name)
    if missing:
        more = and_more(missing, 1)
        yield name, f"missing from the file: {missing[0]}{more}"


def _content_differences(
    artifact: Artifact, name: str, entry: Mapping[str, Any], share: float
) -> Iterator[tuple[str, str]]:
    """Yield (location, problem) for blocks that fail their checksum, reading the fraction `share` of them."""
    array = artifact.raw(name)
    for start, stop, expected in _sample(leaf_blocks(entry), share):
        where = f"{name}, rows {start:,} to {stop - 1:,}"
        try:
            if leaf_digest(array[start:stop]) != expected:
                yield where, "the values do not match their checksum"
        except FeaturesError as error:
            yield where, _describe_error(error, Path(artifact.address))


def _sample(all_blocks: list[tuple[int, int, str]], share: float) -> list[tuple[int, int, str]]:
    """Sample a random fraction of the blocks, in order. Unseeded, so that repeated checks cover all blocks."""
    if share <= 0 or not all_blocks:
        return []
    count = min(len(all_blocks), max(1, round(share * len(all_blocks))))
    chosen = np.random.default_rng().choice(len(all_blocks), count, replace=False)
    return [all_blocks[i] for i in sorted(chosen)]


def _describe_error(error: Exception, path: Path) -> str:
    """Format an error on one line, without its remedy or the path that the problem already carries."""
    if isinstance(error, FeaturesError):
        return error._problem.removeprefix(f"{path}: ").removeprefix(f"{path} ")
    return f"cannot be read ({type(error).__name__}: {' '.join(str(error).split())})"
