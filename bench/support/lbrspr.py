"""The options and the data of LBR-SPR's run on all 12 test clips of UCSD Ped2. Part of `bench.summary`."""

import argparse
from pathlib import Path

from bench.support.unusual_videos import ped2_clips, ped2_intervals

EPOCHS, WARMUP = 30, 5  # the published schedule


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options of the training schedule."""
    parser.add_argument("--epochs", type=int, default=EPOCHS, help="epochs of LBR-SPR")
    parser.add_argument("--warmup", type=int, default=WARMUP, help="of these, epochs without self-paced weighting")
    parser.add_argument("--precision", choices=("float32", "bfloat16"), default="float32", help="of LBR-SPR")
    parser.add_argument("--cores", type=int, default=2)


def write_dataset(root: Path) -> Path:
    """Link all clips into one folder, with the labels of all test clips."""
    clips = [*ped2_clips("Train"), *ped2_clips("Test")]
    (root / "clips").mkdir(parents=True, exist_ok=True)
    for clip in (clip for clip in clips if not (root / "clips" / clip.name).exists()):
        (root / "clips" / clip.name).symlink_to(clip)
    lines = (f"TestVideoFile{{end+1}}.gt_frame = [{first}:{last}];" for ((first, last),) in ped2_intervals())
    (root / "UCSDped2.m").write_text("\n".join(["TestVideoFile = {};", *lines, ""]))
    return root
