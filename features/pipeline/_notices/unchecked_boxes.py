"""The warning that a broken video prevents the comparison of a box file's length with that of its videos."""

from features.datasets.precomputed.boxes import BOXES_ROLE
from features.pipeline._state.run import Run
from features.pipeline._state.shared_boxes import rows_without_length


def unchecked_box_warnings(run: Run) -> list[str]:
    """Return one message for each shared box file that has a video of unknown length."""
    if BOXES_ROLE not in run.stages.roles:
        return []

    broken = {run.videos[row].files[BOXES_ROLE]: run.videos[row].id for row in rows_without_length(run.videos)}
    return [
        f"Unchecked boxes: without the length of {video}, that of {file.name} cannot be checked. The other videos' "
        "boxes are right only if the dataset has exactly the videos that this file was made from."
        for file, video in broken.items()
    ]
