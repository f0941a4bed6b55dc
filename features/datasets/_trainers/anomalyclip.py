"""AnomalyCLIP's layout and steps."""

from collections.abc import Sequence

from features.datasets._trainers.label_files import NORMAL_CLASS, anomaly_categories, write_annotation
from features.datasets._trainers.layout import TrainerLayout
from features.datasets.clip_formats.lists import ClipExport, ClipVideo, write_lines
from features.datasets.clip_formats.npy import SingleCropFormat
from features.errors import ConfigError
from features.utils.quoting import csv_line


def write_anomalyclip_labels(export: ClipExport) -> list[str]:
    """Write AnomalyCLIP's lists `path first last class` (1-based), class indices and annotation file."""
    names = sorted({NORMAL_CLASS, *(_capitalize(name) for name in export.classes or anomaly_categories(export))})
    kinds = {"Anomaly_Train_Abnormal": ("train", True), "Anomaly_Train_Normal": ("train", False)}
    summaries = []
    for name, (split, abnormal) in kinds.items():
        listed = [video for video in export.videos if (video.split, video.annotation.abnormal) == (split, abnormal)]
        summaries.append(_write_frames(export, f"{name}.txt", listed, names))
    summaries.append(_write_frames(export, "Anomaly_Test.txt", export.abnormal_first("test"), names))
    write_lines(
        export.folder / f"{export.dataset}_labels.csv",
        ["id,name", *(csv_line(n, name) for n, name in enumerate(names))],
    )
    return [
        *summaries,
        f"{export.dataset}_labels.csv: {len(names)} classes; set normal_id: {names.index(NORMAL_CLASS)}",
        write_annotation(export, "Temporal_Anomaly_Annotation_for_Testing_Videos.txt", {}),
    ]


def _capitalize(name: str) -> str:
    """Convert `car accident` to `Car_accident`."""
    return f"{name[:1].upper()}{name[1:]}".replace(" ", "_")


def _write_frames(export: ClipExport, name: str, videos: Sequence[ClipVideo], classes: Sequence[str]) -> str:
    """Write a video list with one line per video: path, 1, number of feature rows, class index."""
    lines = []
    for video in videos:
        path = export.files[video.name][0].with_suffix("")
        number = classes.index(_capitalize(video.class_name))
        lines.append(f"{path} 1 {video.rows} {number}")
    return export.write(name, lines)


def require_per_frame_features(videos: Sequence[ClipVideo]) -> None:
    """Raise ConfigError unless there is one vector per frame: AnomalyCLIP treats rows as frames."""
    for video in videos:
        if video.labels is not None and len(video.labels) != video.rows:
            raise ConfigError(
                f"AnomalyCLIP needs one vector per frame, but {video.name} has {video.rows} for "
                f"{len(video.labels)} frames; set 'clips: anomalyclip' to compute them"
            )


def _by_class(video: ClipVideo) -> str:
    """Return a path in a folder named after the video's class."""
    return f"{video.class_name}/{video.name}"


ANOMALYCLIP_LAYOUT = TrainerLayout(
    SingleCropFormat(), write_anomalyclip_labels, place=_by_class, check=require_per_frame_features, timing="frames"
)
