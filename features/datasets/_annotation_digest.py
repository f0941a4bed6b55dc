"""The digest of a video's abnormal intervals."""

from collections.abc import Sequence

from features.store.digest import digest


def annotation_digest(runs: Sequence[tuple[int, int]] = ()) -> str:
    """Return the `Video.truth` of a video that has only these abnormal intervals, and no label or mask file."""
    return digest("abnormal intervals", [list(run) for run in runs])
