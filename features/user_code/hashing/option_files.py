"""The files that the options of the user's code name: which join the key, and which are only watched."""

# ruff: noqa: PTH110, PTH111, PTH113, PTH207  (an option may be any text, on which Path's methods would raise)

import ast
import glob
import os
import re
from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import Any

from features.user_code.hashing.digest import Dependencies
from features.user_code.running.opened_files import MAX_RECORDED, files_in

# Parts of the names of functions that write a file.
_WRITES = re.compile(
    r"save|dump$|write|tofile|touch|export|^to_(csv|json|pickle|hdf)|handler|basicconfig", re.IGNORECASE
)
# Files that libraries open without Python.
WEIGHTS_SUFFIXES = (".safetensors", ".onnx", ".pt", ".pth", ".h5", ".hdf5", ".pb", ".tflite")


def named_paths(options: Any) -> Iterator[str]:
    """Yield the texts among options, at any depth, that name an existing file or folder."""
    if isinstance(options, Mapping | list):
        for value in options.values() if isinstance(options, Mapping) else options:
            yield from named_paths(value)
    elif isinstance(options, str) and os.path.exists(os.path.expanduser(options)):
        yield options


def keyed_options(options: Mapping[str, Any], code: Dependencies | None) -> list[str]:
    """Return the files among the options that are certainly inputs. An output in the key would change it every run."""
    files = [name for name in named_paths(options) if os.path.isfile(os.path.expanduser(name))]
    return [] if not files or code is None or may_write(code) else files


def watched_options(options: Mapping[str, Any], code: Dependencies | None) -> Iterator[Path]:
    """Yield the files among the options and, unless the code may write there, the weights in a named folder."""
    for path in (Path(name).expanduser() for name in named_paths(options)):
        if not path.is_dir():
            yield path
        elif code and path.name and not may_write(code):
            yield from islice(
                (each for each in sorted(path.iterdir()) if each.suffix in WEIGHTS_SUFFIXES), MAX_RECORDED
            )


def named_folders(options: Mapping[str, Any], code: Dependencies) -> Iterator[Path]:
    """Yield the folders that the options and the literals of the code name, or name a file in."""
    texts = [node.value for node in _nodes(code) if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    for path in map(os.path.expanduser, named_paths([options, texts, [each.rpartition("/")[0] for each in texts]])):
        yield Path(path).parent if os.path.isfile(path) else Path(path)


def may_write(code: Dependencies) -> bool:
    """Return whether the code may write a file outside the folder `checkpoints` that a model's `fit` gets."""
    fits = (node for node in _nodes(code) if isinstance(node, ast.FunctionDef) and node.name == "fit")
    harmless = {call for fit in fits for call in _calls_on_checkpoints(fit)}
    return any(isinstance(node, ast.Call) and node not in harmless and _is_write(node) for node in _nodes(code))


def _nodes(code: Dependencies) -> Iterator[ast.AST]:
    return (node for each in code.statements for node in ast.walk(each.node))


def _callee_name(call: ast.Call) -> str:
    return str(getattr(call.func, "attr", getattr(call.func, "id", "")))


def _is_write(call: ast.Call) -> bool:
    if _callee_name(call) not in ("open", "File", "memmap"):
        return bool(_WRITES.search(_callee_name(call)))
    texts = (each.value for each in ast.walk(call) if isinstance(each, ast.Constant) and isinstance(each.value, str))
    return any(re.fullmatch(r"[wax][bt+]*|rb?\+b?", each) for each in texts)


def _calls_on_checkpoints(fit: ast.FunctionDef) -> Iterator[ast.Call]:
    """Yield the calls in `fit` whose file is certainly in its parameter `checkpoints`."""
    if not any(isinstance(node, ast.arg) and node.arg == "checkpoints" for node in ast.walk(fit.args)):
        return
    values = _assigned_values(fit)
    names = (
        {"checkpoints"} if all(_is_below(each, {"checkpoints"}) for each in values.get("checkpoints", ())) else set()
    )
    while more := {name for name in values.keys() - names if all(_is_below(each, names) for each in values[name])}:
        names |= more
    for call in (node for node in ast.walk(fit) if isinstance(node, ast.Call)):
        arguments = (
            []
            if _callee_name(call).startswith("write")
            else [*call.args, *(each.value for each in call.keywords if each.arg in ("f", "fp", "file"))]
        )
        if any(_is_below(each, names) for each in (getattr(call.func, "value", None), *arguments)):
            yield call


def _assigned_values(function: ast.FunctionDef) -> dict[str, list[ast.AST | None]]:
    """Return variable -> the expressions that it is set to; None for one that is not written out."""
    known: dict[Any, ast.AST] = {}
    values: dict[str, list[ast.AST | None]] = {}
    for node in ast.walk(function):  # a statement comes before its targets
        if isinstance(node, ast.Assign):
            known |= dict.fromkeys(node.targets, node.value)
        elif isinstance(node, ast.withitem):
            known[node.optional_vars] = node.context_expr
        elif isinstance(node, ast.Tuple) and isinstance(value := known.get(node), ast.Tuple):
            known.update(zip(node.elts, value.elts, strict=False))
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            values.setdefault(node.id, []).append(known.get(node))
    return values


def _is_below(node: ast.AST | None, names: set[str]) -> bool:
    """Return whether an expression is a path, or an open file, that starts with one of these variables."""
    match node:
        case ast.BinOp(left=start) | ast.JoinedStr(values=[ast.FormattedValue(value=start), *_]):
            return _is_below(start, names)
        case ast.Call() if _callee_name(node) in (
            "Path",
            "str",
            "join",
            "joinpath",
            "open",
            "with_name",
            "with_suffix",
        ):
            return any(_is_below(each, names) for each in (getattr(node.func, "value", None), *node.args[:1]))
    return isinstance(node, ast.Name) and node.id in names


def listed_files(option: Any) -> list[str]:
    """Return the entries of the option `files`, which may also be a single one."""
    return [each for each in (option if isinstance(option, list) else [option]) if isinstance(each, str) and each]


def find_listed(entry: str, code_folder: Path) -> list[Path]:
    """Find a file, folder or pattern of the option `files`, from the working folder or else beside the code."""
    name = os.path.expanduser(entry)
    for base in (Path.cwd(), code_folder):
        if os.path.exists(base / name):
            return [base / name]
        if matches := sorted(glob.glob(name, root_dir=base, recursive=True)):
            return [base / each for each in matches if "__pycache__" not in each]
    return []


def covered_files(entries: list[str], code_folder: Path) -> set[Path]:
    """Return the real paths of all the files that these entries stand for."""
    return {file.resolve() for entry in entries for path in find_listed(entry, code_folder) for file in files_in(path)}
