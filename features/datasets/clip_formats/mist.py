"""One HDF5 file for all videos: what MIST reads."""

from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import numpy as np

from features.datasets.clip_formats.base import ClipFile, ClipFormat, CropAxis
from features.errors import SourceError
from features.store.hdf5 import opened
from features.utils.atomic import written
from features.utils.safe_read import reading
from features.utils.subprocess_reader import read_in_subprocess

if TYPE_CHECKING:
    import h5py

FILE = "features.h5"
T = TypeVar("T")


class Mist(ClipFormat):
    """`<video>.npy` in an HDF5 file, (clips, channels) or (clips, crops, channels) (fjchange/MIST_VAD @d720cab)."""

    name = "mist"
    suffixes = (".h5", ".hdf5")
    holds_many = True
    by_video = False

    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether it is one HDF5 file."""
        return len(paths) == 1 and paths[0].suffix.lower() in self.suffixes

    @staticmethod
    def videos(path: Path) -> list[str]:
        """The names of the videos whose features a file holds. Raises SourceError where it is no HDF5 file."""
        return _read(_videos, path)

    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """The features of one of the videos of the file; it is opened anew for each block.

        Raises SourceError where it holds none of that name, or something else under it.
        """
        path = paths[0]
        entry, shape, kind = _read(_described, path, video)
        if kind != "f" or len(shape) not in (2, 3) or 0 in shape:
            raise SourceError(
                f"{path.name}: {entry} has shape {shape}, expected floating-point (clips, channels); get it again"
            )
        crops, channels = (1, *shape[1:])[-2:]

        def block(first: int, after: int) -> np.ndarray:
            return _read(_rows, path, video, first, after).reshape(-1, crops, channels)

        return ClipFile(f"{path.name}: {entry}", shape[0], crops, channels, block)

    def write(self, folder: Path, videos: Iterable[tuple[str, ClipFile]]) -> dict[str, list[Path]]:
        """All videos into `features.h5`, whole or not at all."""
        path, names = folder / FILE, []
        with written(path) as partial, opened(partial, "w") as file:
            for video, found in videos:
                found.one_view(video, self.name)
                table = file.create_dataset(f"{video}.npy", (found.rows, found.channels), "f4")
                for first, block in found.blocks():
                    table[first : first + len(block)] = block[:, 0]
                names.append(video)
        return {video: [path] for video in names}


def _read(read: Callable[..., T], path: Path, *more: Any) -> T:
    """Run one of the functions below in a process of its own: damaged files crash HDF5, or keep it busy for ever."""
    with reading(path, "HDF5 file"):
        return read_in_subprocess(read, path, *more)


def _videos(path: Path) -> list[str]:
    with opened(path) as file:
        return [entry.removesuffix(".npy") for entry in file]


def _described(path: Path, video: str) -> tuple[str, tuple[int, ...], str]:
    """Name, shape and kind of numbers of a video's features."""
    with opened(path) as file:
        found = _table(file, path, video)
        return found.name.removeprefix("/"), found.shape, found.dtype.kind


def _rows(path: Path, video: str, first: int, after: int) -> np.ndarray:
    with opened(path) as file:
        found: np.ndarray = _table(file, path, video)[first:after]
        return found


def _table(file: "h5py.File", path: Path, video: str) -> "h5py.Dataset":
    """A video's features. Raises SourceError where the file has none, or where they lie in another file.

    HDF5 can show any file on the machine as numbers: by a link, as external storage, or as a virtual data set.
    """
    import h5py

    for name in (f"{video}.npy", video):
        link = file.get(name, getlink=True)
        if link is not None and not isinstance(link, h5py.HardLink):
            raise SourceError(f"{path.name}: {name} is a link, and links are not followed; get a file that holds it")
        found = None if link is None else file[name]
        if isinstance(found, h5py.Dataset):
            if found.external or found.is_virtual:
                raise SourceError(f"{path.name}: the numbers of {name} lie in other files; get a file that holds them")
            return found
    some = ", ".join(list(file)[:3])
    raise SourceError(f"{path.name} has no {video}.npy; it has {len(file)} entries: {some}, ...")
