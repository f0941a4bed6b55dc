"""Export of tracks in MOTChallenge's text format, in which frames, IDs and pixels count from 1."""

from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np

from features.config.schema import Config
from features.errors import NotStored
from features.exchange.export.contents import read_contents
from features.exchange.export.output import file_names, renaming_notes, staged_export
from features.exchange.export.source_columns import SourceColumns
from features.exchange.export.tables import Columns
from features.store.library import Library
from features.utils.text.formatting import format_count
from features.video.index import VideoIndex
from features.video.sampling import Sampling, frame_size, sampled_frames

# frame, ID, left, top, width, height, score, class, visibility, unused. TrackEval rejects a class above 1, and
# Datumaro reads -1 as unlabelled and occluded.
LINE = "%d,%d,%.2f,%.2f,%.2f,%.2f,%.4g,1,1,-1"


def export_mot(
    library: Library,
    videos: Sequence[tuple[str, str]],
    kind: str,
    out: Path,
    replace: bool,
    config: Callable[[], Config],
) -> tuple[list[str], list[str]]:
    """Write `<video>.txt` for each (dataset, video). Return lines on what was written and on each skipped video."""
    names = file_names([video for _, video in videos], together=True)
    sources = SourceColumns(library, config)
    written, missing = [], []
    with staged_export(out, replace) as folder:
        for dataset, video in videos:
            try:
                with library.read(dataset, video, kind) as artifact:
                    tracks = read_contents(library, artifact).table
                    index, sampling = sources.require_index(dataset, video, kind, artifact.meta["recipe"])
            except NotStored as error:
                missing.append(f"  {error}")
                continue

            rows, notes = convert_tracks(tracks, index, sampling)
            name = f"{names[video]}.txt"
            with (folder / name).open("w", encoding="ascii") as file:
                np.savetxt(file, rows, LINE)
            written.append(f"{out / name}: {format_count(len(rows), 'tracked box', 'tracked boxes')}")
            for note in notes:
                sources.note(video, note)
    return [*written, *sources.notes(), *renaming_notes(names)], missing


def convert_tracks(tracks: Columns, index: VideoIndex, sampling: Sampling) -> tuple[np.ndarray, list[str]]:
    """Return the first columns of the format, float64 (n, 7), in source frames and pixels, and notes on any loss."""
    source_frames = index.whole[sampled_frames(index, sampling)]
    _, first_samples = np.unique(source_frames, return_index=True)  # `fps` may repeat a frame
    tracked = (tracks["id"] >= 0) & np.isin(tracks["frame"], first_samples)
    tracks = {name: values[tracked] for name, values in tracks.items()}

    scale = np.divide(index.unstretched_size, frame_size(index, sampling)[:2])[::-1]
    top_left = np.column_stack([tracks["x1"], tracks["y1"]]) * scale
    size = np.column_stack([tracks["x2"], tracks["y2"]]) * scale - top_left
    scores = np.nan_to_num(tracks["score"], nan=1)
    rows = np.column_stack([source_frames[tracks["frame"]] + 1, tracks["id"] + 1, top_left + 1, size, scores])
    rows = rows[np.isfinite(rows).all(axis=1)]  # an imported pose may have neither a box nor a keypoint
    unique = best_per_frame_and_id(rows)

    notes = []
    if len(first_samples) < index.original_length:
        notes.append("some frames were not sampled or are missing; an evaluation counts their people as misses")
    if len(np.unique(tracks.get("label", ()))) > 1:
        notes.append("boxes of several classes are all written as pedestrians; set only: [person] under boxes")
    if len(unique) < len(rows):
        notes.append("an ID has several boxes in one frame; only the one with the highest score is written")
    return unique, notes


def best_per_frame_and_id(rows: np.ndarray) -> np.ndarray:
    """Sort rows by frame and ID, and keep the best of each pair. Imported IDs can repeat, which TrackEval rejects."""
    by_score = rows[np.argsort(-rows[:, 6], kind="stable")]
    _, first = np.unique(by_score[:, :2], axis=0, return_index=True)
    return by_score[first]
