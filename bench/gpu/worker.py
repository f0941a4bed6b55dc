"""The process of one group. It prepares its cases, waits for its turn, and sends each case's row."""

import traceback
from collections.abc import Callable
from importlib import import_module
from multiprocessing.connection import Connection
from typing import Any

from bench.gpu.groups import GROUPS
from bench.gpu.settings import Case, Row, Settings

READY, DONE = "ready", "done"
WHOLE_GROUP = "all"  # the case under which a failure outside any case is recorded
THREADS = 4  # for torch and OpenCV, unless a job sets its own


def failure(error: Exception, settings: Settings) -> Row:
    """Print the traceback, and return a row with its last line."""
    traceback.print_exception(error)
    reason = str(error).strip().partition("\n")[0].replace(str(settings.folder), "")
    return {"error": f"{type(error).__name__}: {reason[:300]}"}


def attempt(work: Callable[[], Any], settings: Settings) -> Any:
    """Return the result of `work`, or the row of its failure. Either way, free its memory for other groups."""
    from bench.gpu.timing import release_memory

    try:
        result = work()
    except Exception as error:
        result = failure(error, settings)
    release_memory(settings)
    return result


def list_cases(name: str, settings: Settings) -> dict[str, Case]:
    import torch

    from features.extract.runtime.devices import set_num_threads
    from features.utils.process.system import usable_cores

    set_num_threads(min(THREADS, usable_cores()) if settings.on_gpu else 1)
    if settings.on_gpu:
        torch.cuda.set_device(settings.device)

    module, _, function = GROUPS[name].cases.partition(":")
    return getattr(import_module(f"bench.gpu.{module}"), function)(settings, **GROUPS[name].arguments)


def run_group(name: str, settings: Settings, connection: Connection) -> None:
    try:
        prepared = {label: attempt(case, settings) for label, case in list_cases(name, settings).items()}
    except Exception as error:
        prepared = {WHOLE_GROUP: failure(error, settings)}

    connection.send(READY)
    connection.recv()
    for label, measure in prepared.items():
        connection.send((label, attempt(measure, settings) if callable(measure) else measure))
    connection.send(DONE)
    connection.poll(None)  # stays idle until it is ended, since unloading would disturb the next turn
