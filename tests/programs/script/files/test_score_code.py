"""Which files of a script's code only its `score` needs."""

import shlex

import pytest

from features.programs.script.files.score_code import find_score_code

CODE = {
    "train.py": '"""Run test.py afterwards."""\nimport net  # as test.py does\nopen("test.csv"), open("metrics.csv")',
    "test.py": "import net\nfrom tools import plots as draw, metrics",
    "net.py": "",
    "tools/__init__.py": "",
    "tools/plots.py": "from . import colours",
    "tools/colours.py": "",
    "tools/metrics.py": "",
    "config/train.yaml": "",
    "config/test.yaml": "",
    "README.md": "python test.py",
    "all.sh": "python train.py; python test.py",
}
TOOLS = ["tools/__init__.py", "tools/colours.py", "tools/metrics.py", "tools/plots.py"]
TEST = ["test.py", *TOOLS]
TRAIN, SCORE = "python train.py", "python test.py"
WITH_CONFIG = f"{SCORE} --config=config/test.yaml"


@pytest.mark.parametrize(
    ("reason", "changes", "command", "score", "expected"),
    [
        ("its program and its helpers", {}, TRAIN, SCORE, TEST),
        ("one program for both", {}, TRAIN, f"{TRAIN} --test", []),
        ("a syntax error", {"test.py": CODE["test.py"] + "\nprint("}, TRAIN, SCORE, TEST),
        ("modules", {}, "python -m train", "python -m test", TEST),
        (
            "shell scripts",
            {"a.sh": TRAIN, "b.sh": 'cd x; python "$DIR/test.py"'},
            "bash a.sh",
            "./b.sh",
            ["b.sh", *TEST],
        ),
        ("no suffix", {"run": f"#!/bin/sh\n{SCORE}"}, TRAIN, "./run", ["run", *TEST]),
        ("equal names", {"a/main.py": "", "b/main.py": ""}, "python a/main.py", "python b/main.py", ["b/main.py"]),
        ("a shared helper", {"net.py": "import tools.metrics"}, TRAIN, SCORE, ["test.py", *TOOLS[1::2]]),
        ("a late import", {"net.py": "def f():\n    from test import (\n a)"}, TRAIN, SCORE, []),
        (
            "another import path",
            {"net.py": "sys.path.append('tools'); import plots"},
            TRAIN,
            SCORE,
            ["test.py", TOOLS[2]],
        ),
        ("a subprocess", {"net.py": "run([python, 'test.py'])"}, TRAIN, SCORE, []),
        ("a module as a subprocess", {"net.py": "run([python, '-m', 'test'])"}, TRAIN, SCORE, []),
        ("a script that tests too", {}, "bash all.sh", SCORE, []),
        ("any module may be loaded", {"net.py": "import_module(name)"}, TRAIN, SCORE, ["test.py"]),
        ("and one imports the test", {"net.py": "import hydra", "x.py": "import test"}, TRAIN, SCORE, []),
        ("an unknown program", {}, "make", SCORE, ["test.py"]),
        (
            "its config",
            {"net.py": "config = 1"},
            f"{TRAIN} config/train.yaml",
            WITH_CONFIG,
            ["config/test.yaml", *TEST],
        ),
        ("its folder", {"prompts/a b.txt": ""}, TRAIN, f"{SCORE} prompts/", ["prompts/a b.txt", *TEST]),
        ("the training's default", {"net.py": "load('config/test.yaml')"}, TRAIN, WITH_CONFIG, TEST),
        ("a computed name", {"net.py": "load(f'config/{name}.yaml')"}, TRAIN, WITH_CONFIG, TEST),
        ("a pattern", {"net.py": "glob('*.txt')", "a.txt": ""}, TRAIN, f"{SCORE} a.txt", TEST),
        ("a listed folder", {"config/train.yaml": "all: config\n"}, f"{TRAIN} config/train.yaml", WITH_CONFIG, TEST),
        ("a base config", {"config/train.yaml": "base: test.yaml"}, f"{TRAIN} config/train.yaml", WITH_CONFIG, TEST),
    ],
)
def test_what_the_training_does_not_get(tmp_path, reason, changes, command, score, expected):
    files = CODE | changes
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    assert find_score_code(tmp_path, sorted(files), shlex.split(command), shlex.split(score)) == expected, reason
