"""The cycle collector rests only during a program's imports."""

import subprocess
import sys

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
