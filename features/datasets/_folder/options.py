"""The options of the `folder` dataset."""

from pathlib import Path
from typing import Literal

from pydantic import Field

from features.datasets.base import DatasetOptions


class FolderOptions(DatasetOptions):
    """Options of the `folder` dataset."""

    split: Path | None = Field(
        None,
        description="table with one line `id,train` or `id,test` per video, optionally with its label; defaults to "
        "`split.csv`, or another table named `split`, in `root`",
    )
    normal: Path | None = Field(
        None, description="a separate folder or video with only normal footage, used for training"
    )
    scored: Literal["test", "validation"] = Field(
        "test", description="`validation` scores the validation videos, and skips the test videos"
    )
    labels: Literal["auto", "none"] = Field(
        "auto", description="`none` ignores all labels: files, folder names, columns"
    )
    display: Literal["auto", "stored"] = Field(
        "auto",
        description="`stored` ignores pixel aspect ratio and EXIF orientation, and keeps the high byte of 16 bits",
    )
    prefixes: Literal["auto", "none"] = Field(
        "auto", description="`none` reads a folder of images as one video, even if their names have several prefixes"
    )
