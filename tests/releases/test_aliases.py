"""The alias table serves every old path and name, and the package itself uses none of them."""

import ast
import importlib
import json
import pickle
import re
import subprocess
import sys
from unittest import mock

import pytest

from features._compat.aliases import MODULES, NAMES
from tests.releases.samples import RELEASES
from tests.releases.signatures import OPTIONAL, PACKAGE
from tests.support.paths import PROJECT

FOLDERS = ("examples", "scripts", "bench")


def load(module):
    """Import a module, or return None if it needs an extra that is not installed."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError as error:
        if error.name not in OPTIONAL:
            raise


def run_python(*arguments):
    return subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=True).stdout


def test_an_old_path_imports_the_same_module_object():
    for old, new in MODULES.items():
        module = load(old)
        assert module is load(new)
        assert module is None or module.__name__ == module.__spec__.name == new


def test_an_old_name_is_its_successor_and_no_new_name_shadows_it():
    for path, names in NAMES.items():
        for old, target in names.items():
            target_path, _, new = target.rpartition(":")
            module, successor = load(path), load(target_path or path)
            if module and successor:
                assert getattr(module, old) is vars(successor)[new], f"{path}:{old}"


def test_each_name_of_3f63f9d_imports_or_is_listed_as_removed():
    recorded = json.loads((RELEASES / "3f63f9d/top_level_names.json").read_text())
    page = (PROJECT / "docs/guides/upgrade.md").read_text()
    rows = re.findall(r"^\| `(features[\w.]*)` \|([^|]*)\|", page, re.MULTILINE)
    listed = {(module, name) for module, cell in rows for name in re.findall(r"`(\w+)`", cell)}
    modules = {path: load(path) for path in recorded}
    removed = {(path, name) for path, names in recorded.items() for name in names if not hasattr(modules[path], name)}
    assert {(path, name) for path, name in removed if modules[path]} == listed


@pytest.mark.integration
def test_the_package_and_its_examples_use_no_alias():
    """mypy checks the package's imports as well; it sees neither the examples nor import paths in strings."""
    files = [path for folder in (PACKAGE, *map(PROJECT.joinpath, FOLDERS)) for path in folder.rglob("*.py")]
    used = set()
    for path in (path for path in files if "_compat" not in path.parts):
        text = path.read_text(encoding="utf-8")
        used |= set(re.findall(r"\b(features(?:\.\w+)+):(\w+)", text))
        imports = (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.ImportFrom))
        used |= {(node.module, alias.name) for node in imports for alias in node.names}
    aliases = {(module, name) for module, name in used if name in NAMES.get(module, ())}
    assert aliases | {each for each in used if each[0] in MODULES or ".".join(each) in MODULES} == set()


@pytest.mark.integration
@pytest.mark.parametrize(
    "program",
    [
        "from features.pipeline.config import load_config as value",
        "from features.pipeline import config; value = config.load_config",
        "import features.pipeline.config; value = features.pipeline.config.load_config",
        "import features.pipeline.planner; value = features.pipeline.config.load_config",
        "from features.pipeline.config import *; value = load_config",
        "from features.plan.config import load_config as value",
    ],
)
def test_every_form_of_import_works_in_a_fresh_interpreter(program):
    assert run_python("-c", f"{program}; print(value.__module__)") == "features.config.schema\n"


def test_a_star_import_includes_renamed_names():
    namespace = {}
    exec("from features.errors import *", namespace)
    assert namespace["Accident"] is namespace["Transient"]


def test_a_star_import_gives_every_name_that_it_gave_in_2d91940():
    recorded = json.loads((RELEASES / "2d91940/names.json").read_text())
    lost = {}
    for path in filter(load, recorded):
        exec(f"from {path} import *", namespace := {})
        if names := {name for name in recorded[path] if "." not in name} - namespace.keys():
            lost[path] = names
    assert lost == {}


@pytest.mark.integration
def test_a_submodule_of_a_moved_package_is_loaded_once():
    program = "import features.datasets.plaza.camera as old; print(old.__name__)"
    assert run_python("-c", program) == "features.plaza.camera\n"


def test_an_old_module_does_not_replace_a_current_one():
    current = importlib.import_module("features.plaza.texture")
    assert importlib.import_module("features.datasets.plaza.texture") is not current
    assert importlib.import_module("features.plaza").texture is current


def test_python_m_runs_an_old_path(tmp_path, monkeypatch):
    for name in ("squeue", "sacct"):
        (tmp_path / name).write_text("#!/bin/sh\necho '15|COMPLETED|None'\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert run_python("-m", "features.pipeline.slurm_jobs", "15") == "success\n"


def test_a_pickle_with_an_old_class_path_loads():
    assert pickle.loads(b"cfeatures.errors\nAccident\n.") is importlib.import_module("features.errors").Transient


def test_assigning_to_an_old_name_changes_its_successor():
    errors = importlib.import_module("features.errors")
    original = errors.Transient
    with mock.patch("features.errors.Accident", "patched"):
        assert errors.Transient == "patched"
    assert errors.Transient is errors.Accident is original


@pytest.mark.parametrize("inner", ["Accident", "Transient"])
def test_undoing_nested_patches_of_an_old_name_restores_its_successor(inner):
    errors = importlib.import_module("features.errors")
    original = errors.Transient
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(errors, "Accident", "outer")
        with mock.patch.object(errors, inner, "inner"):
            assert errors.Transient == errors.Accident == "inner"
        assert errors.Transient == errors.Accident == "outer"
    assert errors.Transient is errors.Accident is original


def test_undoing_the_deletion_of_an_old_name_restores_its_successor():
    errors = importlib.import_module("features.errors")
    original = errors.Transient
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(errors, "Accident")
        assert not hasattr(errors, "Accident")
    assert errors.Transient is errors.Accident is original


def test_unknown_paths_and_names_fail_as_usual():
    with pytest.raises(ModuleNotFoundError, match=r"features\.pipeline\.nothing"):
        importlib.import_module("features.pipeline.nothing")
    with pytest.raises(ImportError, match="cannot import name 'nothing'"):
        from features.pipeline.config import nothing  # noqa: F401
