"""Proof of damage. A reader can fail on an intact file, so its error alone never justifies moving one."""

from contextlib import closing, suppress
from pathlib import Path

from features.errors import Damaged, StoreError
from features.store.artifact import open_reader
from features.store.formats.checksums import require_seal
from features.store.store import Store
from features.utils.files.system_errors import naming_file


def discard_damaged(store: Store, kind: str, key: str, error: Damaged) -> None:
    """Move an artifact that a reader found damaged to the trash. Raises StoreError instead if its file is intact."""
    with suppress(FileNotFoundError):  # another job has moved it
        if (path := store.find(kind, key)) and _is_intact(path, kind, key):
            problem = error._problem.removeprefix(f"{path}: ")
            raise StoreError(
                f"{path} could not be read ({problem}), but it matches its checksum and stays in the store; "
                "run again, and delete the file if the error persists"
            ) from error
    store.discard(kind, key, str(error))


def _is_intact(path: Path, kind: str, key: str) -> bool:
    """Return whether a file has the bytes that were committed, and is not another artifact under a wrong name."""
    try:
        with naming_file(path), path.open("rb") as file:
            require_seal(file, path)
    except Damaged:
        return False
    with suppress(Damaged), closing(open_reader(path)) as reader:
        return (reader.metadata.get("kind"), reader.metadata.get("key")) == (kind, key)
    return True
