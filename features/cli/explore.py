"""A video in the viewer Rerun: pictures, flow, boxes, tracks, skeletons and scores on one timeline."""

import argparse
import importlib.util
import os
import sys
from contextlib import ExitStack
from pathlib import Path

from features.cli import common
from features.errors import ConfigError, PackageMissing

EXAMPLE = """
features explore plaza/test/1
features explore plaza/test/1 --frames 20:50 --save fall.rrd
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("video", metavar="DATASET/VIDEO", help="as `features ls` shows it")
    parser.add_argument("--save", type=Path, metavar="FILE.rrd", help="write a file for the viewer; do not open it")
    parser.add_argument("--frames", metavar="A:B", default=":", help="frames A to B - 1 only")
    parser.add_argument("--model", metavar="NAME", help="whose scores (default: the first model that scored it)")
    common.add_source(parser)
    common.add_names(parser)


def run(args: argparse.Namespace) -> int:
    """Open the viewer, or write its file and print the path."""
    if importlib.util.find_spec("rerun") is None:
        raise PackageMissing("the viewer Rerun is not installed; pip install rerun-sdk")
    if not args.save and sys.platform == "linux" and not {"DISPLAY", "WAYLAND_DISPLAY"} & os.environ.keys():
        raise ConfigError("there is no screen here; say --save FILE.rrd, and open the file where there is one")
    if args.save and not args.save.parent.is_dir():
        raise ConfigError(f"no folder {args.save.parent} for {args.save.name}; make it, or say another --save")
    from features.exchange.view.overlays import frame_range
    from features.exchange.view.rerun_viewer import explore
    from features.exchange.view.videos import open_video, scorer, scorers

    library = common.library(args)
    dataset, video = common.dataset_and_video(library, args.video)
    asked = args.model or scorers(library, dataset, video)
    name = scorer(library, dataset, video, args.model) if asked else None
    with ExitStack() as stack:
        known = open_video(library, dataset, video, name, lambda: common.video_file(args, dataset, video), stack)
        frames = frame_range(args.frames, known.footage.count, None, known.footage.source_numbers)
        explore(known, frames, args.video, args.save)
    if args.save:
        print(args.save)
    return 0
