"""A comparison of several imports of clips with their videos' lengths, before any of them is imported.

A single import skips a video that does not fit. With several, the usual cause is a wrong stride or release, and the
models would train for hours on the few videos that happen to fit.
"""

from collections.abc import Iterator

import numpy as np

from features.datasets.base import files_of
from features.errors import DatasetError, SourceError
from features.extract.clips.imported import ClipImportRecipe
from features.pipeline.state.run import Run
from features.utils.text.formatting import format_count


def require_fitting_imports(run: Run) -> None:
    """Raise DatasetError if imported clips that are not stored yet do not fit their indexed video."""
    backends = ((name, backend) for name, recipe in run.stages.features.items() for backend in recipe.backends)
    imports = {name: backend for name, backend in backends if isinstance(backend, ClipImportRecipe)}
    problems = []
    examples = []
    for name, recipe in imports.items():
        if misfits := list(_describe_misfits(run, name, recipe)):
            problems.append(f"{name} does not fit {format_count(len(misfits), 'video')}")
            examples.append(misfits[0])
    if problems:
        others = "".join(f"; {problem} either" for problem in problems[1:])
        raise DatasetError(f"{problems[0]}, such as {examples[0]}{others}")


def _describe_misfits(run: Run, name: str, recipe: ClipImportRecipe) -> Iterator[str]:
    for row in np.flatnonzero(run.missing(name)).tolist():
        video = run.videos[row]
        if not (paths := files_of(video.files, recipe.role)):
            continue
        try:
            file = recipe._open_files(paths, video.id)
        except SourceError:  # the import reports a missing or unreadable file
            continue
        try:
            recipe._frame_spans(file, int(run.videos.frames[row]), video.recording, has_pixels=not video.recording)
        except SourceError as error:
            yield f"{video.id}: {error}"
