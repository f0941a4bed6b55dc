"""The warning on results of the user's class that may depend on names which its videos no longer have."""

import ast
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from features._user_code.digest import Dependencies
from features._user_code.references import split_reference
from features.config.stages import ModelStage
from features.errors import ConfigError, StoreError
from features.extract._user_code import read_source
from features.models._user_model.recipe import UserClassRecipe
from features.pipeline._state.run import Run
from features.store._inspection.provenance import read_metadata
from features.utils._text import and_more


def renamed_video_warnings(run: Run) -> list[str]:
    """Return a warning for each class that may read a video's name, if its results are reused under another one."""
    warnings: dict[str, str] = {}
    for stage in run.stages.models:
        recipe = stage.recipe._unwrapped
        if isinstance(recipe, UserClassRecipe) and recipe.file and recipe.reference not in warnings:
            with suppress(ConfigError, StoreError):  # the code is being edited, or nothing is stored
                warnings.update((recipe.reference, each) for each in _warnings(run, stage, recipe))
    return list(warnings.values())


def _warnings(run: Run, stage: ModelStage, recipe: UserClassRecipe) -> Iterator[str]:
    name = split_reference(recipe.backend)[1]
    results = [] if stage.learned else [("model", run.model_key(stage), run.trained_on(stage))]
    for kind, key, videos in (*results, ("scores", run.scores_key(stage), run.scored(stage))):
        if renamed := _renamed(run, stage, videos.used, read_metadata(run.store, kind, key)):
            source = read_source(f"{recipe.file}:{name}", recipe.options)
            if where := _first_use(source.for_training(name) if kind == "model" else source.dependencies):
                yield (
                    f"{recipe.backend} may read video.id or video.name ({where}), and its stored results are reused "
                    f"under other names: {renamed[0]}{and_more(renamed, 1)}; if they depend on names, raise 'version'"
                )


def _renamed(run: Run, stage: ModelStage, rows: Sequence[int], metadata: Mapping[str, Any]) -> list[str]:
    """Describe the videos that an artifact records under another name. Their first feature identifies them."""
    kind, feature = next(iter(stage.reads.items()))
    recorded = set(zip(metadata["inputs"].get(kind, ()), metadata["names"], strict=False))
    earlier = dict(sorted(recorded))
    current = ((run.keys[feature][row], run.videos[row].id) for row in rows)
    return [f"{earlier[key]} is now {name}" for key, name in current if key in earlier and (key, name) not in recorded]


def _first_use(code: Dependencies) -> str:
    """Return where the code may read a video's name, or "". Unlike watching it run, this covers a loader's workers."""
    for statement in code.statements:
        for node in ast.walk(statement.node):
            if isinstance(node, ast.expr) and _may_read_name(node):
                return f"{statement.module.title}, line {node.lineno}"
    return ""


def _may_read_name(node: ast.expr) -> bool:
    match node:
        case ast.Attribute(value=ast.Name(id="self" | "cls" | "os") | ast.Call(func=ast.Name(id="Path"))):
            return False
        case ast.Attribute(attr="id" | "name", ctx=ast.Load()):
            return True
        case ast.Subscript(slice=ast.Constant(value="video")):  # of an item of `Windows` or `Bags`
            return True
        case ast.Call() if ast.unparse(node.func).endswith(("getattr", "attrgetter")):
            return any(isinstance(each, ast.Constant) and each.value in ("id", "name") for each in node.args)
    return False
