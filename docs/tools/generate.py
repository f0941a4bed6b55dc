"""Write what is generated: tables in docs/, config/schema.json, and envs/.

A table stands between `<!-- generated: make docs, WHAT -->` and `<!-- end -->`. WHAT is a name of TABLES, or
`options of ...` for `docs.tools.options.table`.

`python -m docs.tools.generate` writes the files; a test compares them with the code.
"""

import importlib
import json
import keyword
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

from pydantic.fields import FieldInfo

from docs.tools import presets
from docs.tools.options import PARTS, explained, named, table
from features.cli import COMMANDS
from features.config.schema import Config
from features.registry import BUILTIN

PROJECT = Path(__file__).parents[2]
CPU_WHEELS = "https://download.pytorch.org/whl/cpu"
ENVIRONMENT = """\
# {what}
# Written by `make docs` from {locks}.
# The pins are complete, and pip must not add what the packages ask for (requirements/overrides.txt says why). Snakemake
# is told so by the pipeline. By hand: PIP_NO_DEPS=1 conda env create -f FILE
channels: [conda-forge]
dependencies:
  - python =3.11
  - pip
  - pip:
"""
GENERATED = re.compile(r"(<!-- generated: make docs, ([^>]+) -->\n).*?(<!-- end -->)", re.DOTALL)
IMPORT = re.compile(r"^from (features\.[\w.]+) import ([\w, ]+)$", re.MULTILINE)
PUBLIC_MODULES = ("features.errors", "features.plugin", "features.torch")

# How docs/reference/config.md calls the groups of the registry that a config names, with the page of each.
NAMED = {
    "[data sets](datasets.md)": "dataset",
    "features": "feature",
    "[flow](../features/flow.md) backends": "flow",
    "[boxes](../features/boxes.md) backends": "boxes",
    "[poses](../features/poses.md) backends": "poses",
    "[tracks](../features/poses.md#tracks) backends": "tracks",
    "[clips](../features/clips.md) backends": "clips",
    "[models](../models/index.md)": "model",
}

# Groups whose entries a config names by `name`, with the key.
NAMING = {"model": "models", "dataset": "dataset"}


def generated() -> dict[Path, str]:
    """Each file with generated text, and what it must hold."""
    return {
        **{
            path: _filled(path)
            for path in sorted(PROJECT.glob("docs/**/*.md"))
            if GENERATED.search(path.read_text(encoding="utf-8"))
        },
        PROJECT / "config/schema.json": json.dumps(schema(), indent=2) + "\n",
        PROJECT / "envs/core.yaml": environment("What every job needs.", "base"),
        PROJECT / "envs/torch.yaml": environment(
            "The same with torch, mmdet and mmpose.", "base", "torch-cpu", "openmmlab"
        ),
        PROJECT / "envs/cuda.yaml": environment("The same for a GPU, with CUDA 13.", "base", "torch-cuda", "openmmlab"),
    }


def environment(what: str, *locks: str) -> str:
    """A conda environment with the pins of lock files. Snakemake copies it elsewhere, so it cannot name the files."""
    index = [f"--extra-index-url {CPU_WHEELS}"] if "torch-cpu" in locks else []
    decord = [pin for pin in _pins("dev") if pin.startswith("decord==")]
    pins = [each for lock in locks for pin in _pins(lock) for each in _by_platform(pin)]
    lines = "".join(f"      - {pin}\n" for pin in [*index, *dict.fromkeys([*pins, *decord])])
    return ENVIRONMENT.format(what=what, locks=" and ".join(f"requirements/{lock}.lock" for lock in locks)) + lines


def _by_platform(pin: str) -> list[str]:
    """The CPU build of torch has no `+cpu` in its version on macOS."""
    if not pin.endswith("+cpu"):
        return [pin]
    return [f"{pin} ; sys_platform != 'darwin'", f"{pin.removesuffix('+cpu')} ; sys_platform == 'darwin'"]


def _pins(lock: str) -> list[str]:
    """`name==version ; where` for each package of a lock file that is installed anywhere."""
    text = (PROJECT / "requirements" / f"{lock}.lock").read_text(encoding="utf-8")
    return [pin for pin in re.findall(r"^(\w.*?)(?: \\)?$", text, flags=re.MULTILINE) if "'none'" not in pin]


def schema() -> dict[str, Any]:
    """The JSON schema of a config, with the options of what it names, so that editors can complete and explain them."""
    made = Config.model_json_schema()
    made["$defs"] |= {name: _of_feature(name) for name in BUILTIN["feature"]}
    made["$defs"] |= {group: {"allOf": [_if_named(group, name) for name in BUILTIN[group]]} for group in NAMING}
    made["properties"]["features"]["properties"] = {name: _one_or_many(name) for name in BUILTIN["feature"]}
    for group, key in NAMING.items():
        made["properties"][key] |= _one_or_many(group)
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", **made}


def _one_or_many(name: str) -> dict[str, Any]:
    part = {"$ref": f"#/$defs/{name}"}
    return {"allOf": [part], "items": part}


def _of_feature(name: str) -> dict[str, Any]:
    """The options of all its backends."""
    kinds = named(name if name in BUILTIN else f"feature {name}")
    parts = [
        (name, kind) for words in (f"{name} kept", f"{name} view") if words in PARTS for kind in named(words).values()
    ]
    said: dict[str, dict[str, list[str]]] = {}
    for whose, kind in [*kinds.items(), *parts]:
        for option, what in explained(kind).items():
            said.setdefault(option, {}).setdefault(what, []).append(whose)
    return {"properties": {option: {"description": _joined(whats)} for option, whats in said.items()}}


def _joined(whats: dict[str, list[str]]) -> str:
    if len(whats) == 1:
        return next(iter(whats))
    return "; ".join(f"{', '.join(whose)}: {what}" for what, whose in whats.items())


def _if_named(group: str, name: str) -> dict[str, Any]:
    """What holds for the entry of this name."""
    (kind,) = named(f"{group} {name}").values()
    told = {option: {"description": what} for option, what in explained(kind).items()}
    return {"if": {"properties": {"name": {"const": name}}, "required": ["name"]}, "then": {"properties": told}}


def _filled(page: Path) -> str:
    return GENERATED.sub(lambda found: f"{found[1]}{_lines(found[2])}{found[3]}", page.read_text(encoding="utf-8"))


def _lines(what: str) -> str:
    made = table(what.removeprefix("options of ")) if what.startswith("options of ") else TABLES[what]()
    return "".join(f"{line}\n" for line in made)


def _keys() -> Iterator[str]:
    yield "| key | default | meaning |"
    yield "|---|---|---|"
    for name, field in Config.model_fields.items():
        yield f"| `{name}` | {_default(field)} | {field.description}{_choices(field)} |"


def _default(field: FieldInfo) -> str:
    value = field.get_default(call_default_factory=True)
    said = ", ".join(map(str, value)) if isinstance(value, tuple) else str(value or "").lower()
    return f"`{said}`" if said else ""


def _choices(field: FieldInfo) -> str:
    values = [value for value in get_args(field.annotation) if value] if get_origin(field.annotation) is Literal else []
    listed = " or ".join(f"`{value}`" for value in values)
    return f" ({listed})" if len(values) > 1 and listed not in (field.description or "") else ""


def _names() -> Iterator[str]:
    yield "| what | names |"
    yield "|---|---|"
    for what, group in NAMED.items():
        yield f"| {what} | {', '.join(f'`{name}`' for name in BUILTIN[group])} |"


def _commands() -> Iterator[str]:
    yield "| command | what it shows or does | example |"
    yield "|---|---|---|"
    for name, what in COMMANDS.items():
        module = importlib.import_module(f"features.cli.{name}{'_' if keyword.iskeyword(name) else ''}")
        yield f"| `{name}` | {what} | `{module.EXAMPLE.strip().splitlines()[0]}` |"


def _documented_imports() -> Iterator[str]:
    """List what pages and examples import from outside the four public modules."""
    names: dict[str, set[str]] = {}
    for path in [
        *PROJECT.glob("docs/**/*.md"),
        *PROJECT.glob("examples/**/*.py"),
        *PROJECT.glob("examples/*/Snakefile"),
    ]:
        for module, listed in IMPORT.findall(path.read_text(encoding="utf-8")):
            if module not in PUBLIC_MODULES:
                names.setdefault(module, set()).update(listed.split(", "))
    yield "| module | names |"
    yield "|---|---|"
    for module in sorted(names):
        yield f"| `{module}` | {', '.join(f'`{name}`' for name in sorted(names[module]))} |"


TABLES: dict[str, Callable[[], Iterator[str]]] = {
    "keys": _keys,
    "names": _names,
    "commands": _commands,
    "documented imports": _documented_imports,
    "presets of clips": presets.rows,
    "origins of presets of clips": presets.remarks,
}


if __name__ == "__main__":
    for path, text in generated().items():
        path.write_text(text, encoding="utf-8")
