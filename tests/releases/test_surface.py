"""Every user-facing name in `tests/golden/releases/VERSION/surface.json` still exists."""

import importlib
import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.releases.keep import answers, surface
from tests.releases.samples import release_samples
from tests.releases.signatures import accepts_same_calls, broken_names, public_modules

NOW = surface()


@pytest.mark.parametrize("file", release_samples("surface.json"))
def test_no_user_facing_name_is_removed(file: Path) -> None:
    assert list(missing_names(json.loads(file.read_text(encoding="utf-8")), NOW)) == []


def missing_names(then: Mapping[str, Any], now: Mapping[str, Any]) -> Iterator[str]:
    """Yield the recorded names that are missing from the current interface."""
    for command, entries in then["commands"].items():
        yield from (f"features {command}: {entry}" for entry in entries if not accepted(command, entry, now))
    yield from (f"import {entry}" for entry in then["imports"] if not is_importable(entry))
    for group in ("keys", "targets", "configs"):
        yield from (f"{group}: {entry}" for entry in sorted(set(then[group]) - set(now[group])))
    for group in ("names", "parameters", "members"):
        for name, entries in then.get(group, {}).items():
            yield from (f"{group} of {name}: {entry}" for entry in sorted(set(entries) - set(now[group].get(name, ()))))


def accepted(command: str, entry: str, now: Mapping[str, Any]) -> bool:
    """Return whether a command still accepts an option or argument value, possibly as a subcommand."""
    commands: Mapping[str, Sequence[str]] = now["commands"]
    argument, equals, word = entry.partition("=")
    if equals and word != "*" and (f"{command} {word}" in commands or f"{argument}=*" in commands.get(command, ())):
        return True
    return any(entry in entries for name, entries in commands.items() if f"{name} ".startswith(f"{command} "))


def is_importable(entry: str) -> bool:
    module, _, name = entry.partition(":")
    try:
        return hasattr(importlib.import_module(module), name) or bool(importlib.import_module(f"{module}.{name}"))
    except ModuleNotFoundError:
        return False


@pytest.mark.parametrize("file", release_samples("answers.json"))
def test_json_output_keeps_its_fields(file: Path) -> None:
    """User programs parse this output."""
    for part, known in json.loads(file.read_text(encoding="utf-8")).items():
        now = answers(file.parent / part)
        for question, then in known.items():
            assert sorted(set(then) - set(now[question])) == [], question


def test_a_superset_passes_and_a_loss_fails() -> None:
    then = {
        "commands": {"weights": ["--device", "what=verify", "what=*"], "gone": ["--json"]},
        "imports": ["features.store.store:Store", "features.store.store:Shop", "features.shop:Shop"],
        "keys": ["root", "branch"],
        "targets": ["flow"],
        "configs": [],
        "names": {"flow": ["dis"], "smell": ["nose"]},
    }
    now = {
        "commands": {"weights": ["--json"], "weights verify": ["--device"]},
        **{"keys": ["root"], "targets": ["flow", "boxes"], "configs": ["a.yaml"], "names": {"flow": ["dis", "raft"]}},
    }
    assert list(missing_names(then, now)) == [
        "features weights: what=*",
        "features gone: --json",
        "import features.store.store:Shop",
        "import features.shop:Shop",
        "keys: branch",
        "names of smell: nose",
    ]


@pytest.mark.parametrize("file", release_samples("names.json"))
def test_every_public_name_imports_and_accepts_the_same_calls(file: Path) -> None:
    assert list(broken_names(json.loads(file.read_text(encoding="utf-8")))) == []


@pytest.mark.parametrize(
    ("new", "compatible"),
    [
        ("a b= * c=", True),
        ("a= b= d= * c= e=", True),
        ("a b= c=", True),
        ("a d= b= * c=", False),
        ("a b * c=", False),
        ("a b= * c= d", False),
        ("a * b= c=", False),
        ("x b= * c=", False),
        ("a b=", False),
    ],
)
def test_a_signature_may_only_grow(new: str, compatible: bool) -> None:
    assert accepts_same_calls(["a", "b=", "*", "c="], new.split()) is compatible


def test_a_lost_name_is_found() -> None:
    recorded = {"features.utils.formatting": {"count": ["renamed"], "gone": None}, "features.gone": {}}
    assert [line.split()[0] for line in broken_names(recorded)] == [
        "features.utils.formatting:count",
        "features.utils.formatting:gone",
        "features.gone:",
    ]


def test_private_modules_are_not_recorded() -> None:
    modules = public_modules()
    assert {"features", "features.evaluate.metrics", "features._compat.watch"} <= modules.keys()
    released = ("features._compat.watch", "features._compat.unusual_v2", "features._compat.unused")
    assert [name for name in modules if "._" in name and not name.startswith(released)] == []
