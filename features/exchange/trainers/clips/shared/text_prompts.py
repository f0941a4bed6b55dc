"""What the trainers need that compare features with CLIP's embeddings of the names of classes."""

from collections.abc import Iterable, Iterator

from features.exchange.trainers.clips.shared.label_files import anomaly_categories
from features.exchange.trainers.clips.shared.lists import ClipExport, ClipVideo
from features.exchange.trainers.steps import Obstacle
from features.utils.text.quoting import quote_python

CLIP_CHANNELS = 512
CLIP_MODULES = ("torch", "torchvision", "tqdm", "ftfy", "regex", "packaging", "pandas")
DOWNLOADS_CLIP = "It downloads CLIP ViT-B/16, and expects the features of that network"


def anomaly_classes(export: ClipExport) -> list[str]:
    """Return the dataset's anomaly classes in their official order, followed by the videos' others."""
    return [*export.classes, *sorted(anomaly_categories(export) - {*export.classes})]


def format_names(names: Iterable[str]) -> str:
    """Return the code of a Python list."""
    return f"[{', '.join(map(quote_python, names))}]"


def require_clip_channels(export: ClipExport, preset: str) -> Iterator[Obstacle]:
    """Yield an obstacle unless the features are as wide as CLIP's text embeddings. Its advice names `preset`."""
    if export.channels != CLIP_CHANNELS:
        is_imported = any(video.is_imported for video in export.videos)
        advice = f"set 'clips: {preset}', and run again"
        if is_imported:
            advice = f"import features of CLIP ViT-B/16, or compute them from the videos with 'clips: {preset}'"
        yield Obstacle(
            f"it compares the features with CLIP's text embeddings, which have {CLIP_CHANNELS} channels, but these "
            f"have {export.channels}; {advice}"
        )


def require_rows(videos: Iterable[ClipVideo]) -> Iterator[Obstacle]:
    """Yield one obstacle if any video is shorter than a clip."""
    if empty := [video.name for video in videos if not video.rows]:
        yield Obstacle(
            f"it needs a clip in each video, but {empty[0]} is too short; add 'tail: repeat' to 'clips', and run again"
        )


def require_abnormal_test_video(export: ClipExport) -> Iterator[Obstacle]:
    """Yield an obstacle if all test videos are normal, since the trainer's AUC is then undefined."""
    if not any(video.annotation.abnormal for video in export.of_split("test")):
        yield Obstacle("it computes an AUC, but no test video is abnormal; add one, and label its frames")
