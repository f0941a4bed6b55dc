"""Input geometry for reference presets. Their extractors ignore the pixel aspect ratio, so these presets do too."""

from dataclasses import replace
from functools import cache

from features.extract.clips.preprocessing.view import View
from features.extract.clips.presets import PRESETS
from features.extract.feature import VideoInput
from features.video.pixels.display import SQUARE


def input_for_view(view: View, video: VideoInput) -> VideoInput:
    """Return the video without aspect ratio correction if the view is a reference preset's, otherwise unchanged.

    Stored JPEG frames and flow already have square pixels, so views that read them are not affected.
    """
    if video.index.display.aspect == SQUARE or (video.stored is not None and "frames" not in video.stored.names):
        return video
    if view.model_copy(update={"fps": None, "resampling": "previous"}) not in _reference_views():
        return video
    return replace(video, index=video.index.unstretched(), stored=None)


@cache
def _reference_views() -> tuple[View, ...]:
    """Return the presets' RGB views without `fps`, which a view drops if the frames already have that rate."""
    rgb = {"stream": "rgb", "flow": None, "fps": None}
    return tuple(View.model_validate({**preset.view, **rgb}) for preset in PRESETS.values() if not preset.missing)
