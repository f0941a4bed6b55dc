"""Compare two artifacts of the same kind, or two sets of clip features: shape, timing, crops, scale and values.

A and B are artifacts; `DATASET/clips` or `DATASET/train/clips` for all videos of a dataset or of one of its folders; or
clip features on disk, as a file or a folder with one file per video. Sets are compared by video name, and videos on
only one side are listed. The exit code is 1 if any values or videos differ, or if one of several videos cannot be read.
"""

import argparse
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli.shared import arguments, output, stores
from features.errors import ConfigError, StoreError
from features.utils.text.formatting import format_count, printable
from features.utils.text.layout import and_more

if TYPE_CHECKING:
    from features.forensics.compare.finding import DiffResult
    from features.forensics.diff import DiffSide

EXAMPLE = """
features diff ucf_crime/test/Arrest001_x264/clips Arrest001_x264_i3d.npy
features diff 3fa9c1 77b0e2
features diff shanghaitech-weak/clips /data/rtfm/SH_Train_ten_crop_i3d -n 5
"""
METRICS = ("cosine", "centred_cosine", "norm_ratio")
MAX_LISTED_VIDEOS = 5


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("a", metavar="A", help="an artifact, DATASET/clips, or a file or folder of clip features")
    parser.add_argument("b", metavar="B", help="features to compare with A, in any of the same forms")
    parser.add_argument(
        "-n", type=arguments.positive, metavar="VIDEOS", help="compare only this many videos of two sets (default: all)"
    )
    parser.add_argument(
        "--format", metavar="NAME", help="format of the feature files (default: detected from their names)"
    )
    parser.add_argument(
        "--crop-axis",
        choices=("auto", "first", "second"),
        default="auto",
        help="which axis of a 3-D array holds the crops (default: auto)",
    )
    arguments.add_lookup_options(parser)
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the differences. Return 1 if there are any."""
    from features.forensics.diff import diff_sides

    diffs = dict(diff_sides(_side(args, args.a), _side(args, args.b), args.n))
    result = {name: asdict(diff) for name, diff in diffs.items()}
    output.print_result(args, result, lambda: _format_diffs(diffs))
    return 0 if all(diff.equal for diff in diffs.values()) else 1


def _side(args: argparse.Namespace, name: str) -> "DiffSide":
    """Resolve the argument A or B. An existing path takes precedence over an artifact name."""
    from features.forensics.diff import CLIPS, side_from_artifact, side_from_files, side_from_videos

    if Path(name).exists():
        return side_from_files(name, args.format, args.crop_axis)
    if Path(name).is_absolute():
        raise ConfigError(f"{name} is not a file or folder; check the path")
    try:
        library = stores.open_library(args)
        prefix, _, kind = name.rpartition("/")
        is_set = kind == CLIPS and any(f"{prefix}/".startswith(f"{dataset}/") for dataset in library.datasets())
        videos = stores.select_videos(library, prefix) if is_set else []
    except StoreError as error:
        raise ConfigError(f"{name} is not a file, folder or artifact name: {error}") from None
    if not videos or any(f"{dataset}/{video}" == prefix for dataset, video in videos):
        return side_from_artifact(name, library)
    return side_from_videos(name, library, videos)


def _format_diffs(diffs: "Mapping[str, DiffResult]") -> str:
    from features.forensics.diff import ONLY_IN

    if len(diffs) == 1:
        return "\n".join(output.format_findings(next(iter(diffs.values())).findings))
    both = {name: diff for name, diff in diffs.items() if diff.findings[0].topic != ONLY_IN}
    rows = [(name, *(_format_metric(diff, metric) for metric in METRICS), _time(diff)) for name, diff in both.items()]
    verdicts = Counter(diff.verdict for diff in both.values())
    lines = [output.format_table(("video", *(metric.replace("_", " ") for metric in METRICS), "time"), rows), ""]
    lines += [f"{format_count(videos, 'video')}: {verdict}" for verdict, videos in verdicts.most_common()]
    lines += [*_format_differences_by_topic(both), *_same_videos([diff.figures for diff in both.values()])]
    only: dict[str, list[str]] = {}
    for name, diff in diffs.items():
        if name not in both:
            only.setdefault(diff.verdict, []).append(name)
    for side, names in only.items():
        more = and_more(names, MAX_LISTED_VIDEOS)
        lines.append(
            printable(
                f"{format_count(len(names), 'video')} {ONLY_IN} {side}: {', '.join(names[:MAX_LISTED_VIDEOS])}{more}"
            )
        )
    return "\n".join(lines)


def _format_differences_by_topic(diffs: "Mapping[str, DiffResult]") -> Iterator[str]:
    """Yield one line per aspect in which videos differ: their number, and the finding for the first."""
    by_topic: dict[str, dict[str, str]] = {}
    for video, diff in diffs.items():
        for finding in diff.findings[:-1]:
            if not finding.alike:
                by_topic.setdefault(finding.topic, {})[video] = finding.said
    for topic, by_video in by_topic.items():
        first, text = next(iter(by_video.items()))
        where = "" if len(set(by_video.values())) == 1 else f"{first}: "
        yield printable(f"{len(by_video)} of {format_count(len(diffs), 'video')} differ in {topic}: {where}{text}")


def _same_videos(metrics: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Yield whether the pairs, taken together, come from the same videos; one pair alone may be inconclusive."""
    from features.forensics.compare.timing import UNRELATED_CORRELATION, are_same_videos

    similarities = [float(each["likeness"]) for each in metrics if "likeness" in each]
    if len(similarities) > 1:
        verdict = "indicates" if are_same_videos(similarities) else "does not show"
        yield (
            f"the similarity between clips {verdict} that these are the same videos (mean "
            f"{sum(similarities) / len(similarities):.2f} over {format_count(len(similarities), 'video')}; unrelated: "
            f"{UNRELATED_CORRELATION[0]})"
        )


def _format_metric(diff: "DiffResult", name: str) -> str:
    value = diff.figures.get(name)
    return "-" if value is None else f"{value:.4f}"


def _time(diff: "DiffResult") -> str:
    """Describe how the clips are aligned in time, if known."""
    if diff.equal:
        return "equal"
    return str(diff.figures["time"] or "the same") if "time" in diff.figures else "unknown"
