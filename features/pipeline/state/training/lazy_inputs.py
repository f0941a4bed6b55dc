"""A model's inputs, which are opened on first use and can be passed to a data loader's workers."""

import pickle
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import chdir
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import numpy as np

from features.models.base import FrameTruth
from features.store.artifact import Artifact
from features.store.layout import kind_of
from features.store.store import Store


def open_stored_feature(store: Store, keys: Mapping[str, str], kind: str) -> Artifact:
    """Open one video's artifact of `kind`. As a `partial`, this can be pickled, unlike a closure over the run."""
    return store.open(kind_of(kind), keys[kind])


@lru_cache(maxsize=1)
def with_absolute_paths(store: Store, folder: Path) -> Store:
    """Return the same store with absolute paths."""
    return Store(folder / store.path, store.format, others=[folder / other.path for other in store.others])


@dataclass(frozen=True)
class Lazy:
    """A function that needs the run and its working folder. It is pickled as its result."""

    function: Callable[[], Any]
    folder: Path = field(default_factory=Path.cwd)

    def __call__(self) -> Any:
        """Call the function in `folder`, even if the user's code has changed the working directory."""
        if self.folder == Path.cwd():
            return self.function()
        with chdir(self.folder):
            result = self.function()
            return iter(list(result)) if isinstance(result, Iterator) else result

    def __reduce__(self) -> Any:
        result = self()
        if isinstance(result, Iterator):  # a dataset's masks fit in memory only if they are compressed
            return partial, (_decompress, [zlib.compress(pickle.dumps(each), 1) for each in result])
        return partial, (np.array, result)


def _decompress(items: list[bytes]) -> Iterator[Any]:
    return (pickle.loads(zlib.decompress(each)) for each in items)  # noqa: S301 - the job itself wrote them


def portable(truth: FrameTruth) -> FrameTruth:
    """Return the ground truth in a form that can be pickled. Its masks are still read only on demand."""
    return replace(truth, masks=truth.masks and Lazy(truth.masks))
