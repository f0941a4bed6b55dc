"""Whether the user's code may compute with its videos' names, which then enter the key."""

import ast

from features.user_code.hashing.digest import Dependencies

_MESSAGES = ("print", "log", "debug", "info", "warn", "warning", "error", "exception")


def may_read_names(code: Dependencies) -> bool:
    """Look for a name outside messages. Unlike watching the code run, this covers a loader's workers."""
    return any(_may_read_name(statement.node) for statement in code.statements)


def _may_read_name(node: ast.AST) -> bool:
    match node:
        case ast.Raise():
            return False
        case ast.Assert(test=test):
            return _may_read_name(test)
        case ast.Expr(value=ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name))) if name in _MESSAGES:
            return False
        case ast.Attribute(value=ast.Name(id="self" | "cls" | "os")):
            return False
        case ast.Attribute(value=ast.Call(func=ast.Name(id="Path"))):
            pass
        case ast.Attribute(attr="id" | "name", ctx=ast.Load()):
            return True
        case ast.Constant(value="video"):  # the key of the name in an item of `Windows` or `Bags`
            return True
        case ast.Call() if ast.unparse(node.func).endswith(("getattr", "attrgetter")):
            if any(isinstance(each, ast.Constant) and each.value in ("id", "name") for each in node.args):
                return True
    return any(map(_may_read_name, ast.iter_child_nodes(node)))
