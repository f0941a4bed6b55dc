"""Adding one published file to a dataset's folder. It appears whole, by one rename, and replaces nothing."""

import logging
import shutil
import sys
from pathlib import Path

from features.datasets.missing_files import UNPACKING
from features.datasets.sources import DataSource
from features.errors import DatasetError, WeightsError
from features.extract.pretrained.downloads import download_url, terminal_progress
from features.pipeline.commands.get_data.archives import require_space, unpack
from features.store.digest import file_digest
from features.utils.files.atomic import file_lock, inherit_permissions, make_folder
from features.utils.text.formatting import format_size, printable

LOGGER = logging.getLogger(__name__)


def add_source(source: DataSource, root: Path) -> None:
    """Download a file into `root` unless the user has put it there, and unpack it if it is an archive.

    Only an archive that was downloaded here is deleted afterwards.
    """
    own, partial = root / source.name, root / f".{source.name}.part"
    make_folder(root)
    with file_lock(own, lambda: _report(f"waiting for another run that gets {source.name}")):
        if source._is_in(root):
            return
        file = _verified(source, own) if own.is_file() else _download(source, partial)
        if source.folder:
            _unpack_into(source, file, root)
            partial.unlink(missing_ok=True)
        else:
            _move_into(source, file, root)


def _verified(source: DataSource, path: Path) -> Path:
    if source._is_pinned and file_digest(path) != source.sha256:
        raise DatasetError(
            f"{path} does not have the published SHA-256; rename it to download it again, or unpack it yourself"
        )
    return path


def _download(source: DataSource, partial: Path) -> Path:
    if partial.is_symlink() or (partial.exists() and partial.stat().st_nlink > 1):
        partial.unlink()  # in a copied dataset, it could lead to any of the user's files
    if partial.is_file() and file_digest(partial) == source.sha256:
        return partial
    require_space(source.name, source.size - (partial.stat().st_size if partial.exists() else 0), partial.parent)
    _report(f"downloading {source.name}")
    manual = f"a manual download goes to {partial.with_name(source.name)}"
    with terminal_progress(source.name) as show:

        def progress(done: int, total: int) -> None:
            # The digest decides, since a declared size may be rounded. This only ends a response without end.
            if 0 < 2 * source.size < done:
                partial.unlink()
                raise DatasetError(f"{source.url} sends more than the published {format_size(source.size)}; {manual}")
            show(done, total)

        try:
            download_url(source.url, partial, progress)
        except WeightsError as error:
            raise DatasetError(f"{error}; {manual}") from None
    if file_digest(partial) != source.sha256:
        partial.unlink()
        raise DatasetError(
            f"the file from {source.url} does not have the published SHA-256, and was discarded; try again, or "
            f"download it manually and unpack it in {partial.parent}"
        )
    return partial


def _unpack_into(source: DataSource, archive: Path, root: Path) -> None:
    """Unpack in a hidden folder, since datasets accept a subset. It is in `root`, which may be a mount point."""
    _report(f"unpacking {source.name}")
    staging = root / f".{source.name}{UNPACKING}"
    if staging.is_symlink():
        staging.unlink()
    elif staging.exists():  # from a killed run
        shutil.rmtree(staging)
    make_folder(staging)
    try:
        unpack(archive, staging, source.name)
        top = staging / source.folder
        if top.is_dir() and (others := sorted(path.name for path in staging.iterdir() if path != top)):
            LOGGER.warning("%s: skipped %s, outside %s", source.name, printable(", ".join(others)), source.folder)
        _move_into(source, top if top.is_dir() else staging, root)
    finally:
        shutil.rmtree(staging, ignore_errors=True)


def _move_into(source: DataSource, complete: Path, root: Path) -> None:
    target = root / (source.folder or source.name)
    if source._is_in(root):
        raise DatasetError(f"{target} has appeared in the meantime, and is kept; run the command again")
    inherit_permissions(complete)
    complete.replace(target)


def _report(text: str) -> None:
    print(text, file=sys.stderr, flush=True)
