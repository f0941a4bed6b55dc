"""Writers of small datasets in the official layouts."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
from PIL import Image
from scipy.io import savemat

LITTER = (".DS_Store", "._001.tif", "Thumbs.db")


def images(folder: Path, count: int, suffix: str = ".tif", first: int = 1, size: tuple[int, int] = (24, 36)) -> None:
    """Write a folder of numbered gray images, with the junk files that operating systems leave."""
    folder.mkdir(parents=True)
    for number in range(first, first + count):
        Image.fromarray(np.full(size, number % 256, np.uint8)).save(folder / f"{number:03d}{suffix}")
    for name in LITTER:
        (folder / name).write_bytes(b"litter")


def bmp_masks(folder: Path, abnormal: Sequence[int], size: tuple[int, int], prefix: str = "") -> None:
    """Write UCSD's 8-bit palette BMP masks (0 and 255), with one pixel set in each abnormal frame."""
    folder.mkdir(parents=True)
    for number, value in enumerate(abnormal, 1):
        mask = np.zeros(size, np.uint8)
        mask[size[0] // 2, 3] = 255 * value
        Image.fromarray(mask).convert("P").save(folder / f"{prefix}{number:03d}.bmp")
    (folder / "._001.bmp").write_bytes(b"litter")


def ucsd(base: Path, train: Mapping[int, int], test: Mapping[int, int], suffix: str = ".tif") -> None:
    """Write the UCSD archive's layout. `train` and `test` map clip numbers to frame counts."""
    for split, clips in (("Train", train), ("Test", test)):
        for number, frames in clips.items():
            images(base / split / f"{split}{number:03d}", frames, suffix)


def intervals(path: Path, listed: Sequence[str]) -> None:
    """Write UCSD's MATLAB script of intervals."""
    lines = ["TestVideoFile = {};", *(f"TestVideoFile{{end+1}}.gt_frame = [{entry}];" for entry in listed)]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(lines) + "\n")


def interval_cells(path: Path, listed: Sequence[Sequence[tuple[int, int]]]) -> None:
    """Write `gt` of ped2.mat and avenue.mat: one cell per clip, with rows of first and last frames."""
    cells = np.empty((1, len(listed)), object)
    for number, entry in enumerate(listed):
        cells[0, number] = np.array(entry, np.uint16).reshape(-1, 2).T
    path.parent.mkdir(parents=True, exist_ok=True)
    savemat(path, {"gt": cells})


def vol_label(path: Path, abnormal: Sequence[int], size: tuple[int, int] = (360, 640)) -> None:
    """Write Avenue's mask file for one clip."""
    cells = np.empty((1, len(abnormal)), object)
    for number, value in enumerate(abnormal):
        cells[0, number] = np.zeros(size, np.uint8)
        cells[0, number][5, 7] = value
    path.parent.mkdir(parents=True, exist_ok=True)
    savemat(path, {"volLabel": cells}, do_compression=True)


def files(folder: Path, *names: str) -> None:
    """Create empty files, which is enough because listing videos decodes nothing."""
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
