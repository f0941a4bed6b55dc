"""Published poses, clip features or boxes into the store: the files of a folder, matched to the config's videos.

Makes the artifacts that a run with `poses: import`, `tracks: import` and `published: {poses: FOLDER}` in its config
would make, under the same keys; so with `clips: import` and `published: {clips: FOLDER}`, and with boxes.
"""

import argparse
import re
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.errors import ConfigError
from features.store.naming import config_name
from features.utils.formatting import printable

if TYPE_CHECKING:
    from features.exchange.importing import Imported

EXAMPLE = """
features import poses /data/njust/test/pose --config-file config/njust.yaml --config root=/data/njust
features import poses poses --tracks bytetrack --config dataset=folder root=/my/videos
features import poses poses --format njust --first-frame 1 --config-file my.yaml
features import clips /data/SH_Train_ten_crop_i3d --provenance rtfm --config-file my.yaml
features import clips segments --layout segments --config-file my.yaml
features import boxes /data/VEC_VAD/raw_datasets/UCSDped2 --config-file my.yaml
"""
# What is imported -> its options. All but `tracks` are parameters of the backend `import`.
OPTIONS = {
    "poses": ("format", "provenance", "first_frame", "counted", "unpadded", "tracks"),
    "clips": ("format", "provenance", "crop_axis", "layout", "length", "stride", "tail", "counts", "rule"),
    "boxes": (),
}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("what", choices=tuple(OPTIONS), help="what is imported")
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="files named like the videos, or of many")
    parser.add_argument("--format", metavar="NAME", help="default: by each file's beginning, or name")
    parser.add_argument("--provenance", metavar="TEXT", help="how they were made, or a preset: njust, rtfm, xd, ...")
    _add_poses(parser.add_argument_group("poses"))
    _add_clips(parser.add_argument_group("clips"))
    common.add_config(parser)
    common.add_json(parser)


def _add_poses(parser: argparse._ArgumentGroup) -> None:
    parser.add_argument(
        "--first-frame", type=int, choices=(0, 1), help="what the files call the first frame (default: 0)"
    )
    parser.add_argument(
        "--counted",
        choices=("frames", "constant rate"),
        help="what they count (default: frames), see docs/files.md",
    )
    parser.add_argument(
        "--unpadded", choices=("refuse", "sort"), help="files whose frame keys are not padded (default: refuse)"
    )
    parser.add_argument("--tracks", metavar="NAME", help="who says who is who: import (default), bytetrack, ..., off")


def _add_clips(parser: argparse._ArgumentGroup) -> None:
    parser.add_argument("--layout", choices=("clips", "segments"), help="what a row is (default: clips)")
    parser.add_argument("--rule", metavar="NAME", help="which frames a segment is of (default: even)")
    parser.add_argument("--length", type=int, metavar="N", help="frames of a clip (default: 16)")
    parser.add_argument("--stride", type=int, metavar="N", help="frames from a clip to the next (default: 16)")
    parser.add_argument("--tail", metavar="NAME", help="what ends the clips: drop, repeat, ... (default: auto)")
    parser.add_argument(
        "--counts", choices=("refuse", "spread"), help="clips whose number does not fit (default: refuse)"
    )
    parser.add_argument("--crop-axis", choices=("first", "second"), help="of arrays of three axes (default: auto)")


def run(args: argparse.Namespace) -> int:
    """Import, and print what was imported, what failed and why; 1 if anything failed."""
    from features.exchange.importing import Remarks, import_all, import_config

    parameters = _parameters(args)
    tracks = parameters.pop("tracks", None)
    config, kinds = import_config(common.config_of(args), args.what, args.folder, parameters, tracks)
    # The name does not depend on the options: a repeated import replaces the former one.
    named = config_name([args.config_file], {"features": {args.what: "import"}})
    with Remarks() as remarks:
        imported = import_all(config, kinds, named)
    result = {"imported": [asdict(each) for each in imported], "remarks": remarks.lines}
    common.emit(args, result, lambda: _text(imported, remarks.lines))
    return 1 if any(each.failed for each in imported) else 0


def _parameters(args: argparse.Namespace) -> dict[str, Any]:
    """The options that are set. Raises ConfigError for an option that this kind does not have."""
    names = sorted({name for options in OPTIONS.values() for name in options})
    given = {name: value for name in names if (value := getattr(args, name)) is not None}
    for name in given.keys() - {*OPTIONS[args.what]}:
        raise ConfigError(f"--{name.replace('_', '-')} is no option of {args.what}; leave it out")
    return given


def _text(imported: Sequence["Imported"], remarks: Sequence[str]) -> str:
    head = ("kind", "videos", "imported", "there", "failed")
    rows = [(each.kind, each.videos, each.imported, each.there, len(each.failed)) for each in imported]
    # Tracks of failed poses fail for the same reason, which is printed once.
    failed = {video: reason for each in reversed(imported) for video, reason in each.failed.items()}
    lines = [common.table(head, rows)]
    reasons = [f"{video}: {_as_options(reason)}" for video, reason in failed.items()]
    for title, said in (("failed", reasons), ("remarks", remarks)):
        lines += ["", title, *(f"  {printable(line)}" for line in said)] if said else []
    return "\n".join(lines)


def _as_options(reason: str) -> str:
    """A reason with its advice in the words of this command: `first_frame: 1` is for a config."""
    names = "|".join(sorted({name for options in OPTIONS.values() for name in options}))
    return re.sub(rf"\b({names}): (\w+)", lambda found: f"--{found[1].replace('_', '-')} {found[2]}", reason)
