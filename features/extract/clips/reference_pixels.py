"""Gives reference presets the pixels that their papers used. No published extractor applies a pixel aspect ratio."""

from dataclasses import replace
from functools import cache

from features.extract.clips.presets import PRESETS
from features.extract.clips.view import View
from features.extract.feature import VideoInput
from features.video.display import SQUARE


def input_for(view: View, video: VideoInput) -> VideoInput:
    """Return a video with its stored pixel aspect ratio if the view is that of a reference preset, else unchanged.

    Stored JPEG frames and flow have square pixels already, so a view that reads them is left alone.
    """
    if video.index.display.aspect == SQUARE or (video.stored is not None and "frames" not in video.stored.names):
        return video
    if view.model_copy(update={"fps": None}) not in _reference_views():
        return video
    return replace(video, index=video.index.unstretched(), stored=None)


@cache
def _reference_views() -> tuple[View, ...]:
    """The RGB views of the presets, without `fps`, which a view drops if the frames have that rate already."""
    rgb = {"stream": "rgb", "flow": None, "fps": None}
    return tuple(View.model_validate({**preset.view, **rgb}) for preset in PRESETS.values() if not preset.missing)
