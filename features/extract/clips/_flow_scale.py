"""A note for flow streams whose vectors are longer than those of the preset's authors."""

from features.extract.clips.presets import PRESETS
from features.extract.clips.view import Resize, View


def flow_scale_note(view: View, height: int, width: int) -> tuple[str, ...]:
    """Return a note if flow is quantised in pixels of larger frames than the authors computed it on."""
    if view.flow is None or view.flow.at != "source":
        return ()
    # A view does not record its preset, but these presets have resize rules of their own.
    sides = {Resize(**preset.view["resize"]): preset.flow_side for preset in PRESETS.values() if preset.flow_side}
    side, longer = sides.get(view.resize), max(height, width)
    if side is None or longer <= side:
        return ()
    return (
        f"flow vectors of {width} x {height} frames are {longer / side:.2g} times as long as those of the preset's "
        f"authors; set frames: {{max_side: {side}}}",
    )
