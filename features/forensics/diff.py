"""Comparison of two artifacts, or of the clip features of many videos from two sources.

A source is a file, a folder of files, or all or part of a dataset in the store.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import numpy as np

from features.datasets.clip_formats.base import CropAxis
from features.errors import ConfigError, NotStored, SourceError
from features.extract.clips.table import read_clips
from features.extract.poses.table import POSES
from features.forensics.clip_files import PrecomputedClips
from features.forensics.compare.clips import ClipSet, compare_clips
from features.forensics.compare.finding import DiffResult, Finding
from features.forensics.compare.flow import compare_flow
from features.forensics.compare.poses import compare_poses
from features.forensics.compare.tables import compare_boxes
from features.store.arrays.lazy import max_abs_difference
from features.store.artifact import Artifact
from features.store.library import Library


def compare_artifacts(one: Artifact, other: Artifact) -> DiffResult:
    """Compare two artifacts, referred to as a and b. Raises ConfigError if their kinds differ."""
    if one.kind != other.kind:
        raise ConfigError(f"{one.kind} cannot be compared with {other.kind}; pass two artifacts of the same kind")
    return COMPARERS_BY_KIND.get(one.kind, compare_arrays)(one, other)


def read_clip_set(artifact: Artifact, name: str) -> ClipSet:
    """Read the clip features of an artifact as a `ClipSet`."""
    clips = read_clips(artifact)
    length = int(np.median(clips.stop - clips.start)) if len(clips) else 1
    return ClipSet(name, clips.features, length)


def compare_arrays(one: Artifact, other: Artifact) -> DiffResult:
    """Compare artifacts of any kind: the maximum difference of each shared array, and the unshared arrays."""
    shared = [name for name in one.names if name in other.names]
    unshared = sorted({*one.names, *other.names} - set(shared))
    max_differences = {name: max_abs_difference(one[name], other[name]) for name in shared}
    findings = [_array_finding(name, one, other, difference) for name, difference in max_differences.items()]
    if unshared:
        findings.append(Finding("arrays", f"only one has {', '.join(unshared)}", False))
    equal = not unshared and not any(max_differences.values())
    findings.append(Finding("verdict", "equal: all values are identical" if equal else "values differ", equal))
    return DiffResult(
        equal, tuple(findings), {name: value for name, value in max_differences.items() if np.isfinite(value)}
    )


def _array_finding(name: str, one: Artifact, other: Artifact, difference: float) -> Finding:
    """Describe how one array differs between two artifacts: in shape, or by its maximum difference."""
    first, second = (tuple(artifact[name].shape) for artifact in (one, other))
    if first != second:
        message = f"{name}: shapes {first} and {second}"
    else:
        message = f"{name} {first}: {'equal' if difference == 0 else f'max difference {difference:g}'}"
    return Finding("arrays", message, difference == 0)


COMPARERS_BY_KIND: Mapping[str, Callable[[Artifact, Artifact], DiffResult]] = {
    "clips": lambda one, other: compare_clips(read_clip_set(one, "a"), read_clip_set(other, "b")),
    "flow": lambda one, other: compare_flow(one["flow"], other["flow"]),
    "boxes": lambda one, other: compare_boxes(one.table("boxes"), other.table("boxes")),
    "poses": lambda one, other: compare_poses(one.table(POSES), other.table(POSES)),
}


CLIPS = "clips"
# Topic of the finding for a video that is on only one side.
ONLY_IN = "only in"

ClipOpener = Callable[[ExitStack], ClipSet]


@dataclass(frozen=True)
class DiffSide:
    """One side of a comparison: clip features by video, or a single artifact.

    name      the name given by the user
    videos    for each video, a function that opens its features for the lifetime of an ExitStack
    artifact  function that opens the artifact, if this side is a single one
    kind      kind of that artifact
    """

    name: str
    videos: Mapping[str, ClipOpener]
    artifact: Callable[[], Artifact] | None = None
    kind: str = CLIPS


def side_from_files(name: str, format_name: str | None = None, crop_axis: CropAxis = "auto") -> DiffSide:
    """Build a side from a file or folder of clip features. See `PrecomputedClips` for the options."""
    published = PrecomputedClips(Path(name), None, format_name, crop_axis)
    return DiffSide(name, {video: partial(_from_file, published, video) for video in published.videos})


def side_from_artifact(name: str, library: Library) -> DiffSide:
    """Build a side from one artifact, given any name that `Library.locate` accepts."""
    kind, key = library.locate(name)
    open_artifact = partial(library.store.open, kind, key)
    with open_artifact() as artifact:
        video = str([*artifact.meta["names"], key[:12]][0]).rsplit("/", 1)[-1]
    return DiffSide(name, {video: partial(_from_artifact, open_artifact, key[:12])}, open_artifact, kind)


def side_from_videos(name: str, library: Library, videos: Sequence[tuple[str, str]]) -> DiffSide:
    """Build a side from stored (dataset, video) pairs, keyed by the last ID component to match file names.

    Raises ConfigError if two videos share that component.
    """
    ids: dict[str, str] = {}
    for dataset, video in videos:
        stem = video.rsplit("/", 1)[-1]
        if ids.setdefault(stem, video) != video:
            raise ConfigError(
                f"{dataset} has {ids[stem]} and {video}, which both match the file name {stem}; compare one "
                f"folder: {dataset}/{video.rpartition('/')[0]}/{CLIPS}"
            )
    openers = {
        stem: partial(library.read, dataset, video, CLIPS) for stem, (dataset, video) in zip(ids, videos, strict=True)
    }
    return DiffSide(name, {stem: partial(_from_artifact, opener, stem) for stem, opener in openers.items()})


def diff_sides(one: DiffSide, other: DiffSide, most: int | None = None) -> Iterator[tuple[str, DiffResult]]:
    """Yield (video, difference) pairs. Two artifacts give a single difference, under the first one's name.

    Compares up to `most` videos with matching names, and reports unmatched ones as `ONLY_IN` one side. Raises
    ConfigError if the sides share no video.
    """
    if one.artifact and other.artifact:
        with one.artifact() as artifact, other.artifact() as another:
            yield one.name, compare_artifacts(artifact, another)
        return
    for side in (one, other):
        if side.kind != CLIPS:
            raise ConfigError(f"{side.name} is of kind {side.kind}; compare it with another artifact, not with files")
    yield from _compare_videos(_pairs(one, other, most))
    # If the user selected a single video, the other side's remaining videos are irrelevant.
    if one.artifact or other.artifact or len(one.videos) == len(other.videos) == 1:
        return
    for side, others in ((one, other), (other, one)):
        only = [name for name in side.videos if name not in others.videos]
        yield from ((name, DiffResult(False, (Finding(ONLY_IN, side.name, False),))) for name in only)


def _compare_videos(pairs: Sequence[tuple[str, ClipOpener, ClipOpener]]) -> Iterator[tuple[str, DiffResult]]:
    """Compare each pair. An unreadable video counts as a difference, or raises if it is the only one."""
    for name, one, other in pairs:
        try:
            with ExitStack() as stack:
                yield name, compare_clips(replace(one(stack), name="a"), replace(other(stack), name="b"))
        except (SourceError, NotStored) as error:
            if len(pairs) == 1:
                raise
            yield name, DiffResult(False, (Finding("verdict", str(error), False),))


def _pairs(one: DiffSide, other: DiffSide, most: int | None) -> list[tuple[str, ClipOpener, ClipOpener]]:
    """Pair videos by name. Two single videos are paired regardless of their names."""
    if len(one.videos) == len(other.videos) == 1:
        ((name, a),), (b,) = one.videos.items(), other.videos.values()
        return [(name, a, b)]
    shared = [name for name in one.videos if name in other.videos]
    if not shared:
        raise ConfigError(
            f"{one.name} and {other.name} share no video (the first ones are {next(iter(one.videos), 'none')} and "
            f"{next(iter(other.videos), 'none')}); files must be named after the videos"
        )
    return [(name, one.videos[name], other.videos[name]) for name in shared[:most]]


def _from_file(published: PrecomputedClips, video: str, stack: ExitStack) -> ClipSet:
    """Load a video's clip features from precomputed files."""
    return published.get(video)


def _from_artifact(open_artifact: Callable[[], Artifact], name: str, stack: ExitStack) -> ClipSet:
    """Load clip features from an artifact, which stays open until `stack` is closed."""
    return read_clip_set(stack.enter_context(open_artifact()), name)
