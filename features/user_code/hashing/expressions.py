"""The values of path expressions, such as `Path(__file__).parent / "lib"`, without running the user's code."""

import ast
import os
import posixpath
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

_OS_PATH = ("join", "dirname", "basename", "split", "normpath", "expanduser", "expandvars")
_FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{f"os.path.{name}": getattr(posixpath, name) for name in _OS_PATH},
    **{f"pathlib.{name}": Path for name in ("Path", "PurePath", "PosixPath")},
    **{"str": str, "list": list, "tuple": tuple, "dict": dict, "pathlib.Path.home": Path.home},
    **{"os.fspath": os.fspath, "os.getenv": os.getenv, "os.environ.get": os.getenv},
}
_CONSTANTS = {"os.pardir": "..", "os.curdir": ".", "os.sep": "/", "os.path.pardir": "..", "os.path.sep": "/"}
_METHODS = frozenset({"joinpath", "expanduser", "with_name", "with_suffix", "as_posix", "format", "replace", "get"})


@dataclass(frozen=True)
class Imported:
    """A module, or a name in one, by its dotted name."""

    name: str


@dataclass
class Scope:
    """What is known where an expression stands.

    names   name, or `self.name` -> value
    folder  the working folder
    member  returns the value of a dotted name in one of the user's modules, or the argument
    """

    names: Mapping[str, Any]
    folder: Path
    member: Callable[[Imported], Any]

    def value(self, node: ast.AST) -> Any:
        """Return the value of an expression; None if it is unknown."""
        try:
            return self._value(node)
        except LookupError, TypeError, ValueError, AttributeError, OSError, RuntimeError:
            return None

    def dotted(self, node: ast.AST) -> str:
        """Return the full name of an imported or built-in function, such as `os.path.join` for `osp.join`; or ""."""
        found = self.value(node)
        if not isinstance(found, Imported):
            return ""
        return found.name.removeprefix("os.") if _is_sys(found) else found.name

    def _known(self, node: ast.AST) -> Any:
        if (value := self._value(node)) is None or isinstance(value, Imported):
            raise LookupError
        return value

    def _value(self, node: ast.AST) -> Any:
        match node:
            case ast.Constant(value):
                return value
            case ast.Name(name):
                return self.names.get(name, Imported(name))
            case ast.List(entries) | ast.Tuple(entries):
                return [self.value(entry) for entry in entries]
            case ast.Dict(keys, values):
                return {self.value(key): self.value(value) for key, value in zip(keys, values, strict=True) if key}
        return (
            self._computed(node)
            if isinstance(node, ast.JoinedStr | ast.BinOp | ast.BoolOp | ast.UnaryOp)
            else self._part(node)
        )

    def _computed(self, node: ast.AST) -> Any:
        match node:
            case ast.JoinedStr(parts):
                fields = (part.value if isinstance(part, ast.FormattedValue) else part for part in parts)
                return "".join(str(self._known(each)) for each in fields)
            case ast.BinOp(left, ast.Div(), right):
                return Path(self._known(left), self._known(right))
            case ast.BinOp(left, ast.Add(), right):
                return self._known(left) + self._known(right)
            case ast.BoolOp(ast.Or(), options):
                return next(filter(None, map(self.value, options)), None)
            case ast.UnaryOp(ast.USub(), operand):
                return -self._known(operand)
        return None

    def _part(self, node: ast.AST) -> Any:
        match node:
            case ast.Subscript(inner, index):
                return (os.environ if self.dotted(inner) == "os.environ" else self._known(inner))[self._known(index)]
            case ast.Attribute(ast.Name("self"), name):
                return self.names.get(f"self.{name}")
            case ast.Attribute(inner, name):
                return self._attribute(self._value(inner), name)
            case ast.Call(function, arguments, keywords):
                called = self._function(self._value(function))
                return called(*map(self._known, arguments), **{str(k.arg): self.value(k.value) for k in keywords})
        return None

    def _attribute(self, value: Any, name: str) -> Any:
        if isinstance(value, Imported):
            return _CONSTANTS.get(full := f"{value.name}.{name}") or self.member(Imported(full))
        if isinstance(value, Path) and name in ("resolve", "absolute"):
            return getattr(self.folder / value, name)
        if isinstance(value, Path | str | dict) and (name in _METHODS or name in ("parent", "parents", "name", "stem")):
            # `Path.replace` would move a file.
            return None if isinstance(value, Path) and name == "replace" else getattr(value, name)
        return value.get(name) if isinstance(value, dict) else None

    def _function(self, function: Any) -> Any:
        if not isinstance(function, Imported):
            return function  # a method from `_attribute`; nothing else that is known can be called
        here: dict[str, Callable[..., Any]] = {
            "os.getcwd": partial(str, self.folder),
            "pathlib.Path.cwd": partial(Path, self.folder),
            "os.path.abspath": lambda path: os.path.normpath(self.folder / path),
            "os.path.realpath": lambda path: os.path.realpath(self.folder / path),
        }
        return here.get(function.name) or _FUNCTIONS[function.name]


def _is_sys(value: Any) -> bool:
    return isinstance(value, Imported) and value.name.startswith("os.sys.")
