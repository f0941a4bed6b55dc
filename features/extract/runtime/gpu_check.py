"""GPU health checks. torch may list a card although the card or its driver is too old for the build."""

import json
import re
import subprocess
import sys
import warnings
from pathlib import Path

from features.errors import ConfigError
from features.user_code.import_path import inherited_path
from features.utils.process.system import reports_out_of_memory

# One of these exists if the system has a usable GPU: NVIDIA's driver on Linux, and its bridge in WSL.
DRIVER_FILES = ("/dev/nvidiactl", "/dev/dxg")
INSTALL_CUDA12_HINT = "install the CUDA 12 build: make setup TORCH=cuda12"
_TEST_CODE = """\
import json, sys
sys.path[:] = json.loads(sys.argv[1])
from features.extract.runtime.gpu_check import test_device
print("\\nfailure:", json.dumps(test_device(sys.argv[2])))
"""


def cuda_problem(drivers: tuple[str, ...] = DRIVER_FILES) -> str:
    """Explain why torch sees no GPU despite a driver, with the remedy; "" if it sees one or there is none."""
    if not any(Path(name).exists() for name in drivers):
        return ""
    import torch

    if torch.version.cuda is None:
        return "this machine has a GPU driver, but torch is a CPU-only build; install a CUDA build of torch"
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        if torch.cuda.is_available():
            return ""
        try:
            torch.cuda.init()  # type: ignore[no-untyped-call]  # raises what is_available() warns of only once
        except RuntimeError as error:
            reason = " ".join([str(error), *(str(warning.message) for warning in caught)])
            if re.search("too old|insufficient", reason):
                return (
                    f"the NVIDIA driver is too old for CUDA {torch.version.cuda}; update it, or {INSTALL_CUDA12_HINT}"
                )
    return ""  # no GPU is visible to this process, as with an empty CUDA_VISIBLE_DEVICES


def device_problem(device: str) -> str:
    """Test a device with a matrix multiplication and a convolution. Return the failure and its remedy, or ""."""
    return "; ".join(test_device(device) or ())


def test_device(device: str) -> tuple[str, str] | None:
    """Return the failure of the test computation and its remedy, or None if it passes."""
    import torch

    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # torch prints a multi-line warning for an unsupported card
            ones = torch.ones(1, 4, 8, 8, device=device)
            results = [(ones @ ones).mean().item(), torch.conv2d(ones, ones[..., :2, :2]).mean().item()]
    except (RuntimeError, AssertionError) as error:  # a build without CUDA raises AssertionError
        reason = str(error).strip().partition("\n")[0]
        if reports_out_of_memory(reason):
            return f"it has no free memory ({reason})", "stop the programs that use it"
        if re.search("no kernel image|ARCH_MISMATCH|unable to find an engine", reason):
            remedy = f"for a V100 or older, {INSTALL_CUDA12_HINT}"
            return f"this build of torch does not support the card ({reason})", remedy
        return f"a test computation failed ({reason})", "run features doctor on this machine"
    if results != [8.0, 16.0]:
        return f"a test computation returned {results}, expected [8, 16]", "check the card"
    return None


def test_in_subprocess(device: str) -> tuple[str, str] | None:
    """Like `test_device`, but leave the card free. A process keeps a card that it has computed on until it exits."""
    command = [sys.executable, "-P", "-c", _TEST_CODE, json.dumps(inherited_path()), device]
    done = subprocess.run(command, capture_output=True, errors="replace", check=False)
    if not (reported := re.search("^failure: (.*)", done.stdout, re.MULTILINE)):
        reason = done.stderr.strip().rpartition("\n")[2] or f"status {done.returncode}"
        return f"a test computation crashed ({reason})", "run features doctor on this machine"
    failure = json.loads(reported[1])
    return (failure[0], failure[1]) if failure else None


def check_device(device: str) -> None:
    """Raise ConfigError, with the remedy, if a device fails the test computation."""
    if problem := device_problem(device):
        raise ConfigError(f"device {device}: {problem}")
