"""Running a job in a forked process, which saves importing the package again."""

import atexit
import gc
import io
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

# What the process of every model in a shared job would import on first use.
MODEL_IMPORTS = (
    *("features.models._user_model.model", "features.store.hdf5", "features.store.leases", "features.store.zarr_zip"),
    *("numpy.ma", "numpy.random"),
)


def run_and_exit(work: Callable[[], None]) -> NoReturn:
    """Do a child's work and end its process, as a program ends: with its threads, exit handlers and open files.

    It skips the teardown of the inherited modules, which would copy all their memory and take longer than a model.
    """
    status = 1
    try:
        try:
            work()
            status = 0
        except SystemExit as error:
            status = error.code if isinstance(error.code, int) else 1
        except BaseException:
            traceback.print_exc()
        threading._shutdown()  # type: ignore[attr-defined]  # as in multiprocessing
        made = gc.get_objects()  # without the inherited ones, which are frozen
        atexit._run_exitfuncs()
        for file in (each for each in made if issubclass(type(each), io.IOBase)):
            with suppress(OSError, ValueError):  # it is closed
                file.flush()
        flush_streams()
    finally:
        os._exit(status)


def flush_streams() -> None:
    for stream in (sys.stdout, sys.stderr):
        stream.flush()


def describe_exit(status: int) -> str:
    if status == -signal.SIGKILL:
        return "its process was killed, for example for lack of memory"
    if status < 0:
        return f"its process crashed ({signal.strsignal(-status)})"
    return f"its process ended with status {status} before it had a result"
