"""The setting to try when people are lost for lack of a box, a track or a window."""

from typing import Any

from features.config.stages import ModelStage, Stages
from features.extract.boxes.backend import IMPORTED
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.boxes.tiling.tiles import supports_tiles
from features.extract.tracks.recipe import TracksRecipe
from features.pipeline.notices.weak_poses import keeps_weak_poses

BOX, TRACK, WINDOW = "box", "track", "window"
IOU_BUFFER = 0.5
FALLS_SCORE = 0.02  # the threshold of boxes in config/falls.yaml
BUFFER_ADVICE = f"iou_buffer: {IOU_BUFFER} for fast people"


def describe_remedy(stages: Stages, model: ModelStage, table: str, lost_at: str) -> str:
    """Return the advice for a model that reads the rows of the feature `table`."""
    if lost_at == WINDOW:
        return _window_remedy(stages, model)
    return _box_remedy(stages, model, table) if lost_at == BOX else tracker_advice(stages, model.reads["tracks"])


def _window_remedy(stages: Stages, model: ModelStage) -> str:
    name = model.reads.get("tracks")
    advice = model.recipe.window_advice
    if name and model.recipe.window > 1 and _needs_buffer(stages, name):
        return f"{advice}; under {name}, try {BUFFER_ADVICE}"
    return advice


def _box_remedy(stages: Stages, model: ModelStage, table: str) -> str:
    name, recipe = next(each for each in stages.needed([table]).items() if each[1].kind in ("boxes", "poses"))
    if recipe.roles or (isinstance(recipe, BoxesRecipe) and recipe.detector and recipe.detector.origin == IMPORTED):
        return f"check the files that {name} imports"
    if not isinstance(recipe, BoxesRecipe):
        return f"under {name}, try a larger network or a lower score threshold"
    if recipe.detector is None:
        return f"motion boxes miss whoever keeps still, so under {name}, add a detector"
    tiles = ", or tile for small ones" if supports_tiles(recipe.detector) else ""
    larger = f"under {name}, try a larger detector for people who lie down (docs/features/tracks.md){tiles}"
    follows_poses = "tracks" in model.reads and stages.feature(table).kind == "poses"
    has_thresholds = keeps_weak_poses(stages, table) and recipe.keep and recipe.keep.score <= FALLS_SCORE
    if follows_poses and not has_thresholds:
        return f"for a room with few people, try the config falls; or {larger}"
    return larger


def tracker_advice(stages: Stages, name: str) -> str:
    """Return a setting with which the feature `name` may track more rows."""
    if _needs_buffer(stages, name):
        return f"under {name}, try {BUFFER_ADVICE}"
    if "iou_buffer" in _tracker_options(stages, name):
        return f"see the options of {name} in docs/features/tracks.md"
    return f"try {name}: bytetrack"


def _needs_buffer(stages: Stages, name: str) -> bool:
    """Return whether the tracker has the option `iou_buffer`, with less than the advised value."""
    return bool(_tracker_options(stages, name).get("iou_buffer", IOU_BUFFER) < IOU_BUFFER)


def _tracker_options(stages: Stages, name: str) -> dict[str, Any]:
    recipe = stages.feature(name)
    return dict(recipe.tracker) if isinstance(recipe, TracksRecipe) else {}
