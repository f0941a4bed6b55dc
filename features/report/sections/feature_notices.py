"""Which of a run's warnings stand with its features, because no result depends on what they report."""

from dataclasses import replace

from features.report.data import ReportData
from features.report.results.caveats.shared import GROUND_TRUTH_NOTICE, UNTRAINED_NOTICE


def split_feature_notices(data: ReportData) -> tuple[ReportData, list[str]]:
    """Remove the warnings that concern only features from a report's caveats, and return them."""
    notices = [notice for notice in data.caveats if _concerns_only_features(notice, data)]
    return replace(data, caveats=[notice for notice in data.caveats if notice not in notices]), notices


def _concerns_only_features(notice: str, data: ReportData) -> bool:
    if data.features is None:
        return False
    if data.features_only:
        return True

    scorers = (*data.models, *data.baselines)
    if notice.startswith(UNTRAINED_NOTICE):
        return not any(scorer.untrained for scorer in scorers)
    if notice.startswith(GROUND_TRUTH_NOTICE):
        return not any(scorer.ground_truth for scorer in scorers)
    return False
