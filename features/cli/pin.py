"""Keep the results of a data set, also when its config is changed or its names are deleted. Without NAME, list them.

`features gc` does not delete what is kept. Only the artifacts that the config names now are kept.
"""

import argparse
from datetime import datetime

from features.cli import common
from features.errors import NotStored
from features.store.commit import delete
from features.store.library import Library
from features.store.manifest import Root, root_path
from features.store.store import Store

EXAMPLE = """
features pin ucsdped2
features pin
features pin --remove ucsdped2
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("names", nargs="*", metavar="NAME", help="a data set, as `features ls` shows it")
    parser.add_argument("--remove", action="store_true", help="do not keep them any more")
    common.add_names(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Pin data sets or remove their pins, and list what is pinned then."""
    store = common.own_store(args)
    library = common.library(args, store)
    for name in args.names:
        _remove(store, library, name) if args.remove else _pin(store, library, name)
    rows = [_row(root) for root in common.library(args, store).pins().values()]
    head = ("data set", "config", "project", "results of")
    common.emit(args, rows, lambda: common.table(head, [tuple(row.values()) for row in rows]))
    return 0


def _pin(store: Store, library: Library, name: str) -> None:
    for root in library.roots_of(name):
        store.write_root(root.pin_name, root)


def _remove(store: Store, library: Library, name: str) -> None:
    pins = [file for file, root in library.pins().items() if name in root.datasets]
    if not pins:
        raise NotStored(f"{name!r} is not pinned in {store}; `features pin` lists what is")
    for file in pins:
        delete(store.path / root_path(file))


def _row(root: Root) -> dict[str, str]:
    return {
        "dataset": ", ".join(root.datasets),
        "config": root.config or "",
        "project": root.path,
        "time": f"{datetime.fromtimestamp(root.time):%Y-%m-%d %H:%M}",
    }
