"""List the datasets in a store, or the videos of one dataset and the state of their features."""

import argparse
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import compress
from typing import Any

import numpy as np

from features.cli.shared import arguments, output, stores
from features.errors import StoreError
from features.store.library import Library
from features.store.manifest import Manifest
from features.store.store import Store

EXAMPLE = """
features ls
features ls plaza --store /data/store
features ls plaza --json
"""
_MARKS = {"there": "yes", "untrained": "untrained", "failed": "failed", "missing": "-", "unplanned": ""}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("dataset", nargs="?", help="list the videos of this dataset")
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the datasets or the videos."""
    library, store = stores.open_library(args), stores.open_stores(args)
    if args.dataset:
        dataset = library.called(args.dataset)
        rows = video_rows(library, store, dataset)
        output.print_result(args, rows, lambda: _videos_text(rows, library.kinds(dataset)))
    else:
        result = {
            "store": str(store),
            "datasets": _sorted(row for root in library.roots for row in dataset_rows(store, root)),
            "named": _sorted(row for root in library.roots for row in named_rows(store, root)),
        }
        output.print_result(args, result, lambda: _store_text(result))
    return 0


def dataset_rows(store: Store, root: Manifest) -> list[dict[str, Any]]:
    """Return one row per dataset of a manifest: video count, artifact counts by kind, and untrained kinds."""
    rows = []
    for dataset, videos in root.datasets.items():
        keys = {kind: list(by_source.values()) for kind, by_source in root.features[dataset].items()}
        counts = {kind: int(np.count_nonzero(store.present(kind, kind_keys))) for kind, kind_keys in keys.items()}
        untrained = [kind for kind, kind_keys in keys.items() if _untrained(store, kind, kind_keys)]
        names = {"dataset": dataset, "videos": len(videos), "features": counts, "untrained": untrained}
        rows.append(_manifest_fields(root) | names)
    return rows


def named_rows(store: Store, root: Manifest) -> list[dict[str, Any]]:
    """Return one row per dataset-level artifact of a manifest, such as a model or its scores."""
    return [
        _manifest_fields(root) | {"kind": kind, "name": name, "there": store.has(kind, key)}
        for kind, names in root.named.items()
        for name, key in names.items()
    ]


def _manifest_fields(root: Manifest) -> dict[str, Any]:
    """Return the JSON fields that identify a manifest: its project, config and name."""
    return {"project": root.path, "config": root.config, "root": root.name}


def _sorted(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Sort rows by name, then by project and config."""
    return sorted(
        rows, key=lambda row: [str(row.get(name)) for name in ("dataset", "kind", "name", "project", "config")]
    )


def video_rows(library: Library, store: Store, dataset: str) -> list[dict[str, Any]]:
    """Return each video with its files and its features' states: there, untrained, failed, missing or unplanned."""
    from features.video.scan import open_scan_cache

    videos, unusable = library.videos(dataset), open_scan_cache(store).unusable()
    keys = {kind: [library.key(dataset, video, kind) or "" for video in videos] for kind in library.kinds(dataset)}
    paths = {kind: store._find_all(kind, [key for key in keys[kind] if key]) for kind in keys}
    states = {kind: _artifact_states(library, store, dataset, kind, keys[kind], set(paths[kind])) for kind in keys}
    rows = []
    for row, video in enumerate(videos):
        features = {kind: column[row] for kind, column in states.items()}
        if unusable and library.source(dataset, video) in unusable:
            # A decoding failure is recorded once per video, not per feature.
            features = {kind: "failed" if state == "missing" else state for kind, state in features.items()}
        files = {kind: str(path.absolute()) for kind in keys if (path := paths[kind].get(keys[kind][row]))}
        rows.append({"video": video, "features": features, "files": files})
    return rows


def _artifact_states(
    library: Library, store: Store, dataset: str, kind: str, keys: list[str], stored: set[str]
) -> list[str]:
    """Return the state of a feature for each video: "there", "untrained", "failed", "missing" or "unplanned"."""
    planned = [key for key in keys if key]
    states = dict.fromkeys(store.failures(kind, [key for key in planned if key not in stored]), "failed")
    states |= dict.fromkeys(stored, "there")
    for root in library.roots:
        root_keys = list(root.features.get(dataset, {}).get(kind, {}).values())
        if _untrained(store, kind, root_keys):
            states |= dict.fromkeys(stored.intersection(root_keys), "untrained")
    return [states.get(key, "missing") if key else "unplanned" for key in keys]


def _untrained(store: Store, kind: str, keys: Sequence[str]) -> bool:
    """Return whether an untrained network computed these artifacts. They share a recipe, so one is checked."""
    for key in compress(keys, store.present(kind, keys)):
        with suppress(StoreError), store.open(kind, key) as artifact:
            return artifact.untrained
    return False


def _store_text(result: dict[str, Any]) -> str:
    """Format the overview of a store: its datasets, their features, and the named artifacts."""
    if not result["datasets"]:
        return f"{result['store']}: no datasets yet; run the pipeline first"
    rows = [(row["dataset"], row["videos"], ", ".join(_format_feature_counts(row))) for row in result["datasets"]]
    text = _table(("dataset", "videos", "stored features"), rows, result["datasets"])
    named = [(row["kind"], row["name"], "yes" if row["there"] else "-") for row in result["named"]]
    return text + ("\n\n" + _table(("kind", "name", "stored"), named, result["named"]) if named else "")


def _table(head: tuple[str, ...], rows: list[tuple[Any, ...]], owners: list[dict[str, Any]]) -> str:
    """Format the rows, adding config and project columns if these vary."""
    shown = [name for name in ("config", "project") if len({row[name] for row in owners}) > 1]
    extended = [(*row, *(owner[name] or "" for name in shown)) for row, owner in zip(rows, owners, strict=True)]
    return output.format_table((*head, *shown), extended)


def _format_feature_counts(row: dict[str, Any]) -> Iterator[str]:
    for kind, stored in row["features"].items():
        yield f"{kind} {stored}{' untrained' if kind in row['untrained'] else ''}"


def _videos_text(rows: list[dict[str, Any]], kinds: list[str]) -> str:
    """Format a table of feature states, with one row per video and one column per feature."""
    return output.format_table(
        ("video", *kinds), [(row["video"], *(_MARKS[row["features"][kind]] for kind in kinds)) for row in rows]
    )
