"""Copy features of this store into another one: a folder, or an address such as `s3://bucket/store`.

The folder must exist; an empty one becomes a store. NAME is as `features ls` shows it: a data set, a part of it
(`plaza/test`), or one kind of these (`plaza/flow`). Only what is absent there is copied, and each file is checked.
After an interruption, the same command copies the rest. The target gets your user name and the project's folder;
for strangers, use `features publish`.
"""

import argparse
from pathlib import Path

from features.cli import common
from features.cli.pull import add_selection, copy
from features.store.copying import created
from features.store.ranges import is_remote
from features.store.remote import RemoteStore
from features.store.store import Store

EXAMPLE = """
features push /lab/store ucsdped2
features push s3://bucket/store ucsdped2/flow
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("target", metavar="TARGET", help="the store that gets the features")
    add_selection(parser)


def run(args: argparse.Namespace) -> int:
    """Copy from the stores of the config; 1 if a file is damaged."""
    return copy(args, common.library(args), _target(args.target), only_named=True)


def _target(address: str) -> Store | RemoteStore:
    # A folder that is not there may be a disk that is not mounted, so it is not made.
    return created(address) if is_remote(address) or Path(address).is_dir() else Store(address)
