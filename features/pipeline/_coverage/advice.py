"""The setting to try when people are lost for lack of a box, a track or a window."""

from features.config.stages import ModelStage, Stages
from features.extract.boxes._tiling.tiles import supports_tiles
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.tracks.recipe import TracksRecipe
from features.pipeline._coverage.coordinates import is_imported

BOX, TRACK, WINDOW = "box", "track", "window"


def describe_remedy(stages: Stages, model: ModelStage, table: str, lost_at: str) -> str:
    """Return the advice for a model that reads the rows of the feature `table`."""
    if lost_at == WINDOW:
        return model.recipe.window_advice
    return _box_remedy(stages, table) if lost_at == BOX else _track_remedy(stages, model.reads["tracks"])


def _box_remedy(stages: Stages, table: str) -> str:
    name, recipe = next(each for each in stages.needed([table]).items() if each[1].kind in ("boxes", "poses"))
    if is_imported(recipe):
        return f"check the files that {name} imports"
    if not isinstance(recipe, BoxesRecipe):
        return f"under {name}, try a larger network or a lower score threshold"
    if recipe.detector is None:
        return f"motion boxes miss whoever keeps still, so under {name}, add a detector"
    tiles = ", or tile for small ones" if supports_tiles(recipe.detector) else ""
    return f"under {name}, try a larger detector for people who lie down (docs/guides/chain.md){tiles}"


def _track_remedy(stages: Stages, name: str) -> str:
    recipe = stages.feature(name)
    options = dict(recipe.tracker) if isinstance(recipe, TracksRecipe) else {}
    thresholds = [each for each in ("track_activation_threshold", "high_conf_det_threshold") if each in options]
    if not thresholds:
        return f"try {name}: bytetrack"
    buffer = "iou_buffer: 0.5 for fast people, or " if options.get("iou_buffer", 1) < 0.5 else ""
    return f"under {name}, try {buffer}a lower {' and '.join(thresholds)}"
