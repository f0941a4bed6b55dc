"""A name of the package that a released module only imported can still be imported from there."""

import ast

import pytest

from tests.releases.samples import releases_since
from tests.releases.signatures import broken_names
from tests.support.releases import unpack_release


def imported_names(file):
    """Map each public name that a module imports from the package to its origin, as an entry of `NAMES` does."""
    imports = (node for node in ast.parse(file.read_bytes()).body if isinstance(node, ast.ImportFrom))
    return {
        alias.asname or alias.name: f"{node.module}:{alias.name}"
        for node in imports
        for alias in node.names
        if node.module.partition(".")[0] == "features" and not (alias.asname or alias.name).startswith("_")
    }


@pytest.mark.integration
@pytest.mark.parametrize("commit", releases_since(0, 8))
def test_imported_names_resolve(commit, tmp_path):
    lost = []
    for file in unpack_release(commit, tmp_path).glob("features/**/*.py"):
        module = ".".join(file.relative_to(tmp_path).with_suffix("").parts).removesuffix(".__init__")
        if "._" in module:
            continue
        for name, origin in imported_names(file).items():
            lost += [f"{problem}; it was {origin}" for problem in broken_names({module: {name: None}})]
    assert not lost, "\n".join(["add these to NAMES in features/_compat/aliases.py:", *lost])
