"""The key of a function from a notebook follows every value that the function refers to."""

import os
import subprocess
import sys
import threading
import typing

import pytest

import features
from features.user_code.running.function_objects import function_digest, registered_function, registered_functions
from tests.support.own_code import VIDEO
from tests.support.paths import PROJECT

PRELUDE = """
import abc, collections, dataclasses, enum, functools, typing, pydantic, torch, numpy as np
torch.manual_seed(0)
"""
CELLS = {
    "forward": "class Net(torch.nn.Linear):\n    def forward(self, x): return {}\nf = Net(1, 1)",
    "weights": "net = torch.nn.Linear(1, 1)\nnet.bias.data[0] = {}\n@torch.no_grad()\ndef f(x): return net(x)",
    "method": "class A:\n    @property\n    def k(self): return {}\n    def g(self, x): return self.k\nf = A().g",
    "dataclass": "@dataclasses.dataclass\nclass Settings:\n    k: int = {}\ndef f(x): return Settings().k",
    "namedtuple": "pair = collections.namedtuple('Pair', 'a')({})\ndef f(x): return pair.a",
    "array": "f = functools.partial(lambda x, mean: x - mean, mean=np.full(3, {}))",
    "set": "kept = set('abc{}')\ndef f(x): return kept",
    "enum": "class Mode(enum.Enum):\n    A = {}\ndef f(x): return Mode.A.value",
    "slots": "class A(abc.ABC):\n    __slots__ = ('k',)\n    def __init__(self): self.k = {}\nf = lambda x, a=A(): a",
    "typed tuple": "class Pair(typing.NamedTuple):\n    a: int = {}\ndef f(x): return Pair().a",
    "metaclass": "class M(type):\n    k = {}\nclass A(metaclass=M): pass\ndef f(x): return A.k",
    "parameter name": "def g(k{0}=0, **rest): return k{0}\ndef f(x): return g(k2=1)",
    "tensor's slice": "k = torch.full((3, 3), {})[:1, 0], torch.zeros(0, 2)\ndef f(x): return k",
    "cached": "@functools.cache\ndef load(): return {}\ndef f(x): return load()",
    # `Tensor` stands for a name that only a type checker imports.
    "annotated function": "def f(x: Tensor) -> Tensor: return {}",
    "annotated class": "class A:\n    k: Tensor = {}\n    def g(self, x: Tensor): return self.k\nf = A().g",
    "annotated field": "@dataclasses.dataclass\nclass A:\n    k: list[Tensor] | Tensor = {}\ndef f(x): return A().k",
    "type parameter": "class A[T]:\n    k: T = {}\ndef f(x): return A.k",
    "type alias": "type Number = int\n@dataclasses.dataclass\nclass A:\n    k: Number = {}\ndef f(x): return A().k",
}


def run_cell(cell, value):
    exec(PRELUDE + cell.format(value), scope := {"__name__": "__main__"})
    return scope["f"]


def digest(cell, value):
    return function_digest(run_cell(cell, value))


@pytest.mark.parametrize("cell", CELLS.values(), ids=CELLS)
def test_only_an_edit_changes_the_digest(cell):
    assert digest(cell, 2) == digest(cell, 2) != digest(cell, 3)


@pytest.mark.integration
def test_a_new_kernel_has_the_same_digests():
    program = "from tests.user_code.running.test_function_objects import *; "
    program += "print([digest(each, 2) for each in CELLS.values()])"
    environment = os.environ | {"PYTHONHASHSEED": "1"}
    printed = subprocess.check_output([sys.executable, "-c", program], cwd=PROJECT, env=environment, text=True)
    assert printed == f"{[digest(each, 2) for each in CELLS.values()]}\n"


@pytest.mark.integration
def test_compute_follows_an_edit_in_a_cell_and_reuses_the_rest(lab):
    cell = "class Net:\n    def __call__(self, clips): return np.full((len(clips), 2), {})\n"
    cell += "net = Net()\ndef f(clips): return net(clips)"
    clips = ({"backend": run_cell(cell, value), "length": 4} for value in (1.0, 2.0, 1.0))
    results = [features.compute(VIDEO, clips=each)["clips"] for each in clips]
    assert [each["features"][:].mean() for each in results] == [1, 2, 1]
    assert results[0].key == results[2].key != results[1].key


def test_the_defaults_of_a_pydantic_model_count():
    cell = "class Settings(pydantic.BaseModel):\n    k: int = {}\ndef f(x): return Settings().k"
    function = run_cell(cell, 2)  # its schema has the class's address, so only this very class gives the same digest
    assert function_digest(function) == function_digest(function) != digest(cell, 3)


def test_reading_annotations_or_moving_a_class_keeps_the_digest():
    cell = "class A:\n    k: int = {}\nf = A()"
    value = run_cell(cell, 2)
    before = function_digest(value)
    assert typing.get_type_hints(type(value)) == {"k": int}
    assert function_digest(value) == before == digest(f"\n\n{cell}", 2)


def test_an_edit_of_the_users_module_changes_the_digest():
    helper = type(sys)("helper")
    helper.GAIN = 2
    before = function_digest(function := lambda x: helper.GAIN)
    helper.GAIN = 3
    assert function_digest(function) != before


def test_what_cannot_be_pickled_is_never_reused(caplog):
    lock = threading.Lock()
    with registered_functions() as register:
        references = [register("clips", lambda x: lock) for _ in range(2)]
        assert len({registered_function(each).digest for each in references}) == 2
    assert caplog.text.count("computed again in each call") == 1
