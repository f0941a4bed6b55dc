"""Finding and parsing a Python file and the user's own modules that it imports, without running any of them."""

import ast
import importlib.util
import site
import sys
import sysconfig
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from features.errors import ConfigError

Import = ast.Import | ast.ImportFrom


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


@dataclass
class Program:
    """A file and the user's own modules that it imports, directly or not.

    roots    folders that are searched for top-level modules before the import path
    only     if set, the one top-level package that counts as the user's own
    modules  import name -> module; the first is the entry point
    foreign  top-level names of the other imports
    """

    roots: list[Path]
    only: str = ""
    modules: dict[str, Module] = field(default_factory=dict)
    foreign: set[str] = field(default_factory=set)

    @property
    def entry(self) -> Module:
        """The module that the config or the entry point names."""
        return next(iter(self.modules.values()))

    def add(self, name: str, path: Path | None = None) -> None:
        """Add a module and what it imports, unless it is not the user's own. Raises ConfigError for invalid Python."""
        if name in self.modules or not (path := path or self._find(name)):
            return
        module = self.modules[name] = _parse(name, path)
        self.roots += [folder for folder in _added_to_path(module) if folder not in self.roots]
        for parent in _with_parents(name)[:-1]:
            self.add(parent)
        for node in ast.walk(module.tree):
            if isinstance(node, Import):
                for imported in (each for alias in node.names for each in imported_names(module, node, alias)):
                    self.add(imported)
        for imported in _dynamic_imports(module):
            with suppress(ConfigError):  # it may never be imported
                self.add(imported)

    def _find(self, name: str) -> Path | None:
        top, *_ = parts = name.split(".")
        if top not in self.foreign and top != "features" and top not in sys.stdlib_module_names:
            for root in self._roots_of(top):
                for path in (root.joinpath(*parts, "__init__.py"), root.joinpath(*parts[:-1], f"{parts[-1]}.py")):
                    if path.is_file():
                        return path
        return None

    def _roots_of(self, top: str) -> list[Path]:
        """Return the folders in which a top-level name may be the user's own, in Python's order of precedence."""
        if self.only:
            return self.roots if top == self.only else []
        if regular := [root for root in self.roots if _is_regular(root, top)]:
            return regular[:1]
        if (origin := _origin(top)) and not is_installed(origin):  # on PYTHONPATH, or an editable installation
            return [] if _is_compiled(origin) else [origin.parents[origin.name == "__init__.py"]]
        namespaces = [] if origin else [root for root in (*self.roots, *_own_path()) if (root / top).is_dir()]
        if not namespaces:
            self.foreign.add(top)
        return namespaces


def read_program(file: Path) -> Program:
    """Read a file and the own modules that it imports. Raises ConfigError if one is missing or invalid."""
    if not file.is_file():
        raise ConfigError(f"there is no file {file}; FILE.py:NAME starts from the folder of the config")
    file = file.resolve()
    parts, root = [file.stem], file.parent
    relative = any(isinstance(node, ast.ImportFrom) and node.level for node in ast.walk(_parse(file.stem, file).tree))
    while root.name.isidentifier() and ((root / "__init__.py").is_file() or (relative and len(parts) == 1)):
        parts, root = [root.name, *parts], root.parent
    if "." in file.stem or parts[0] in ("features", "__main__", *sys.stdlib_module_names):
        parts, root = [f"_user_{file.stem.replace('.', '_')}"], file.parent
    program = Program(list(dict.fromkeys([file.parent, root])))
    program.add(".".join(parts), file)
    return program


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
    return not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(map(path.is_relative_to, _libraries()))


@cache
def _libraries() -> list[Path]:
    folders = [sysconfig.get_path("stdlib"), *site.getsitepackages(), str(Path(__file__).parents[1])]
    return [path for folder in folders for path in (Path(folder), Path(folder).resolve())]


def _own_path() -> list[Path]:
    return [path for folder in sys.path if not is_installed(path := Path(folder).absolute())]


def _origin(top: str) -> Path | None:
    """Return the file that the import path has for a top-level name. Nothing is imported."""
    with suppress(ImportError, ValueError):
        spec = importlib.util.find_spec(top)
        return Path(spec.origin) if spec and spec.origin and spec.has_location else None
    return None


def _is_compiled(origin: Path) -> bool:
    """Return whether a package has extension modules, like a torch built from source. It cannot be imported afresh."""
    folders = ("", "*/") if origin.name == "__init__.py" else ()
    return origin.suffix != ".py" or any(any(origin.parent.glob(f"{folder}*.so")) for folder in folders)


def _is_regular(root: Path, top: str) -> bool:
    return (root / f"{top}.py").is_file() or (root / top / "__init__.py").is_file()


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


def _strings(node: ast.AST) -> list[str]:
    constants = (each for each in ast.walk(node) if isinstance(each, ast.Constant))
    ordered = sorted(constants, key=lambda each: (each.lineno, each.col_offset))
    return [each.value for each in ordered if isinstance(each.value, str)]


def _calls(module: Module, functions: Sequence[str]) -> Iterator[ast.Call]:
    calls = (node for node in ast.walk(module.tree) if isinstance(node, ast.Call))
    return (call for call in calls if ast.unparse(call.func).endswith(tuple(functions)))


def _added_to_path(module: Module) -> Iterator[Path]:
    """Yield the folders that a module may add to `sys.path`: the strings of the call, from its folder or a parent.

    A wrong guess cannot leave a stale result, because the loader rejects own modules that were not found here.
    """
    if b"sys.path" in module.source:
        for call in _calls(module, ("sys.path.insert", "sys.path.append")):
            strings = _strings(call)
            relative = Path(*(part.lstrip("/") for part in strings))  # as in f"{HERE}/../lib"
            bases = [*module.path.parents[:3], *([Path("/")] if "".join(strings).startswith("/") else [])]
            folders = ((base / relative).resolve() for base in bases)
            yield from (folder for folder in folders if folder.is_dir())


def _dynamic_imports(module: Module) -> Iterator[str]:
    """Yield the modules that calls such as `importlib.import_module(name)` name, and all of the caller's package."""
    if b"import_module" in module.source or b"__import__" in module.source:
        for call in _calls(module, ("import_module", "__import__")):
            names = (name for name in _strings(call) if all(part.isidentifier() for part in name.split(".")))
            yield from (each for name in names for each in _with_parents(name))
            if module.package:
                top = module.path.parents[module.package.count(".")]
                files = (file.relative_to(top.parent).with_suffix("") for file in sorted(top.rglob("*.py")))
                yield from (".".join(file.parts).removesuffix(".__init__") for file in files)
