"""`make test-gpu`: run every test marked `gpu`. They compare networks and models on a GPU with their CPU results.

`--device cpu` exercises the comparison of networks on a machine without a GPU. Other arguments go to pytest.
"""

import argparse
import os
import sys
from pathlib import Path

import pytest

from features.errors import ConfigError
from features.extract.runtime.devices import configure_machine, gpu_count
from features.extract.runtime.gpu_check import check_device, cuda_problem

DEVICE_VARIABLE = "FEATURES_TEST_DEVICE"
TESTS = Path(__file__).parent


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--device", default="cuda", help="cuda, cuda:N or cpu")
    args, for_pytest = parser.parse_known_args(argv)
    try:
        if args.device != "cpu" and not gpu_count():
            raise ConfigError(
                cuda_problem() or "this machine has no NVIDIA GPU; DEVICE=cpu runs the checks without one"
            )
        device = configure_machine(args.device, 1).device  # workers inherit this number of threads
        check_device(device)
    except ConfigError as error:
        print(f"test-gpu: {error}", file=sys.stderr)
        return 2
    os.environ[DEVICE_VARIABLE] = device
    tests = [TESTS / "extract" / "test_devices_agree.py"] if device == "cpu" else [TESTS / "extract", TESTS / "models"]
    return int(pytest.main(["-q", "-m", "gpu", *map(str, tests), *for_pytest]))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
