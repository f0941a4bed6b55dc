"""Makes others' code fork its workers on Linux, as Python did before 3.14.

A worker from a fork server imports the program again. It misses the settings that `main` has changed, cannot get a
lambda, and needs its own copy of the dataset. Only the default is changed, so `set_start_method` still works.
"""

import multiprocessing
import sys
from typing import Any

# Python has no public way to change the default without making the choice.
CONTEXT: Any = multiprocessing.context._default_context
DEFAULT = multiprocessing.get_context("fork" if sys.platform == "linux" else "spawn")

# Does the same for any Python that has this file on its PYTHONPATH.
SITE_FILE = "sitecustomize.py"
SITE_CODE = """\
import os, sys
sys.path.remove(os.path.dirname(__file__))
if sys.platform == "linux" and sys.version_info >= (3, 14):
    import multiprocessing
    multiprocessing.context._default_context._default_context = multiprocessing.get_context("fork")
this = sys.modules.pop("sitecustomize")
try:
    import sitecustomize  # the environment's own, which this file hides
except ImportError:
    sys.modules["sitecustomize"] = this
"""


def fork_by_default() -> None:
    """Change the default of this whole process."""
    CONTEXT._default_context = DEFAULT
