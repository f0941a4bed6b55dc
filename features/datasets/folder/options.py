"""The options of the `folder` dataset."""

from pathlib import Path
from typing import Any, Literal

from pydantic import Field, field_validator

from features.datasets.base import DatasetOptions
from features.registry import did_you_mean
from features.utils.readers.tables import TABLE_SUFFIXES, WORKBOOK_SUFFIXES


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
    labels: Literal["auto", "none"] | Path = Field(
        "auto",
        description="a table of anomalous time ranges; `auto` looks in `labels/`; `none` ignores all labels: files, "
        "folder names, columns",
    )
    display: Literal["auto", "stored"] = Field(
        "auto",
        description="`stored` ignores pixel aspect ratio and EXIF orientation, and keeps the high byte of 16 bits",
    )
    prefixes: Literal["auto", "none"] = Field(
        "auto", description="`none` reads a folder of images as one video, even if their names have several prefixes"
    )

    @field_validator("labels", mode="before")
    @classmethod
    def _word_or_table(cls, value: Any) -> Any:
        if value not in ("auto", "none") and not str(value).lower().endswith((*TABLE_SUFFIXES, *WORKBOOK_SUFFIXES)):
            hint = did_you_mean(str(value), ("auto", "none"))
            raise ValueError(f"expected 'auto' or 'none'{hint}, or a table such as anomalies.csv")
        return value
