"""Static analysis of OpenMMLab configs: the files that they depend on and the classes that they declare."""

import ast
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import yaml

from features.errors import ConfigError, PackageMissing
from features.utils.readers.safe_read import reading

# Location of the bundled configs within each package.
CONFIGS_DIR = ".mim/configs"
INSTALL_COMMAND = 'pip install --no-deps -r "$(features workflow)/requirements/openmmlab.lock"'
DATA_SUFFIXES = (".json", ".yaml", ".yml")  # mmengine also inherits from these


def package_folder(package: str) -> Path:
    """Return a package's directory. Raises PackageMissing if it is not installed."""
    spec = find_spec(package)
    if spec is None or spec.origin is None:
        raise PackageMissing(f"{package} is not installed; {INSTALL_COMMAND}")
    return Path(spec.origin).parent


def inherited_files(path: Path, children: tuple[Path, ...] = ()) -> Iterator[Path]:
    """Yield a config and all configs that it inherits from, depth first. Raises ConfigError for a cycle."""
    if path.resolve() in children:
        raise ConfigError(f"config {path} inherits from itself; correct its _base_")
    yield path
    for base in _bases(path):
        yield from inherited_files(base, (*children, path.resolve()))


def config_dependencies(path: Path) -> list[Path]:
    """Return every file that loading a config reads: base configs, the user's modules and `from_file` metainfo.

    Installed packages count as software rather than inputs, and are excluded.
    """
    files = list(inherited_files(path))
    for file in files:  # the list grows during iteration
        for referenced in _referenced_files(file):
            if referenced not in files:
                files += inherited_files(referenced)
    return files


def declared_classes(path: Path) -> tuple[str, ...]:
    """Return the `metainfo` class names of a config or its nearest base config; () if there are none."""
    for file in inherited_files(path):
        tree = syntax_tree(file)
        variables = _variables(tree)
        candidates = [variables.get("metainfo"), *_values_of_key(tree, "metainfo")]
        for metainfo in filter(None, candidates):
            for classes in _values_of_key(_resolve_variable(metainfo, variables), "classes"):
                names = _literal_or_none(_resolve_variable(classes, variables))
                if isinstance(names, str | list | tuple):
                    return (names,) if isinstance(names, str) else tuple(map(str, names))
    return ()


def declared_class_count(path: Path) -> int:
    """Return `num_classes` of the box heads in a config or its nearest base config; 0 unless it is one number."""
    for file in inherited_files(path):
        tree = syntax_tree(file)
        values = [value for head in _values_of_key(tree, "bbox_head") for value in _values_of_key(head, "num_classes")]
        if values:
            first, *others = (_literal_or_none(_resolve_variable(value, _variables(tree))) for value in values)
            return first if isinstance(first, int) and all(other == first for other in others) else 0
        if not _is_installed(file) and b"num_classes" in file.read_bytes():
            return 0  # the user may set it in another way, such as `model.bbox_head.num_classes = 3`
    return 0


def _variables(tree: ast.Module) -> dict[str, ast.expr]:
    return {name: node.value for node in tree.body if isinstance(node, ast.Assign) and (name := assigned_name(node))}


def syntax_tree(path: Path) -> ast.Module:
    """Parse a Python config. The tree is empty for a JSON or YAML config."""
    with reading(path, "Python config", ConfigError, "choose another config"):
        return ast.parse("" if path.suffix in DATA_SUFFIXES else path.read_text(encoding="utf-8"))


def assigned_name(node: ast.Assign) -> str:
    """Return the name of the assigned variable; "" if the target is not a plain name."""
    return node.targets[0].id if isinstance(node.targets[0], ast.Name) else ""


def _bases(path: Path) -> Iterator[Path]:
    """Yield the configs listed in `_base_` or imported under `with read_base():`."""
    if path.suffix in DATA_SUFFIXES:
        with reading(path, "JSON or YAML config", ConfigError, "choose another config"):
            yield from _base_paths(path, yaml.safe_load(path.read_text(encoding="utf-8")).get("_base_", ()))
    for node in syntax_tree(path).body:
        if isinstance(node, ast.Assign) and assigned_name(node) == "_base_":
            with reading(path, "config with a literal _base_", ConfigError, "list its files as strings"):
                yield from _base_paths(path, ast.literal_eval(node.value))
        elif isinstance(node, ast.With):
            for entry in node.body:
                if isinstance(entry, ast.ImportFrom) and entry.level and entry.module:
                    yield path.absolute().parents[entry.level - 1] / f"{entry.module.replace('.', '/')}.py"
                elif isinstance(entry, ast.ImportFrom) and entry.module:
                    yield from _module_files(entry.module)[-1:]


def _base_paths(path: Path, bases: Any) -> Iterator[Path]:
    """Yield the paths of a config's `_base_` files, resolving `package::path` entries."""
    for base in [bases] if isinstance(bases, str) else bases:
        package, _, name = base.rpartition("::")
        yield package_folder(package) / CONFIGS_DIR / name if package else path.parent / name


def _referenced_files(path: Path) -> Iterator[Path]:
    """Yield the `from_file` files that a config names, and its imported modules that are not installed."""
    tree = syntax_tree(path)
    for name in map(_literal_or_none, _values_of_key(tree, "from_file")):
        # mmpose looks in the working directory first, and then among its own files.
        if isinstance(name, str) and Path(name).is_file():
            yield Path(name).absolute()
    yield from (file for file in _imported_files(path, tree) if not _is_installed(file))


def _imported_files(path: Path, tree: ast.Module) -> Iterator[Path]:
    """Yield the source files of modules in a config's import statements and `imports` entries."""
    for names in map(_literal_or_none, _values_of_key(tree, "imports")):  # of `custom_imports`
        for name in names if isinstance(names, list | tuple) else [names]:
            yield from _module_files(str(name))
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (file for alias in node.names for file in _module_files(alias.name))
        elif isinstance(node, ast.ImportFrom):
            folder = path.absolute().parents[node.level - 1] if node.level else None
            for alias in node.names:
                yield from _module_files(".".join(filter(None, (node.module, alias.name))), folder)


def _module_files(name: str, folder: Path | None = None) -> list[Path]:
    """Return the source files that importing a module would run, outermost package first, without importing it."""
    parts = name.split(".")
    for root in [folder] if folder else _import_roots(parts[0]):
        stems = [root.joinpath(*parts[: depth + 1]) for depth in range(len(parts))]
        candidates = [file for stem in stems for file in (stem / "__init__.py", Path(f"{stem}.py"))]
        if files := [file for file in candidates if file.is_file()]:
            return files
    return []


def _import_roots(package: str) -> list[Path]:
    return [] if package in sys.stdlib_module_names else [Path(entry).absolute() for entry in sys.path]


def _is_installed(file: Path) -> bool:
    installed = {Path(sysconfig.get_path(name)) for name in ("purelib", "platlib")}
    return not installed.isdisjoint(file.parents) or not {"site-packages", "dist-packages"}.isdisjoint(file.parts)


def _values_of_key(tree: ast.AST, name: str) -> Iterator[ast.expr]:
    """Yield every value of `dict(name=...)` and `{"name": ...}` under a node."""
    for node in ast.walk(tree):
        if isinstance(node, ast.keyword) and node.arg == name:
            yield node.value
        elif isinstance(node, ast.Dict):
            pairs = zip(node.keys, node.values, strict=True)
            yield from (value for key, value in pairs if isinstance(key, ast.Constant) and key.value == name)


def _resolve_variable(node: ast.expr, variables: dict[str, ast.expr]) -> ast.expr:
    return variables.get(node.id, node) if isinstance(node, ast.Name) else node


def _literal_or_none(node: ast.expr) -> Any:
    with suppress(ValueError, TypeError):
        return ast.literal_eval(node)
    return None
