"""List the defaults that built-in recipes omit from their keys, for readers that cannot import the recipes."""

import importlib
import json
from collections.abc import Iterator

from features.installation import PACKAGE_DIR
from features.recipe import Recipe
from features.registry import _ADAPTERS, BUILTIN, find
from features.store.lookup.omitted_defaults import ANY_PLUGIN, USER_CODE, declared_defaults
from features.user_code.references import is_reference


def defaults_table() -> str:
    """Return the content of `features/store/lookup/omitted_defaults.json`, with one line per recipe."""
    classes = {f"{group}/{USER_CODE}": find(group, USER_CODE) for group in _ADAPTERS}
    for kind in BUILTIN["feature"]:
        if not hasattr(base := find("feature", kind), "backend"):  # its backends are subclasses
            classes[f"{kind}/{ANY_PLUGIN}"] = base
    table = {name: declared_defaults(recipe) for name, recipe in classes.items()}
    for recipe in _builtin_recipes():
        table.setdefault(f"{recipe.kind}/{recipe.backend}", {}).update(declared_defaults(recipe))
    lines = [f"  {json.dumps(name)}: {json.dumps(table[name], sort_keys=True)}" for name in sorted(table)]
    return "{\n" + ",\n".join(lines) + "\n}\n"


def _builtin_recipes() -> Iterator[type[Recipe]]:
    """Yield the recipes of the registry, and any other that omits an option, such as that of an evaluation."""
    recipes = [find(group, name) for group, entries in BUILTIN.items() for name in entries]
    for path in sorted(PACKAGE_DIR.rglob("*.py")):
        if "omitted_at_default(" in path.read_text(encoding="utf-8"):
            module = importlib.import_module(".".join(path.relative_to(PACKAGE_DIR.parent).with_suffix("").parts))
            recipes += vars(module).values()
    for each in recipes:
        is_concrete = isinstance(each, type) and issubclass(each, Recipe) and hasattr(each, "backend")
        if is_concrete and hasattr(each, "kind") and not is_reference(each.backend):
            yield each
