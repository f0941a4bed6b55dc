"""Frame labels of many videos in one npz file, with one array per video, as NWPU Campus ships them."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.datasets._folder.video_names import VideoNames
from features.datasets.annotations.folder_annotations import format_first_few
from features.datasets.annotations.folder_labels import map_255_to_1, require_one_abnormal_value
from features.datasets.annotations.labels import FrameLabels
from features.datasets.discovery.videos import normalize_nfc
from features.errors import DatasetError
from features.utils.safe_read import reading

MAX_BYTES = 1 << 30
# Why an array is not read, by the number of videos that its name fits.
_PROBLEMS = ("name no video", "are not one 1, 0 or -1 per frame", "fit several videos, and need the whole ID,")


@dataclass(frozen=True, eq=False)
class ArrayLabels(FrameLabels):
    """Labels that have been read: int8 (frames,)."""

    values: np.ndarray

    def read(self) -> np.ndarray:
        """Return int8 (frames,)."""
        return self.values


def _list_archives(folder: Path, names: VideoNames) -> list[Path]:
    """List the npz files, except those of one video, which are reported as unreadable."""
    return [path for path in sorted(folder.glob("[!.]*.[nN][pP][zZ]")) if not names.by_full_name(path.stem)]


def read_label_archives(folder: Path, names: VideoNames, notes: list[str]) -> dict[str, FrameLabels]:
    """Return video ID -> labels from the npz files in a folder. What is not read is named in `notes`."""
    found: dict[str, list[FrameLabels]] = {}
    seen: dict[int, str] = {}
    for path in _list_archives(folder, names):
        ignored: dict[str, list[str]] = {}
        for name, values in _read_arrays(path, notes).items():
            videos = names.find(name)
            labels = _as_labels(values)
            if len(videos) == 1 and labels is not None:
                require_one_abnormal_value(seen, f"{name} in {path}", values)
                found.setdefault(names.identify(name, str(path)), []).append(ArrayLabels(labels))
            else:
                candidates = f" ({format_first_few(videos)})" if len(videos) > 1 else ""
                ignored.setdefault(_PROBLEMS[min(len(videos), 2)], []).append(name + candidates)
        for why, arrays in ignored.items():
            notes.append(f"arrays of {path.name} that {why} are ignored: {format_first_few(arrays)}")
    if twice := [video for video, arrays in found.items() if len(arrays) > 1]:
        notes.append(f"videos with two arrays of labels get none: {format_first_few(twice)}; remove one of each")
    return {video: arrays[0] for video, arrays in found.items() if len(arrays) == 1}


def _read_arrays(path: Path, notes: list[str]) -> dict[str, np.ndarray]:
    try:
        with reading(path, "npz file of labels", DatasetError), path.open("rb") as file, np.load(file) as stored:
            if (size := sum(entry.file_size for entry in stored.zip.infolist())) > MAX_BYTES:
                raise DatasetError(f"{path} unpacks to {size:,} bytes, which is too much for frame labels")
            return {normalize_nfc(name): np.asarray(stored[name]) for name in stored.files}
    except DatasetError as error:
        notes.append(f"{path.name} is ignored: {error}")
        return {}


def _as_labels(values: np.ndarray) -> np.ndarray | None:
    if values.ndim not in (1, 2) or values.size != max(values.shape) or values.dtype.kind not in "biuf":
        return None
    row = map_255_to_1(values.ravel())
    return row.astype(np.int8) if row.size and np.isin(row, (1, 0, -1)).all() else None
