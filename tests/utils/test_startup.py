"""The cycle collector rests only during a program's imports."""

import subprocess
import sys

import pytest

PROGRAM = """
import atexit, gc, weakref
from features.utils.startup import program_imports
atexit.register(print, "handler")
with program_imports():
    print(gc.isenabled())
class Node: pass
node = Node()
node.cycle, reference = node, weakref.ref(node)
del node
gc.collect()
print(gc.isenabled(), reference())
"""


def test_later_cycles_are_collected_and_exit_handlers_run() -> None:
    output = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=True).stdout
    assert output.splitlines() == ["False", "True None", "handler"]


@pytest.mark.integration
def test_a_program_that_has_trained_exits_silently():
    code = """
from features.utils.startup import program_imports
with program_imports():
    import torch
torch.optim.SGD([torch.zeros(1, requires_grad=True)], 0.1).step()
"""
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stderr == ""
