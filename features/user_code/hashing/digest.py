"""Digests of the code that a function or class depends on, from syntax trees: comments and formatting do not count.

Every top-level statement counts, unless it provably cannot matter: it only defines names, and nothing that counts
mentions them. So an edit to a model leaves the digest of a function in the same file unchanged. If code can reach a
name without mentioning it, as with `globals()` or a pickle, everything counts.
"""

import ast
import hashlib
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from features.user_code.hashing.effects import (
    PURE,
    Definition,
    Purity,
    bound_names,
    is_comment,
    is_inert,
    runs_for_each_subclass,
)
from features.user_code.modules import Import, Module, Program, imported_names, is_main_block

# Code that mentions one of these may use any definition.
REFLECTION = frozenset(
    {
        *("globals", "locals", "vars", "eval", "exec", "__import__", "import_module", "sys.modules", "__main__"),
        *("__subclasses__", "__globals__", "f_globals", "getmodule"),
        *("pickle", "joblib", "dill", "cloudpickle", "allow_pickle", "weights_only=False"),
    }
)
DOCSTRING_READERS = frozenset({"__doc__", "getdoc", "getsource"})
_DOTTED_NAME = re.compile(r"[\w.:]+")


@dataclass(frozen=True, eq=False)
class Statement:
    """A top-level statement, or one name of an import.

    binds  the names that it defines
    inert  whether defining them is all that it does
    loads  the user's own modules that it imports
    """

    module: Module
    node: ast.stmt
    binds: frozenset[str]
    inert: bool
    loads: tuple[str, ...] = ()


@dataclass(frozen=True)
class Dependencies:
    """What some names depend on.

    digests     file title -> digest of its relevant code
    mentions    the names that this code mentions
    statements  this code
    unused      (module, name) of the definitions that it cannot reach
    """

    digests: dict[str, str]
    mentions: frozenset[str]
    statements: Sequence[Statement]
    unused: frozenset[tuple[str, str]] = frozenset()


def find_dependencies(program: Program, names: Iterable[str]) -> Dependencies:
    """Find the code that can affect the definitions `names` of a program."""
    defined = {
        node.name for each in program.modules.values() for node in each.tree.body if isinstance(node, Definition)
    }
    statements = [
        each
        for module in program.modules.values()
        for each in _statements(program, module, Purity(program, module, PURE - defined))
    ]
    reach = _Reach(program, statements, set(names))
    kept = set[Statement]()
    while True:
        active = {each.module.name for each in kept}
        before = reach.size()
        found = [each for each in statements if each not in kept and (reach.uses(each) or active & {*each.loads})]
        kept.update(found)
        for each in (each for each in found if not isinstance(each.node, Import)):
            reach.add_code(each)
        # An import that is kept only for the side effects of its module uses nothing of it.
        for each in [each for each in kept if reach.uses(each)]:
            reach.add_imports(each)
        if not found and before == reach.size():
            counted = [each for each in statements if each in kept]
            digests = _digests(counted, reach.mentions) | _binaries(program)
            return Dependencies(digests, frozenset(reach.mentions), counted, _bound(statements) - _bound(counted))


def _bound(statements: Iterable[Statement]) -> frozenset[tuple[str, str]]:
    return frozenset((each.module.name, name) for each in statements for name in each.binds)


class _Reach:
    """The names, and the whole modules, that the code found so far may use."""

    def __init__(self, program: Program, statements: Sequence[Statement], names: set[str]) -> None:
        self.mentions, self._program, self._whole = names, program, set(program.scripts)
        self._imports = {
            each: [node for node in ast.walk(each.node) if isinstance(node, Import)] for each in statements
        }
        taken = (node for nodes in self._imports.values() for node in nodes if isinstance(node, ast.ImportFrom))
        self._objects = {alias.name for node in taken for alias in node.names if alias.asname}
        self._attributes: dict[str, set[str]] = {}

    def size(self) -> tuple[int, int]:
        return len(self.mentions), len(self._whole)

    def uses(self, statement: Statement) -> bool:
        mentioned = not self.mentions.isdisjoint(statement.binds) or not REFLECTION.isdisjoint(self.mentions)
        return mentioned or not statement.inert or statement.module.name in self._whole

    def add_code(self, statement: Statement) -> None:
        nodes = list(ast.walk(statement.node))
        self.mentions.update(_mentions(statement.node))
        self._objects.update(_as_objects(nodes))
        for node in nodes:
            if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
                self._attributes.setdefault(node.value.id, set()).add(node.attr)

    def add_imports(self, statement: Statement) -> None:
        for node in self._imports[statement]:
            self.mentions.update(_mentions(node))
            if _is_star(node):
                self.mentions.add("__all__")
            for package in (
                imported_names(statement.module, node, each)[-1:] for each in node.names if each.name == "*"
            ):
                exported = [f"{base}.{name}." for base in package for name in self.mentions]  # as submodules
                self._whole.update(each for each in self._program.modules if f"{each}.".startswith(tuple(exported)))
            for name, modules in _imported_modules(self._program, statement.module, node):
                if not name or name in self._objects or statement.module.name in self._whole:
                    self._whole.update(modules)
                elif modules:
                    self.mentions |= self._attributes.get(name, set())


def _as_objects(nodes: Sequence[ast.AST]) -> Iterator[str]:
    """Yield the names that code may use other than as `name.attribute`. If one is a module, all of it counts."""
    bases = {id(node.value) for node in nodes if isinstance(node, ast.Attribute) and not node.attr.startswith("__")}
    for node in nodes:
        if isinstance(node, ast.Name) and id(node) not in bases:
            yield node.id
        elif isinstance(node, ast.Attribute):
            yield node.attr
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and _DOTTED_NAME.fullmatch(node.value):
            yield from re.split("[.:]", node.value)


def _is_star(node: Import) -> bool:
    return any(alias.name == "*" for alias in node.names)


def _binaries(program: Program) -> dict[str, str]:
    return {
        f"{name}{file.suffix}": hashlib.sha256(file.read_bytes()).hexdigest() for name, file in program.binaries.items()
    }


def _statements(program: Program, module: Module, pure: Purity) -> Iterator[Statement]:
    if ast.get_docstring(module.tree) is not None:
        yield Statement(module, module.tree.body[0], frozenset({"__doc__"}), inert=True)
    for node in module.tree.body:
        if isinstance(node, Import):
            yield from (_import_statement(program, module, node, alias) for alias in node.names)
        elif isinstance(node, ast.If) and is_main_block(node):
            yield from (Statement(module, each, frozenset(), inert=False) for each in node.orelse)
        elif not is_comment(node):
            yield Statement(module, node, frozenset(bound_names(node)), is_inert(node, pure))


def _import_statement(program: Program, module: Module, node: Import, alias: ast.alias) -> Statement:
    single = ast.Import([alias]) if isinstance(node, ast.Import) else ast.ImportFrom(node.module, [alias], node.level)
    loads = tuple(name for name in imported_names(module, node, alias) if name in program.modules)
    inert = alias.name != "*" and getattr(node, "module", "") != "__future__"
    return Statement(module, single, frozenset({alias.asname or alias.name.partition(".")[0]}), inert, loads)


def _imported_modules(program: Program, module: Module, node: Import) -> Iterator[tuple[str, list[str]]]:
    """Yield each name that an import binds, with the own modules that can be reached through it."""
    for alias in (alias for alias in node.names if alias.name != "*"):
        names = imported_names(module, node, alias)
        for name in names[:1] if isinstance(node, ast.Import) else names[-1:]:
            reached = [each for each in program.modules if f"{each}.".startswith(f"{name}.")]
            # Attributes are followed one step, so a package counts as a whole.
            yield (alias.asname or alias.name) if reached == [name] else "", reached


def _mentions(statement: ast.AST) -> Iterator[str]:
    """Yield the names that a statement may use, including those in strings such as "idea.Network"."""
    comments = {id(each.value) for each in ast.walk(statement) if isinstance(each, ast.Expr) and is_comment(each)}
    local = set(_local_uses(statement, frozenset()))
    for node in ast.walk(statement):
        if isinstance(node, ast.Name):
            yield from () if id(node) in local and node.id != "cuda" else (node.id,)
        elif isinstance(node, ast.alias):
            yield node.name
        elif isinstance(node, ast.ImportFrom):
            yield from {node.module or "", *(f"{node.module}.{alias.name}" for alias in node.names)} & REFLECTION
        elif isinstance(node, ast.arg) and node.arg == "device":
            yield "device="
        elif runs_for_each_subclass(node):
            yield "__subclasses__"
        elif isinstance(node, ast.keyword):
            yield from {node.arg or "", ast.unparse(node)} & REFLECTION
        elif isinstance(node, ast.Attribute):
            # `network.eval()` is not the built-in.
            name = f"{node.value.id}.{node.attr}" if isinstance(node.value, ast.Name) else ""
            yield from {node.attr, name} & (REFLECTION - {"eval", "exec"} | DOCSTRING_READERS | {"cuda"})
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in comments:
            words = re.split("[.:]", node.value) if _DOTTED_NAME.fullmatch(node.value) else ()
            yield from (word for word in words if word not in REFLECTION)


def _local_uses(node: ast.AST, local: frozenset[str]) -> Iterator[int]:
    """Yield the IDs of the names that certainly are parameters or variables of a function."""
    if isinstance(node, ast.Name) and node.id in local:
        yield id(node)
    if isinstance(node, ast.FunctionDef):
        arguments = {each.arg for each in ast.iter_child_nodes(node.args) if isinstance(each, ast.arg)}
        declared = {name for each in ast.walk(node) if isinstance(each, ast.Global) for name in each.names}
        inner = (local | arguments | {name for each in node.body for name in _assigned(each)}) - declared
        yield from (found for each in node.body for found in _local_uses(each, inner))
    else:  # a class body reads a name that it also assigns from the module
        inner = frozenset() if isinstance(node, ast.ClassDef) else local
        yield from (found for each in ast.iter_child_nodes(node) for found in _local_uses(each, inner))


def _assigned(node: ast.AST) -> Iterator[str]:
    """Yield the names that a statement assigns in its own scope."""
    if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        yield node.id
    elif not isinstance(node, Definition | ast.Lambda | ast.comprehension):
        yield from (name for each in ast.iter_child_nodes(node) for name in _assigned(each))


def _digests(statements: Iterable[Statement], mentions: set[str]) -> dict[str, str]:
    docstrings = not DOCSTRING_READERS.isdisjoint(mentions)
    by_file: dict[str, list[Any]] = {}
    for each in statements:
        by_file.setdefault(each.module.title, []).append(_canonical(each.node, docstrings))
    return {title: hashlib.sha256(ascii(trees).encode()).hexdigest() for title, trees in by_file.items()}


def _canonical(node: Any, docstrings: bool) -> Any:
    """Convert a syntax tree to nested lists. Unlike `ast.dump`, this is the same in all versions of Python."""
    if isinstance(node, list):
        return [_canonical(each, docstrings) for each in node if docstrings or not is_comment(each)]
    if isinstance(node, ast.Constant):
        return ascii(node.value)
    if not isinstance(node, ast.AST):
        return node
    fields = ((name, _canonical(value, docstrings)) for name, value in sorted(ast.iter_fields(node)))
    return [type(node).__name__, *([name, value] for name, value in fields if value not in (None, []))]
