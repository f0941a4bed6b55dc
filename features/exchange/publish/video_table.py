"""The video table (`videos.csv`) of a published dataset, with one row per video."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from features.errors import StoreError
from features.store.layout import kind_of
from features.store.library import Library
from features.store.lookup.video_metadata import VideoMetadata
from features.store.manifest import Manifest
from features.store.sharing.copying import ArtifactId
from features.utils.text.quoting import csv_table

# Dataset -> feature -> its artifacts.
ArtifactsByDataset = dict[str, dict[str, set[ArtifactId]]]
# Column -> its Croissant type and description.
COLUMNS = {
    "dataset": ("sc:Text", "dataset name"),
    "video": ("sc:Text", "video ID within the dataset"),
    "split": ("sc:Text", "train or test"),
    "category": ("sc:Text", "normal, or the type of anomaly; empty if not annotated"),
    "frames": ("sc:Integer", "number of frames that the features were computed from"),
    "fps": ("sc:Float", "frames per second"),
    "height": ("sc:Integer", "frame height in pixels"),
    "width": ("sc:Integer", "frame width in pixels"),
    "abnormal": (
        "sc:Text",
        "abnormal frame ranges, e.g. 12-40 88-90, zero-based and inclusive; empty if unknown or none",
    ),
}


class VideoRow(NamedTuple):
    """A video's values of `COLUMNS`, and feature -> the path of its file in the store."""

    facts: Mapping[str, Any]
    paths: Mapping[str, str]

    def cells(self) -> dict[str, Any]:
        """Return column -> value."""
        return {**self.facts, **{file_column(name): path for name, path in self.paths.items()}}


def file_column(feature: str) -> str:
    """Name the column with a feature's files. The feature `frames` must not take that of the number of frames."""
    return f"{feature}_file" if feature in COLUMNS else feature


def video_rows(
    library: Library, files: Mapping[ArtifactId, Path], roots: Sequence[Manifest] | None = None
) -> Iterator[VideoRow]:
    """Yield a row for each video that has one of these artifacts.

    Only the videos and features in the manifests `roots` are listed; the default is all of the library's.

    Raises NotStored if a video has no metadata in the store, and StoreError if a config's videos are outdated.
    """
    roots = library.roots if roots is None else roots
    for dataset, by_feature in _without_aliases(library, _group_artifacts(roots, files)).items():
        if outdated := next((each for each in library.listings.of(dataset) if each.change), None):
            raise StoreError(outdated.outdated_message(outdated.change))  # it may name videos that were withdrawn
        for video in library.dataset(dataset).videos:
            names = [name for name in by_feature if any(manifest.key(dataset, video.id, name) for manifest in roots)]
            if paths := _feature_paths(library, dataset, video.id, names, files):
                yield VideoRow(_video_facts(dataset, video), paths)


def _without_aliases(library: Library, wanted: ArtifactsByDataset) -> ArtifactsByDataset:
    """Leave out a dataset without metadata if those with metadata have all its artifacts. It is their other name."""
    with_metadata = {dataset for manifest in library.roots for dataset, facts in manifest.facts.items() if facts}
    covered = {artifact for dataset in with_metadata & wanted.keys() for artifact in chain(*wanted[dataset].values())}
    return {
        dataset: by_feature
        for dataset, by_feature in wanted.items()
        if dataset in with_metadata or not covered.issuperset(chain(*by_feature.values()))
    }


def _feature_paths(
    library: Library, dataset: str, video: str, names: Sequence[str], files: Mapping[ArtifactId, Path]
) -> dict[str, str]:
    """Return feature -> the path of a video's artifact, for those of these features that are among the `files`."""
    artifacts = {name: (kind_of(name), library.key(dataset, video, name) or "") for name in names}
    return {name: store_relative_path(files[artifact]) for name, artifact in artifacts.items() if artifact in files}


def _video_facts(dataset: str, video: VideoMetadata) -> dict[str, Any]:
    return {
        "dataset": dataset,
        "video": video.id,
        "split": video.split,
        "category": video.category,
        "frames": video.frames,
        "fps": round(video.fps, 3),
        "height": video.height,
        "width": video.width,
        "abnormal": format_abnormal_ranges(video.labels),
    }


def _group_artifacts(roots: Sequence[Manifest], files: Collection[ArtifactId]) -> ArtifactsByDataset:
    """Group these artifacts by dataset and feature."""
    grouped: ArtifactsByDataset = {}
    for manifest in roots:
        for dataset, listed in manifest.features.items():
            for name, keys in listed.items():
                if selected := {(kind_of(name), key) for key in keys.values()}.intersection(files):
                    grouped.setdefault(dataset, {}).setdefault(name, set()).update(selected)
    return dict(sorted(grouped.items()))


def store_relative_path(file: Path) -> str:
    """Return the path of an artifact's file relative to its store."""
    return "/".join(file.parts[-3:])


def format_abnormal_ranges(labels: Any) -> str:
    """Format the abnormal frames as inclusive ranges.

    >>> format_abnormal_ranges([0, 1, 1, 0, 1]), format_abnormal_ranges(None)
    ('1-2 4-4', '')
    """
    ranges: list[list[int]] = []
    for frame, label in enumerate([] if labels is None else labels):
        if label == 1 and ranges and ranges[-1][1] == frame - 1:
            ranges[-1][1] = frame
        elif label == 1:
            ranges.append([frame, frame])
    return " ".join(f"{first}-{last}" for first, last in ranges)


def format_video_table(rows: Sequence[Mapping[str, Any]], header: Sequence[str]) -> str:
    """Format the rows' cells as CSV."""
    return csv_table(header, ([row.get(name, "") for name in header] for row in rows), ("dataset", "video", "category"))
