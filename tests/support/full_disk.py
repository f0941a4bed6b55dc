"""A limit on the size of files, which stands for a disk that fills."""

import resource
from contextlib import contextmanager
from unittest.mock import patch


@contextmanager
def files_ending_at(size):
    """Fail each write of this process beyond `size` bytes with "File too large", after a partial write."""
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, limits[1]))
    try:
        with patch("sys.dont_write_bytecode", True):  # Python would keep a cut `.pyc` file, and fail on it later
            yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


def file_contents(folder):
    """Return the bytes of each file under a folder, also of hidden ones."""
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
