"""The code that a model's training depends on: all of its class but `score`, unless the rest may call that method."""

import ast
import copy
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Any, NoReturn

from features.user_code.hashing.declarations import Declaration, lineage
from features.user_code.hashing.digest import Dependencies, find_dependencies
from features.user_code.hashing.effects import PURE, Definition, Purity, is_inert
from features.user_code.modules import Import, Module, Program

_SCORE = "score"
PASSIVE_BASES = frozenset({"object", "ABC", "Module"})  # any other class of a library may call `score`
# These find a method without its name, or by a computed one.
_LOOKUPS = frozenset({"getmembers", "getsource", "methodcaller", "attrgetter", "__getattribute__"})
_LOOKUPS_BY_TEXT = frozenset({"getattr", "vars", "__dict__"})


def training_dependencies(program: Program, declared: Declaration, name: str) -> Dependencies | None:
    """Find the code that can affect `fit` of the class `name`. None if that may include `score`."""
    classes = list(lineage(program, declared))
    if not all(_has_plain_score(program, each) for each in classes):
        return None
    nodes = [each.node for each in classes]
    modules = {title: _without_score(module, nodes) for title, module in program.modules.items()}
    found = find_dependencies(replace(program, modules=modules), [name])
    return None if _may_reach_score(found) else found


def _has_plain_score(program: Program, declared: Declaration) -> bool:
    """Return whether neither creating a class nor a library that it derives from can run its `score`."""
    node = declared.node
    if not isinstance(node, ast.ClassDef):
        return ast.unparse(node).rpartition(".")[2] in PASSIVE_BASES
    decorators = {ast.unparse(each).partition("(")[0].rpartition(".")[2] for each in node.decorator_list}
    pure = Purity(program, declared.module, PURE)
    plain = all(is_inert(each, pure) for each in node.body if _is_score(each))
    return plain and decorators <= {"dataclass"} and all("ABCMeta" in ast.unparse(each) for each in node.keywords)


def _is_score(node: ast.stmt) -> bool:
    return isinstance(node, ast.FunctionDef) and node.name == _SCORE


def _without_score(module: Module, classes: Sequence[ast.AST]) -> Module:
    tree = copy.copy(module.tree)
    tree.body = [copy.copy(node) if node in classes else node for node in tree.body]
    for node, original in zip(tree.body, module.tree.body, strict=True):
        if node is not original and isinstance(node, ast.ClassDef):
            node.body = [each for each in node.body if not _is_score(each)]
    return replace(module, tree=tree)


def _may_reach_score(code: Dependencies) -> bool:
    nodes = [node for each in code.statements for node in ast.walk(each.node)]
    attributes = {node.attr for node in nodes if isinstance(node, ast.Attribute)}
    names = attributes | {node.id for node in nodes if isinstance(node, ast.Name)}
    if _SCORE in attributes or names & _LOOKUPS or code.mentions & {"eval", "exec"}:
        return True
    if names & _LOOKUPS_BY_TEXT and any(isinstance(node, ast.Constant) and node.value == _SCORE for node in nodes):
        return True
    imports = (each for each in code.statements if isinstance(each.node, Import) and not each.loads)
    libraries = {name for each in imports for name in each.binds}
    return any(_has_alias(node) or _computes_attribute(node, libraries) for node in nodes)


def _has_alias(node: ast.AST) -> bool:
    """Return whether the body of a class uses the method, as in `__call__ = score`."""
    body = [each for each in node.body if not isinstance(each, Definition)] if isinstance(node, ast.ClassDef) else ()
    return any(isinstance(part, ast.Name) and part.id == _SCORE for each in body for part in ast.walk(each))


def _computes_attribute(node: ast.AST, libraries: set[str]) -> bool:
    """Return whether a node is a `getattr` with a computed name, except on a library, as in `getattr(nn, name)`."""
    if not isinstance(node, ast.Call) or getattr(node.func, "id", "") != "getattr" or len(node.args) < 2:
        return False
    return not isinstance(node.args[1], ast.Constant) and ast.unparse(node.args[0]).partition(".")[0] not in libraries


@contextmanager
def score_disabled(cls: type) -> Iterator[None]:
    """Make `score` raise in the block. A library that is given the instance may call it, which no key would cover."""
    with ExitStack() as stack:
        for each in (each for each in cls.__mro__ if _SCORE in vars(each)):
            stack.callback(setattr, each, _SCORE, vars(each)[_SCORE])
            setattr(each, _SCORE, _reject_call)
        yield


def _reject_call(*arguments: Any, **keywords: Any) -> NoReturn:
    raise RuntimeError("fit calls score in a way that its key cannot follow; write self.score somewhere in fit")
