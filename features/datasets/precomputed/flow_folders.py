"""Choosing a video's flow among several folders of its name."""

from collections.abc import Iterable
from pathlib import Path, PurePosixPath

from features.video.source import FLOW_IMAGE_PATTERN

_SPLITS = {"train": "train", "training": "train", "test": "test", "testing": "test"}


def narrow_flow_folders(video_id: str, paths: list[Path], root: Path) -> list[Path]:
    """Prefer the folders below `root` that hold flow, and among them those of the video's split.

    HF2-VAD keeps `testing/flows/01` beside `testing/frames/01`, and the video's ID may be `test/01`.
    """
    with_images = [path for path in paths if any(FLOW_IMAGE_PATTERN.fullmatch(file.name) for file in path.glob("*"))]
    with_arrays = [path for path in paths if any(path.glob("*.npy"))]
    with_flow = with_images or with_arrays or paths

    splits = _splits_in(PurePosixPath(video_id).parent.parts)
    of_split = [path for path in with_flow if splits & _splits_in(path.relative_to(root).parent.parts)]
    return of_split or with_flow


def _splits_in(folders: Iterable[str]) -> set[str]:
    return {_SPLITS[name] for name in map(str.lower, folders) if name in _SPLITS}
