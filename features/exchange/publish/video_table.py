"""The video table (`videos.csv`) of a published dataset, with one row per video."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import Any

from features.exchange.publish.card import TABLE, Description, croissant_licence
from features.store.copying import Artifact
from features.store.layout import SUFFIXES, kind_of
from features.store.library import Library
from features.store.manifest import Root
from features.utils.quoting import csv_table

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


def videos(
    library: Library, files: Mapping[Artifact, Path], roots: Sequence[Root] | None = None
) -> Iterator[dict[str, Any]]:
    """Yield a row for each video that has one of these artifacts: `COLUMNS`, plus each feature's path in the store.

    Only the videos and features in the manifests `roots` are listed; the default is all of the library's.

    Raises NotStored if a video has no metadata in the store.
    """
    roots = library.roots if roots is None else roots
    wanted = _group_artifacts(roots, files)
    with_metadata = {dataset for root in library.roots for dataset, facts in root.facts.items() if facts}
    covered = {artifact for dataset in with_metadata & wanted.keys() for artifact in chain(*wanted[dataset].values())}
    for dataset, by_feature in wanted.items():
        if dataset not in with_metadata and covered.issuperset(chain(*by_feature.values())):
            continue  # an earlier release stored the same videos under another dataset name
        for video in library.dataset(dataset).videos:
            feature_names = [name for name in by_feature if any(root.key(dataset, video.id, name) for root in roots)]
            artifacts = {name: (kind_of(name), library.key(dataset, video.id, name) or "") for name in feature_names}
            paths = {name: placed(files[artifact]) for name, artifact in artifacts.items() if artifact in files}
            if paths:
                facts = {name: getattr(video, name) for name in ("split", "category", "frames", "height", "width")}
                row = {"dataset": dataset, "video": video.id, **facts, "fps": round(video.fps, 3)}
                yield {**row, "abnormal": stretches(video.labels), **paths}


def _group_artifacts(roots: Sequence[Root], files: Collection[Artifact]) -> dict[str, dict[str, set[Artifact]]]:
    """Group these artifacts by dataset and feature."""
    grouped: dict[str, dict[str, set[Artifact]]] = {}
    for root in roots:
        for dataset, listed in root.features.items():
            for name, keys in listed.items():
                if selected := {(kind_of(name), key) for key in keys.values()}.intersection(files):
                    grouped.setdefault(dataset, {}).setdefault(name, set()).update(selected)
    return dict(sorted(grouped.items()))


def placed(file: Path) -> str:
    """Return the path of an artifact's file relative to its store."""
    return "/".join(file.parts[-3:])


def stretches(labels: Any) -> str:
    """Format the abnormal frames as inclusive ranges.

    >>> stretches([0, 1, 1, 0, 1]), stretches(None)
    ('1-2 4-4', '')
    """
    ranges: list[list[int]] = []
    for frame, label in enumerate([] if labels is None else labels):
        if label == 1 and ranges and ranges[-1][1] == frame - 1:
            ranges[-1][1] = frame
        elif label == 1:
            ranges.append([frame, frame])
    return " ".join(f"{first}-{last}" for first, last in ranges)


def table(rows: Sequence[Mapping[str, Any]], kinds: Sequence[str]) -> str:
    """Format the rows as CSV."""
    header = [*COLUMNS, *kinds]
    return csv_table(header, ([row.get(name, "") for name in header] for row in rows), ("dataset", "video", "category"))


RECORDS = "videos"
MEDIA = {SUFFIXES["zarr"]: "application/zip", SUFFIXES["hdf5"]: "application/x-hdf5"}


def described(
    rows: Sequence[Mapping[str, Any]],
    columns: Mapping[str, tuple[str, str]],
    table: Mapping[str, str],
    text: str,
    about: Description,
) -> dict[str, Any]:
    """Build the Croissant metadata of a folder with a video table and a store.

    rows     the rows of the table
    columns  name -> type and description
    table    `contentUrl` and `sha256` of the table
    """
    table_file = {
        **{"@type": "cr:FileObject", "@id": TABLE, "name": TABLE, "description": "one row per video"},
        **{"encodingFormat": "text/csv", **table},
    }
    artifacts = {
        **{"@type": "cr:FileSet", "@id": "artifacts", "name": "artifacts"},
        "description": f"zarr arrays in zip archives, or HDF5; listed in {TABLE}",
        "encodingFormat": [*MEDIA.values()],
        "includes": [f"objects/*/*{ending}" for ending in MEDIA],
    }
    creator = {"@type": "sc:Organization", "name": about.creator or "not stated"}
    return {
        "@context": CONTEXT,
        "@type": "sc:Dataset",
        "conformsTo": "http://mlcommons.org/croissant/1.1",
        "name": about.title,
        "description": text,
        "license": croissant_licence(about.licence),
        "creator": creator,
        "datePublished": f"{datetime.now(UTC):%Y-%m-%d}",
        "version": "1.0.0",
        "citeAs": about.cite or ", ".join(filter(None, [about.creator, about.title, about.url])),
        **({"url": about.url} if about.url else {}),
        "distribution": [table_file, artifacts],
        "recordSet": [_record_set(rows, columns)],
    }


def _record_set(rows: Sequence[Mapping[str, Any]], columns: Mapping[str, tuple[str, str]]) -> dict[str, Any]:
    """Build a record set with the rows inlined: readers cannot resolve files relative to a remote description."""
    return {
        **{"@type": "cr:RecordSet", "@id": RECORDS, "name": RECORDS, "description": f"the rows of {TABLE}"},
        "key": [{"@id": f"{RECORDS}/{name}"} for name in ("dataset", "video")],
        "field": [
            {"@type": "cr:Field", "@id": f"{RECORDS}/{name}", "name": name, "description": meaning, "dataType": kind}
            for name, (kind, meaning) in columns.items()
        ],
        "data": [{f"{RECORDS}/{name}": row.get(name, "") for name in columns} for row in rows],
    }


# The JSON-LD context that the reference library writes for version 1.1.
CONTEXT: dict[str, Any] = {
    "@language": "en",
    "@vocab": "https://schema.org/",
    "cr": "http://mlcommons.org/croissant/",
    "rai": "http://mlcommons.org/croissant/RAI/",
    "dct": "http://purl.org/dc/terms/",
    "sc": "https://schema.org/",
    "conformsTo": "dct:conformsTo",
    "data": {"@id": "cr:data", "@type": "@json"},
    "dataType": {"@id": "cr:dataType", "@type": "@vocab"},
    "description": {"@container": "@language"},
    "examples": {"@id": "cr:examples", "@type": "@json"},
    "name": {"@container": "@language"},
    **{
        name: f"cr:{name}"
        for name in (
            *(
                "arrayShape",
                "citeAs",
                "column",
                "containedIn",
                "equivalentProperty",
                "extract",
                "field",
                "fileProperty",
            ),
            *("fileObject", "fileSet", "format", "includes", "isArray", "isLiveDataset", "jsonPath", "key", "md5"),
            *("parentField", "path", "recordSet", "references", "regex", "repeated", "replace", "samplingRate"),
            *("separator", "source", "subField", "transform"),
        )
    },
}
