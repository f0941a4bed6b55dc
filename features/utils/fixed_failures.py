"""Which recorded failures of videos still hold. One that is not the video's fault is tried again."""

import re

_NOT_THE_VIDEOS_FAULT = (
    # Any exception in the decoder, except FFmpeg's verdicts on data: -1, EINVAL, and its own four-letter codes.
    r"cannot be decoded \(\w+: ?+(?!\[Errno (?:1|22|\d{4,})\]|Invalid argument.* returned 22)",
    # What a changed or damaged library raises in any other reader.
    r"(?:\(|: )(?:Type|Attribute|Name|Import|ModuleNotFound)Error: ",
    r"FFmpeg does not support its video codec",  # another build may
    # A store may record these reasons for files that can be read: tags that are not UTF-8, side data that PyAV does
    # not list, joints scored NaN, flow of another size, and raw MJPEG.
    r"not a video that can be read \((?:\w+: )?(?:'utf-8' codec can't decode|\d+ is not a valid Type\))",
    r"it contains NaN, which is not a finite number",
    r"imported flow is not resized",
    r"\.(?i:mjpe?g): not a video that can be read \(unsupported format\)",
)
_PATTERN = re.compile("|".join(_NOT_THE_VIDEOS_FAULT))


def is_fixed_failure(reason: str) -> bool:
    """Return whether an upgrade or a repair of the installation may have removed this reason for a failure."""
    return _PATTERN.search(reason) is not None


def as_remembered(reason: str) -> str:
    """Add to a recorded reason that the video was not tried again, and how to do so."""
    # Snakemake reads only the last --config, and the flag replaces the section `config` of a cluster's profile.
    advice = "add retry=failed to --config, or on a cluster to the config file"
    return f"{reason} (remembered from an earlier run; to try again, {advice})"
