"""Programs as researchers write them. Each `idea.py` defines `value()`; a file's name precedes its text."""

HERE = "import os, sys\nfrom pathlib import Path\nHERE = Path(__file__).parent\n"
RIVALS = {"settings.py": "K = 2", "third/lib/settings.py": "K = 3"}
USE = "\nimport settings\ndef value(): return settings.K + 1\n"
REPOSITORY = {
    "third/repo/utils/__init__.py": "from .scale import scale",
    "third/repo/utils/scale.py": "import config\ndef scale(x): return x * config.GAIN",
    "third/repo/config.py": "GAIN = 3",
    "third/repo/train.py": "from utils import scale\ndef build(): return scale(5)",
    "config.py": "GAIN = 7",
    "utils.py": "def scale(x): return 11",
}

# Which file an import means.
IMPORTS = {
    "insert": {"idea.py": HERE + "sys.path.insert(0, os.path.join(os.path.dirname(__file__), 'third', 'lib'))" + USE},
    "insert second": {"idea.py": HERE + "sys.path.insert(1, str(HERE / 'third' / 'lib'))" + USE},
    "append": {"idea.py": HERE + "sys.path.append(f'{HERE}/third/lib')" + USE},
    "variable": {"idea.py": HERE + "REPO = HERE.resolve() / 'third/lib'\nsys.path.insert(0, str(REPO))" + USE},
    "relative": {"idea.py": "import sys\nsys.path.insert(0, './third/lib')" + USE},
    "assignment": {"idea.py": HERE + "sys.path = [str(HERE) + '/third/lib'] + sys.path" + USE},
    "slice": {"idea.py": HERE + "sys.path[:0] = [os.path.abspath('third/lib')]" + USE},
    "loop": {"idea.py": HERE + "for each in ('.', 'third/lib'):\n    sys.path.insert(0, str(HERE / each))" + USE},
    "too late": {"idea.py": HERE + "import settings\nsys.path.insert(0, 'third/lib')" + USE},
    "removed": {"idea.py": HERE + "sys.path.insert(0, 'third/lib')\nsys.path.pop(0)" + USE},
    "only as a script": {"idea.py": HERE + "if __name__ == '__main__':\n    sys.path.insert(0, 'third/lib')" + USE},
    "moved": {"idea.py": HERE + "os.chdir('third')\nsys.path.insert(0, os.getcwd() + '/lib')" + USE},
    "init paths": {
        "idea.py": "import _init_paths" + USE,
        "_init_paths.py": "import os.path as osp, sys\ndef add(path):\n    if path not in sys.path:\n"
        "        sys.path.insert(0, path)\nadd(osp.join(osp.dirname(__file__), 'third', 'lib'))",
    },
    "imported constant": {
        "idea.py": "import sys\nfrom paths import LIB\nsys.path.insert(0, LIB)" + USE,
        "paths.py": HERE + "LIB = str(HERE.joinpath('third', 'lib'))",
    },
    "in a function": {
        "idea.py": "import sys\ndef value(repo='third/lib'):\n    sys.path.insert(0, repo)\n"
        "    from settings import K\n    return K"
    },
    "repository": {"idea.py": HERE + "sys.path.insert(0, str(HERE / 'third/repo'))\nfrom train import build as value"}
    | REPOSITORY,
    "standard name": {"idea.py": "from statistics import mean as value", "statistics.py": "def mean(): return 4"},
    "run_path": {"idea.py": HERE + "import runpy\ndef value(): return runpy.run_path(HERE / 'settings.py')['K']"},
    "from a location": {
        "idea.py": HERE + "import importlib.util as u\nspec = u.spec_from_file_location('s', 'third/lib/settings.py')\n"
        "s = u.module_from_spec(spec)\nspec.loader.exec_module(s)\ndef value(): return s.K"
    },
    "arguments": {
        "idea.py": "import argparse\nparser = argparse.ArgumentParser()\nparser.add_argument('--k', default=2)\n"
        "args = parser.parse_args()\ndef value(): return int(args.k)"
    },
}
IMPORTS = {name: RIVALS | files for name, files in IMPORTS.items()}

# How a value can reach a function.
_ONE_FILE = {
    "constant": "A, B = 2, 3\nC: int = 4\ndef value(): return A * B + C",
    "default": "def value(k=2, *, m=3): return k + m",
    "decorator": "def times(k):\n    return lambda f: lambda: k * f()\n@times(2)\ndef value(): return 3",
    "registered function": "STEPS = []\ndef add(f): STEPS.append(f)\n@add\ndef step(): return 2\n"
    "def value(): return STEPS[0]()",
    "registered class": "FOUND = []\n@FOUND.append\nclass Net: k = 2\ndef value(): return FOUND[0].k",
    "effect in a default": "SEEN = []\ndef other(x=SEEN.append(2)): pass\ndef value(): return SEEN[0]",
    "effect in a class": "SEEN = []\nclass Other:\n    SEEN.append(2)\ndef value(): return SEEN[0]",
    "effect in a base": "SEEN = []\nclass Other(SEEN.append(2) or object): pass\ndef value(): return SEEN[0]",
    "else of main": "if __name__ == '__main__':\n    K = 9\nelse:\n    K = 2\ndef value(): return K",
    "condition": "try:\n    K = 2\nexcept OSError:\n    K = 3\nif K:\n    K += 4\ndef value(): return K",
    "item": "C = {'k': 2}\nC['k'] = 3\ndef value(): return C['k']",
    "walrus": "OTHER = [(K := 2)]\ndef value(): return K",
    "base class": "class A: k = 2\nclass B(A): pass\ndef value(): return B.k",
    "subclass hook": "ALL = []\nclass A:\n    def __init_subclass__(c): ALL.append(c)\nclass B(A): k = 2\n"
    "def value(): return ALL[0].k",
    "metaclass": "ALL = []\nclass M(type):\n    def __init__(c, *a): ALL.append(c)\nclass A(metaclass=M): pass\n"
    "class B(A): k = 2\ndef value(): return ALL[-1].k",
    "globals": "def other(): return 2\ndef value(): return globals()['oth' + 'er']()",
    "eval": "K = 2\ndef value(): return eval('K + 0')",
    "sys.modules": "import sys\nK = 2\ndef value(): return getattr(sys.modules[__name__], 'k'.upper())",
    "modules by name": "from sys import modules\nK = 2\ndef value(): return getattr(modules[__name__], 'k'.upper())",
    "string": "from pydoc import locate\nK = 2\ndef value(): return locate('idea.K')",
    "docstring": "'''a'''\ndef other():\n    '''b'''\ndef value(): return len(__doc__) + len(other.__doc__)",
    "global": "K = 2\ndef value():\n    global K\n    K += 1\n    return K",
    "loop variable": "k = 2\ndef value(): return len([k for k in 'a']) + k",
    "class scope": "k = 2\ndef value(k=3):\n    class C: k = k\n    return C.k",
    "name in a default": "k = 2\ndef value(k=k): return k",
    "used up": "IT = iter(range(9))\nFIRST = list(zip(range(2), IT))\ndef value(): return next(IT)",
    "lazy effect": "SEEN = []\nLAZY = (SEEN.append(k) for k in [2])\nDONE = list(LAZY)\ndef value(): return SEEN[0]",
    "sort key": "SEEN = []\ndef key(k): return SEEN.append(k) or k\nS = sorted([2], key=key)\n"
    "def value(): return SEEN[0]",
    "own dict": "SEEN = []\ndef dict(k): SEEN.append(k)\nP = dict(k=2)\ndef value(): return SEEN[0]",
    "method named set": "class C:\n    def set(self, k): C.k = k\nc = C()\n_ = c.set(2)\ndef value(): return C.k",
    "post init": "from dataclasses import dataclass\nSEEN = []\n@dataclass\nclass C:\n    k: int\n"
    "    def __post_init__(self): SEEN.append(self.k)\nc = C(2)\ndef value(): return SEEN[0]",
    "settings": "from dataclasses import dataclass\n@dataclass\nclass C:\n    k: int = 2\n    m: int = 3\n"
    "c, P = C(m=4), dict(n=len(range(5)))\ndef value(): return c.k + c.m + P['n']",
}
VALUES = {name: {"idea.py": text} for name, text in _ONE_FILE.items()} | {
    "attribute": {"idea.py": "import h\ndef value(): return h.f()", "h.py": "K = 2\ndef f(): return K"},
    "module as a value": {"idea.py": "import h\ndef value(): return getattr(h, 'k'.upper())", "h.py": "K = 2"},
    "module's dict": {"idea.py": "import h\ndef value(): return h.__dict__['k'.upper()]", "h.py": "K = 2"},
    "module of a module": {"idea.py": "import a\ndef value(): return a.h.K", "a.py": "import h", "h.py": "K = 2"},
    "renamed module": {"idea.py": "from a import h as g\ndef value(): return g.K", "a.py": "import h", "h.py": "K = 2"},
    "module hook": {"idea.py": "from h import K\ndef value(): return K", "h.py": "def __getattr__(name): return 2"},
    "patch": {"idea.py": "import h, fix\ndef value(): return h.K", "h.py": "K = 2", "fix.py": "import h\nh.K = 3"},
    "__all__": {"idea.py": "K = 2\nfrom h import *\ndef value(): return K", "h.py": "__all__ = ['K'] * 0\nK = 5"},
    "submodule in __all__": {
        "idea.py": "from p import *\ndef value(): return m.K",
        "p/__init__.py": "__all__ = ['m']",
        "p/m.py": "K = 2",
    },
    "compiled package": {
        "idea.py": "import sys\nsys.path.append('lib')\nfrom lab.m import value",
        "lib/lab/__init__.py": "",
        "lib/lab/m.py": "def value(): return 2",
        "lib/lab/ops/correlation.so": "",
    },
}
PROGRAMS = IMPORTS | VALUES
EMBED = "\ndef embed(clips):\n    return [[value()]] * len(clips)\n"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text + (EMBED if name == "idea.py" else "\n" * name.endswith(".py")))
