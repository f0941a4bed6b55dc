"""A video as a clip or stills: what is unusual in it and when, by a model's scores; or its features, one or all."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli import common
from features.errors import ConfigError

if TYPE_CHECKING:
    from features.store.library import Library

EXAMPLE = """
features view plaza/test/1
features view plaza/test/1 --model unusual --frames 20:50 --out clip.gif
features view plaza/test/1 --kind poses --out stills.png
features view ucsdped2/Test/Test001 --kind cubes --out cubes.png
features view plaza/test/1 --kind clips --out clips.png
features view ucsdped2/Test/Test001 --kind boxes --source /data/Test001.mkv
"""
ALARMS, ALL = "alarms", "overlay"
KINDS = (ALARMS, ALL, "boxes", "poses", "scores", "flow", "cubes", "clips")
SHEETS = ("cubes", "clips")  # one image, without frames


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("video", metavar="DATASET/VIDEO", help="as `features ls` shows it")
    parser.add_argument(
        "--kind", choices=KINDS, help="alarms: what a model says (default); overlay: all features (without a model)"
    )
    parser.add_argument("--out", type=Path, metavar="FILE", help=".mp4, .gif, or .png (stills spread over the video)")
    parser.add_argument("--frames", metavar="A:B", default=":", help="only frames A to B - 1 of the source")
    parser.add_argument("--joints", type=float, metavar="S", help="leave joints below this score out (default: 0.3)")
    parser.add_argument("--model", metavar="NAME", help="whose scores (default: the first model that scored it)")
    parser.add_argument("--cubes", type=int, default=32, metavar="N", help="cubes on the sheet (default: 32)")
    common.add_source(parser)
    common.add_names(parser)


def run(args: argparse.Namespace) -> int:
    """Write the picture and print its path."""
    library = common.library(args)
    dataset, video = common.dataset_and_video(library, args.video)
    kind = args.kind or _default_kind(library, dataset, video, args.model)
    ending = ".png" if kind in SHEETS else ".mp4"
    out = args.out or Path(f"{dataset}-{video.replace('/', '-')}-{kind}{ending}")
    if not out.parent.is_dir():
        raise ConfigError(f"no folder {out.parent} for {out.name}; make it, or say another --out")
    if kind in SHEETS:
        from features.report.feature_images import clips_overview, marked_untrained
        from features.report.view import cubes_picture, write_picture

        if out.suffix.lower() != ".png":
            raise ConfigError(f"{kind} are one picture, {out.name} is none; name a .png file")
        with library.read(dataset, video, kind) as artifact:
            if kind == "cubes":
                image = cubes_picture(artifact, args.cubes, _source_numbers(library, dataset, video))
            else:
                image = clips_overview(artifact)
            write_picture(out, marked_untrained(image) if artifact.untrained else image)
    else:
        from features.exchange.view.overlays import Drawing

        drawing = Drawing(library, dataset, video, kind, args.frames, args.joints, args.model)
        drawing.write(out, lambda: common.video_file(args, dataset, video))
    print(out)
    return 0


def _source_numbers(library: "Library", dataset: str, video: str) -> list[int] | None:
    """The source's number of each sampled frame; None if the store never scanned the video."""
    import numpy as np

    from features.pipeline.source_frames import SourceFrames

    index = SourceFrames.from_store(library, video, library.source(dataset, video)).index
    if index is None:
        return None
    seconds = library.dataset(dataset)[video].seconds
    nearest = np.rint(np.interp(seconds, index.seconds, np.arange(index.frames))).astype(np.int64)
    return [int(number) for number in index.whole[nearest]]


def _default_kind(library: "Library", dataset: str, video: str, model: str | None) -> str:
    from features.exchange.view.videos import scorers

    return ALARMS if model or scorers(library, dataset, video) else ALL
