"""Croissant 1.1 metadata of a published dataset (https://mlcommons.org/croissant)."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from features.exchange.publish.card import VIDEO_TABLE, PublicationMetadata
from features.exchange.publish.licences import croissant_licence
from features.store.layout import SUFFIXES

RECORD_SET = "videos"
MEDIA_TYPES = {SUFFIXES["zarr"]: "application/zip", SUFFIXES["hdf5"]: "application/x-hdf5"}


def croissant_metadata(
    rows: Sequence[Mapping[str, Any]],
    columns: Mapping[str, tuple[str, str]],
    table: Mapping[str, str],
    text: str,
    about: PublicationMetadata,
) -> dict[str, Any]:
    """Build the Croissant metadata of a folder with a video table and a store.

    rows     the rows of the table
    columns  name -> type and description
    table    `contentUrl` and `sha256` of the table
    """
    table_file = {
        **{"@type": "cr:FileObject", "@id": VIDEO_TABLE, "name": VIDEO_TABLE, "description": "one row per video"},
        **{"encodingFormat": "text/csv", **table},
    }
    artifacts = {
        **{"@type": "cr:FileSet", "@id": "artifacts", "name": "artifacts"},
        "description": f"zarr arrays in zip archives, or HDF5; listed in {VIDEO_TABLE}",
        "encodingFormat": [*MEDIA_TYPES.values()],
        "includes": [f"objects/*/*{ending}" for ending in MEDIA_TYPES],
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
        **{"@type": "cr:RecordSet", "@id": RECORD_SET, "name": RECORD_SET, "description": f"the rows of {VIDEO_TABLE}"},
        "key": [{"@id": f"{RECORD_SET}/{name}"} for name in ("dataset", "video")],
        "field": [
            {"@type": "cr:Field", "@id": f"{RECORD_SET}/{name}", "name": name, "description": meaning, "dataType": kind}
            for name, (kind, meaning) in columns.items()
        ],
        "data": [{f"{RECORD_SET}/{name}": row.get(name, "") for name in columns} for row in rows],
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
