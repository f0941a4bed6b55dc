"""The warning that cubes or objects hold the camera's motion. It samples stored flow, so it covers reused artifacts."""

from collections.abc import Iterator

import numpy as np

from features.extract.cubes.recipe import CubesRecipe
from features.extract.flow.camera import camera_shift
from features.extract.flow.recipe import FlowRecipe
from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.extract.objects.recipe import ObjectsRecipe
from features.pipeline.state.run import Run
from features.utils.text.formatting import format_count

SAMPLED_VIDEOS, SAMPLED_FIELDS = 30, 5  # few, since every report repeats the check
# Flow images have no grey level for 0, so a still camera moves by 0.11 pixels in them. They may have been enlarged
# from a shorter side of 256. A network's bias is likewise enlarged from a smaller working size.
MIN_PIXELS, IMAGE_SIDE = 0.15, 256


def moving_camera_warnings(run: Run) -> Iterator[str]:
    """Yield one line if the camera mostly moves in a video whose unstabilised flow is read."""
    for name, readers in _unstabilised_flows(run).items():
        stored = np.flatnonzero(run.present[name]).tolist()
        rows = [stored[index] for index in _spread(len(stored), SAMPLED_VIDEOS)]
        if moving := [run.videos[row].id for row in rows if _mostly_moves(run, name, row)]:
            checked = format_count(len(rows), "video" if rows == stored else "sampled video")
            where = f"{len(moving)} of {checked}, such as {moving[0]}" if len(rows) > 1 else moving[0]
            yield (
                f"Moving camera: in {where}, the flow in {' and '.join(readers)} includes the camera's motion. "
                "To remove it, set stabilise: true under flow."
            )
            return


def _unstabilised_flows(run: Run) -> dict[str, list[str]]:
    """Return the name of each such flow -> the features that take it for an object's own motion."""
    readers: dict[str, list[str]] = {}
    for name, recipe in run.stages.features.items():
        flow = recipe.flow if isinstance(recipe, CubesRecipe | ObjectsRecipe) else None
        if isinstance(flow, FlowRecipe) and not (flow.stabilise or flow.untrained):
            readers.setdefault(run.stages.reads(name)["flow"], []).append(name)
    return readers


def _mostly_moves(run: Run, name: str, row: int) -> bool:
    """Return whether the camera moves in most of a video's sampled fields."""
    shape = run.size(row)
    recipe = run.stages.features[name]
    assert isinstance(recipe, FlowRecipe)
    rounding = MIN_PIXELS * max(1, min(shape) / min(IMAGE_SIDE, *recipe.seen(*shape)))
    limit = max(rounding, MIN_CAMERA_SPEED * min(shape) / run.fps(row))
    with run.store.open("flow", run.keys[name][row]) as artifact:
        flow = artifact["flow"]
        moves = [camera_shift(flow[index], shape) > limit for index in _spread(len(flow), SAMPLED_FIELDS)]
    return 2 * sum(moves) > len(moves)


def _spread(total: int, most: int) -> list[int]:
    """Return the middle indices of up to `most` equal parts of `range(total)`."""
    parts = min(total, most)
    return [(2 * part + 1) * total // (2 * parts) for part in range(parts)]
