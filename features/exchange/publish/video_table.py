"""The table of a published set, with a row for each video, and its description for programs."""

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

# Column -> its type for Croissant, and what it holds.
COLUMNS = {
    "dataset": ("sc:Text", "data set"),
    "video": ("sc:Text", "id of the video in its data set"),
    "split": ("sc:Text", "train or test"),
    "category": ("sc:Text", "normal, or what happens; empty if that is not published"),
    "frames": ("sc:Integer", "number of frames that the features were computed from"),
    "fps": ("sc:Float", "frames per second"),
    "height": ("sc:Integer", "pixels of a frame"),
    "width": ("sc:Integer", "pixels of a frame"),
    "abnormal": (
        "sc:Text",
        "abnormal frames, e.g. 12-40 88-90, counted from 0, last included; empty if unknown or none",
    ),
}


def videos(
    library: Library, files: Mapping[Artifact, Path], roots: Sequence[Root] | None = None
) -> Iterator[dict[str, Any]]:
    """A row for each video that has one of these artifacts: `COLUMNS`, and feature -> its file in the store.

    Only the videos and features that `roots` name are listed; the default is all roots of the library.

    Raises NotStored if nothing is known of one of these videos.
    """
    roots = library.roots if roots is None else roots
    wanted = _wanted(roots, files)
    known = {dataset for root in library.roots for dataset, facts in root.facts.items() if facts}
    described = {artifact for dataset in known & wanted.keys() for artifact in chain(*wanted[dataset].values())}
    for dataset, mine in wanted.items():
        if dataset not in known and described.issuperset(chain(*mine.values())):
            continue  # an earlier version ran the same videos by another name
        for video in library.dataset(dataset).videos:
            named = [name for name in mine if any(root.key(dataset, video.id, name) for root in roots)]
            found = {name: (kind_of(name), library.key(dataset, video.id, name) or "") for name in named}
            there = {name: placed(files[artifact]) for name, artifact in found.items() if artifact in files}
            if there:
                facts = {name: getattr(video, name) for name in ("split", "category", "frames", "height", "width")}
                row = {"dataset": dataset, "video": video.id, **facts, "fps": round(video.fps, 3)}
                yield {**row, "abnormal": stretches(video.labels), **there}


def _wanted(roots: Sequence[Root], files: Collection[Artifact]) -> dict[str, dict[str, set[Artifact]]]:
    """Data set -> feature -> its artifacts that are among these."""
    found: dict[str, dict[str, set[Artifact]]] = {}
    for root in roots:
        for dataset, listed in root.features.items():
            for name, keys in listed.items():
                if mine := {(kind_of(name), key) for key in keys.values()}.intersection(files):
                    found.setdefault(dataset, {}).setdefault(name, set()).update(mine)
    return dict(sorted(found.items()))


def placed(file: Path) -> str:
    """The path of an artifact's file, relative to its store."""
    return "/".join(file.parts[-3:])


def stretches(labels: Any) -> str:
    """Abnormal frames in words.

    >>> stretches([0, 1, 1, 0, 1]), stretches(None)
    ('1-2 4-4', '')
    """
    found: list[list[int]] = []
    for frame, label in enumerate([] if labels is None else labels):
        if label == 1 and found and found[-1][1] == frame - 1:
            found[-1][1] = frame
        elif label == 1:
            found.append([frame, frame])
    return " ".join(f"{first}-{last}" for first, last in found)


def table(rows: Sequence[Mapping[str, Any]], kinds: Sequence[str]) -> str:
    """The rows as CSV."""
    header = [*COLUMNS, *kinds]
    return csv_table(header, ([row.get(name, "") for name in header] for row in rows), ("dataset", "video", "category"))


# The description is Croissant 1.1 (https://mlcommons.org/croissant).

RECORDS = "videos"
MEDIA = {SUFFIXES["zarr"]: "application/zip", SUFFIXES["hdf5"]: "application/x-hdf5"}


def described(
    rows: Sequence[Mapping[str, Any]],
    columns: Mapping[str, tuple[str, str]],
    table: Mapping[str, str],
    text: str,
    about: Description,
) -> dict[str, Any]:
    """The description of a folder with a CSV table and a store.

    rows     those of the table
    columns  name -> type and meaning
    table    `contentUrl` and `sha256` of the table
    """
    listed = {
        **{"@type": "cr:FileObject", "@id": TABLE, "name": TABLE, "description": "a row for each video"},
        **{"encodingFormat": "text/csv", **table},
    }
    artifacts = {
        **{"@type": "cr:FileSet", "@id": "artifacts", "name": "artifacts"},
        "description": f"zarr arrays in zip archives, or HDF5; {TABLE} names them",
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
        "distribution": [listed, artifacts],
        "recordSet": [_records(rows, columns)],
    }


def _records(rows: Sequence[Mapping[str, Any]], columns: Mapping[str, tuple[str, str]]) -> dict[str, Any]:
    """The rows themselves, not where they are: readers find no file beside a description that comes from the web."""
    return {
        **{"@type": "cr:RecordSet", "@id": RECORDS, "name": RECORDS, "description": f"the rows of {TABLE}"},
        "key": [{"@id": f"{RECORDS}/{name}"} for name in ("dataset", "video")],
        "field": [
            {"@type": "cr:Field", "@id": f"{RECORDS}/{name}", "name": name, "description": meaning, "dataType": kind}
            for name, (kind, meaning) in columns.items()
        ],
        "data": [{f"{RECORDS}/{name}": row.get(name, "") for name in columns} for row in rows],
    }


# As the reference library writes it for version 1.1.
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
