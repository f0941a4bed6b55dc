"""Import precomputed poses, clip features or boxes from a folder, matching the files to the config's videos.

This creates the same artifacts, under the same keys, as a run whose config has `poses: import`, `tracks: import` and
`published: {poses: FOLDER}`. The same holds for `clips: import` with `published: {clips: FOLDER}`, and for boxes.
"""

import argparse
import re
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli.shared import arguments, configs, output
from features.errors import ConfigError
from features.store.lookup.naming import config_name
from features.utils.text.formatting import printable

if TYPE_CHECKING:
    from features.exchange.importer import ImportResult

EXAMPLE = """
features import poses /data/njust/test/pose --config-file config/njust.yaml --config root=/data/njust
features import poses poses --tracks bytetrack --config dataset=folder root=/my/videos
features import poses poses --format njust --first-frame 1 --config-file my.yaml
features import clips /data/SH_Train_ten_crop_i3d --provenance rtfm --config-file my.yaml
features import clips segments --layout segments --config-file my.yaml
features import boxes /data/VEC_VAD/raw_datasets/UCSDped2 --config-file my.yaml
"""
# Kind -> its options. All except `tracks` are parameters of the `import` backend.
OPTIONS = {
    "poses": ("format", "provenance", "first_frame", "counted", "unpadded", "tracks"),
    "clips": ("format", "provenance", "crop_axis", "layout", "length", "stride", "tail", "counts", "rule"),
    "boxes": (),
}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("what", choices=tuple(OPTIONS), help="kind of feature to import")
    parser.add_argument(
        "folder",
        type=Path,
        metavar="FOLDER",
        help="folder with one file per video, named like it, or files that cover many videos",
    )
    parser.add_argument(
        "--format", metavar="NAME", help="file format (default: detected from each file's content or name)"
    )
    parser.add_argument(
        "--provenance",
        metavar="TEXT",
        help="description of how the features were computed, or a preset: njust, rtfm, xd, ...",
    )
    _add_poses(parser.add_argument_group("poses"))
    _add_clips(parser.add_argument_group("clips"))
    arguments.add_config(parser)
    arguments.add_json(parser)


def _add_poses(parser: argparse._ArgumentGroup) -> None:
    """Add the options for importing poses."""
    parser.add_argument(
        "--first-frame", type=int, choices=(0, 1), help="number of the first frame in the files (default: 0)"
    )
    parser.add_argument(
        "--counted",
        choices=("frames", "constant rate"),
        help="what the frame numbers in the files count (default: frames); see docs/reference/formats.md",
    )
    parser.add_argument(
        "--unpadded",
        choices=("refuse", "sort"),
        help="how to handle frame keys that are not zero-padded (default: refuse)",
    )
    parser.add_argument(
        "--tracks", metavar="NAME", help="source of track IDs: import (default), a tracker such as bytetrack, or off"
    )


def _add_clips(parser: argparse._ArgumentGroup) -> None:
    """Add the options for importing clip features."""
    parser.add_argument(
        "--layout", choices=("clips", "segments"), help="whether each row is a clip or a segment (default: clips)"
    )
    parser.add_argument("--rule", metavar="NAME", help="rule that assigns frames to segments (default: even)")
    parser.add_argument("--length", type=int, metavar="N", help="clip length in frames (default: 16)")
    parser.add_argument(
        "--stride", type=int, metavar="N", help="frames between the starts of consecutive clips (default: 16)"
    )
    parser.add_argument(
        "--tail", metavar="NAME", help="how the last, incomplete clip was handled: drop, repeat, ... (default: auto)"
    )
    parser.add_argument(
        "--counts",
        choices=("refuse", "spread"),
        help="how to handle a clip count that does not fit the video (default: refuse)",
    )
    parser.add_argument(
        "--crop-axis", choices=("first", "second"), help="which axis of a 3-D array holds the crops (default: auto)"
    )


def run(args: argparse.Namespace) -> int:
    """Import the files and print the counts and failures. Return 1 if anything failed."""
    from features.config.store_variable import warn_of_ignored_variable
    from features.exchange.importer import WarningCollector, import_all, import_config

    parameters = _parameters(args)
    tracks = parameters.pop("tracks", None)
    config, kinds = import_config(configs.load_config_from_args(args), args.what, args.folder, parameters, tracks)
    if "store" not in configs.parse_overrides(args.config):
        warn_of_ignored_variable(config)
    # The name ignores the options, so that a repeated import replaces the previous one.
    overrides = configs.parse_overrides(args.config)
    limit = {"limit": overrides["limit"]} if "limit" in overrides else {}
    name = config_name([args.config_file], {**limit, "features": {args.what: "import"}})
    with WarningCollector() as remarks:
        imported = import_all(config, kinds, name)
    result = {"imported": [asdict(each) for each in imported], "remarks": remarks.lines}
    output.print_result(args, result, lambda: _format_import_summary(imported, remarks.lines))
    return 1 if any(each.failed for each in imported) else 0


def _parameters(args: argparse.Namespace) -> dict[str, Any]:
    """Return the options that are set. Raises ConfigError for one that does not apply to this kind."""
    names = sorted({name for options in OPTIONS.values() for name in options})
    parameters = {name: value for name in names if (value := getattr(args, name)) is not None}
    if inapplicable := parameters.keys() - OPTIONS[args.what]:
        raise ConfigError(f"--{min(inapplicable).replace('_', '-')} does not apply to {args.what!r}; omit it")
    return parameters


def _format_import_summary(imported: "Sequence[ImportResult]", remarks: Sequence[str]) -> str:
    head = ("kind", "videos", "imported", "existing", "failed")
    rows = [
        (each.kind, each.videos, each.imported, max(0, each.there - each.imported), len(each.failed))
        for each in imported
    ]
    # Tracks fail for the same reason as their poses; print it once.
    failed = {video: reason for each in reversed(imported) for video, reason in each.failed.items()}
    lines = [output.format_table(head, rows)]
    reasons = [f"{video}: {_as_options(reason)}" for video, reason in failed.items()]
    for title, entries in (("failed", reasons), ("remarks", remarks)):
        if entries:
            lines += ["", title, *(f"  {printable(line)}" for line in entries)]
    return "\n".join(lines)


def _as_options(reason: str) -> str:
    """Rewrite config advice in a failure reason as options: `first_frame: 1` becomes `--first-frame 1`."""
    names = "|".join(sorted({name for options in OPTIONS.values() for name in options}))
    return re.sub(rf"\b({names}): (\w+)", lambda match: f"--{match[1].replace('_', '-')} {match[2]}", reason)
