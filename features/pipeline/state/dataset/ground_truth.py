"""Ground-truth labels and masks, aligned with the frames that the `frames` recipe samples."""

import json
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from features.datasets.base import Video
from features.errors import StoreError
from features.extract.frames.alignment import transform_for_image
from features.models.base import FrameTruth
from features.pipeline.state.dataset.recordings import frame_time_base
from features.pipeline.state.run import Run
from features.utils.run_lengths import encode_runs
from features.video.index import VideoIndex
from features.video.sampling import frame_size, sampled_frames


def frame_labels(run: Run, row: int) -> np.ndarray | None:
    """Return int8 (frames,) labels: 1 abnormal, 0 normal, -1 unknown. None if the video has no labels."""
    labels = _native_labels(run, run.videos[row], run.index(row))
    return None if labels is None else labels[run.frame_numbers(row)]


def _native_labels(run: Run, video: Video, index: VideoIndex) -> np.ndarray | None:
    """Return int8 (frames,) labels for all decodable frames, before sampling."""
    labels = run._dataset_of(video).labels_for(video.id, index.original_length)
    return None if labels is None else of_decodable_frames(labels, index)


def of_decodable_frames(labels: np.ndarray, index: VideoIndex) -> np.ndarray:
    """Drop the labels of the frames that a video lacks, for the evaluation, the store and exports alike."""
    positions = index.places(len(labels))
    return labels if positions is None else labels[positions]


def frame_masks(run: Run, row: int) -> Callable[[], Iterator[np.ndarray]] | None:
    """Return a function that yields a bool (height, width) mask per frame. None if the video has no masks."""
    return _sampled_masks(run, row, run._dataset_of(run.videos[row]).masks)


def object_masks(run: Run, row: int) -> Callable[[], Iterator[np.ndarray]] | None:
    """Like `frame_masks`, but for each abnormal object, bool (objects, height, width). None if they are unknown."""
    return _sampled_masks(run, row, run._dataset_of(run.videos[row])._object_masks)


def _sampled_masks(
    run: Run, row: int, read: Callable[[str], Iterator[np.ndarray] | None]
) -> Callable[[], Iterator[np.ndarray]] | None:
    """Return a function that yields what `read` gives for the sampled frames, upright; None if it gives nothing."""
    video, numbers = run.videos[row].id, run.frame_numbers(row)
    labelled = run._dataset_of(run.videos[row]).label_frames(video)
    positions = None if labelled is None else run.index(row).places(labelled)
    numbers = numbers if positions is None else positions[numbers]

    def masks() -> Iterator[np.ndarray]:
        from features.evaluate.metrics.localisation import select_masks  # lazy: the survey does not need it

        all_masks = read(video)
        assert all_masks is not None
        index = run.index(row)
        return (_upright(mask, index) for mask in select_masks(all_masks, numbers, video))

    return None if read(video) is None else masks


def _upright(masks: np.ndarray, index: VideoIndex) -> np.ndarray:
    """Turn masks (..., height, width) as the video's frames are turned."""
    image = np.moveaxis(masks, (-2, -1), (0, 1))
    upright = transform_for_image(image.shape[0], image.shape[1], index).orient(image)
    return np.moveaxis(upright, (0, 1), (-2, -1))


def load_ground_truth(run: Run, row: int) -> FrameTruth:
    """Return the labels and masks of a video, for a model that trains on them.

    Raises StoreError if they changed after the model's key was computed.
    """
    labels = frame_labels(run, row)
    video = run.videos[row]
    if labels is None and not video.truth and video.annotation:  # a validation video with a video-level label
        labels = video.annotation.labels(run.index(row).frames)[run.frame_numbers(row)]
    if labels is None or run._dataset_of(video).truth_digest(video.id) != video.truth:
        raise StoreError(f"the labels of {video.id} changed since the run was planned; run snakemake again")
    return FrameTruth(labels, frame_masks(run, row))


def video_metadata_json(run: Run) -> str:
    """Serialise the metadata of the usable videos for `features.store.lookup.video_metadata`, as JSON: video ID ->
    row.
    """
    rows = {
        video.id: _metadata_row(run, row)
        for row, video in enumerate(run.videos)
        if run.videos.digests[row] and not run.videos.problems[row]
    }
    return json.dumps(rows, separators=(",", ":"))


def _sampled_gaps(run: Run, row: int, numbers: np.ndarray) -> list[tuple[int, float]]:
    """Return each sampled frame that follows a recording gap, with the seconds that are no footage."""
    gaps = run.index(row).gaps
    if not gaps:
        return []
    unrecorded = np.diff(run.seconds(row) - run._footage_seconds(row))
    before = np.flatnonzero(np.diff(np.searchsorted(gaps, numbers))).tolist()
    return [(frame + 1, float(unrecorded[frame])) for frame in before]


def _metadata_row(run: Run, row: int) -> list[Any]:
    """Return a video's compact metadata: split, category, frame count and size, timestamps and labels."""
    video = run.videos[row]
    index = run.index(row)
    sampling = run.stages.sampling
    numbers = sampled_frames(index, sampling)
    if video.recording:  # in microseconds, its frames would be unevenly spaced and their runs would not compress
        base = frame_time_base(video.recording)
        ticks = numbers
    else:
        base = index.time_base
        ticks = np.rint(np.take(index.seconds, numbers) * base[1] / base[0]).astype(np.int64)
    labels = _native_labels(run, video, index)
    return [
        video.split,
        video.annotation.category if video.annotation else "",
        len(numbers),
        *frame_size(index, sampling)[:2],
        [*base, *_sampled_gaps(run, row, numbers)],
        encode_runs(ticks),
        None if labels is None else encode_runs(labels[numbers]),
    ]
