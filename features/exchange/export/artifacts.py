"""Export of any artifact, and of model scores, as files for pandas, MATLAB and other tools."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from math import prod
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.files import write_blocks
from features.datasets.people import COCO17
from features.errors import NotStored, StoreError
from features.evaluate.scores import Scores
from features.exchange.export.output import Columns, file_names, placed, refuse_replaced, require_format, write_table
from features.exchange.view.videos import scorers
from features.extract.frames.stored import StoredFrames
from features.extract.maps.stored import read_maps
from features.extract.objects.motion import DIRECTIONS
from features.extract.objects.recipe import POSTURE, VELOCITY
from features.extract.poses.table import IDS
from features.extract.tracks.recipe import detections_of
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.lazy import LazyArray
from features.store.library import Library
from features.store.table import OFFSETS


def score_table(library: Library, dataset: str, video: str) -> Columns:
    """Build a per-frame table: frame, seconds, label (1 abnormal, 0 normal, -1 unknown) and each model's score.

    Raises NotStored if no model has scored the video.
    """
    models = scorers(library, dataset, video)
    if not models:
        raise NotStored(f"no model has scored {dataset}/{video}; `features ls` lists the models")
    facts, source = library.dataset(dataset)[video], library.source(dataset, video)
    assert source is not None
    labels = facts.labels
    table: dict[str, np.ndarray] = {
        "frame": np.arange(facts.frames),
        "seconds": facts.seconds,
        "label": np.full(facts.frames, -1, np.int8) if labels is None else labels,
    }
    for model in models:
        with library.read_named(model, "scores") as artifact:
            scores = Scores(artifact).frames(source)
        if len(scores) != facts.frames:
            raise StoreError(f"{model} scored {len(scores)} frames of {video}, which has {facts.frames}; run it again")
        table[model.removeprefix(f"{dataset}/")] = scores
    return table


BLOCK_BYTES = 64 << 20
# Per-pixel axes. They are moved last, as in OpenCV and in flow files.
OF_PIXELS = ("component", "channel")
# Column names for arrays that do not store their own.
NAMES: Mapping[str, tuple[str, ...]] = {
    VELOCITY: tuple(f"speed_{360 // DIRECTIONS * number}" for number in range(DIRECTIONS)),
    POSTURE: tuple(f"{joint}_{axis}" for joint in COCO17 for axis in "xy"),
}


@dataclass(frozen=True)
class Dense:
    """An array that is read in blocks of rows.

    axes  axis names; () if the artifact has none
    read  returns rows `start` to `stop - 1`
    """

    shape: tuple[int, ...]
    dtype: np.dtype[Any]
    axes: tuple[str, ...]
    read: Callable[[int, int], np.ndarray]

    def blocks(self) -> Iterator[np.ndarray]:
        """Yield all rows in blocks of at most 64 MB, but at least one row."""
        rows = max(1, BLOCK_BYTES // max(1, prod(self.shape[1:]) * self.dtype.itemsize))
        for start in range(0, self.shape[0], rows):
            yield self.read(start, min(start + rows, self.shape[0]))


@dataclass(frozen=True)
class Contents:
    """An artifact as a table, which may be empty, and named arrays. Row k of an array matches row k of the table.

    The table's first column is the frame index of each row, or the row index if rows do not belong to frames.
    """

    table: Columns = field(default_factory=dict)
    arrays: Mapping[str, Dense] = field(default_factory=dict)


def contents(library: Library, artifact: Artifact) -> Contents:
    """Convert a video's artifact to a table and arrays. Tracks are joined with their boxes.

    Raises NotStored if those boxes have been deleted from the store.
    """
    return SPECIAL.get(artifact.kind, _generic_contents)(library, artifact)


def _generic_contents(_: Library, artifact: Artifact) -> Contents:
    """Put 1D arrays and arrays with named columns in the table, and keep the others as arrays."""
    table: dict[str, np.ndarray] = {}
    arrays: dict[str, Dense] = {}
    for array in (artifact[name] for name in artifact.names if name != OFFSETS):
        columns = array.columns or NAMES.get(array.name, ())
        if array.ndim == 1:
            table["id" if array.name == IDS else array.name] = array[:]
        elif array.ndim == 2 and columns:
            table |= dict(zip(columns, array[:].T, strict=True))
        else:
            arrays[array.name] = _block_array(array)
    return Contents(_with_index_column(artifact, table) if table else table, arrays)


def _with_index_column(artifact: Artifact, table: Columns) -> Columns:
    """Prepend the frame or row index column to a table."""
    if OFFSETS in artifact.names:
        counts = np.diff(artifact[OFFSETS][:])
        return {"frame": np.repeat(np.arange(len(counts)), counts), **table}
    first = artifact[artifact.names[0]]
    return {(first.dims or ("row",))[0]: np.arange(len(first)), **table}


def _block_array(array: LazyArray) -> Dense:
    last = [axis for axis, name in enumerate(array.dims) if name in OF_PIXELS]
    order = [*(axis for axis in range(array.ndim) if axis not in last), *last]
    return Dense(
        tuple(array.shape[axis] for axis in order),
        array.dtype,
        tuple(array.dims[axis] for axis in order) if array.dims else (),
        lambda start, stop: array[start:stop].transpose(order),
    )


def _track_contents(library: Library, artifact: Artifact) -> Contents:
    """Return the tracked boxes with their track IDs; -1 means untracked."""
    kind = str(artifact.meta["recipe"]["parameters"]["rows"]["kind"])
    with library.store.open(kind, artifact.meta["inputs"][kind]) as upstream:
        detections = detections_of(upstream)
    corners = dict(zip(("x1", "y1", "x2", "y2"), detections.boxes.T, strict=True))
    return Contents({"frame": detections.frames, "id": artifact[IDS][:], **corners, "score": detections.scores})


def _frame_contents(_: Library, artifact: Artifact) -> Contents:
    """Return the decoded frames with their source frame indices and timestamps."""
    frames = StoredFrames(artifact)
    shape = (len(frames), *(frames[0].shape if len(frames) else (0, 0, 3)))
    images = Dense(shape, np.dtype(np.uint8), ("frame", "y", "x", "channel"), frames.rows)
    table = {"frame": np.arange(len(frames)), **{name: artifact[name][:] for name in ("frame_numbers", "seconds")}}
    return Contents(table, {"frames": images})


def _map_contents(_: Library, artifact: Artifact) -> Contents:
    """Return the feature maps, dequantised from int8 to float32."""
    frames, channels, rows, columns = artifact["maps"].shape
    return Contents(
        arrays={
            "maps": Dense(
                (frames, rows, columns, channels),
                np.dtype(np.float32),
                ("frame", "y", "x", "channel"),
                lambda start, stop: np.moveaxis(read_maps(artifact, start, stop), 1, -1),
            )
        }
    )


SPECIAL: Mapping[str, Callable[[Library, Artifact], Contents]] = {
    "tracks": _track_contents,
    "frames": _frame_contents,
    "maps": _map_contents,
}


def export_artifacts(
    library: Library,
    videos: Sequence[tuple[str, str]],
    kind: str,
    out: Path,
    format_name: str,
    replace: bool = False,
) -> tuple[list[str], list[str]]:
    """Export a feature (`flow`, `flow-raft`) or the `scores` of each (dataset, video).

    The table is written to `<video>_<kind>` in the given format, and each array to `<video>_<array>.npy`. Returns one
    line per file and one line per video that lacks the artifact.

    Raises ConfigError if an existing file would be overwritten without `replace`.
    """
    require_format(format_name)
    names = file_names([video for _, video in videos])
    written: list[str] = []
    missing: list[str] = []
    with placed(out, replace) as folder:
        for dataset, video in videos:
            with ExitStack() as stack:
                try:
                    if kind == "scores":
                        exported = Contents(score_table(library, dataset, video))
                    else:
                        exported = contents(library, stack.enter_context(library.read(dataset, video, kind)))
                except NotStored as error:
                    missing.append(f"  {error}")
                    continue
                files = _write_contents(exported, folder / names[video], kind, format_name)
            if exported.arrays and not replace:  # arrays are slow to write, so report conflicts early
                refuse_replaced(folder, out, [*files])
            written += [f"{out / path.name}: {summary}" for path, summary in files.items()]
    return written, missing


def _write_contents(exported: Contents, video: Path, kind: str, format_name: str) -> dict[Path, str]:
    """Write a video's files, and return a summary of each."""
    files = {}
    if exported.table:
        path = write_table(video.with_name(f"{video.name}_{kind}"), exported.table, format_name)
        columns = list(exported.table)
        listed = ", ".join(columns[:8]) + (f", ... ({len(columns)} columns)" if len(columns) > 8 else "")
        files[path] = f"{len(exported.table[columns[0]])} rows; {listed}"
    for name, array in exported.arrays.items():
        variant = kind.removeprefix(kind_of(kind))  # `-raft` of `flow-raft`
        path = video.with_name(f"{video.name}_{name}{variant}.npy")
        write_blocks(path, array.shape, array.dtype, array.blocks())
        files[path] = f"{array.dtype} {array.shape}; {', '.join(array.axes)}"
    return files
