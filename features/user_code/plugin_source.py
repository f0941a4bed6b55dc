"""Digests of the source of installed plug-ins. Artifacts record them; keys include them only with `track_source`."""

import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from pydantic import BaseModel

from features.errors import ConfigError
from features.registry import plugin_packages
from features.user_code.hashing.digest import find_dependencies
from features.user_code.modules import Program, is_installed

# The field of an artifact's metadata: "KIND BACKEND" -> file -> digest.
METADATA_FIELD = "plugin_source"


def read_source_digests(recipe: type) -> dict[str, str]:
    """Return file -> digest of the code that a recipe class and its worker depend on; {} if it has no source."""
    file = getattr(sys.modules.get(recipe.__module__), "__file__", None)
    if not file or not file.endswith(".py"):
        return {}
    path = Path(file)
    top = recipe.__module__.partition(".")[0]
    root = path.parents[recipe.__module__.count(".") + (path.name == "__init__.py")]
    program = Program([root], only=top if is_installed(path) else "")
    worker_module, _, worker = str(getattr(recipe, "worker", "")).partition(":")
    try:
        program.add(recipe.__module__, path)
        if worker_module:
            program.add(worker_module)
    except ConfigError:  # the plug-in's own import reports this, if it matters
        return {}
    return find_dependencies(program, [recipe.__qualname__.partition(".")[0], worker]).digests


# The code that runs in this process is the one that was there when it was first used.
loaded_source_digests = cache(read_source_digests)


def nested_recipes(value: object) -> Iterator[BaseModel]:
    """Yield a recipe and the recipes nested in it."""
    if isinstance(value, BaseModel):
        if hasattr(value, "backend"):
            yield value
        for name in type(value).model_fields:
            yield from nested_recipes(getattr(value, name))


def plugin_recipes(value: object) -> Iterator[BaseModel]:
    """Yield the recipes of installed plug-ins among a recipe and the recipes nested in it."""
    for recipe in nested_recipes(value):
        package = type(recipe).__module__.partition(".")[0]
        if package != "features" and package in plugin_packages():
            yield recipe


def plugin_classes(value: object) -> Iterator[type]:
    """Yield the classes of `plugin_recipes`."""
    return map(type, plugin_recipes(value))


def plugin_name(recipe: type) -> str:
    """Name a plug-in, as in "flow farneback"."""
    return f"{getattr(recipe, 'kind', '')} {getattr(recipe, 'backend', '')}"


def source_metadata(recipe: object) -> dict[str, dict[str, dict[str, str]]]:
    """Return the metadata that a new artifact records about its plug-ins; {} if it uses none."""
    sources = {plugin_name(each): loaded_source_digests(each) for each in plugin_classes(recipe)}
    return {METADATA_FIELD: sources} if sources else {}
