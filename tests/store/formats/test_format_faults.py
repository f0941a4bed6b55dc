"""Disk failures during a write: the error propagates, and HDF5 does not crash the process."""

import gc
import io
import subprocess
import sys
from typing import Any

import numpy as np
import pytest

from features.store.arrays.specs import ArraySpec
from features.store.artifact import open_writer
from tests.store.formats.format_samples import KEY

pytestmark = pytest.mark.integration


class Failing(io.BytesIO):
    """A file that raises `kind` from the n-th write on."""

    def __init__(self, after: int, kind: type[BaseException] = OSError) -> None:
        super().__init__()
        self.left, self.kind = after, kind

    def write(self, data: Any, /) -> int:
        self.left -= 1
        if self.left < 0:
            raise self.kind("no room")
        return super().write(data)


def write_artifact(file: Any, form: str, rows: int = 20) -> None:
    noise = np.random.default_rng(0).integers(-999, 999, (rows, 2, 30, 30)).astype(np.int16)
    writer = open_writer(file, form, KEY, "flow", {})
    for name in ("a", "b"):
        writer.add(ArraySpec(name, "int16", (2, 30, 30), scale_factor=1 / 64))
    for row in noise:
        writer.append("a", row[None])
        writer.append("b", row[None])
    writer.close()


def count_writes(form: str) -> int:
    file = Failing(10**9)
    write_artifact(file, form)
    return 10**9 - file.left


def test_failure_of_any_write_propagates(form: str) -> None:
    total = count_writes(form)
    assert total > 40
    for after in range(total):
        with pytest.raises(OSError, match="no room"):
            write_artifact(Failing(after), form)


LEFT_OPEN = """
from tests.store.formats import test_format_faults as faults

kept, opened = [], faults.open_writer
faults.open_writer = lambda *what: kept.append(opened(*what)) or kept[-1]
for after in range(faults.count_writes("hdf5")):
    try:
        faults.write_artifact(faults.Failing(after), "hdf5")
    except OSError as error:
        kept.append(error)
print(len(kept))
"""


def test_process_exits_cleanly_with_writers_stopped_by_a_full_disk() -> None:
    """HDF5 closes their files at exit, and crashes if that happens after Python has shut down."""
    result = subprocess.run([sys.executable, "-c", LEFT_OPEN], capture_output=True, text=True, timeout=300, check=False)
    assert (result.returncode, result.stderr) == (0, "")
    assert int(result.stdout) > 80


def test_interrupt_inside_a_write_propagates(form: str) -> None:
    for after in (3, 25):
        with pytest.raises(KeyboardInterrupt):
            write_artifact(Failing(after, KeyboardInterrupt), form)


def test_a_writer_may_be_dropped_at_any_time(form: str) -> None:
    for rows in (0, 3, 12):
        with io.BytesIO() as file:
            writer = open_writer(file, form, KEY, "flow", {})
            writer.add(ArraySpec("a", "int16", (2, 30, 30)))
            writer.append("a", np.zeros((rows, 2, 30, 30), np.int16))
        del writer
        gc.collect()
