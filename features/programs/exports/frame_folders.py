"""The layout `frames`: `training/frames/VIDEO/0000.jpg` and `testing/frames/...`, as frame-prediction code reads them.

Such code takes every training video for normal, so the layout has no others.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import numpy as np

from features.datasets.base import NORMAL
from features.datasets.files import write_array
from features.errors import FeaturesError
from features.exchange.export.output import file_names
from features.exchange.trainers.score_order import SCORE_ORDER_NAME, write_score_order
from features.extract.frames.recipe import DEFAULT_JPEG_QUALITY, FramesRecipe
from features.extract.frames.stored import StoredFrames, encode_jpeg, iter_jpeg_files
from features.pipeline.estimates.rows import SAMPLED_OTHER_VIDEOS, spread
from features.pipeline.estimates.sizes import expected_frames, feature_bytes
from features.pipeline.planning.run_loader import open_dataset
from features.pipeline.state.dataset.ground_truth import frame_labels
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import RunRecipe
from features.pipeline.state.training.exports import SharedExport, Written, write_small_files
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.run_library import require_planned_videos
from features.programs.exports.unlabelled_export import anonymous_name

_MIN_DIGITS = 4
_BLOCK_BYTES = 4096  # a file occupies whole blocks of the disk


def frame_export(run: Run) -> SharedExport:
    """Return the export of the stored frames as JPEG files, which are numbered from 0."""

    def write(row: int, folder: Path) -> Written:
        with run.store.open("frames", run.keys["frames"][row]) as artifact:
            names = image_names(len(artifact["frame_numbers"]))
            files = zip(names, iter_jpeg_files(artifact, DEFAULT_JPEG_QUALITY), strict=True)
            return Written((), {}, write_small_files(folder, files))

    return SharedExport(run, ("frames",), "jpeg", write, partial(_estimate_bytes, run))


def image_names(count: int) -> list[str]:
    """Name a video's images so that they sort as text, as loaders sort them.

    >>> image_names(2), image_names(10_001)[1]
    (['0000.jpg', '0001.jpg'], '00001.jpg')
    """
    digits = max(_MIN_DIGITS, len(str(count - 1)))
    return [f"{number:0{digits}d}.jpg" for number in range(count)]


def export_frame_folders(data: ModelData, folder: Path, links: Links) -> None:
    """Link to each video's images, and write `test.csv` with the test videos in the order of their folders."""
    run = data.run
    names = frame_folder_names(data)
    rows = data.trained_on.used
    training = _by_name(names, [row for row in rows if run.training_category(row) == NORMAL])
    testing = _by_name(names, [row for row in rows if run.videos[row].split == "test"])
    validation = _by_name(names, data.validated_on.used)
    export = frame_export(run)
    for split, videos in (("training", training), ("validation", validation)):
        for name, row in videos.items():
            links.add_tree(export.files(row), folder / split / "frames" / name)

    lengths = {}
    for name, row in testing.items():
        images = export.files(row)
        links.add_tree(images, folder / "testing/frames" / name)
        lengths[run.videos[row].id if data.gets_test_labels else name] = len(images.files)
    write_score_order(folder / SCORE_ORDER_NAME, lengths.items())

    if data.gets_test_labels:
        for name, row in testing.items():
            if (labels := frame_labels(run, row)) is not None:
                write_array(folder / "testing/test_frame_mask" / f"{name}.npy", labels)
        require_planned_videos(data, open_dataset(run.config))


def frame_folder_names(data: ModelData) -> dict[int, str]:
    """Return row -> the name of a video's folder."""
    run = data.run
    assert isinstance(data.recipe, RunRecipe)
    rows = data.trained_on.used
    names = {row: anonymous_name(run.videos.digests[row]) for row in (*rows, *data.validated_on.used)}
    if not data.gets_test_labels:
        return names

    by_split = [[row for row in rows if run.videos[row].split == split] for split in ("train", "test")]
    for group in [rows] if data.recipe._plain_inputs else by_split:  # the inputs of both splits share a folder
        real = file_names([run.videos[row].id for row in group], together=True)
        names |= {row: real[run.videos[row].id] for row in group}
    return names


def _by_name(names: Mapping[int, str], rows: Sequence[int]) -> dict[str, int]:
    return dict(sorted((names[row], row) for row in rows))


def _estimate_bytes(run: Run, videos: RunVideos, rows: Sequence[int]) -> int:
    """Estimate the size of these rows' images, by those of a few stored videos if there are any."""
    if not rows:
        return 0
    sampling = run.stages.sampling
    typical = partial(feature_bytes, FramesRecipe.resolve("jpeg"), videos, sampling=sampling)
    sizes = _measure_videos(run)
    correction = sum(sizes.values()) / max(1, typical(np.array([*sizes]))) if sizes else 1.0
    images = int(expected_frames(videos, sampling)[list(rows)].sum())
    return round(correction * typical(np.array(rows))) + images * _BLOCK_BYTES // 2


def _measure_videos(run: Run) -> dict[int, int]:
    """Return row -> the bytes of its images, for a few stored videos. Lossless ones are measured by their first."""
    sizes = {}
    for row in spread(run.present["frames"], SAMPLED_OTHER_VIDEOS):
        # The job reports or repairs an unreadable file.
        with suppress(FeaturesError, OSError), run.store.open("frames", run.keys["frames"][row]) as artifact:
            if "data" in artifact.names:
                sizes[row] = len(artifact["data"])
            else:
                frames = StoredFrames(artifact)
                sizes[row] = len(frames) * len(encode_jpeg(frames[0], DEFAULT_JPEG_QUALITY))
    return sizes
