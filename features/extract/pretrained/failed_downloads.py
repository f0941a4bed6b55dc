"""Recognition of what a failed manual download leaves under a catalog name."""

import logging
from functools import cache
from pathlib import Path

from features.extract.pretrained.catalog import HUB_MODELS, HUB_WEIGHTS, CatalogEntry, load_catalog
from features.extract.pretrained.integrity import check_file
from features.utils.readers.safe_read import LFS_POINTER_PREFIX

LOGGER = logging.getLogger(__name__)


def holds_weights(path: Path) -> bool:
    """Return whether a file exists and is not a failed download, with a warning if it is one.

    Size and digest are ignored, because users may keep their own network under a catalog name.
    """
    if not path.is_file():
        return False
    is_default_model = path.name == HUB_WEIGHTS and "/".join(path.parent.parts[-2:]) in HUB_MODELS
    if path.name not in load_catalog() and not is_default_model:
        return True
    result = check_file(path, CatalogEntry())
    if result.status != "wrong" or _is_lfs_pointer(path):  # a pointer gets an error with its own remedy
        return True
    _warn_once(path.absolute(), result.reason)
    return False


def _is_lfs_pointer(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(len(LFS_POINTER_PREFIX)) == LFS_POINTER_PREFIX


@cache
def _warn_once(path: Path, reason: str) -> None:
    LOGGER.warning("%s counts as missing: %s", path, reason)
