"""What a model's scores depend on in time, derived from its recipe and those of its features."""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from features.extract.clips.preprocessing.view import View
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import FeatureRecipe, Machine, VideoInput
from features.live.scorer import LIVE_VIDEO, chunk_index
from features.models.base import ModelRecipe, ScoreContext
from features.video.sampling import Sampling

# The extra frames for features that start afresh in each window. A tracker needs them to confirm its tracks.
WARM_UP = ScoreContext(before=8, after=2)


@dataclass(frozen=True)
class StreamContext:
    """How a model is scored on a stream.

    kept        the features that are computed once for each frame or clip, in computation order
    recomputed  the others, which get each window as a video of its own
    rows        the kept features that a window holds -> the context needed of each, in its frames or clips
    frames      the context needed of the recomputed features
    unbounded   the model and the features whose results may depend on more than that
    """

    kept: tuple[str, ...]
    recomputed: tuple[str, ...]
    rows: Mapping[str, ScoreContext]
    frames: ScoreContext
    unbounded: tuple[str, ...]

    @property
    def caveats(self) -> tuple[str, ...]:
        """What to tell the user at the start."""
        names = " and ".join(self.unbounded)
        return (f"scores are approximate, because {names} may depend on the whole video",) if names else ()


def stream_context(model: ModelRecipe, features: Mapping[str, FeatureRecipe]) -> StreamContext:
    """Derive the context of a model, given kind -> recipe of all features below it, in computation order."""
    own = model._context
    kept: list[str] = []
    unbounded = [] if own.bounded else [model._unwrapped.backend]
    for kind, recipe in features.items():
        if not {*recipe.reads} <= {*kept}:
            continue
        if _can_keep(recipe):
            kept.append(kind)
        else:
            unbounded.append(kind)
    recomputed = tuple(kind for kind in features if kind not in kept)
    frames = ScoreContext(own.before + WARM_UP.before, own.after + WARM_UP.after) if recomputed else ScoreContext()
    rows = {name: ScoreContext() for kind in recomputed for name in features[kind].reads if name in kept}
    rows |= {kind: own for kind in model.reads if kind in kept}
    return StreamContext(tuple(kept), recomputed, rows, frames, tuple(unbounded))


def fixed_clips(recipe: FeatureRecipe) -> View | None:
    """Return the view of a feature that consists of clips of a fixed length."""
    view = recipe.source._clip_view if isinstance(recipe, ClipsRecipe) else None
    return view if view and view.length else None


def _can_keep(recipe: FeatureRecipe) -> bool:
    """Return whether a feature's rows can be computed part by part and joined."""
    if isinstance(recipe, ClipsRecipe):
        return fixed_clips(recipe) is not None
    if not recipe._incremental or "clips" in recipe.reads:
        return False
    # Which kind of cuts a feature has does not depend on the video.
    video = VideoInput(LIVE_VIDEO, chunk_index(np.arange(50) / 25, 240, 320), Sampling(), {}, None)
    cuts = recipe.cuts(video, Machine())
    return cuts.starts is None and not (cuts.stateful or cuts.untrimmed or cuts.frame_indices or cuts.temporary)
