"""Running a job in a forked process, which saves importing the package again."""

import ctypes
import sys
import traceback
from collections.abc import Callable

# What the process of every model in a shared job would import on first use.
MODEL_IMPORTS = (
    "features.models.user_model.model",
    "features.store.formats.hdf5",
    "features.store.leases",
    "features.store.formats.zarr_zip",
    "numpy.ma",
    "numpy.random",
)


def run_and_exit(work: Callable[[], None]) -> None:
    """Do a child's work, and end its process as any program ends, so that compiled libraries close their files."""
    status = 1
    try:
        work()
        status = 0
    except SystemExit as error:
        status = error.code if isinstance(error.code, int) else 1
    except BaseException:
        traceback.print_exc()
    finally:
        # Unlike `sys.exit`, this does not unwind the parent's stack, whose clean-up would then run twice.
        ctypes.pythonapi.Py_Exit(status)


def flush_streams() -> None:
    """Write buffered output, which a fork would print twice and `os._exit` would lose."""
    for stream in (sys.stdout, sys.stderr):
        stream.flush()
