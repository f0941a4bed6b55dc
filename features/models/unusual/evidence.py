"""How much of what a cue measures a camera's footage has shown. An hour of an empty scene shows none of it.

Traffic is the time in which anything travels through the scene. Foliage and noise do not count; flowing water, smoke
and escalators can. Each line gives what a cue's normal footage must show, and then how long it must last:

- `speed`: 3 s of traffic.
- `stationary`: 30 s of traffic or stationary objects, of which at least 3 s are traffic; 2 minutes.
- `surge`: 30 s of traffic; 2 minutes.
- `presence`: 3 minutes of traffic.
- `appearance`: 30 s of traffic; 1 minute.
- `persons`: 3 s of tracked people.
- `location`: 30 s of tracked people; 2 minutes.
"""

import numpy as np

from features.models.unusual.camera_model import CameraModel
from features.models.unusual.measurements.speeds import PRIOR_SECONDS
from features.models.unusual.recipe import cue_class
from features.models.unusual.return_period import PRIOR_SAMPLES, SECONDS_PER_PEAK
from features.utils.text.formatting import format_rough_duration

MIN_EVIDENCE_SECONDS = PRIOR_SAMPLES * SECONDS_PER_PEAK  # more evidence than this outweighs a prior


MIN_RANKING_SECONDS = 1.0  # a camera that has seen nothing still ranks its own events


def seen_seconds(camera: CameraModel, name: str) -> float:
    """Return a cue's evidence. Of an earlier model, it is only known whether anything moved at all."""
    if camera.traffic is not None:
        return cue_class(name).evidence(camera.statistics[name], camera.traffic)
    moving = float(camera.statistics.get("speed", {}).get("moving", [np.inf])[0])
    return cue_class(name).evidence(camera.statistics[name], moving) if moving < PRIOR_SECONDS else np.inf


def has_evidence(camera: CameraModel, name: str) -> bool:
    """Return whether a cue has seen enough to know what is usual."""
    return seen_seconds(camera, name) >= cue_class(name).min_evidence


def ranking_weight(camera: CameraModel) -> float:
    """Return the factor, up to 1, that puts the scores of a camera without normal footage on the scale of the others.

    Such a camera compares an event with whatever else it has seen, and its only visitor stands out from nothing. The
    factor is the weight that its further traffic would have against the prior of a tail.
    """
    if camera.seconds or camera.traffic is None:
        return 1.0
    seen = max(MIN_RANKING_SECONDS, camera.traffic - PRIOR_SECONDS)
    return seen / (seen + MIN_EVIDENCE_SECONDS)


def describe_need(camera: CameraModel, name: str) -> str:
    """Describe the normal footage that a cue lacks to raise alarms."""
    cue = cue_class(name)
    footage = f"at least {format_rough_duration(max(cue.min_normal_seconds, 1))} of normal footage"
    if has_evidence(camera, name):
        return footage
    shown = f"with {cue.evidence_words} for {format_rough_duration(cue.min_evidence)}"
    so_far = f"{int(seen_seconds(camera, name))} s so far"
    return f"{footage if camera.seconds < cue.min_normal_seconds else 'normal footage'} {shown} ({so_far})"
