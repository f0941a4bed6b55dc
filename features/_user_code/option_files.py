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

from features._user_code.digest import Dependencies
from features._user_code.opened_files import MAX_RECORDED, files_in

# Parts of the names of functions that write a file.
_WRITES = re.compile(
    r"save|dump$|write|tofile|touch|export|^to_(csv|json|pickle|hdf)|handler|basicconfig", re.IGNORECASE
)
# Files that libraries open without Python.
_WEIGHTS = (".safetensors", ".onnx", ".pt", ".pth", ".h5", ".hdf5", ".pb", ".tflite")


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
    return [] if not files or code is None or _may_write(code) else files


def watched_options(options: Mapping[str, Any], code: Dependencies | None) -> Iterator[Path]:
    """Yield the files among the options and, unless the code may write there, the weights in a named folder."""
    for path in (Path(name).expanduser() for name in named_paths(options)):
        if not path.is_dir():
            yield path
        elif code and path.name and not _may_write(code):
            yield from islice((each for each in sorted(path.iterdir()) if each.suffix in _WEIGHTS), MAX_RECORDED)


def _may_write(code: Dependencies) -> bool:
    calls = (node for each in code.statements for node in ast.walk(each.node) if isinstance(node, ast.Call))
    for call in calls:
        name = getattr(call.func, "attr", getattr(call.func, "id", ""))
        texts = [
            each.value for each in ast.walk(call) if isinstance(each, ast.Constant) and isinstance(each.value, str)
        ]
        opens = name in ("open", "File", "memmap") and any(re.fullmatch(r"[wax][bt+]*|rb?\+b?", each) for each in texts)
        if opens or _WRITES.search(name):
            return True
    return False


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
