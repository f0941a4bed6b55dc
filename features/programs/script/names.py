"""The table from the names in a script's `{data}` to the videos' real ones."""

from collections.abc import Mapping
from typing import Any

from features.datasets.base import NORMAL
from features.evaluate.scores import Scores
from features.exchange.trainers.layouts import TRAINER_BY_LAYOUT
from features.programs.exports.unlabelled_export import anonymous_name
from features.programs.exports.unlabelled_layouts import layout_names, listed_name
from features.store.library import Library
from features.store.lookup.video_metadata import VideoMetadata
from features.utils.text.quoting import csv_table

NAMES_FILE = "videos.csv"


def format_names(library: Library, dataset: str, label: str, parameters: Mapping[str, Any]) -> str:
    """Return the CSV table for the script with this recipe; "" if it gets the real names.

    The real names are those of the latest run, since renaming a video does not train a script again.
    """
    layout = parameters.get("layout")
    if layout and parameters.get("test_labels", True):
        return ""
    videos = library.dataset(dataset).values()
    sources = {video.id: source for video in videos if (source := library.source(dataset, video.id))}
    trainer = TRAINER_BY_LAYOUT.get(layout or "")

    if trainer and trainer.kind == "poses":  # it numbers each split's usable videos, which only the scores record
        with library.read_named(f"{dataset}/{label}", "scores") as scores:
            numbered = layout_names(trainer, Scores(scores).sources)
        names = {video.id: numbered.get(sources.get(video.id, "")) for video in videos if video.split == "test"}
    else:
        names = {
            video.id: _digest_name(video, sources[video.id], bool(layout)) for video in videos if video.id in sources
        }

    rows = [(name, video.id, video.split, video.category) for video in videos if (name := names.get(video.id))]
    return csv_table(["name", "video", "split", "class"], rows, names=["video", "class"])


def _digest_name(video: VideoMetadata, source: str, has_layout: bool) -> str:
    name = anonymous_name(source)
    return listed_name(name, video.category or NORMAL) if has_layout and video.split == "train" else name
