"""Search videos in words: what looks most like a sentence, the nearest first.

Persons, vehicles and animals are compared with the sentence, each by itself. There is always a nearest one, so look at
the pictures: --html FILE. What can be searched, `features run VIDEOS --search` has prepared.
"""

import argparse
from base64 import b64encode
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli import common
from features.utils.formatting import printable

if TYPE_CHECKING:
    from features.exchange.search import Found, Moment
    from features.pipeline.source_frames import SourceFrames

    Sources = dict[tuple[str, str], SourceFrames]

EXAMPLE = """
features find "a person riding a bicycle"
features find "a person with a backpack" lobby --html found.html
features find "a red car" lobby/monday street --most 30 --json
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("sentence", metavar="SENTENCE", help="what a picture of it shows, in English")
    parser.add_argument(
        "names",
        nargs="*",
        metavar="NAME",
        help="data sets, folders or videos, as in `features ls` (default: all)",
    )
    parser.add_argument("--most", type=common.positive, default=10, metavar="N", help="moments (default: 10)")
    parser.add_argument("--html", type=Path, metavar="FILE", help="write a page with their pictures, too")
    parser.add_argument(
        "--weights", type=Path, nargs="+", default=[Path("weights")], metavar="DIR", help="the network, if it has moved"
    )
    common.add_names(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the moments."""
    from features.exchange.search import search
    from features.pipeline.source_frames import SourceFrames

    library = common.library(args)
    videos = [pair for name in args.names for pair in common.videos_below(library, name)]
    found = search(library, args.sentence, [*dict.fromkeys(videos)] or None, args.most, args.weights)
    shown = {(moment.dataset, moment.video) for moment in found.moments}
    sources = {pair: SourceFrames.from_store(library, pair[1], library.source(*pair)) for pair in shown}
    if args.html:
        from features.utils.atomic import write_text

        write_text(args.html, _page(args.sentence, found, sources))
    common.emit(args, _json(found, sources), lambda: _text(found, sources, args.html))
    return 0


def _page(sentence: str, found: "Found", sources: "Sources") -> str:
    """The pictures of all moments."""
    from features.report.templates import rendered

    def position(moment: "Moment", seconds: float) -> str:
        return sources[moment.dataset, moment.video].describe(seconds, 0)

    pictures = [b64encode(moment.picture).decode("ascii") for moment in found.moments]
    return rendered("found.html", sentence=sentence, found=found, pictures=pictures, position=position)


def _json(found: "Found", sources: "Sources") -> dict[str, object]:
    moments = [{name: value for name, value in asdict(each).items() if name != "picture"} for each in found.moments]
    for entry, moment in zip(moments, found.moments, strict=True):
        entry["source_frame"] = sources[moment.dataset, moment.video].frame_at(moment.seconds)
    return {**asdict(found), "moments": moments}


def _text(found: "Found", sources: "Sources", page: Path | None) -> str:
    rows = [(number, *_row(moment, sources)) for number, moment in enumerate(found.moments, start=1)]
    lines = [common.table(("", "video", "at", "from", "to", "value"), rows)]
    if found.left_out:
        lines += [f"not searched, since nothing is stored of them: {printable(', '.join(found.left_out))}"]
    look = f"open {printable(str(page))}" if page else "look at them: --html FILE"
    lines += [
        f"the nearest of {found.pictures} pictures, half of which are below {found.usual:.3f}: they may show something "
        f"else; {look}"
    ]
    return "\n".join(lines)


def _row(moment: "Moment", sources: "Sources") -> tuple[str, ...]:
    times = map(sources[moment.dataset, moment.video].describe, (moment.seconds, moment.first, moment.last))
    return f"{moment.dataset}/{moment.video}", *times, f"{moment.value:.3f}"
