"""Features, scores and labels as files that other programs read.

Any feature of the videos that are named becomes a table (CSV, parquet) or an array (npy) for each video. Poses and
clips also have published formats. For a trainer (`--layout`), the whole data set is written as its code reads it.
"""

import argparse
from functools import partial
from pathlib import Path

from features.cli import common
from features.errors import ConfigError
from features.registry import names
from features.store.layout import kind_of
from features.utils.formatting import printable
from features.validation import only_known

EXAMPLE = """
features export flow plaza/test --out flow
features export objects plaza/test --format parquet --out objects
features export scores plaza/test --out scores
features export poses shanghaitech/testing --format tracked-person --out pose/test
features export poses plaza/test/1 --format njust --out test/pose
features export clips --layout rtfm --config-file config/ucf-crime.yaml --config root=/data/UCF-Crime --out rtfm
features export clips ucf_crime/test --format crop-files --out features
features export cubes --layout hf2vad --config-file my.yaml --out hf2vad
features export poses --layout stgnf --config-file my.yaml --out STG-NF
features export labels --config-file my.yaml --out gt/test_frame_mask
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument(
        "what",
        metavar="WHAT",
        help="a feature (flow, boxes, tracks, flow-raft, ...), `scores` of all models, or `labels`",
    )
    parser.add_argument(
        "videos", nargs="*", metavar="DATASET/VIDEO", help="videos, or data sets and parts of them as a whole"
    )
    parser.add_argument("--out", type=Path, required=True, metavar="FOLDER", help="where the files go")
    parser.add_argument(
        "--format",
        metavar="NAME",
        help="csv (default), parquet, npy; poses (default: tracked-person) and clips (default: rtfm) have others, too",
    )
    parser.add_argument(
        "--layout",
        metavar="NAME",
        help="for a trainer: of clips rtfm, urdmu, ...; of poses stgnf; of cubes, boxes, flow, frames lbrspr, hf2vad; "
        "of labels (default: shanghaitech)",
    )
    parser.add_argument("--crop", type=int, metavar="N", help="of clips: this crop alone, from 0")
    parser.add_argument(
        "--modality", choices=("rgb", "flow", "combine"), default="rgb", help="how clips are filed (default: rgb)"
    )
    parser.add_argument("--replace", action="store_true", help="replace files that are there with another content")
    common.add_names(parser)


def run(args: argparse.Namespace) -> int:
    """Write the files; print what was written, and what was lost; 1 if a video has nothing to export."""
    only_known("the store", [kind_of(args.what)], (*names("feature"), "scores", "labels"), "feature")
    whole = args.what == "labels" or args.layout
    if whole and args.videos:
        raise ConfigError(f"{args.what} are exported of the config's data set as a whole; leave out the videos")
    if not whole and not args.videos:
        raise ConfigError(f"name the videos whose {args.what} are wanted, e.g. plaza/test, as `features ls` shows them")
    written, missing = _whole(args) if whole else _of_videos(args)
    lines = [*written, *(["", "not exported", *dict.fromkeys(missing)] if missing else [])]
    print("\n".join(map(printable, lines)))
    return 1 if missing else 0


def _whole(args: argparse.Namespace) -> tuple[list[str], list[str]]:
    """Lines about what was written of the config's data set, and a line for each video that was not."""
    from features.exchange.export.clips import export_for_trainer
    from features.exchange.export.cube_files import TRAINERS
    from features.exchange.export.cubes import export_for_cubes
    from features.exchange.export.poses import export_for_stgnf, export_labels

    if kind_of(args.what) != args.what:
        raise ConfigError(f"trainers get the first variant of a feature; put that of {args.what} first in the config")
    config = common.config_of(args)
    if args.what == "labels" and args.layout not in TRAINERS:
        return [export_labels(config, args.out, args.layout or "shanghaitech", args.replace)], []
    if args.what == "clips":
        chosen = (args.layout, args.modality, args.crop, args.replace)
        return export_for_trainer(common.library(args), config, args.out, *chosen)
    if args.what == "poses":
        return export_for_stgnf(common.library(args), config, args.out, args.layout, args.replace)
    return export_for_cubes(common.library(args), config, args.what, args.out, args.layout, args.replace)


def _of_videos(args: argparse.Namespace) -> tuple[list[str], list[str]]:
    """The same of the videos that are named."""
    from features.exchange.export.artifacts import export_artifacts
    from features.exchange.export.clips import export_clips
    from features.exchange.export.output import ENDINGS
    from features.exchange.export.poses import export_poses

    library = common.library(args)
    videos = [found for name in args.videos for found in common.videos_below(library, name)]
    if len({video for _, video in videos}) < len(videos):
        raise ConfigError("two of these data sets have videos of one name; export each to a folder of its own")
    if args.what not in ("clips", "poses") or args.format in ENDINGS:
        return export_artifacts(library, videos, args.what, args.out, args.format or "csv", args.replace)
    if args.what == "clips":
        return export_clips(library, videos, args.out, args.format or "rtfm", args.crop, args.replace)
    config = partial(common.config_of, args)
    return export_poses(library, videos, args.out, args.format or "tracked-person", config, args.replace)
