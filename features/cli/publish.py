"""Publish features as a set that anybody can use, with a description for people and one for programs.

PLACE is a folder, `s3://bucket/folder`, or `hf://datasets/NAME/REPOSITORY` of the Hugging Face hub. There, a new
repository is private until you open it on its page. NAME is as `features ls` shows it: a data set, a part of it
(`plaza/test`), or one kind of these (`plaza/flow`). Name all at once: the description is of what you name.

Others read the set with `features.open` and `features pull`. It names only the videos that you publish, and
neither you nor your folders. Publish only what the dataset's terms allow. The description is written last. After an
interruption, the same command resumes.
"""

import argparse
from dataclasses import asdict

from features.cli import common
from features.cli.pull import add_selection, progress
from features.exchange.publish.card import Description
from features.exchange.publish.publisher import publish
from features.store.copying import Copied
from features.utils.formatting import count, printable, size
from features.utils.urls import redact

EXAMPLE = """
features publish /tmp/ped2-flow ucsdped2/flow --title "DIS flow of UCSD Ped2" --licence CC-BY-4.0
features publish s3://bucket/ped2-flow ucsdped2/flow
features publish hf://datasets/ann/ped2-flow ucsdped2/flow --licence CC-BY-4.0
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("place", metavar="PLACE", help="where the set is written: a folder or an address")
    add_selection(parser)
    parser.add_argument(
        "--portable",
        action="store_true",
        help="files that every reader of zarr 3 opens; flow takes up to half more room",
    )
    parser.add_argument("--title", help="name of the set (default: the names)")
    parser.add_argument("--licence", default="", help="of the features, e.g. CC-BY-4.0")
    parser.add_argument("--url", default="", help="where the folder will be; for an address, its web page")
    parser.add_argument(
        "--creator",
        default="",
        help="who made the features: you, or your group (default: the owner of the hub's repository)",
    )
    parser.add_argument("--cite", default="", help="what to cite: a DOI, or BibTeX")


def run(args: argparse.Namespace) -> int:
    """Write the set; 1 if an artifact is damaged, and so the set is not whole."""
    about = Description(args.title or ", ".join(args.names), args.licence, args.url, args.cite, args.creator)
    library = common.library(args)
    names = [library.called(name) for name in args.names]
    copied = publish(library, names, args.place, about, progress, args.portable)
    place = redact(args.place)
    common.emit(args, {"place": place, **asdict(copied)}, lambda: _text(copied, place))
    return 1 if copied.damaged else 0


def _text(copied: Copied, place: str) -> str:
    there = f"{count(copied.copied + copied.there, 'artifact')} in {place}, {size(copied.bytes)} copied"
    lines = [f"{there}; read its README.md" if not copied.damaged else there]
    lines += [f"{copied.absent:,} are not in it: they were not computed, or failed"] if copied.absent else []
    if copied.damaged:
        advice = "delete them, run the pipeline, and publish again; until then the set has no description"
        lines += ["missing, since they are damaged:", *map(printable, copied.damaged), advice]
    return "\n".join(lines)
