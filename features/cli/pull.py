"""Copy features from another store: a folder, or any URL that `features.open` supports.

NAME is a dataset, a part of it (`plaza/test`) or one feature (`plaza/flow`), as listed by `features ls`. Only missing
artifacts are copied, and each file is verified. After an interruption, run the same command to resume.
"""

import argparse
import sys
from dataclasses import asdict

from features.cli import common
from features.store.copying import Copied, copy_named
from features.store.library import Library, opened
from features.store.remote import RemoteStore
from features.store.store import Store
from features.utils.formatting import count, printable, size
from features.utils.quoting import in_shell

EXAMPLE = """
features pull /lab/store ucsdped2
features pull https://example.org/store ucsdped2/flow ucsdped2/boxes
features pull hf://datasets/ann/ped2-flow ucsdped2
features pull /lab/store ucsdped2/lbrspr/scores
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("source", metavar="SOURCE", help="folder or URL of the store to copy from")
    add_selection(parser)


def add_selection(parser: argparse.ArgumentParser) -> None:
    """Add the arguments that select what to copy."""
    parser.add_argument("names", nargs="+", metavar="NAME", help="what to copy, e.g. plaza, plaza/test/1, plaza/flow")
    common.add_names(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Copy into the writable store. Return 1 if a file is damaged."""
    library = common.library(args, opened(args.source))
    return copy(args, library, Store(common.store_paths(args)[0], create=True))


def copy(args: argparse.Namespace, library: Library, target: Store | RemoteStore, only_named: bool = False) -> int:
    """Copy the selected artifacts and print the counts. Return 1 if a file is damaged."""
    copied = copy_named(library, args.names, target, progress, only_named)
    result = {"source": str(library.store), "target": str(target), **asdict(copied)}
    common.emit(args, result, lambda: _text(copied, library, target))
    return 1 if copied.damaged else 0


def progress(copied: Copied) -> None:
    """Show the copy progress if stderr is a terminal."""
    if sys.stderr.isatty():
        print(f"\r{copied.copied:,} artifacts, {size(copied.bytes)}", end="", file=sys.stderr, flush=True)


def _text(copied: Copied, library: Library, target: Store | RemoteStore) -> str:
    lines = [f"{count(copied.copied, 'artifact')} copied to {target}, {size(copied.bytes)}"]
    lines += [count(copied.there, "was already present", "were already present")] if copied.there else []
    lines += [f"{copied.absent:,} are not in {library.store}"] if copied.absent else []
    lines += [f"not copied: {printable(line)}" for line in copied.damaged]
    seen = {root.path for root in Library(target).roots}
    lines += [f"see them with --project {in_shell(project)}" for project in copied.projects if project not in seen]
    return "\n".join(lines)
