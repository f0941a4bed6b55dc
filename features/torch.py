"""PyTorch datasets over a store: windows of frames, with their features, labels and times.

    from features.torch import Shuffled, Windows, collate

    windows = Windows("store", "plaza", ["flow", "objects"], length=16, split="train")
    loader = DataLoader(windows, batch_size=8, sampler=Shuffled(len(windows)), collate_fn=collate, num_workers=4)

Needs torch and what reading a store needs; no other part of this project.
"""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import Dataset, Sampler, default_collate

from features.datasets.people import NOBODY
from features.errors import StoreError
from features.extract.poses.table import JOINTS
from features.extract.rows import Rows, files_of, opened, rows_of
from features.store.library import Library
from features.store.linked import StorePaths

# `Streamed` reads so many windows in a row, and from so many places at a time.
PART, MIXED = 128, 16

Window = dict[str, Any]


class Windows(Dataset[Window]):
    """All windows of `length` frames in the videos of a data set, `stride` frames apart. A shorter video has none.

    store    a folder, a URL, a list of folders, or an open library
    kinds    the features to read, e.g. `["flow", "boxes"]`
    split    `train`, `test`, or None for all videos
    recipes  kind -> which of several variants, as in `Library.read`
    unpacked a folder for plain copies of what is read, on a fast disk with much room: windows then come several times
             as fast. Each array is unpacked when it is first read. Trainings can share the folder
    raw      flow and cells as the integers that the store keeps: half as many bytes. See `scale`

    A window is a mapping. Each kind has its rows for these frames:

    flow, maps, cells, frames  a tensor (length, ...)
    others                     a mapping of tensors. `frame` says to which frame of the window (from 0) a row belongs.
                               Clips are those that begin in the window

    Beside them are `labels` int8 (length,), -1 where nothing is published; `seconds` float64 (length,); `video`; and
    `start`, the number of its first frame.

    It can be used in any process: each opens the files for itself. Raises StoreError if a video lacks a feature.
    """

    def __init__(
        self,
        store: StorePaths | Library,
        dataset: str,
        kinds: Sequence[str],
        *,
        length: int = 16,
        stride: int | None = None,
        split: str | None = None,
        recipes: Mapping[str, Any] | None = None,
        unpacked: Path | str | None = None,
        raw: bool = False,
    ) -> None:
        library = store if isinstance(store, Library) else Library(store)
        facts = library.dataset(dataset)
        self.videos = facts.videos if split is None else facts.split(split)
        self.kinds, self.length, self.stride = tuple(kinds), length, stride or length
        self.unpacked, self.raw = None if unpacked is None else Path(unpacked).absolute(), raw
        chosen = recipes or {}
        self._files = [
            {kind: files_of(library, library.read(dataset, video.id, kind, chosen.get(kind))) for kind in self.kinds}
            for video in self.videos
        ]
        counts = [max(0, (video.frames - length) // self.stride + 1) for video in self.videos]
        self.ends = list(accumulate(counts))

    def __len__(self) -> int:
        return self.ends[-1] if self.ends else 0

    def __getitem__(self, number: int) -> Window:
        if not 0 <= number < len(self):
            raise IndexError(f"window {number} of {len(self)}")
        row = bisect_right(self.ends, number)
        start = (number - (self.ends[row - 1] if row else 0)) * self.stride
        return self.window(row, start)

    def window(self, row: int, start: int) -> Window:
        """The window of one video, from any frame on. `row` is its place in `videos`."""
        video, stop = self.videos[row], start + self.length
        labels = np.full(self.length, -1, np.int8) if video.labels is None else video.labels[start:stop].copy()
        found: Window = {"video": video.id, "start": start, "labels": torch.from_numpy(labels)}
        found["seconds"] = torch.from_numpy(video.seconds[start:stop].copy())
        for kind, files in self._files[row].items():
            artifact, table = (opened(address, self.unpacked) for address in files)
            found[kind] = _tensors(rows_of(artifact, table, start, stop, video.frames, self.raw))
        return found

    def scale(self, kind: str) -> float:
        """What the integers of a `raw` feature are multiplied by, e.g. on the GPU."""
        address, _ = self._files[0][kind]
        return float(opened(address, None).raw(kind).spec.scale_factor or 1)


def _tensors(rows: Rows) -> Tensor | dict[str, Tensor]:
    if isinstance(rows, dict):
        return {name: torch.from_numpy(np.ascontiguousarray(values)) for name, values in rows.items()}
    return torch.from_numpy(np.ascontiguousarray(rows))


def collate(windows: Sequence[Window]) -> Window:
    """A batch of windows. Rows of tables are joined, and `window` says to which window of the batch a row belongs."""
    batch: Window = {}
    for name, first in windows[0].items():
        values = [window[name] for window in windows]
        if not isinstance(first, Mapping):
            shapes = {tuple(value.shape) for value in values if isinstance(value, Tensor)}
            if len(shapes) > 1:
                raise StoreError(f"{name} of videos of different sizes makes no batch: {shapes}; take batch_size=1")
            batch[name] = default_collate(values)
            continue
        counts = torch.tensor([len(value["frame"]) for value in values])
        joined = {column: torch.cat([value[column] for value in values]) for column in first}
        batch[name] = joined | {"window": torch.repeat_interleave(torch.arange(len(values)), counts)}
    return batch


def persons(window: Window) -> Tensor:
    """Everybody who was tracked through a whole window with `poses` and `tracks`: float32 (persons, length, 17, 3).

    The last axis is x and y in pixels, and the score of the joint. Raises StoreError if the tracks are of other poses.
    """
    poses, tracks, length = window["poses"], window["tracks"], len(window["seconds"])
    if not torch.equal(poses["frame"], tracks["frame"]):
        raise StoreError("these tracks are not those of these poses; choose others by `recipes`")
    order = torch.argsort(tracks["ids"], stable=True)  # by person, then by frame
    ids, counts = torch.unique_consecutive(tracks["ids"][order], return_counts=True)
    rows = order[torch.repeat_interleave((counts == length) & (ids != NOBODY), counts)].reshape(-1, length)
    rows = rows[(tracks["frame"][rows] == torch.arange(length)).all(dim=1)]
    joints: Tensor = poses["poses"][:, JOINTS].float().unflatten(1, (-1, 3))
    return joints[rows]


class Shuffled(Sampler[int]):
    """The numbers of all items in an order that only the seed and the epoch determine.

    `state` says how far an epoch is; `restore` goes on from there, also in another process. So a stopped training sees
    every item once. Call `state(seen)` with the number of items that the model has seen: loaders read ahead.
    """

    def __init__(self, count: int, seed: int = 0) -> None:
        self.count, self.seed, self.epoch = count, seed, 0
        self._begun, self._first = False, 0

    def __len__(self) -> int:
        return self.count - self._first

    def __iter__(self) -> Iterator[int]:
        self.epoch += self._begun
        self._begun = True
        first, self._first = self._first, 0
        return iter(self.order(np.random.default_rng([self.seed, self.epoch]))[first:].tolist())

    def order(self, random: np.random.Generator) -> np.ndarray:
        """int64 (count,): the order of one epoch."""
        return random.permutation(self.count)

    def state(self, seen: int) -> dict[str, int]:
        """What `restore` needs to go on after `seen` items of this epoch."""
        return {"count": self.count, "seed": self.seed, "epoch": self.epoch, "seen": seen}

    def restore(self, state: Mapping[str, int]) -> None:
        """Go on where another training was stopped. Raises StoreError if it had another number of items."""
        if state.keys() != self.state(0).keys():
            raise StoreError("the stopped training had another kind of order; go on with the one it had")
        if state["count"] != self.count:
            raise StoreError(f"the stopped training had {state['count']} items, this one has {self.count}")
        self.seed, self.epoch, self._first = state["seed"], state["epoch"], state["seen"]
        self._begun = False


class Streamed(Shuffled):
    """As `Shuffled`, but each file is read once, from front to back: for stores on a web server or a slow disk.

    A worker reads from 16 places at a time, in turns that chance decides. `batch_size` and `workers` are those of the
    loader: then workers read the same part of a file only at the end of an epoch.
    """

    def __init__(self, windows: Windows, batch_size: int, workers: int = 0, seed: int = 0) -> None:
        super().__init__(len(windows), seed)
        self.ends, self.batch_size, self.workers = windows.ends, batch_size, max(1, workers)

    def order(self, random: np.random.Generator) -> np.ndarray:
        """int64 (count,): the order of one epoch."""
        videos = np.split(np.arange(self.count), self.ends[:-1])
        parts = [part for video in videos for part in np.split(video, range(PART, len(video), PART)) if len(part)]
        parts = [parts[place] for place in random.permutation(len(parts))]
        streams = [_mixed(parts[worker :: self.workers], random) for worker in range(self.workers)]
        # A loader gives each worker a batch in turn.
        turns = np.concatenate([np.arange(len(stream)) // self.batch_size for stream in streams])
        return np.concatenate(streams)[np.argsort(turns, kind="stable")]

    def state(self, seen: int) -> dict[str, int]:
        """What `restore` needs to go on after `seen` items of this epoch."""
        return super().state(seen) | {"batch_size": self.batch_size, "workers": self.workers}

    def restore(self, state: Mapping[str, int]) -> None:
        """Go on where another training was stopped, in its order. Raises StoreError if it had other items."""
        super().restore(state)
        self.batch_size, self.workers = state["batch_size"], state["workers"]


def _mixed(parts: list[np.ndarray], random: np.random.Generator) -> np.ndarray:
    """The items of all parts. Those of one part keep their order, and come among those of 15 other parts.

    Each item gets a time. Part i ends before i + 1, and begins up to 16 earlier.
    """
    times = [
        max(0, i + 1 - MIXED) + min(i + 1, MIXED) * np.sort(random.random(len(part))) for i, part in enumerate(parts)
    ]
    return np.concatenate([*parts, np.empty(0, np.int64)])[np.argsort(np.concatenate([*times, np.empty(0)]))]
