"""The key of a function from a notebook follows every value that the function refers to."""

import sys
import threading

import pytest

from features._user_code.function_objects import function_digest, registered_function, registered_functions

PRELUDE = "import collections, dataclasses, functools, torch, numpy as np\ntorch.manual_seed(0)\n"
CELLS = {
    "forward": "class Net(torch.nn.Linear):\n    def forward(self, x): return {}\nf = Net(1, 1)",
    "weights": "net = torch.nn.Linear(1, 1)\nnet.bias.data[0] = {}\n@torch.no_grad()\ndef f(x): return net(x)",
    "method": "class A:\n    @property\n    def k(self): return {}\n    def g(self, x): return self.k\nf = A().g",
    "dataclass": "@dataclasses.dataclass\nclass Settings:\n    k: int = {}\ndef f(x): return Settings().k",
    "namedtuple": "pair = collections.namedtuple('Pair', 'a')({})\ndef f(x): return pair.a",
    "array": "f = functools.partial(lambda x, mean: x - mean, mean=np.full(3, {}))",
    "set": "kept = set('abc{}')\ndef f(x): return kept",
    "cached": "@functools.cache\ndef load(): return {}\ndef f(x): return load()",
}


@pytest.mark.parametrize("cell", CELLS.values(), ids=CELLS)
def test_only_an_edit_changes_the_digest(cell):
    def digest(value):
        exec(PRELUDE + cell.format(value), scope := {"__name__": "__main__"})
        return function_digest(scope["f"])

    assert digest(2) == digest(2) != digest(3)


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
