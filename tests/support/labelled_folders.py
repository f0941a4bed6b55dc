"""Folders with one label per video, and the categories that are read from them."""

from pathlib import Path

from features.datasets.folder.dataset import Folder
from tests.datasets import layouts


def folder(root: Path, videos: str, split: str = "", **frames: str) -> Folder:
    """Build a dataset of empty files. `frames` maps the last part of a video ID to its frame labels."""
    layouts.files(root, *(f"{video}.mp4" for video in videos.split()))
    if split:
        (root / "split.csv").write_text(split)
    for video in videos.split():
        if labels := frames.get(Path(video).name):
            layouts.files(root, f"labels/{video}.txt")
            (root / f"labels/{video}.txt").write_text("\n".join(labels.split()))
    return Folder(root, root / "work")


def categories(dataset: Folder) -> list[str | None]:
    videos = sorted(dataset.videos(), key=lambda video: Path(video.id).name)
    return [video.annotation and video.annotation.category for video in videos]
