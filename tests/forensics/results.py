"""Runs `audit` and `match`, and extracts their results."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.forensics.audit import Audit, audit
from features.forensics.audit_files import read_values
from features.forensics.ground_truth import ground_truth_from_file
from features.forensics.score_readings import scores_by_video
from features.forensics.video_names import read_listed_videos
from tests.support.commands import Run


def run_audit(
    scores: Path, truth: Path, listed: Path | None = None, first: int | None = None, column: str = ""
) -> Audit:
    videos = read_listed_videos(listed) if listed else []
    values = read_values(scores, column=column)
    known = ground_truth_from_file(truth, values, videos)
    return audit(scores_by_video(values, known, videos, first, scores.stem), known.labels)


def auc(*words: Path, **options: object) -> float:
    value = run_audit(*words, **options).figure("scores", "micro_auc")
    assert value is not None
    return round(100 * value, 2)


def run_match(features: Run, *words: str | Path) -> dict[str, Any]:
    code, out, err = features("match", *words, "--json")
    assert code == 0, err
    result: dict[str, Any] = json.loads(out)
    return result


def recipes(ranking: list[Mapping[str, Any]]) -> list[str]:
    return [each["recipe"] for each in ranking]
