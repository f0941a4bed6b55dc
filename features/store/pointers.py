"""Pointers: small JSON files that stand for artifacts outside the store, as the inputs of a user's Snakemake rules.

A link would not do. Snakemake takes the time of its target, which is old if a config returns to a stored key, and a
script that writes to its input would damage the artifact.
"""

import json
from os import PathLike
from pathlib import Path
from typing import NotRequired, TypedDict

from features.errors import NotStored, StoreError
from features.store.artifact import Artifact, read_artifact

SUFFIX = ".pointer"


class Pointer(TypedDict):
    """The content of a pointer: a key, and one of the other fields.

    key        the artifact's key; a digest if there are many artifacts, and "" if there is none
    path       the absolute path of the artifact
    artifacts  feature or kind -> video, model or dataset -> absolute path
    error      why the video has no such artifact
    """

    key: str
    path: NotRequired[str]
    artifacts: NotRequired[dict[str, dict[str, str]]]
    error: NotRequired[str]


def format_pointer(pointer: Pointer) -> str:
    """Return the text of a pointer's file. It is ASCII, because a path may not be valid Unicode."""
    return json.dumps(pointer) + "\n"


def load_pointer(file: str | PathLike[str]) -> Pointer | None:
    """Read a pointer; None if the file is missing or holds something else."""
    if not str(file).endswith(SUFFIX):  # it may be a video of many gigabytes
        return None
    try:
        pointer: Pointer = json.loads(Path(file).read_bytes())
    except FileNotFoundError, ValueError:
        return None
    return pointer if isinstance(pointer, dict) and "key" in pointer else None


def follow_pointer(file: str | PathLike[str]) -> Artifact:
    """Open the artifact that a pointer stands for. Raises like `features.read`."""
    pointer = load_pointer(file)
    if pointer is None:
        raise StoreError(f"{file} is not the file of a feature; pass an input of your rule, such as rules.flow.input")
    if "artifacts" in pointer:
        raise StoreError(
            f"{file} lists many artifacts; give the rule a {{video}} wildcard, "
            "or read the file as JSON and pass each path in 'artifacts' to features.Artifact"
        )
    if "path" not in pointer:
        raise NotStored(pointer.get("error", f"{file} names no artifact; run snakemake again"))

    try:
        return read_artifact(pointer["path"])
    except FileNotFoundError:
        raise NotStored(f"{file} points to {pointer['path']}, which is gone; run snakemake again") from None
