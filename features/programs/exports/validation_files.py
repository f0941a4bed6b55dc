"""The list and the labels of a script's validation videos. They are those that a class gets as `validation`."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from features.datasets.files import write_array
from features.errors import DatasetError
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.model_inputs import open_validation_video
from features.pipeline.state.training.validation_notes import unmet_validation_option
from features.pipeline.state.training.validation_videos import wants_validation
from features.utils.files.atomic import write_text
from features.utils.text.quoting import csv_line


def write_validation_files(data: ModelData, rows: Mapping[str, int], lengths: Mapping[str, int], folder: Path) -> None:
    """Write `validation.csv`, and each video's frame labels. `rows` and `lengths` are by the videos' names in it."""
    if problem := unmet_validation_option(data):  # the plan cannot know which new videos are copies
        raise DatasetError(problem)
    if not wants_validation(data.stage):
        return

    lines = ["video,frames,label,class"]
    for name, row in sorted(rows.items()):
        video = open_validation_video(data, row)
        assert video.annotation and video.truth
        lines.append(csv_line(name, lengths[name], int(video.annotation.abnormal), video.annotation.category))
        frames = np.arange(lengths[name]).clip(max=video.frames - 1)  # a hidden length ends with the last clip
        write_array(folder / "labels" / f"{name}_labels.npy", video.truth.labels[frames])
    write_text(folder / "validation.csv", "\n".join([*lines, ""]))
