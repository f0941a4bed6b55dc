"""The --ignore option of `run` and `score`. Its regions are kept in the project's config, as part of the model."""

import argparse
import sys
from collections.abc import Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any

from features.errors import ConfigError, SourceError
from features.utils.text.formatting import printable

if TYPE_CHECKING:
    from features.datasets.base import Video

NO_REGIONS = "none"


def add_ignore(parser: argparse.ArgumentParser) -> None:
    """Add the --ignore option."""
    parser.add_argument(
        "--ignore",
        action="append",
        default=[],
        metavar="REGION",
        help="region to ignore from now on: a polygon 'x,y x,y x,y' in pixels or percent, or a mask image (black is "
        f"ignored); can be repeated, and replaces earlier regions; '{NO_REGIONS}' removes them",
    )


def convert_regions(texts: Sequence[str], values: Mapping[str, Any]) -> list[str]:
    """Convert the arguments of --ignore to their stored form. Pixels refer to the first video of the config `values`.

    Raises ConfigError if a region is invalid, or does not fit that video.
    """
    from features.video.regions.stored import MAX_MASK_SIDE, stored_mask, to_stored_region

    if NO_REGIONS in texts:
        if len(texts) > 1:
            raise ConfigError(f"--ignore {NO_REGIONS} removes all regions; pass it alone")
        return []
    size = cache(lambda: _first_frame_size(values))
    regions = [to_stored_region(text, size) for text in texts]
    stored_mask(tuple(regions), MAX_MASK_SIDE, MAX_MASK_SIDE)  # rejects what cannot be applied
    return regions


def _first_frame_size(values: Mapping[str, Any]) -> tuple[int, int]:
    """Return the height and width of the first readable video to score, with a notice."""
    from features.pipeline.checks.config_errors import check_config
    from features.pipeline.planning.inspection import inspect_run

    for video in inspect_run(check_config(values, typed=False)).videos:
        if video.split == "test" and (size := _frame_size(video)):
            print(printable(f"--ignore refers to {video.id}, of {size[1]} x {size[0]} pixels"), file=sys.stderr)
            return size
    raise ConfigError("--ignore needs a readable video for its size; check the videos, or give the polygon in percent")


def _frame_size(video: "Video") -> tuple[int, int] | None:
    """Return a video's height and width, or None if it is unreadable. Of a file, only the first frame is decoded."""
    from features.video.live.stream import live_frames
    from features.video.reading import make_index
    from features.video.sampling import Sampling

    if video.recording:
        return video.recording.height, video.recording.width
    try:
        if video.path.is_dir():
            index = make_index(video.path)
            return index.height, index.width
        return next((frame.size for frame in live_frames(str(video.path), Sampling())), None)
    except SourceError:
        return None
