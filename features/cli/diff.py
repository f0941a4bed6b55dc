"""What distinguishes two artifacts of one kind, or two sets of clip features: shape, time, crops, scale, numbers.

A and B are artifacts, `DATASET/clips` or `DATASET/train/clips` for all videos of a data set or of one of its folders,
or files of clip features: a file, or a folder with a file for each video. Of two sets the videos of one name are
compared, and those that only one side has are named. Exit code 1 if any numbers or the videos differ, or one of several
videos cannot be read.
"""

import argparse
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.errors import ConfigError, StoreError
from features.utils.formatting import count, printable

if TYPE_CHECKING:
    from features.forensics.compare.finding import Difference
    from features.forensics.diff import Side

EXAMPLE = """
features diff ucf_crime/test/Arrest001_x264/clips Arrest001_x264_i3d.npy
features diff 3fa9c1 77b0e2
features diff shanghaitech-weak/clips /data/rtfm/SH_Train_ten_crop_i3d -n 5
"""
FIGURES = ("cosine", "centred_cosine", "norm_ratio")
LISTED = 5


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("a", metavar="A", help="an artifact, DATASET/clips, or a file or folder of clip features")
    parser.add_argument("b", metavar="B", help="what it is compared with")
    parser.add_argument(
        "-n", type=common.positive, metavar="VIDEOS", help="of two sets the first so many videos (default: all)"
    )
    parser.add_argument("--format", metavar="NAME", help="of files (default: by their names)")
    parser.add_argument(
        "--crop-axis", choices=("auto", "first", "second"), default="auto", help="of files with three axes"
    )
    common.add_names(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print what differs; 1 if anything does."""
    from features.forensics.diff import differences

    found = dict(differences(_side(args, args.a), _side(args, args.b), args.n))
    result = {name: asdict(each) for name, each in found.items()}
    common.emit(args, result, lambda: _text(found))
    return 0 if all(each.equal for each in found.values()) else 1


def _side(args: argparse.Namespace, name: str) -> "Side":
    """What A or B means. An existing path comes first."""
    from features.forensics.diff import CLIPS, side_of_artifact, side_of_files, side_of_videos

    if Path(name).exists():
        return side_of_files(name, args.format, args.crop_axis)
    if Path(name).is_absolute():
        raise ConfigError(f"{name} is no file or folder; check the path")
    try:
        library = common.library(args)
        below, _, kind = name.rpartition("/")
        named = kind == CLIPS and any(f"{below}/".startswith(f"{dataset}/") for dataset in library.datasets())
        videos = common.videos_below(library, below) if named else []
    except StoreError as error:
        raise ConfigError(f"{name} is no file or folder, nor the name of an artifact: {error}") from None
    if not videos or any(f"{dataset}/{video}" == below for dataset, video in videos):
        return side_of_artifact(name, library)
    return side_of_videos(name, library, videos)


def _text(found: Mapping[str, "Difference"]) -> str:
    from features.forensics.diff import ONLY_IN

    if len(found) == 1:
        return "\n".join(common.findings_table(next(iter(found.values())).findings))
    both = {name: each for name, each in found.items() if each.findings[0].topic != ONLY_IN}
    rows = [(name, *(_figure(each, figure) for figure in FIGURES), _time(each)) for name, each in both.items()]
    verdicts = Counter(each.verdict for each in both.values())
    lines = [common.table(("video", *(figure.replace("_", " ") for figure in FIGURES), "time"), rows), ""]
    lines += [f"{count(videos, 'video')}: {verdict}" for verdict, videos in verdicts.most_common()]
    lines += [*_topics(both), *_same_videos([each.figures for each in both.values()])]
    only: dict[str, list[str]] = {}
    for name, each in found.items():
        if name not in both:
            only.setdefault(each.verdict, []).append(name)
    for side, names in only.items():
        more = f" and {len(names) - LISTED} more" if len(names) > LISTED else ""
        lines.append(printable(f"{count(len(names), 'video')} {ONLY_IN} {side}: {', '.join(names[:LISTED])}{more}"))
    return "\n".join(lines)


def _topics(found: Mapping[str, "Difference"]) -> Iterator[str]:
    """A line for each topic in which videos differ: how many do, and what is said of the first."""
    said: dict[str, dict[str, str]] = {}
    for video, each in found.items():
        for finding in each.findings[:-1]:
            if not finding.alike:
                said.setdefault(finding.topic, {})[video] = finding.said
    for topic, by_video in said.items():
        first, text = next(iter(by_video.items()))
        where = "" if len(set(by_video.values())) == 1 else f"{first}: "
        yield printable(f"{len(by_video)} of {count(len(found), 'video')} differ in {topic}: {where}{text}")


def _same_videos(figures: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Whether all pairs together show the same videos, where a single pair does not tell."""
    from features.forensics.compare.timing import UNRELATED, same_videos

    likenesses = [float(each["likeness"]) for each in figures if "likeness" in each]
    if len(likenesses) > 1:
        said = "" if same_videos(likenesses) else "not "
        yield (
            f"by how alike clips are to each other (mean {sum(likenesses) / len(likenesses):.2f} of "
            f"{count(len(likenesses), 'video')}, {UNRELATED[0]} of unrelated ones) they are {said}shown to be of the "
            "same videos"
        )


def _figure(found: "Difference", name: str) -> str:
    value = found.figures.get(name)
    return "-" if value is None else f"{value:.4f}"


def _time(found: "Difference") -> str:
    """How the clips lie in time, if known."""
    if found.equal:
        return "equal"
    return str(found.figures["time"] or "the same") if "time" in found.figures else "not told"
