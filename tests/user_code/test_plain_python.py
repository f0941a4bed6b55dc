"""Differential tests: own code gives what a plain script gives, and an edit that changes the result changes the key."""

import ast
import copy
import json
import subprocess
import sys
from contextlib import chdir, contextmanager
from functools import cache, partial, wraps
from pathlib import Path

import numpy as np
import pytest
import torch

from features.extract.clips.function import FunctionRecipe
from features.extract.user_code import UserCode
from features.recipe import Context
from features.user_code.running.function_objects import function_digest
from tests.user_code.corpus import PROGRAMS, write

# Runs `idea.value()` in each folder, in a forked process as if it were a script there.
SCRIPT = """
import json, os, sys
folders, sys.argv = sys.argv[1:], ["script.py"]
for folder in folders:
    if not (child := os.fork()):
        os.chdir(folder)
        sys.path.insert(0, folder)
        try:
            import idea
            print(json.dumps(idea.value()), flush=True)
        except Exception:
            print("null", flush=True)
        os._exit(0)
    os.waitpid(child, 0)
"""


def plain_values(folders):
    command = [sys.executable, "-IBS", "-c", SCRIPT, *map(str, folders)]
    return [json.loads(line) for line in subprocess.check_output(command, text=True).splitlines()]


def recipe_in(folder):
    with chdir(folder):
        return FunctionRecipe.for_reference("idea.py:embed").configured({}, Context("folder", (), {}))


def with_each_constant_changed(source):
    tree = ast.parse(source)
    for number, node in enumerate(ast.walk(tree)):
        if isinstance(node, ast.Constant) and type(node.value) in (int, str):
            changed = copy.deepcopy(tree)
            list(ast.walk(changed))[number].value += 1 if isinstance(node.value, int) else "x"
            yield ast.unparse(changed)


@pytest.mark.integration
@pytest.mark.parametrize("files", PROGRAMS.values(), ids=PROGRAMS)
def test_result_is_that_of_a_plain_script(tmp_path, monkeypatch, files):
    write(tmp_path, files)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["caller.py", "--k", "9"])
    monkeypatch.setitem(sys.modules, "utils", pytest)  # the caller has a module of that name
    (expected,), path, code = plain_values([tmp_path]), list(sys.path), UserCode(recipe_in(tmp_path), "cpu", {})
    with code.running() as embed:
        assert embed(np.zeros(1)) == [[expected]] != [[None]]
    assert (sys.argv, sys.path, Path.cwd()) == (["caller.py", "--k", "9"], path, tmp_path)
    assert sys.modules["utils"] is pytest and code.opened_files() == {}


@pytest.mark.integration
@pytest.mark.parametrize("files", PROGRAMS.values(), ids=PROGRAMS)
def test_a_constant_that_changes_the_result_changes_the_key(tmp_path, files):
    variants = [files, *(files | {name: text} for name in files for text in with_each_constant_changed(files[name]))]
    folders = [tmp_path / str(number) for number in range(len(variants))]
    for folder, variant in zip(folders, variants, strict=True):
        write(folder, variant)
    (expected, *values), key = plain_values(folders), recipe_in(folders[0]).digest
    changed = [number for number, value in enumerate(values, start=1) if value not in (expected, None)]
    assert changed
    assert [variants[number] for number in changed if recipe_in(folders[number]).digest == key] == []


def test_code_runs_on_the_jobs_gpu_in_full_precision(tmp_path, monkeypatch):
    current = ["cuda:0"]

    @contextmanager
    def select(device):
        current.append(device)
        yield
        current.pop()

    monkeypatch.setattr(torch.cuda, "device", select)
    write(tmp_path, {"idea.py": "import torch\ndef value(): return torch.backends.cudnn.allow_tf32"})
    with UserCode(recipe_in(tmp_path), "cuda:1", {}).running() as embed:
        assert embed([0]) == [[False]] and current[-1] == "cuda:1"
    assert torch.backends.cudnn.allow_tf32 and current == ["cuda:0"]


FUNCTIONS = {
    "body": "def value(): return 2 + len('a')",
    "defaults": "def value(level=8, *, gain=2): return level * gain",
    "globals": "K, T = 2, (3, (4,))\ndef value(): return K + T[0] + T[1][0]",
    "set": "def value(): return sum(k in {2, 5} for k in (2, 5))",
    "closure": "def make(k):\n    return lambda: k\nvalue = make(2)",
    "helper": "K = 2\ndef helper(m=3): return K * m\ndef value(): return (lambda: helper())()",
    "recursion": "def value(n=3): return n and 2 + value(n - 1)",
    "partial": "def f(a, b): return a * b + 1\nvalue = partial(f, 2, b=3)",
    "cached": "@cache\ndef helper(): return 2\ndef value(): return helper()",
    "wrapped": "def times(f):\n    @wraps(f)\n    def inner(): return 2 * f()\n    return inner\n"
    "@times\ndef value(): return 3",
}


@pytest.mark.parametrize("source", FUNCTIONS.values(), ids=FUNCTIONS)
def test_a_constant_that_changes_a_function_object_changes_its_digest(source):
    def outcome(text):
        exec(text, scope := {"cache": cache, "partial": partial, "wraps": wraps})
        try:
            return scope["value"](), function_digest(scope["value"])
        except IndexError, TypeError, RecursionError:
            return None, None

    expected, digest = outcome(source)
    changed = [each for value, each in map(outcome, with_each_constant_changed(source)) if value != expected]
    assert changed and digest not in changed


HARMLESS = {
    "dict": "PARAMS = dict(epochs=§, net=Model)",
    "range": "SEEDS = list(range(§))",
    "linspace": "import numpy as np\nSTEPS = §\nSIGMAS = np.linspace(0, 1, STEPS).tolist()",
    "path": "from pathlib import Path\nOUT = Path(__file__).resolve().parent / 'run§'",
    "device": "import torch\nDEVICE = torch.device('cuda:§' if torch.cuda.is_available() else 'cpu')",
    "namespace": "from types import SimpleNamespace\nC = SimpleNamespace(lr=§)",
    "data class": "from dataclasses import dataclass\n@dataclass\nclass C:\n    lr: int = 1\nCONFIG = C(lr=§)",
    "call in a class": "class Other:\n    sizes = tuple([1, §])",
    "abstract class": "import abc\nclass Other(metaclass=abc.ABCMeta): k = §",
    "name of a local": "gain = §",
    "other function of a module": "",
}


@pytest.mark.parametrize("model", HARMLESS.values(), ids=HARMLESS)
def test_settings_of_a_model_are_not_in_the_key_of_a_feature(tmp_path, model):
    idea = f"import h\nclass Model: pass\n{model}\ndef value():\n    gain = h.one()\n    return gain"
    files, digests = {"idea.py": idea, "h.py": "def one(): return 1\ndef loss(): return §"}, set()
    for number in "23":
        write(tmp_path, {name: text.replace("§", number) for name, text in files.items()})
        digests.add(recipe_in(tmp_path).digest)
    assert len(digests) == 1
