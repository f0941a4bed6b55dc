"""What is published of a video, for the frames that the `frames` recipe keeps."""

import json
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from features.errors import StoreError
from features.extract.frames.alignment import position_of_image
from features.models.base import Truth
from features.pipeline.run import Run
from features.utils.run_lengths import runs
from features.video.index import Index
from features.video.sampling import frame_size, sampled_frames


def labels_of(run: Run, row: int) -> np.ndarray | None:
    """int8 (frames,): 1 abnormal, 0 normal, -1 unknown; None if nothing is published."""
    found = _labels(run, run.videos[row].id, run.index(row))
    return None if found is None else found[run.frame_numbers(row)]


def _labels(run: Run, video: str, index: Index) -> np.ndarray | None:
    """int8 (frames,): of all frames that can be decoded."""
    found = run.dataset.labels_for(video, int(index.whole[-1]) + 1)
    places = None if found is None else index.places(len(found))
    return found if found is None or places is None else found[places]


def masks_of(run: Run, row: int) -> Callable[[], Iterator[np.ndarray]] | None:
    """Gives bool (height, width) for each frame; None if no masks are published."""
    video, numbers = run.videos[row].id, run.frame_numbers(row)
    labelled = run.dataset.label_frames(video)
    places = None if labelled is None else run.index(row).places(labelled)
    numbers = numbers if places is None else places[numbers]

    def masks() -> Iterator[np.ndarray]:
        from features.evaluate.localisation import sampled  # here: the survey needs none of it

        found = run.dataset.masks(video)
        assert found is not None
        index = run.index(row)
        chosen = sampled(found, numbers, video)
        return (position_of_image(mask.shape[0], mask.shape[1], index).orient(mask) for mask in chosen)

    return None if run.dataset.masks(video) is None else masks


def truth_of(run: Run, row: int) -> Truth:
    """Both, for a model that learns from them.

    Raises StoreError if they are no longer those that the model's key names.
    """
    labels, video = labels_of(run, row), run.videos[row]
    if labels is None or run.dataset.truth_digest(video.id) != video.truth:
        raise StoreError(f"the labels of {video.id} changed since the run was planned; start snakemake again")
    return Truth(labels, masks_of(run, row))


def facts_of(run: Run) -> str:
    """What `features.store.facts` keeps of the videos that can be used, as JSON: video id -> row."""
    rows = {
        video.id: _facts(run, row)
        for row, video in enumerate(run.videos)
        if run.videos.digests[row] and not run.videos.problems[row]
    }
    return json.dumps(rows, separators=(",", ":"))


def _facts(run: Run, row: int) -> list[Any]:
    video, index, sampling = run.videos[row], run.index(row), run.stages.sampling
    numbers = sampled_frames(index, sampling)
    ticks = np.rint(np.take(index.seconds, numbers) * index.time_base[1] / index.time_base[0]).astype(np.int64)
    labels = _labels(run, video.id, index)
    return [
        video.split,
        video.annotation.category if video.annotation else "",
        len(numbers),
        *frame_size(index, sampling)[:2],
        list(index.time_base),
        runs(ticks.tolist()),
        None if labels is None else runs(labels[numbers].tolist()),
    ]
