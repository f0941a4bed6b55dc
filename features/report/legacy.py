"""Legacy result records that `ReportData` accepts instead of an `Evaluation`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from features.evaluate.evaluation import Evaluation, ProtocolInfo, ResultRow, Role
from features.evaluate.metrics import MetricValue


@dataclass(frozen=True)
class LegacyProtocol:
    """A protocol description in the legacy format."""

    name: str
    text: str
    published: bool = False
    defect: str = ""


@dataclass(frozen=True)
class LegacyResult:
    """The metrics of one scorer under one protocol in the legacy format: 0 to 1, or None if undefined."""

    name: str
    is_baseline: bool
    protocol: str
    metrics: Mapping[str, float | None]
    notes: tuple[str, ...] = ()
    uses_labels: bool = False


def evaluation_from_legacy(protocols: Sequence[LegacyProtocol], results: Sequence[LegacyResult]) -> Evaluation:
    """Convert legacy protocols and results to an `Evaluation`."""
    return Evaluation(
        tuple(_to_result_row(result) for result in results),
        tuple(ProtocolInfo(each.name, 1, each.text, each.published, each.defect) for each in protocols),
    )


def _to_result_row(result: LegacyResult) -> ResultRow:
    role: Role = "model"
    if result.uses_labels:
        role = "oracle"
    elif result.is_baseline:
        role = "baseline"

    metrics = {name: MetricValue(value) for name, value in result.metrics.items()}
    return ResultRow(result.name, role, result.protocol, metrics, notes=result.notes)
