"""Frame labels of many videos in one npz file, with one array per video, as NWPU Campus ships them."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.datasets.annotations.folder_labels import map_255_to_1, require_one_abnormal_value
from features.datasets.annotations.labels import FrameLabels
from features.datasets.annotations.value_limit import check_archive
from features.datasets.discovery.videos import normalize_nfc
from features.datasets.folder.video_names import VideoNames
from features.errors import DatasetError
from features.utils.readers.safe_read import reading
from features.utils.text.layout import MAX_LISTED, join_first

MAX_BYTES = 1 << 30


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


def read_label_archives(
    folder: Path, names: VideoNames, notes: list[str], seen: dict[int, str]
) -> dict[str, FrameLabels | str]:
    """Return video ID -> its labels in the npz files of a folder, or why its array has none.

    Arrays of no video are named in `notes`. For `seen`, see `require_one_abnormal_value`.

    Raises DatasetError for an unreadable file, an ambiguous name, or a video with two arrays of labels.
    """
    found: dict[str, FrameLabels | str] = {}
    for path in _list_archives(folder, names):
        arrays = _read_arrays(path)
        if unknown := [name for name in arrays if not names.find(name)]:
            notes.append(f"arrays of {path.name} that name no video are ignored: {join_first(unknown, MAX_LISTED)}")
        for name in filter(names.find, arrays):
            video = names.identify(name, str(path))
            labels = _as_labels(arrays[name])
            if labels is None:
                found.setdefault(video, f"{name} in {path} is not one 1, 0 or -1 per frame; correct it")
            elif isinstance(found.get(video), ArrayLabels):
                raise DatasetError(f"{folder} has two arrays with labels of {video}; remove one")
            else:
                require_one_abnormal_value(seen, f"{name} in {path}", arrays[name])
                found[video] = ArrayLabels(labels)
    return found


def _read_arrays(path: Path) -> dict[str, np.ndarray]:
    with reading(path, "npz file of labels", DatasetError), path.open("rb") as file, np.load(file) as stored:
        check_archive(path, stored.zip, MAX_BYTES)
        return {normalize_nfc(name): np.asarray(stored[name]) for name in stored.files}


def _as_labels(values: np.ndarray) -> np.ndarray | None:
    if values.ndim not in (1, 2) or values.size != max(values.shape) or values.dtype.kind not in "biuf":
        return None
    row = map_255_to_1(values.ravel())
    return row.astype(np.int8) if row.size and np.isin(row, (1, 0, -1)).all() else None
