"""The files that a model's code leaves open when its job ends."""

import gc
import io
from contextlib import suppress


def flush_open_files() -> None:
    """Write the buffers of Python's files. Those in the user's variables are in cycles, which no exit collects."""
    for file in (each for each in gc.get_objects() if issubclass(type(each), io.IOBase)):
        with suppress(OSError, ValueError):  # it is closed
            file.flush()
