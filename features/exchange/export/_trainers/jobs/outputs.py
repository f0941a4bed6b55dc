"""The files that a script leaves. They are stored as its model, so `gc`, `pin` and `pull` treat them as any result."""

import json
from collections.abc import Iterable
from pathlib import Path

import numpy as np

from features.errors import NotStored, StoreError
from features.exchange.export.output import staged_export
from features.exchange.view.videos import _score_names
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.store.library import Library
from features.utils.atomic import atomic_write, make_folder
from features.utils.formatting import format_count

# The contents of all files, one after the other, and a JSON list of each one's name, start and stop.
CONTENTS, INDEX = "file_contents", "file_index"
_CHUNK_BYTES, _BLOCK_BYTES = 2**20, 2**24


def store_files(folder: Path, out: ArtifactWriter) -> None:
    """Store the files under a folder, except compiled modules and links that lead out of it."""
    for name in (CONTENTS, INDEX):
        out.add(ArraySpec(name, "uint8", (), _CHUNK_BYTES, ("byte",)))
    index, stop = [], 0
    for path in sorted(folder.rglob("*")):
        if not path.is_file() or "__pycache__" in path.parts or not path.resolve().is_relative_to(folder):
            continue
        start = stop
        with path.open("rb") as file:
            while block := file.read(_BLOCK_BYTES):
                out.append(CONTENTS, np.frombuffer(block, np.uint8))
                stop += len(block)
        index.append((path.relative_to(folder).as_posix(), start, stop))
    out.append(INDEX, np.frombuffer(json.dumps(index).encode(), np.uint8))


def restore_files(model: Artifact, folder: Path, prefix: str = "") -> int:
    """Write the stored files whose names start with `prefix`, and return their number."""
    files = [each for each in json.loads(model[INDEX][:].tobytes()) if each[0].startswith(prefix)]
    contents = model[CONTENTS]
    for name, start, stop in files:
        if Path(name).is_absolute() or ".." in Path(name).parts:
            raise StoreError(f"{model.address} has the invalid file name {name!r}; run `features verify`")
        make_folder((folder / name).parent)
        with atomic_write(folder / name) as temporary, temporary.open("wb") as file:
            for first in range(start, stop, _BLOCK_BYTES):
                file.write(contents[first : min(first + _BLOCK_BYTES, stop)].tobytes())
    return len(files)


def export_outputs(library: Library, datasets: Iterable[str], out: Path, replace: bool) -> list[str]:
    """Write each script's files into a folder that is named after its row, and return a line on each."""
    labels = {name: name.removeprefix(f"{each}/") for each in datasets for name in _score_names(library, each)}
    lines = []
    with staged_export(out, replace) as staging:
        for name, label in labels.items():
            key = library.named_key(name, "model")
            if not (key and library.store.has("model", key)):
                continue
            with library.store.open("model", key) as model:
                if INDEX in model.names:
                    folder = label.replace("/", "_").lstrip(".")
                    lines.append(f"{out / folder}: {format_count(restore_files(model, staging / folder), 'file')}")
        if not lines:
            raise NotStored("no `script` has finished in this run; a failed one leaves its files in work/checkpoints")
    return lines
