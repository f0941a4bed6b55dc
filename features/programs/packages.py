"""Which packages an interpreter lacks, and how to install them."""

import subprocess
from functools import cache

from features.utils.text.quoting import quote_shell

# Module -> its name for pip, where the two differ.
PIP_NAMES = {
    "PIL": "pillow",
    "colorlog": "hydra-colorlog",
    "cv2": "opencv-python-headless",
    "hydra": "hydra-core",
    "png": "pypng",
    "skimage": "scikit-image",
    "sklearn": "scikit-learn",
    "yaml": "pyyaml",
}
# The first entry of the import path is the project's folder, which the trainer does not see.
_PRINT_MISSING = """\
import sys
sys.path = [entry for entry in sys.path if entry]
if sys.version_info[0] == 2:
    from pkgutil import find_loader as find_spec
else:
    from importlib.util import find_spec
print(" ".join(module for module in sys.argv[1:] if not find_spec(module)))
"""


@cache
def missing_packages(python: str, modules: tuple[str, ...]) -> str:
    """Ask an interpreter for the modules, without importing them. Return the problem as a phrase; "" if it has all."""
    command = [python, "-c", _PRINT_MISSING, *modules]
    try:
        answer = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True)
    except OSError, subprocess.CalledProcessError:
        return f"needs Python, but {python} does not run; correct its 'python'"
    names = " ".join(PIP_NAMES.get(module, module) for module in answer.stdout.split() if module in modules)
    return names and f"lacks packages; run {quote_shell(python)} -m pip install {names}, or set its 'python'"
