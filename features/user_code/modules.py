"""Finding and parsing a Python file and the user's own modules that it imports, without running any of them."""

# ruff: noqa: PTH112, PTH113  (Path's methods raise for a folder that cannot be read; Python skips it)

import ast
import csv
import hashlib
import importlib.util
import os
import site
import sys
import sysconfig
from base64 import urlsafe_b64encode
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache
from importlib.machinery import EXTENSION_SUFFIXES, FrozenImporter, PathFinder
from pathlib import Path

from features.errors import ConfigError
from features.user_code.import_path import inherited_path, job_scripts_last
from features.utils.process.signal_errors import Tolerating

Import = ast.Import | ast.ImportFrom
# Libraries even if they are built from source. A process cannot import them twice.
_FRAMEWORKS = frozenset(
    {"torch", "torchvision", "triton", "tensorflow", "jax", "jaxlib", "numpy", "scipy", "sklearn", "cv2", "av"}
)


@dataclass(frozen=True)
class Module:
    """One source file. `title` is its path from the folder in which its top-level package was found."""

    name: str
    path: Path
    title: str
    source: bytes
    tree: ast.Module

    @property
    def package(self) -> str:
        """The package from which its relative imports start."""
        return self.name if self.path.name == "__init__.py" else self.name.rpartition(".")[0]


@dataclass(frozen=True)
class _Location:
    """A module's file, which a namespace package lacks, and the folders of its submodules."""

    file: Path | None
    folders: list[Path]


@dataclass
class Program:
    """A file and the user's own modules that it imports, directly or not.

    roots        folders that come first on the import path, as a script's folder does
    only         if set, the one top-level package that counts as the user's own
    modules      import name -> module; the first is the entry point
    foreign      top-level names of the other imports
    path         the import path that the code is expected to have
    fallbacks    folders that the loader appends to the import path
    guesses      folders that the code may add to the import path; searched last
    folder       the working folder that the code is expected to have
    scripts      names of the modules that are run by their path, so that any part may be used
    binaries     import name -> own extension module
    named_files  (module, line, file) for the other files that a call names
    """

    roots: list[Path]
    only: str = ""
    modules: dict[str, Module] = field(default_factory=dict)
    foreign: set[str] = field(default_factory=set)
    path: list[Path] = field(default_factory=list)
    fallbacks: list[Path] = field(default_factory=list)
    guesses: list[Path] = field(default_factory=list)
    folder: Path = field(default_factory=Path.cwd)
    scripts: set[str] = field(default_factory=set)
    binaries: dict[str, Path] = field(default_factory=dict)
    named_files: set[tuple[str, int, Path]] = field(default_factory=set)
    _found: dict[str, _Location] = field(default_factory=dict)
    _completed: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        self.path = [*self.roots, *(() if self.only else (Path(each).resolve() for each in inherited_path()))]

    @property
    def entry(self) -> Module:
        """The module that the config or the entry point names."""
        return next(iter(self.modules.values()))

    def add(self, name: str, path: Path | None = None) -> None:
        """Add a module and what it imports, unless it is not the user's own. Raises ConfigError for invalid Python."""
        if name in self._completed or not (module := self.read(name, path)):
            return
        self._completed.add(name)
        for parent in _with_parents(name)[:-1]:
            self.add(parent)
        for node in ast.walk(module.tree):
            if isinstance(node, Import):
                for imported in (each for alias in node.names for each in imported_names(module, node, alias)):
                    self.add(imported)
        for imported in _dynamic_imports(module):
            with suppress(ConfigError):  # it may never be imported
                self.add(imported)

    def complete(self) -> None:
        """Add what the modules may import on any branch, from the import path as it is now."""
        for name in list(self.modules):
            self.add(name)

    def read(self, name: str, path: Path | None = None) -> Module | None:
        """Add one module, without its imports. None unless Python would take it from the user's own source."""
        if name not in self.modules and (path := path or self._own_file(name)):
            if path.suffix == ".py":
                self.modules[name] = _parse(name, path)
            else:
                self.binaries[name] = path
        return self.modules.get(name)

    def read_script(self, file: Path) -> Module:
        """Add a file that is run by its path."""
        file = file.resolve()
        known = next((name for name in self.scripts if self.modules[name].path == file), None)
        if known is None:
            self.scripts.add(known := f"<script {len(self.scripts)}>")
            self.modules[known] = replace(_parse(known, file), title=f"{file.parent.name}/{file.name}")
        return self.modules[known]

    def _own_file(self, name: str) -> Path | None:
        top = name.partition(".")[0]
        if self.only and top != self.only:
            return None
        if (location := self._locate(name)) is None:
            if not self._locate(top):
                self.foreign.add(top)
            return None
        file = location.file
        itself = top in sys.stdlib_module_names and file == self.entry.path  # as in `import random` in random.py
        if file and not self.only and (itself or not is_own(top, file)):
            self.foreign.add(top)
            return None
        if file:
            self.foreign.discard(top)
        return file

    def _locate(self, name: str) -> _Location | None:
        """Find a module as Python's importer does. As there, the first import of a name decides."""
        if name not in self._found:
            parent, _, last = name.rpartition(".")
            if parent:
                package = self._locate(parent)
                location = _search(last, job_scripts_last(package.folders)) if package else None
            else:
                location = None if name == "features" else self._locate_top(name)
            if location is None:
                return None
            self._found[name] = location
        return self._found[name]

    def _locate_top(self, name: str) -> _Location | None:
        if name in sys.builtin_module_names or FrozenImporter.find_spec(name):
            return None
        on_path = _search(name, [*self.path, *self.fallbacks])
        if on_path and on_path.file:
            return on_path
        return _from_other_finders(name) or _search(name, [*self.path, *self.fallbacks, *self.guesses])


def locate_entry(file: Path) -> tuple[str, Path, list[Path]]:
    """Return the import name of a file, its real path, and the folders that it needs on the import path."""
    if not file.is_file():
        raise ConfigError(f"there is no file {file}; FILE.py:NAME starts from the folder of the config")
    file = file.resolve()
    parts, root = [file.stem], file.parent
    relative = any(isinstance(node, ast.ImportFrom) and node.level for node in ast.walk(_parse(file.stem, file).tree))
    while root.name.isidentifier() and ((root / "__init__.py").is_file() or (relative and len(parts) == 1)):
        parts, root = [root.name, *parts], root.parent
    if "." in file.stem or parts[0] in ("features", "__main__", *sys.stdlib_module_names):
        parts = [f"_user_{file.stem.replace('.', '_')}"]
        root = file.parent
    # In a package, a module named like the package must not hide it.
    hides = root != file.parent and _search(parts[0], [file.parent])
    return ".".join(parts), file, list(dict.fromkeys([root, file.parent] if hides else [file.parent, root]))


def is_main_block(node: ast.If) -> bool:
    """Return whether a statement is `if __name__ == "__main__"`."""
    return isinstance(node.test, ast.Compare) and ast.unparse(node.test) == "__name__ == '__main__'"


def imported_names(module: Module, node: Import, alias: ast.alias) -> list[str]:
    """Return the modules that one name of an import statement may load, parents first."""
    if isinstance(node, ast.Import):
        return _with_parents(alias.name)
    try:
        base = importlib.util.resolve_name("." * node.level + (node.module or ""), module.package)
    except ImportError:  # the import itself will fail
        return []
    return _with_parents(base if alias.name == "*" else f"{base}.{alias.name}")


def is_installed(path: Path) -> bool:
    """Return whether a file belongs to Python or to an installed package, as opposed to the user's own code."""
    if not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(map(path.is_relative_to, _libraries())):
        return True
    return any(path in _installed_files(record) for folder in path.parents for record in _records(folder))


def forget_installed() -> None:
    """Look at packages outside `site-packages` again. A notebook outlives their installation, and edits of them."""
    _records.cache_clear()
    _installed_files.cache_clear()


@cache
def _records(folder: Path) -> list[Path]:
    """Find the file lists of the packages that `pip install --target` has put into a folder."""
    with Tolerating(OSError):
        return list(folder.glob("*.dist-info/RECORD"))
    return []


@cache
def _installed_files(record: Path) -> frozenset[Path]:
    """Return a package's files; none if its code was edited, which makes it the user's own."""
    with Tolerating(OSError, ValueError, csv.Error):
        rows = (row for row in csv.reader(record.read_text("utf-8").splitlines()) if len(row) > 1)
        files, since = {record.parents[1] / row[0]: row[1] for row in rows}, record.stat().st_mtime
        if not any(_is_edited(file, recorded, since) for file, recorded in files.items() if file.suffix == ".py"):
            return frozenset(files)
    return frozenset()


def _is_edited(file: Path, recorded: str, since: float) -> bool:
    algorithm, _, expected = recorded.partition("=")
    if not expected or not os.path.isfile(file) or file.stat().st_mtime < since:
        return False
    return urlsafe_b64encode(hashlib.new(algorithm, file.read_bytes()).digest()).decode().rstrip("=") != expected


@cache
def _libraries() -> list[Path]:
    folders = [sysconfig.get_path("stdlib"), *site.getsitepackages(), str(Path(__file__).parents[1])]
    return [path for folder in folders for path in (Path(folder), Path(folder).resolve())]


def is_own(top: str, file: Path) -> bool:
    """Return whether a module of this top-level package is the user's own."""
    return not is_installed(file) and top not in _FRAMEWORKS


def _search(name: str, folders: Iterable[Path]) -> _Location | None:
    """Find a package, a module or else the parts of a namespace package in folders."""
    parts = []
    for folder in folders:
        if os.path.isdir(package := folder / name):
            if os.path.isfile(package / "__init__.py"):
                return _Location(package / "__init__.py", [package])
            parts.append(package)
        for suffix in (*EXTENSION_SUFFIXES, ".py"):
            if os.path.isfile(file := folder / f"{name}{suffix}"):
                return _Location(file, [])
    return _Location(None, parts) if parts else None


def _from_other_finders(name: str) -> _Location | None:
    """Find a top-level module that is not on the import path, such as an editable installation. Nothing is imported."""
    for finder in sys.meta_path:
        if finder is not PathFinder and "editable" in type(finder).__module__ + getattr(finder, "__module__", ""):
            with suppress(ImportError, ValueError):
                if (spec := finder.find_spec(name, None)) and spec.origin and spec.has_location:
                    return _Location(Path(spec.origin), [*map(Path, spec.submodule_search_locations or ())])
    return None


def _with_parents(name: str) -> list[str]:
    parts = name.split(".")
    return [".".join(parts[: count + 1]) for count in range(len(parts))]


def _parse(name: str, path: Path) -> Module:
    title = "/".join(path.parts[-(name.count(".") + 1 + (path.name == "__init__.py")) :])
    try:
        source = path.read_bytes()
        return Module(name, path, title, source, ast.parse(source, str(path)))
    except SyntaxError as error:
        raise ConfigError(f"{type(error).__name__}: {error.msg} ({title}, line {error.lineno or 1})") from None
    except (OSError, ValueError, RecursionError) as error:
        raise ConfigError(f"{path} cannot be read as Python code ({error}); correct it") from None


def strings_in(node: ast.AST) -> list[str]:
    """Return the string literals of an expression, from left to right."""
    constants = (each for each in ast.walk(node) if isinstance(each, ast.Constant))
    ordered = sorted(constants, key=lambda each: (each.lineno, each.col_offset))
    return [each.value for each in ordered if isinstance(each.value, str)]


def _calls(module: Module, functions: Sequence[str]) -> Iterator[ast.Call]:
    calls = (node for node in ast.walk(module.tree) if isinstance(node, ast.Call))
    return (call for call in calls if ast.unparse(call.func).endswith(tuple(functions)))


def _dynamic_imports(module: Module) -> Iterator[str]:
    """Yield the modules that calls such as `importlib.import_module(name)` name, and all of the caller's package."""
    if b"import_module" in module.source or b"__import__" in module.source:
        for call in _calls(module, ("import_module", "__import__")):
            names = (name for name in strings_in(call) if all(part.isidentifier() for part in name.split(".")))
            yield from (each for name in names for each in _with_parents(name))
            if module.package:
                top = module.path.parents[module.package.count(".")]
                files = (file.relative_to(top.parent).with_suffix("") for file in sorted(top.rglob("*.py")))
                yield from (".".join(file.parts).removesuffix(".__init__") for file in files)
