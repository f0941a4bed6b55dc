"""List the data sets of a store; with a data set its videos and which features of each are there."""

import argparse
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import compress
from typing import Any

import numpy as np

from features.cli import common
from features.errors import StoreError
from features.store.library import Library
from features.store.manifest import Root
from features.store.store import Store

EXAMPLE = """
features ls
features ls plaza --store /data/store
features ls plaza --json
"""
_MARKS = {"there": "yes", "untrained": "untrained", "failed": "failed", "missing": "-", "unplanned": ""}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("dataset", nargs="?", help="list this data set's videos")
    common.add_names(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """List."""
    library, store = common.library(args), common.store(args)
    if args.dataset:
        dataset = library.called(args.dataset)
        rows = video_rows(library, store, dataset)
        common.emit(args, rows, lambda: _videos_text(rows, library.kinds(dataset)))
    else:
        result = {
            "store": str(store),
            "datasets": _sorted(row for root in library.roots for row in dataset_rows(store, root)),
            "named": _sorted(row for root in library.roots for row in named_rows(store, root)),
        }
        common.emit(args, result, lambda: _store_text(result))
    return 0


def dataset_rows(store: Store, root: Root) -> list[dict[str, Any]]:
    """A row for each data set that a config names: videos, artifacts by kind, kinds made by an untrained network."""
    rows = []
    for dataset, videos in root.datasets.items():
        keys = {kind: list(of_source.values()) for kind, of_source in root.features[dataset].items()}
        there = {kind: int(np.count_nonzero(store.present(kind, listed))) for kind, listed in keys.items()}
        untrained = [kind for kind, listed in keys.items() if _untrained(store, kind, listed)]
        names = {"dataset": dataset, "videos": len(videos), "features": there, "untrained": untrained}
        rows.append(_owner(root) | names)
    return rows


def named_rows(store: Store, root: Root) -> list[dict[str, Any]]:
    """A row for each artifact over many videos that a config names."""
    return [
        _owner(root) | {"kind": kind, "name": name, "there": store.has(kind, key)}
        for kind, names in root.named.items()
        for name, key in names.items()
    ]


def _owner(root: Root) -> dict[str, Any]:
    return {"project": root.path, "config": root.config, "root": root.name}


def _sorted(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Sort rows by name, then by project and config."""
    return sorted(
        rows, key=lambda row: [str(row.get(name)) for name in ("dataset", "kind", "name", "project", "config")]
    )


def video_rows(library: Library, store: Store, dataset: str) -> list[dict[str, Any]]:
    """Each video of a data set with the state of its features: there, untrained, failed, missing or unplanned."""
    from features.video.scan import scan_cache

    videos, refused = library.videos(dataset), scan_cache(store).unusable()
    states = {kind: _states(library, store, dataset, videos, kind) for kind in library.kinds(dataset)}
    rows = []
    for row, video in enumerate(videos):
        features = {kind: listed[row] for kind, listed in states.items()}
        if refused and library.source(dataset, video) in refused:
            # That the video cannot be decoded is recorded once, for all its features.
            features = {kind: "failed" if state == "missing" else state for kind, state in features.items()}
        rows.append({"video": video, "features": features})
    return rows


def _states(library: Library, store: Store, dataset: str, videos: list[str], kind: str) -> list[str]:
    keys = [library.key(dataset, video, kind) for video in videos]
    asked = [key for key in keys if key]
    there = set(compress(asked, store.present(kind, asked)))
    known = dict.fromkeys(store.failures(kind, [key for key in asked if key not in there]), "failed")
    known |= dict.fromkeys(there, "there")
    for root in library.roots:
        of_root = list(root.features.get(dataset, {}).get(kind, {}).values())
        if _untrained(store, kind, of_root):
            known |= dict.fromkeys(there.intersection(of_root), "untrained")
    return [known.get(key, "missing") if key else "unplanned" for key in keys]


def _untrained(store: Store, kind: str, keys: Sequence[str]) -> bool:
    """Whether an untrained network made these artifacts. They have one recipe, so the first readable one decides."""
    for key in compress(keys, store.present(kind, keys)):
        with suppress(StoreError), store.open(kind, key) as artifact:
            return artifact.untrained
    return False


def _store_text(result: dict[str, Any]) -> str:
    if not result["datasets"]:
        return f"{result['store']}: no project has left its names here yet; run a pipeline"
    rows = [(row["dataset"], row["videos"], ", ".join(_counts(row))) for row in result["datasets"]]
    text = _table(("data set", "videos", "features there"), rows, result["datasets"])
    named = [(row["kind"], row["name"], "yes" if row["there"] else "-") for row in result["named"]]
    return text + ("\n\n" + _table(("kind", "name", "there"), named, result["named"]) if named else "")


def _table(head: tuple[str, ...], rows: list[tuple[Any, ...]], owners: list[dict[str, Any]]) -> str:
    """A table of the rows. Columns for project and config are added if these differ."""
    shown = [name for name in ("config", "project") if len({row[name] for row in owners}) > 1]
    whole = [(*row, *(owner[name] or "" for name in shown)) for row, owner in zip(rows, owners, strict=True)]
    return common.table((*head, *shown), whole)


def _counts(row: dict[str, Any]) -> Iterator[str]:
    for kind, there in row["features"].items():
        yield f"{kind} {there}{' untrained' if kind in row['untrained'] else ''}"


def _videos_text(rows: list[dict[str, Any]], kinds: list[str]) -> str:
    return common.table(
        ("video", *kinds), [(row["video"], *(_MARKS[row["features"][kind]] for kind in kinds)) for row in rows]
    )
