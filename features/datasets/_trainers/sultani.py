"""The layout and steps for the code of Sultani et al."""

from features.datasets._trainers.label_files import write_annotation
from features.datasets._trainers.layout import TrainerLayout
from features.datasets.clip_formats.lists import ClipExport, ClipVideo
from features.datasets.clip_formats.sultani import SultaniFormat


def write_sultani_labels(export: ClipExport) -> list[str]:
    """Write the official annotation file. The trainer reads videos in name order."""
    return [write_annotation(export, "Temporal_Anomaly_Annotation.txt", {})]


def _by_set(video: ClipVideo) -> str:
    """Return a path in the folder `abnormal`, `normal` or `test`. Each is read in name order."""
    kind = "abnormal" if video.annotation.abnormal else "normal"
    return f"{kind if video.split == 'train' else 'test'}/{video.name}"


SULTANI_LAYOUT = TrainerLayout(SultaniFormat(), write_sultani_labels, segments=True, place=_by_set, timing="spread")
