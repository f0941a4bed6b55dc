"""Any artifact of a video, and the scores of models, as files for pandas, MATLAB and other programs."""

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

# The scores of a video by all models, as a table.


def score_table(library: Library, dataset: str, video: str) -> Columns:
    """A row for each frame: frame, seconds, label (1 abnormal, 0 normal, -1 unknown), and the score by each model.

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


# What an artifact holds, as other programs read it: a table with named columns, and arrays in decoded units.

BLOCK_BYTES = 64 << 20
# Axes with the numbers of a pixel. They go last, as in OpenCV and in files of flow.
OF_PIXELS = ("component", "channel")
# Columns of arrays that do not name them.
NAMES: Mapping[str, tuple[str, ...]] = {
    VELOCITY: tuple(f"speed_{360 // DIRECTIONS * number}" for number in range(DIRECTIONS)),
    POSTURE: tuple(f"{joint}_{axis}" for joint in COCO17 for axis in "xy"),
}


@dataclass(frozen=True)
class Dense:
    """An array that is read in blocks of rows.

    axes  their names; () if the artifact does not name them
    read  the rows `start` to `stop - 1`
    """

    shape: tuple[int, ...]
    dtype: np.dtype[Any]
    axes: tuple[str, ...]
    read: Callable[[int, int], np.ndarray]

    def blocks(self) -> Iterator[np.ndarray]:
        """All rows, at most 64 MB at a time, but at least one row."""
        rows = max(1, BLOCK_BYTES // max(1, prod(self.shape[1:]) * self.dtype.itemsize))
        for start in range(0, self.shape[0], rows):
            yield self.read(start, min(start + rows, self.shape[0]))


@dataclass(frozen=True)
class Contents:
    """A table, empty if there is none, and arrays by name. If there are both, row k of an array is row k of the table.

    The first column of the table says to which frame a row belongs; or, if rows are no frames, its number.
    """

    table: Columns = field(default_factory=dict)
    arrays: Mapping[str, Dense] = field(default_factory=dict)


def contents(library: Library, artifact: Artifact) -> Contents:
    """What an artifact of one video holds. Tracks get the boxes that they follow.

    Raises NotStored if these boxes are not in the store any more.
    """
    return SPECIAL.get(artifact.kind, _plain)(library, artifact)


def _plain(_: Library, artifact: Artifact) -> Contents:
    """Vectors and arrays with named columns are the table; all others stay arrays."""
    table: dict[str, np.ndarray] = {}
    arrays: dict[str, Dense] = {}
    for array in (artifact[name] for name in artifact.names if name != OFFSETS):
        columns = array.columns or NAMES.get(array.name, ())
        if array.ndim == 1:
            table["id" if array.name == IDS else array.name] = array[:]
        elif array.ndim == 2 and columns:
            table |= dict(zip(columns, array[:].T, strict=True))
        else:
            arrays[array.name] = _dense(array)
    return Contents(_numbered(artifact, table) if table else table, arrays)


def _numbered(artifact: Artifact, table: Columns) -> Columns:
    """The table with its first column."""
    if OFFSETS in artifact.names:
        counts = np.diff(artifact[OFFSETS][:])
        return {"frame": np.repeat(np.arange(len(counts)), counts), **table}
    first = artifact[artifact.names[0]]
    return {(first.dims or ("row",))[0]: np.arange(len(first)), **table}


def _dense(array: LazyArray) -> Dense:
    last = [axis for axis, name in enumerate(array.dims) if name in OF_PIXELS]
    order = [*(axis for axis in range(array.ndim) if axis not in last), *last]
    return Dense(
        tuple(array.shape[axis] for axis in order),
        array.dtype,
        tuple(array.dims[axis] for axis in order) if array.dims else (),
        lambda start, stop: array[start:stop].transpose(order),
    )


def _tracks(library: Library, artifact: Artifact) -> Contents:
    """The boxes that were followed, with their ids; -1 for none."""
    kind = str(artifact.meta["recipe"]["parameters"]["rows"]["kind"])
    with library.store.open(kind, artifact.meta["inputs"][kind]) as followed:
        found = detections_of(followed)
    corners = dict(zip(("x1", "y1", "x2", "y2"), found.boxes.T, strict=True))
    return Contents({"frame": found.frames, "id": artifact[IDS][:], **corners, "score": found.scores})


def _frames(_: Library, artifact: Artifact) -> Contents:
    """The pictures, for any codec, with their numbers in the video and their times."""
    frames = StoredFrames(artifact)
    shape = (len(frames), *(frames[0].shape if len(frames) else (0, 0, 3)))
    pictures = Dense(shape, np.dtype(np.uint8), ("frame", "y", "x", "channel"), frames.rows)
    table = {"frame": np.arange(len(frames)), **{name: artifact[name][:] for name in ("frame_numbers", "seconds")}}
    return Contents(table, {"frames": pictures})


def _maps(_: Library, artifact: Artifact) -> Contents:
    """The maps as float32; stored are int8."""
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


SPECIAL: Mapping[str, Callable[[Library, Artifact], Contents]] = {"tracks": _tracks, "frames": _frames, "maps": _maps}


def export_artifacts(
    library: Library,
    videos: Sequence[tuple[str, str]],
    kind: str,
    out: Path,
    format_name: str,
    replace: bool = False,
) -> tuple[list[str], list[str]]:
    """Write the artifacts of a feature (`flow`, `flow-raft`), or the `scores`, of each (data set, video).

    A table becomes `<video>_<kind>` in the format, each array `<video>_<array>.npy`.
    Returns a line for each file, and a line for each video without such an artifact.
    Raises ConfigError if a file would be replaced that may not be (`placed`).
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
                        found = Contents(score_table(library, dataset, video))
                    else:
                        found = contents(library, stack.enter_context(library.read(dataset, video, kind)))
                except NotStored as error:
                    missing.append(f"  {error}")
                    continue
                files = _write(found, folder / names[video], kind, format_name)
            if found.arrays and not replace:  # they take long: it is told after the first video, not after the last
                refuse_replaced(folder, out, [*files])
            written += [f"{out / path.name}: {said}" for path, said in files.items()]
    return written, missing


def _write(found: Contents, video: Path, kind: str, format_name: str) -> dict[Path, str]:
    """Write the files of a video; what is said about each."""
    files = {}
    if found.table:
        path = write_table(video.with_name(f"{video.name}_{kind}"), found.table, format_name)
        columns = list(found.table)
        listed = ", ".join(columns[:8]) + (f", ... ({len(columns)} columns)" if len(columns) > 8 else "")
        files[path] = f"{len(found.table[columns[0]])} rows; {listed}"
    for name, array in found.arrays.items():
        variant = kind.removeprefix(kind_of(kind))  # `-raft` of `flow-raft`
        path = video.with_name(f"{video.name}_{name}{variant}.npy")
        write_blocks(path, array.shape, array.dtype, array.blocks())
        files[path] = f"{array.dtype} {array.shape}; {', '.join(array.axes)}"
    return files
