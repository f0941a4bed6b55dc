"""What a function or class declares, read from its syntax tree so that planning need not run the user's imports."""

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from features.errors import ConfigError
from features.user_code.modules import Module, Program, imported_names

_MAX_ALIASES = 20  # names that refer to other names; more than this is a cycle


@dataclass(frozen=True)
class Declaration:
    """A function, a class or an assigned expression, and the module in which its names are looked up."""

    module: Module
    node: ast.AST

    @property
    def where(self) -> str:
        """The file and the line, for messages."""
        return f"{self.module.title}, line {getattr(self.node, 'lineno', 1)}"


def look_up(program: Program, module: Module, name: str, depth: int = 0) -> Declaration | None:
    """Find the last top-level definition of a name, following imports of own modules. None if it is not plain."""
    if depth >= _MAX_ALIASES:
        return None

    for node in reversed(module.tree.body):
        if (value := _definition(node, name)) is not None:
            return follow(program, Declaration(module, value), depth + 1)
        if not isinstance(node, ast.ImportFrom):
            continue
        for alias in node.names:
            source = imported_names(module, node, ast.alias("*"))[-1:]
            if (alias.asname or alias.name) in (name, "*") and source and source[0] in program.modules:
                original = name if alias.name == "*" else alias.name
                if found := look_up(program, program.modules[source[0]], original, depth + 1):
                    return found
    return None


def follow(program: Program, declared: Declaration, depth: int = 0) -> Declaration:
    """Replace a name, or `module.name`, with what it refers to, if that is known."""
    if isinstance(declared.node, ast.Name):
        return look_up(program, declared.module, declared.node.id, depth) or declared
    if isinstance(declared.node, ast.Attribute) and (module := program.modules.get(ast.unparse(declared.node.value))):
        return look_up(program, module, declared.node.attr, depth) or declared
    return declared


def may_define(module: Module, name: str) -> bool:
    """Return whether a module may bind a name at all, for example under a condition."""
    for node in ast.walk(module.tree):
        stored = node.id if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store) else None
        if {name, "*"} & {stored, getattr(node, "asname", None) or getattr(node, "name", None)}:
            return True
    return False


def lineage(program: Program, declared: Declaration, depth: int = 0) -> Iterator[Declaration]:
    """Yield a class and its bases, depth first. A base that is not the user's own is yielded as an expression."""
    yield declared
    if isinstance(declared.node, ast.ClassDef) and depth < _MAX_ALIASES:
        for base in declared.node.bases:
            yield from lineage(program, follow(program, Declaration(declared.module, base)), depth + 1)


def member(program: Program, declared: Declaration, name: str) -> Declaration | None:
    """Find an attribute or method in the body of a class or of its own bases."""
    for each in lineage(program, declared):
        if isinstance(each.node, ast.ClassDef):
            for node in reversed(each.node.body):
                if (value := _definition(node, name)) is not None:
                    return follow(program, Declaration(each.module, value))
    return None


def literal(declared: Declaration, what: str, example: str) -> Any:
    """Return the value of a literal. Raises ConfigError for an expression that would have to be run."""
    try:
        return ast.literal_eval(declared.node)
    except ValueError, TypeError:
        raise ConfigError(
            f"{what} is read without running the file ({declared.where}); write it out, as in {example}"
        ) from None


def parameters_of(declared: Declaration | None, positional: int) -> dict[str, bool] | None:
    """Return name -> is required, for the parameters of a function after the `positional` ones.

    None if the function may accept others: it is decorated, takes `**options`, or is not a plain function.
    """
    node = declared.node if declared else None
    if not isinstance(node, ast.FunctionDef) or node.decorator_list or node.args.kwarg or node.args.vararg:
        return None
    arguments = [*node.args.posonlyargs, *node.args.args]
    required = len(arguments) - len(node.args.defaults)
    named = {argument.arg: number < required for number, argument in enumerate(arguments) if number >= positional}
    keywords = zip(node.args.kwonlyargs, node.args.kw_defaults, strict=True)
    return named | {argument.arg: default is None for argument, default in keywords}


def _definition(node: ast.stmt, name: str) -> ast.AST | None:
    """Return the function, class or value with which a statement defines a name."""
    if isinstance(node, ast.FunctionDef | ast.ClassDef):
        return node if node.name == name else None
    if not isinstance(node, ast.Assign | ast.AnnAssign):
        return None
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    return node.value if any(isinstance(target, ast.Name) and target.id == name for target in targets) else None
