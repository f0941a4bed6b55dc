"""The digest of a function's code changes with everything that can affect it, and with little else."""

import sys

import pytest

from features.errors import ConfigError, UserCodeError
from features.user_code.hashing.digest import find_dependencies
from features.user_code.hashing.import_order import read_program
from features.user_code.running.loader import ProgramLoader

IDEA = '''"""An idea."""
import numpy as np
from helper import scale

OFFSET = 1
NEIGHBOURS = 5


def embed(clips):
    """Embed."""
    return scale(np.mean(clips)) + OFFSET


class Distance:
    reads = ("clips",)

    def score(self, state, video):
        return 7 * NEIGHBOURS


if __name__ == "__main__":
    print(Distance, 11)
'''
HELPER = "def scale(x):\n    return 2 * x\n\n\ndef unused():\n    return 13\n"


@pytest.fixture
def digests(tmp_path):
    def compute(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        return find_dependencies(read_program(tmp_path / next(iter(files))), ["embed"]).digests

    return compute


def changes(digests, files, old, new):
    assert any(old in text for text in files.values())
    return digests(files) != digests({name: text.replace(old, new) for name, text in files.items()})


@pytest.mark.parametrize(
    ("old", "new", "matters"),
    [
        ("+ OFFSET", "+ (OFFSET)  # why", False),
        ('"""Embed."""', "", False),
        ("An idea.", "Another idea.", False),
        ("7 *", "-7 *", False),
        ("NEIGHBOURS = 5", "NEIGHBOURS = 6", False),
        ("import numpy as np", "import numpy as np\nimport torch\nfrom scipy import stats", False),
        ("class Distance:", "@dataclass\nclass Distance(torch.nn.Module):", False),
        ("11", "12", False),
        ("13", "14", False),
        ("+ OFFSET", "- OFFSET", True),
        ("OFFSET = 1", "OFFSET = 1.0", True),
        ("NEIGHBOURS = 5", "OFFSET += 1", True),
        ("NEIGHBOURS = 5", "np.seterr(all='raise')", True),
        ("import numpy as np", "import cupy as np", True),
        ("2 * x", "3 * x", True),
        ('reads = ("clips",)', "np.mean = np.median", True),
        ("class Distance:", "@register\nclass Distance:", True),
    ],
)
def test_edits(digests, old, new, matters):
    assert changes(digests, {"idea.py": IDEA, "helper.py": HELPER}, old, new) == matters


def function(body, head=""):
    return f"{head}\ndef embed(clips):\n    {body}\n"


OTHER = "def other():\n    return 41\n"
INDIRECT = {
    "globals": {"idea.py": function("return globals()[NAME]()", OTHER)},
    "pickle": {"idea.py": function("return torch.load(clips, weights_only=False)", OTHER)},
    "string": {"idea.py": function("return locate('idea.other')", OTHER)},
    "docstring": {"idea.py": function("'''41'''\n    return embed.__doc__")},
    "module": {"idea.py": function("return getattr(helper, clips)()", "import helper"), "helper.py": OTHER},
    "alias": {"idea.py": function("return f()", "from helper import other as f"), "helper.py": OTHER},
    "star": {"idea.py": function("return other()", "from helper import *"), "helper.py": OTHER},
    "inside": {"idea.py": function("from helper import other\n    return other()"), "helper.py": OTHER},
    "side effect": {"idea.py": function("return 1", "import a"), "a.py": "import b", "b.py": "print(41)"},
    "package": {
        "idea.py": function("return other()", "from nets import other"),
        "nets/__init__.py": "from .deep import other",
        "nets/deep.py": OTHER,
    },
    "namespace": {"idea.py": function("return deep.other()", "from nets import deep"), "nets/deep.py": OTHER},
    "relative": {"lab/idea.py": function("return other()", "from .deep import other"), "lab/deep.py": OTHER},
    "import_module": {"idea.py": function("return importlib.import_module('deep').other()"), "deep.py": OTHER},
    "registry": {
        "idea.py": function("return build(clips)", "from nets import build"),
        "nets/__init__.py": "def build(name):\n    return import_module(f'nets.{name}').other()",
        "nets/deep.py": OTHER,
    },
    "sys.path": {
        "code/idea.py": function("return other()", "sys.path.insert(0, f'{HERE}/../lib')\nfrom deep import other"),
        "lib/deep.py": OTHER,
    },
    "subclass hook": {
        "idea.py": function(
            "return FOUND", "class A:\n    def __init_subclass__(c): FOUND.append(c)\nclass B(A): x = 41"
        )
    },
}


@pytest.mark.parametrize("files", INDIRECT.values(), ids=INDIRECT)
def test_code_that_is_reached_indirectly_counts(digests, files):
    assert changes(digests, files, "41", "42")


REGISTERED = """
STEPS = []
def register(function):
    STEPS.append(function)
@register
def step(x):
    return x + 1
def embed(x):
    return STEPS[0](x)
"""
ELSE_OF_MAIN = """
if __name__ == "__main__":
    SCALE = 9
else:
    SCALE = 1
def embed(x):
    return SCALE * x
"""


@pytest.mark.parametrize("source", [REGISTERED, ELSE_OF_MAIN], ids=["registered function", "else of main"])
def test_code_that_runs_on_import_counts(digests, source):
    assert changes(digests, {"idea.py": source}, "1", "2")


def test_own_module_on_the_import_path_counts(digests, tmp_path, monkeypatch):
    files = {"code/idea.py": function("return other()", "from lab_library import other"), "lib/lab_library.py": OTHER}
    digests(files)
    monkeypatch.syspath_prepend(tmp_path / "lib")
    assert changes(digests, files, "41", "42")


def test_digest_is_stable(digests):
    """It is part of stored keys, so it must not change with Python or with this package."""
    assert digests({"idea.py": IDEA, "helper.py": HELPER})["idea.py"][:16] == "49428607fb735992"


def test_syntax_error_names_its_line(digests):
    with pytest.raises(ConfigError, match=r"SyntaxError: .* \(helper.py, line 2\)"):
        digests({"idea.py": IDEA, "helper.py": "x = 1\ndef (:\n"})


def call(file):
    loader = ProgramLoader(read_program(file))
    with loader.active():
        return loader.import_entry().embed("deep")


@pytest.mark.parametrize("case", ["alias", "inside", "package", "namespace", "relative"])
def test_loader_runs_the_saved_code_and_leaves_no_trace(digests, tmp_path, case):
    files, path = INDIRECT[case], list(sys.path)
    for number in ("41", "42"):  # the same size, within the same second
        digests({name: text.replace("41", number) for name, text in files.items()})
        assert call(tmp_path / next(iter(files))) == int(number)
    assert sys.path == path and not {"idea", "helper", "nets", "lab"} & sys.modules.keys()


def test_import_that_the_key_cannot_follow_is_rejected(digests, tmp_path):
    digests({"idea.py": function("return __import__(clips).other()"), "deep.py": OTHER})
    for _ in range(2):
        with pytest.raises(UserCodeError, match=r"deep\.py in a way that the key cannot follow"):
            call(tmp_path / "idea.py")
