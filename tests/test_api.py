"""The declared Python API: what it exports, and that all of it is documented."""

import ast
import importlib
import inspect
import re
import subprocess
import sys

import pytest

import features
from tests.support.paths import PROJECT

PUBLIC_MODULES = ("features", "features.torch", "features.errors", "features.plugin")
READING_API = ("open", "read", "compute", "run", "RunResult", "Library", "Artifact", "LazyArray", "Table", "Scores")


def test_the_top_level_exports_are_listed_and_resolve():
    assert set(features.__all__) == {*READING_API, "__version__"} <= set(dir(features))
    assert [getattr(features, name).__name__ for name in READING_API] == list(READING_API)


@pytest.mark.integration
def test_the_api_for_reading_and_plug_ins_imports_no_torch():
    code = "import sys, features.plugin; from features import *; print('torch' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "False\n"


def test_the_plug_in_examples_import_only_the_public_api():
    nodes = (node for path in PROJECT.glob("examples/extending/*.py") for node in ast.parse(path.read_text()).body)
    modules = {node.module for node in nodes if isinstance(node, ast.ImportFrom) and node.module.startswith("features")}
    assert "features.plugin" in modules <= set(PUBLIC_MODULES)


def test_every_class_on_the_page_of_plug_ins_is_public_or_an_example():
    page = (PROJECT / "docs/development/plugins.md").read_text()
    shown = set(re.findall(r"(?:`|: )([A-Z][a-z]\w+)[`(]", page))
    examples = "".join(path.read_text() for path in PROJECT.glob("examples/extending/*.py"))
    known = {*importlib.import_module("features.plugin").__all__, *re.findall(r"(?m)^class (\w+)", examples)}
    assert {"NetworkRecipe", "View"} <= shown <= known


@pytest.mark.parametrize("name", READING_API)
def test_every_argument_of_the_reading_api_is_documented(name):
    value = getattr(features, name)
    members = vars(value).items() if inspect.isclass(value) else [(name, value)]
    undocumented = [
        f"{member}({argument})"
        for member, function in members
        if inspect.isfunction(function) and not member.startswith("_")
        for argument in inspect.signature(function).parameters
        if argument != "self" and not re.search(rf"^ +\**{argument}:", inspect.getdoc(function), re.MULTILINE)
    ]
    assert undocumented == []


def test_the_plug_in_module_exports_what_it_lists():
    plugin = importlib.import_module("features.plugin")
    assert sorted(name for name in vars(plugin) if not name.startswith("_")) == sorted(plugin.__all__)
