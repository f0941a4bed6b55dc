"""Memory that a job frees after each frame is reused."""

import platform
import subprocess
import sys

import pytest

# Prints the page faults of fifty frames, which each need four buffers of 1 MiB.
PROGRAM = """
import resource, sys
import numpy as np
from features.video.decoding.buffers import keep_freed_memory

if sys.argv[1] == "keep":
    keep_freed_memory()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for frame in range(50):
    buffers = [np.ones(1 << 20, np.uint8) for _ in range(4)]
    del buffers
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other allocators have other rules")
def test_freed_memory_is_not_faulted_in_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("GLIBC_TUNABLES", raising=False)
    kept, returned = (int(subprocess.check_output([sys.executable, "-c", PROGRAM, mode])) for mode in ("keep", "plain"))
    assert kept < returned / 3  # the first frame is faulted in either way
