"""Audit anyone's scores: what they reach, what reaches as much without looking, and what is wrong with them.

SCORES is a .npz or .json (video -> scores), a .csv (video, frame, score), a folder with a file for each video, or the
scores of all videos in one row, .npy or .txt. There is one score a frame, or one or 16 a clip of 16 frames. The exit
code is 1 if a check fails.
"""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from features.cli import common
from features.installation import config_file

if TYPE_CHECKING:
    from features.config.schema import Config
    from features.forensics.audit import Audit, Scorer

EXAMPLE = """
features audit scores.npz --dataset ucf_crime --root /data/UCF-Crime --html audit.html
features audit pred.npy --ground-truth gt-sh2.npy --list shanghai-test.txt
features audit scores.csv --config-file config/ucsdped2.yaml --root /data/UCSD_Anomaly_Dataset.v1p2 --latex
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("scores", type=Path, metavar="SCORES", help="the scores, high = abnormal")
    truth = parser.add_mutually_exclusive_group(required=True)
    truth.add_argument("--dataset", metavar="NAME", help="labels of this data set's test videos, below --root")
    truth.add_argument("--config-file", type=config_file, metavar="FILE", help="labels of the data set of this config")
    truth.add_argument("--ground-truth", type=Path, metavar="FILE", help="labels 0, 1, -1 in any form that scores have")
    parser.add_argument("--root", type=Path, metavar="DIR", help="folder of the data set")
    parser.add_argument(
        "--list",
        type=Path,
        metavar="FILE",
        help="videos of a single row in order: a name in each line, maybe its frames",
    )
    parser.add_argument(
        "--column", default="", metavar="NAME", help="of the scores, if a table has those of several models"
    )
    parser.add_argument(
        "--scores-from",
        type=common.natural,
        metavar="N",
        help="which frame of a video, from 0, its first score is for, if the first or last frames have none",
    )
    parser.add_argument(
        "--fps", type=common.above_zero, metavar="N", help="frames per second, if the data set has none"
    )
    alarms = parser.add_mutually_exclusive_group()
    alarms.add_argument(
        "--false-alarms",
        type=common.above_zero,
        default=1.0,
        metavar="N",
        help="an hour that the alarm threshold allows in normal videos (default: 1)",
    )
    alarms.add_argument("--threshold", type=float, metavar="SCORE", help="the system's own alarm threshold instead")
    parser.add_argument("--name", help="what the scores are called in the result (default: the file's name)")
    parser.add_argument("--html", type=Path, metavar="FILE", help="write the result as a page, too")
    parser.add_argument("--latex", action="store_true", help="print a row of a LaTeX table instead")
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Audit the scores and print the result; 1 if a check fails."""
    from features.forensics import audit_page

    found = _audit(args)
    if args.html:
        audit_page.write(args.html, found)
    if args.latex:
        print(audit_page.latex(found))
    else:
        common.emit(args, found.to_json(), lambda: _text(found))
    return 0 if found.passed else 1


def _audit(args: argparse.Namespace) -> "Audit":
    from features.forensics.audit import Terms, audit
    from features.forensics.audit_files import read_list, read_values, scores_by_video, truth_in_file, truth_of_dataset

    listed = read_list(args.list) if args.list else []
    scores = read_values(args.scores, column=args.column)
    if args.ground_truth:
        truth = truth_in_file(args.ground_truth, scores, listed)
    else:
        from features.pipeline.run_loader import open_dataset

        config = _config(args)
        dataset = open_dataset(config)
        truth = truth_of_dataset(dataset, config.called(dataset.name), listed)
    name = args.name or args.scores.stem
    scored = scores_by_video(scores, truth, listed, args.scores_from, args.scores.stem)
    return audit(
        scored,
        truth.labels,
        name=name,
        dataset=truth.name,
        abnormal=truth.abnormal,
        terms=Terms(args.fps or truth.fps, args.false_alarms, args.threshold),
        published=truth.published,
    )


def _config(args: argparse.Namespace) -> "Config":
    from features.config.schema import load_config, read_config

    if args.config_file:
        return load_config(args.config_file, **({"root": args.root} if args.root else {}))
    return read_config({"dataset": args.dataset, "root": args.root})


def _text(found: "Audit") -> str:
    from features.forensics.audit_page import (
        COLUMNS,
        PUBLISHED_COLUMNS,
        alarm_cells,
        alarm_columns,
        figure,
        published,
        undefined,
        with_alarms,
    )

    def called(scorer: "Scorer") -> str:
        return f"{scorer.name}{' *' if scorer.bound else ''}"

    head = ("", *(column.title for column in COLUMNS))
    rows = [(called(scorer), *(figure(scorer, column.key) for column in COLUMNS)) for scorer in found.scorers]
    alarms = [(called(scorer), *alarm_cells(row)) for scorer, row in with_alarms(found)]
    reported = ["", common.table(PUBLISHED_COLUMNS, published(found))] if found.published else []
    checks = [(check.state.replace("fail", "FAIL"), check.name, check.says) for check in found.checks]
    return "\n".join(
        [
            f"{found.name} on {found.dataset}: {found.videos:,} videos ({found.abnormal_videos:,} abnormal), "
            f"{found.frames:,} frames ({found.abnormal_frames:,} abnormal)",
            "",
            common.table(head, rows),
            *(f"- {why}" for why in undefined(found)),
            "",
            "in per cent; * made from the test labels: what a system can reach without saying when",
            "",
            common.table(("", *alarm_columns(found)), alarms),
            "",
            f"threshold: {found.alarms.rule}",
            *reported,
            "",
            common.table(("", "check", "answer"), checks),
            "",
            "passed" if found.passed else "not passed",
        ]
    )
