"""Released functions of `features export`."""

from collections.abc import Sequence
from pathlib import Path

from features.exchange.export._source_columns import SourceColumns
from features.exchange.export.artifacts import _export_artifacts, _score_columns
from features.exchange.export.tables import Columns
from features.store.library import Library


def score_table(library: Library, dataset: str, video: str) -> Columns:
    """Build a per-frame table: frame, seconds, label (1 abnormal, 0 normal, -1 unknown) and each model's score.

    The last column is `source_frame`, if the store has the video's index.

    Raises NotStored if no model has scored the video.
    """
    return SourceColumns(library).append(_score_columns(library, dataset, video), dataset, video, "scores", {})


def export_artifacts(
    library: Library,
    videos: Sequence[tuple[str, str]],
    kind: str,
    out: Path,
    format_name: str,
    replace: bool = False,
) -> tuple[list[str], list[str]]:
    """Export a feature (`flow`, `flow-raft`) or the `scores` of each (dataset, video).

    The table is written to `<video>_<kind>` in the given format, and each array to `<video>_<array>.npy`. A table
    with a `frame` column also gets `seconds` and `source_frame`. Returns one line per file, followed by any note, and
    one line per video that lacks the artifact.

    Raises ConfigError if an existing file would be overwritten without `replace`.
    """
    return _export_artifacts(library, videos, kind, out, format_name, replace, optional=())
