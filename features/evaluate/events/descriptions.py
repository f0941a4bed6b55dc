"""Plain-language descriptions of events, shared by the report, the summary, clips and alarms."""

from collections.abc import Sequence

import numpy as np

from features.utils.text.formatting import format_rough_duration

TOO_FAST = "too fast"  # the reason that is measured as a multiple of the usual speed
# Scores are estimates. An event is called "never seen" only if its return period exceeds the duration of the normal
# video by this factor, which makes the claim true in 19 of 20 cases.
NEVER_SEEN_FACTOR = 20
NOTHING_UNUSUAL = "nothing unusual"
COMMON_LOG_PERIOD = np.log(600)  # events with a shorter log return period are not called unusual


def describe_measurement(
    reasons: Sequence[str], times: float, score: float, normal: float, alarm: bool | None = None
) -> str:
    """Describe what is unusual about an event, and by how much.

    A speed is called "too fast" only in an alarm or, if `alarm` is not known, when it is rare in the normal videos.

    >>> describe_measurement(["too fast"], 3.14, score=9, normal=240)
    'too fast: 3.1 times the usual speed here'
    >>> describe_measurement(["too fast"], 14.2, score=9, normal=0)
    '14 times the usual speed here'
    >>> describe_measurement(["unusual posture"], np.nan, score=2, normal=240)
    'nothing unusual'
    """
    if TOO_FAST not in reasons or np.isnan(times):
        return NOTHING_UNUSUAL if not alarm and is_common(score, normal) else ", ".join(reasons)
    speed = f"{times:.{1 if times < 9.95 else 0}f} times the usual speed here"
    if alarm or (alarm is None and normal and not is_common(score, normal)):
        return f"{', '.join(reasons)}: {speed}"
    return ", ".join([speed, *(reason for reason in reasons if reason != TOO_FAST)])


def is_common(score: float, normal: float) -> bool:
    """Return whether a score occurs too often in normal video to be unusual. False without normal video."""
    return bool(normal and score <= COMMON_LOG_PERIOD)


def describe_frequency(score: float, normal: float) -> str:
    """Describe how often a score occurs in `normal` seconds of normal video; "" if there is no normal video.

    >>> describe_frequency(np.log(2400), normal=36_000)
    'seen about once every 40 minutes in normal footage'
    >>> describe_frequency(np.log(2400), normal=600)
    'seen at most once every 10 minutes in normal footage'
    >>> describe_frequency(35.1, normal=240)
    'never seen in 4 minutes of normal footage'
    """
    if not normal:
        return ""
    if score > np.log(NEVER_SEEN_FACTOR * normal) and not is_common(score, normal):
        return f"never seen in {format_rough_duration(normal)} of normal footage"
    seconds = float(np.exp(score))
    period = format_rough_duration(min(seconds, normal)).removeprefix("1 ")
    return f"seen {'at most' if seconds > normal else 'about'} once every {period} in normal footage"
