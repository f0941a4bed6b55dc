"""Protect the results of a dataset from `features gc`, even if its config changes or its manifest is deleted.

Only the artifacts that the config refers to now are pinned. Without NAME, list all pins.
"""

import argparse
from datetime import datetime

from features.cli.shared import arguments, output, stores
from features.errors import NotStored
from features.store._kept_manifests import keep_copy
from features.store._links import writable_path
from features.store.commit import delete_file
from features.store.library import Library
from features.store.manifest import Manifest, manifest_path
from features.store.store import Store

EXAMPLE = """
features pin ucsdped2
features pin
features pin --remove ucsdped2
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("names", nargs="*", metavar="NAME", help="dataset to pin, as listed by `features ls`")
    parser.add_argument("--remove", action="store_true", help="unpin the datasets")
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Pin or unpin datasets, then list all pins."""
    store = stores.open_writable_store(args)
    library = stores.open_library(args, store)
    for name in args.names:
        _unpin_dataset(store, library, name) if args.remove else _pin_dataset(store, library, name)
    rows = [_describe_pin(root) for root in stores.open_library(args, store).pins().values()]
    head = ("dataset", "config", "project", "results from")
    output.print_result(args, rows, lambda: output.format_table(head, [tuple(row.values()) for row in rows]))
    return 0


def _pin_dataset(store: Store, library: Library, name: str) -> None:
    for root in library.roots_of(name):
        keep_copy(store, root.pin_name, root)


def _unpin_dataset(store: Store, library: Library, name: str) -> None:
    pins = [file for file, root in library.pins().items() if name in root.datasets]
    if not pins:
        raise NotStored(f"{name!r} is not pinned in {store}; `features pin` lists all pins")
    for file in pins:
        delete_file(writable_path(store.path, manifest_path(file)))


def _describe_pin(root: Manifest) -> dict[str, str]:
    return {
        "dataset": ", ".join(root.datasets),
        "config": root.config or "",
        "project": root.path,
        "time": f"{datetime.fromtimestamp(root.time):%Y-%m-%d %H:%M}",
    }
