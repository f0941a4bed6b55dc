"""New videos, judged by what was learned from others. Nothing is learned again.

VIDEOS is a video or a folder. --model names the videos that were learned from, as `features run` called them. Of a
single video, a clip with all that is known of it lies beside the page.
"""

import argparse
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.cli import common
from features.cli.run import places, run_config
from features.datasets.base import Video
from features.errors import ConfigError
from features.store.library import Library
from features.utils.system import usable_cores

EXAMPLE = """
features score new.mp4 --model lobby
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("videos", type=Path, metavar="VIDEOS", help="a video, or a folder of videos")
    parser.add_argument("--model", metavar="NAME", help="what it has learned from; needed if there are several")
    parser.add_argument("--name", help="what to call the new videos (default: the file's or the folder's name)")
    parser.add_argument("--cores", type=common.positive, default=usable_cores(), help="default: all")
    parser.add_argument("--get-weights", action="store_true", help="download missing weight files without asking")
    common.add_store(parser)


def run(args: argparse.Namespace) -> int:
    """Write a config that uses the model, run it, and say where to look."""
    from features.config.event_labeler import names_as_in
    from features.config.schema import with_paths

    values = places(args, args.videos, args.name)
    library = Library(common.store(args))
    model = learned_model(library, args.model)
    former = with_paths(
        common.config_values(Path(model) if Path(model).is_file() else Path("work", model, "config.yaml"))
    )
    values |= {"learned": model, **names_as_in(former)}
    status = run_config(Path(values["work"], "config.yaml"), values, args.cores, args.get_weights)
    print(f"judged by what was learned from {model}")
    if not args.videos.is_dir():
        print(f"open {_clip(Library(library.store), args.videos, values)}")  # a new one: it knows the new scores
    return status


def _clip(library: Library, file: Path, values: Mapping[str, Any]) -> Path:
    """Draw what the model says of a video into its frames, beside the page."""
    from features.exchange.view.overlays import ALARMS, Drawing

    dataset, clip = values["dataset"]["as"], Path(values["work"], "clip.mp4")
    (video,) = library.videos(dataset)
    Drawing(library, dataset, video, ALARMS).write(clip, lambda: Video(video, file, "test"))
    return clip


def learned_model(library: Library, named: str | None) -> str:
    """The dataset or config file whose models to use: the one that is named, or else the only trained dataset.

    Raises ConfigError, with the names that there are, if that is none.
    """
    from features.config.stages import learned_datasets

    learned = learned_datasets(library)
    if named in learned or (named and any(root.config == named for root in library.roots)):
        return str(named)
    if named is not None or len(learned) != 1:
        known = f"there are: {', '.join(learned)}" if learned else "there is none yet; say features run VIDEOS first"
        raise ConfigError(f"--model {named or 'NAME'}: expected what was learned from; {known}")
    return learned[0]
