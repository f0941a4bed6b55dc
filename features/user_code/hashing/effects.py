"""Which top-level statements do nothing but define names, so that they matter only to code that uses these names."""

import ast
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TypeGuard

from features.user_code.modules import Import, Module, Program, imported_names

Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef

# Library functions that do nothing but return a value, as decorators or in a definition.
PURE = frozenset(
    {
        *("staticmethod", "classmethod", "property", "setter", "abstractmethod", "dataclass", "field"),
        *("cache", "lru_cache", "cached_property", "contextmanager", "no_grad", "enable_grad", "inference_mode"),
    }
)
# Library functions that only build a value, as in a model's settings. `*` stands for any function of a module.
_CONTAINERS = frozenset({"dict", "argparse.Namespace", "types.SimpleNamespace", "collections.OrderedDict"})
_VALUE_FUNCTIONS = _CONTAINERS | {
    *("list", "tuple", "set", "frozenset", "range", "slice", "int", "float", "bool", "str", "len", "min", "max", "sum"),
    *("abs", "round", "sorted", "zip", "enumerate", "math.*", "os.path.*", "os.getenv", "os.environ.get"),
    *("os.cpu_count", "pathlib.Path", "re.compile", "logging.getLogger", "typing.TypeVar", "collections.namedtuple"),
    *("functools.partial", "itertools.product", "torch.device", "torch.cuda.is_available", "torch.cuda.device_count"),
    *("numpy.array", "numpy.geomspace", "numpy.float32", "numpy.float64", "torch.tensor"),
    *(f"{module}.{name}" for module in ("numpy", "torch") for name in ("arange", "linspace", "logspace", "eye")),
    *(f"{module}.{name}" for module in ("numpy", "torch") for name in ("zeros", "ones", "full")),
    *(f"torch.nn.{name}Loss" for name in ("MSE", "L1", "SmoothL1", "BCE", "BCEWithLogits", "CrossEntropy")),
}
_ITERATORS = frozenset({"zip", "enumerate", "itertools.product"})
_VALUE_METHODS = frozenset({"resolve", "absolute", "expanduser", "tolist"})


class Purity:
    """Tells the calls at the top level of a module that do nothing but return a value."""

    def __init__(self, program: Program, module: Module, decorators: frozenset[str]) -> None:
        self._decorators = decorators
        imports = [(node, alias) for node in module.tree.body if isinstance(node, Import) for alias in node.names]
        self._imports = {
            alias.asname or alias.name.partition(".")[0]: names[-1 if alias.asname or hasattr(node, "level") else 0]
            for node, alias in imports
            if (names := imported_names(module, node, alias)) and names[0] not in program.modules
        }
        others = [node for node in module.tree.body if not isinstance(node, Import)]
        bindings = Counter(name for node in others for name in _all_bound_names(node))
        own = [alias.asname or alias.name for _, alias in imports if (alias.asname or alias.name) not in self._imports]
        self._bound, self._starred = {*bindings, *own}, any(alias.name == "*" for _, alias in imports)
        self._records = {node.name for node in others if _is_record(node) and bindings[node.name] == 1}
        # Reading any other value may run code or use up an iterator.
        self._data: set[str] = set()
        for node in others:
            if isinstance(node, ast.Assign | ast.AnnAssign) and node.value and self._is_data(node.value):
                self._data |= {name for name in bound_names(node) if bindings[name] == 1}

    def allows(self, call: ast.Call) -> bool:
        """Return whether a call has no effect, apart from those of the calls in its arguments."""
        function = call.func
        name = self._library_name(call.func)
        if ast.unparse(function).rpartition(".")[2] in self._decorators:
            return True
        keywords = {each.arg for each in call.keywords}
        if isinstance(function, ast.Name) and function.id in self._records:
            return None not in keywords and not any(isinstance(each, ast.Starred) for each in call.args)
        if isinstance(function, ast.Attribute) and function.attr in _VALUE_METHODS:
            return isinstance(function.value, ast.Call | ast.Attribute) and self._is_data(function.value)
        if _VALUE_FUNCTIONS.isdisjoint((name, f"{name.rpartition('.')[0]}.*")) or "out" in keywords:
            return False
        read = [each.value for each in call.keywords if each.arg is None or name not in _CONTAINERS]
        return all(map(self._is_data, [*call.args, *read]))

    def _library_name(self, node: ast.AST) -> str:
        """Return the full name of a built-in or of a library's function; "" for anything of the user's."""
        if isinstance(node, ast.Attribute):
            return (base := self._library_name(node.value)) and f"{base}.{node.attr}"
        if not isinstance(node, ast.Name) or node.id in self._bound or self._starred:
            return ""
        return self._imports.get(node.id, node.id)

    def _is_data(self, value: ast.AST) -> bool:
        loops = {each.id for each in ast.walk(value) if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)}
        for node in ast.walk(value):
            if isinstance(node, ast.Name) and not ({node.id} & (self._data | loops) or self._library_name(node)):
                return False
            lazy = isinstance(node, ast.Call) and self._library_name(node.func) in _ITERATORS
            if isinstance(node, ast.Lambda | ast.GeneratorExp) or (lazy and node is value):
                return False
            if isinstance(node, ast.Call) and not self.allows(node):
                return False
        return True


def _is_record(node: ast.stmt) -> TypeGuard[ast.ClassDef]:
    """Return whether a statement defines a data class whose constructor only stores its arguments."""
    if not isinstance(node, ast.ClassDef) or node.bases or node.keywords or len(node.decorator_list) != 1:
        return False
    hooks = any(getattr(each, "name", "").startswith("__") for each in node.body)
    factories = (ast.unparse(each.value) for each in ast.walk(node) if getattr(each, "arg", "") == "default_factory")  # type: ignore[attr-defined]
    decorator = ast.unparse(node.decorator_list[0]).partition("(")[0].rpartition(".")[2]
    return decorator == "dataclass" and not hooks and {"list", "dict", "set", "tuple"}.issuperset(factories)


def _all_bound_names(node: ast.stmt) -> Iterator[str]:
    """Yield the global names that a statement may bind, also under a condition or from inside a function."""
    yield from bound_names(node)
    for each in ast.walk(node):
        if isinstance(each, ast.Global):
            yield from each.names
        elif each is not node and isinstance(each, Definition | ast.alias) and not isinstance(node, Definition):
            yield getattr(each, "asname", None) or each.name


def bound_names(node: ast.stmt) -> Iterator[str]:
    """Yield the names that a statement defines."""
    if isinstance(node, Definition):
        yield node.name
    else:
        yield from (
            each.id for each in ast.walk(node) if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)
        )


def is_inert(node: ast.stmt, pure: Purity) -> bool:
    """Return whether running a statement does nothing but define names."""
    if isinstance(node, ast.Assign | ast.AnnAssign):
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        plain = all(isinstance(each, ast.Name | ast.Tuple | ast.Store) for one in targets for each in ast.walk(one))
        return plain and _has_no_effect([node], pure)
    if not isinstance(node, Definition):
        return is_comment(node)
    called = [each if isinstance(each, ast.Call) else ast.Call(each, [], []) for each in node.decorator_list]
    if isinstance(node, ast.ClassDef):
        body = all(is_inert(each, pure) for each in node.body)
        return body and not runs_for_each_subclass(node) and _has_no_effect([*called, *node.bases], pure)
    return node.name != "__getattr__" and _has_no_effect([*called, node.args], pure)


def runs_for_each_subclass(node: ast.AST) -> bool:
    """Return whether a class has a metaclass or a hook, which may register the classes that derive from it."""
    if not isinstance(node, ast.ClassDef):
        return False
    keywords = {ast.unparse(each) for each in node.keywords} - {"metaclass=ABCMeta", "metaclass=abc.ABCMeta"}
    return bool(keywords) or any(getattr(each, "name", "") == "__init_subclass__" for each in node.body)


def _has_no_effect(nodes: Iterable[ast.AST], pure: Purity) -> bool:
    parts = [each for node in nodes for each in ast.walk(node)]
    calls = (each for each in parts if isinstance(each, ast.Call))
    return all(map(pure.allows, calls)) and not any(isinstance(each, ast.NamedExpr) for each in parts)


def is_comment(node: ast.AST) -> bool:
    """Return whether a statement is a docstring, another bare constant, or `pass`."""
    return isinstance(node, ast.Pass) or (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant))
