"""The Triton kernels, in a process of their own: Triton reads TRITON_INTERPRET when it is first imported."""

import os
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests.compare_devices import DEVICE_VARIABLE
from tests.support.paths import PROJECT

pytestmark = pytest.mark.skipif(not find_spec("triton"), reason="only torch's CUDA build has Triton")


def run_kernel_tests(*options, file="on_triton.py", **variables):
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", *options]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")} | variables
    tests = Path(__file__).with_name(file)
    result = subprocess.run([*command, tests], cwd=PROJECT, env=environment, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout[-6000:] + result.stderr[-2000:]


@pytest.mark.integration
@pytest.mark.parametrize("selected", ["not slow", pytest.param("slow", marks=pytest.mark.slow)])
def test_in_the_interpreter(selected):
    run_kernel_tests("-m", selected, TRITON_INTERPRET="1")


@pytest.mark.slow
@pytest.mark.integration
def test_they_compile_for_every_card(tmp_path):
    run_kernel_tests(file="on_compiler.py", TRITON_CACHE_DIR=str(tmp_path))


@pytest.mark.gpu
@pytest.mark.skipif(not os.environ.get(DEVICE_VARIABLE), reason="run by make test-gpu")
def test_on_a_gpu():
    run_kernel_tests()
