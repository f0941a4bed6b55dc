"""Following a file's imports in the order in which Python runs them, with the changes to `sys.path` in between.

This is a prediction, and runs nothing. The loader compares it with what Python does.
"""

import ast
from collections import ChainMap
from collections.abc import Iterable, Mapping, MutableMapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from features.errors import ConfigError
from features.user_code.hashing.expressions import Imported, Scope
from features.user_code.modules import (
    Import,
    Module,
    Program,
    forget_installed,
    imported_names,
    is_main_block,
    locate_entry,
    strings_in,
)

Names = MutableMapping[str, Any]
# Functions that run a Python file, given its path.
_RUN_FILE = ("run_path", "spec_from_file_location", "SourceFileLoader", "load_source")
_MAX_DEPTH = 8  # of calls between the user's functions
_MAX_LOOP = 32


@dataclass(frozen=True)
class _Function:
    module: Module
    node: ast.FunctionDef


def read_program(file: Path, options: Mapping[str, Any] | None = None) -> Program:
    """Read a file and the own modules that it imports. Raises ConfigError if one is missing or invalid.

    `options` are the values of the parameters of those names, which may be folders that the code imports from.
    """
    forget_installed()
    name, file, roots = locate_entry(file)
    program = Program(roots)
    program.read(name, file)
    _Trace(program, options or {}).follow(program.entry)
    program.complete()
    return program


class _Trace:
    """Steps through every branch of a program: first its top-level statements, then its functions."""

    def __init__(self, program: Program, options: Mapping[str, Any]) -> None:
        self._program, self._options = program, options
        self._globals: dict[str, Names] = {}
        self._functions: list[_Function] = []
        self._callee_name: set[tuple[int, str]] = set()
        self._depth = 0

    def follow(self, entry: Module) -> None:
        """Add the modules that `entry` imports to the program."""
        self._import([entry.package] if entry.package else [])
        self._run(entry)
        # A helper comes after its callers, which know its arguments.
        called = {getattr(node.func, "id", "") for node in ast.walk(entry.tree) if isinstance(node, ast.Call)}
        self._functions.sort(key=lambda function: (function.module is not entry, function.node.name in called))
        for function in self._functions:  # the list grows with the modules that they import
            self._call(function, [], self._options if function.module is entry else {})

    def _import(self, names: Iterable[str]) -> None:
        for name in names:
            if module := self._program.read(name):
                self._run(module)

    def _run(self, module: Module) -> None:
        if module.name not in self._globals:
            names = self._globals[module.name] = {"__file__": str(module.path), "__name__": module.name}
            self._steps(module, module.tree.body, names)

    def _scope(self, names: Names) -> Scope:
        return Scope(names, self._program.folder, self._member)

    def _member(self, imported: Imported) -> Any:
        module, _, name = imported.name.rpartition(".")
        return self._globals.get(module, {}).get(name, imported)

    def _steps(self, module: Module, nodes: Iterable[ast.AST], names: Names) -> None:
        for node in nodes:
            self._step(module, node, names)

    def _step(self, module: Module, node: ast.AST, names: Names) -> None:
        if isinstance(node, Import):
            for alias in node.names:
                self._import_name(module, node, alias, names)
        elif isinstance(node, ast.FunctionDef | ast.ClassDef):
            self._define(module, node, names)
        elif isinstance(node, ast.If) and is_main_block(node):
            self._steps(module, node.orelse, names)
        elif isinstance(node, ast.For) and isinstance(values := self._scope(names).value(node.iter), list | tuple):
            for value in values[:_MAX_LOOP] or [None]:
                self._assign(module, node.target, value, names)
                self._steps(module, node.body, names)
        elif isinstance(node, ast.Assign | ast.AnnAssign | ast.AugAssign) and node.value:
            self._step(module, node.value, names)
            self._assign_all(module, node, node.value, names)
        elif not isinstance(node, ast.Name | ast.Constant):
            self._steps(module, ast.iter_child_nodes(node), names)
            if isinstance(node, ast.Call):
                self._visit_call(module, node, names)

    def _define(self, module: Module, node: ast.FunctionDef | ast.ClassDef, names: Names) -> None:
        if isinstance(node, ast.ClassDef):
            self._steps(module, node.body, attributes := ChainMap[str, Any]({}, names))
            self._globals[module.name].update({f"self.{name}": value for name, value in attributes.maps[0].items()})
            return
        names[node.name] = function = _Function(module, node)
        if self._depth:
            self._call(function, [], {}, names)
        else:
            self._functions.append(function)

    def _assign_all(
        self, module: Module, node: ast.Assign | ast.AnnAssign | ast.AugAssign, expression: ast.expr, names: Names
    ) -> None:
        value = None if isinstance(node, ast.AugAssign) else self._scope(names).value(expression)
        for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
            if not self._assigns_path(module, node, target, names):
                self._assign(module, target, value, names)

    def _import_name(self, module: Module, node: Import, alias: ast.alias, names: Names) -> None:
        imported = imported_names(module, node, alias)
        self._import(imported)
        if not imported:
            return
        if alias.name == "*":
            names.update({name: value for name, value in self._globals.get(imported[-1], {}).items() if name[0] != "_"})
            listed = self._globals.get(imported[-1], {}).get("__all__")
            self._import(f"{imported[-1]}.{name}" for name in (listed if isinstance(listed, list) else ()))
        elif isinstance(node, ast.Import) and not alias.asname:
            names[imported[0]] = Imported(imported[0])
        else:
            names[alias.asname or alias.name] = self._member(Imported(imported[-1]))

    def _assign(self, module: Module, target: ast.AST, value: Any, names: Names) -> None:
        match target:
            case ast.Name(name):
                names[name] = value
            case ast.Attribute(ast.Name("self"), name):
                self._globals[module.name][f"self.{name}"] = value
            case ast.Tuple(targets):
                values = value if isinstance(value, list | tuple) and len(value) == len(targets) else None
                for number, each in enumerate(targets):
                    self._assign(module, each, values and values[number], names)

    def _assigns_path(self, module: Module, node: Any, target: ast.AST, names: Names) -> bool:
        """Apply `sys.path = [...] + sys.path`, `sys.path += [...]` or `sys.path[:0] = [...]`, if this is one."""
        scope = self._scope(names)
        if scope.dotted(target.value if isinstance(target, ast.Subscript) else target) != "sys.path":
            return False
        added = isinstance(node.value, ast.BinOp)
        last = isinstance(node, ast.AugAssign) or (added and scope.dotted(node.value.left) == "sys.path")
        folders = node.value
        if added:
            folders = node.value.right if last else node.value.left
        self._add_folders(module, folders, names, None if last else 0)
        return True

    def _visit_call(self, module: Module, call: ast.Call, names: Names) -> None:
        scope = self._scope(names)
        function = scope.value(call.func)
        dotted = scope.dotted(call.func)
        values = list(map(scope.value, call.args))
        keywords = {str(k.arg): scope.value(k.value) for k in call.keywords}
        paths = [self._program.folder / each for each in (*values, *keywords.values()) if isinstance(each, str | Path)]
        if isinstance(function, _Function):
            self._call(function, values, keywords)
        elif dotted == "sys.path.insert" and len(values) == 2:
            self._add_folders(module, call.args[1], names, values[0] if isinstance(values[0], int) else 0)
        elif dotted in ("sys.path.append", "sys.path.extend", "site.addsitedir") and values:
            self._add_folders(module, call.args[0], names, None)
        elif dotted == "sys.path.pop" or (dotted == "sys.path.remove" and paths):
            with suppress(LookupError, ValueError, TypeError):
                if paths:
                    self._program.path.remove(paths[0].resolve())
                else:
                    self._program.path.pop(*values)
        elif dotted in ("os.chdir", "contextlib.chdir") and paths:
            self._program.folder = paths[0]
        elif dotted.endswith(("import_module", "__import__")) and values and isinstance(values[0], str):
            with suppress(ConfigError):  # it may never be imported
                self._import([values[0]] if all(map(str.isidentifier, values[0].split("."))) else [])
        elif dotted == "torch.hub.load" and paths and _is_file(paths[0] / "hubconf.py"):
            self._program.path.insert(0, paths[0].resolve())
            self._run(self._program.read_script(paths[0] / "hubconf.py"))
        else:
            self._note_files(module, call, filter(_is_file, paths), dotted.endswith(_RUN_FILE))

    def _note_files(self, module: Module, call: ast.Call, files: Iterable[Path], runs: bool) -> None:
        for file in files:
            if runs and file.suffix == ".py":
                self._run(self._program.read_script(file))
            elif file.suffix != ".py":
                self._program.named_files.add((module.name, call.lineno, file))

    def _add_folders(self, module: Module, node: ast.AST, names: Names, index: int | None) -> None:
        program = self._program
        value = self._scope(names).value(node)
        entries = value if isinstance(value, list | tuple) else [value]
        known = [each for each in entries if isinstance(each, str | Path)]
        place = len(program.path) if index is None else index
        program.path[place:place] = [(program.folder / each).resolve() for each in known]
        # A relative folder is meant from the file's folder if the run starts elsewhere.
        absent = [(module.path.parent / each).resolve() for each in known if not (program.folder / each).is_dir()]
        program.fallbacks += [folder for folder in absent if folder.is_dir() and folder not in program.fallbacks]
        if len(known) < len(entries):
            program.guesses += _guess_folders(module, node)

    def _call(
        self, function: _Function, values: list[Any], keywords: Mapping[str, Any], outer: Names | None = None
    ) -> None:
        """Step through a function, once for each set of arguments that may be paths."""
        arguments, outer = function.node.args, outer or self._globals[function.module.name]
        positional = [each.arg for each in (*arguments.posonlyargs, *arguments.args)]
        defaults = [*zip(positional[::-1], arguments.defaults[::-1], strict=False)]
        defaults += [(each.arg, node) for each, node in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)]  # type: ignore[misc]
        given = dict.fromkeys(positional) | {name: node and self._scope(outer).value(node) for name, node in defaults}
        given |= dict(zip(positional, values, strict=False)) | {k: v for k, v in keywords.items() if k in given}
        if arguments.kwarg:
            given[arguments.kwarg.arg] = dict(keywords)
        identity = id(function.node), repr([each for each in given.values() if isinstance(each, str | Path | dict)])
        if identity not in self._callee_name and self._depth < _MAX_DEPTH:
            self._callee_name.add(identity)
            self._depth += 1
            try:
                self._steps(function.module, function.node.body, ChainMap(given, outer))
            finally:
                self._depth -= 1


def _is_file(path: Path) -> bool:
    with suppress(OSError, ValueError):  # most strings are no paths
        return path.is_file()
    return False


def _guess_folders(module: Module, node: ast.AST) -> list[Path]:
    """Guess the folder of an unknown expression: its strings, from the module's folder or a parent."""
    strings = strings_in(node)
    relative = Path(*(part.lstrip("/") for part in strings))  # as in f"{HERE}/../lib"
    bases = [*module.path.parents[:3], *([Path("/")] if "".join(strings).startswith("/") else [])]
    return [folder for base in bases if (folder := (base / relative).resolve()).is_dir()]
