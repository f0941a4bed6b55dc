"""A released function of datasets that count frames."""

from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np

from features.datasets.files import cached_array
from features.errors import SourceError


def cached_count(folder: Path | None, sources: Iterable[Path], count: Callable[[], int]) -> int:
    """Return `count()`, cached in `folder` if one is given, or 1 if the files cannot be read.

    The fallback keeps a video with a damaged file in the listing, so that only this video fails on import.
    """
    try:
        return count() if folder is None else int(cached_array(folder, list(sources), lambda: np.array([count()]))[0])
    except (SourceError, OSError):
        return 1
