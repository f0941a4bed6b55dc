"""Receipts: small JSON files that record the outcome of a batch, and are the outputs that Snakemake tracks."""

import json
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

from features.errors import StoreError
from features.pipeline.state.plan import Batch, Plan, receipt_path
from features.utils.files.atomic import write_text
from features.utils.readers.safe_read import from_record, read_each, reading

# Raise this if the estimates for a GPU change severalfold. Its earlier timings would scale the new ones wrongly.
COST_MODEL = 2


@dataclass
class Receipt:
    """The outcome of one batch.

    computed, reused   video IDs (or model labels)
    failed      video ID -> why it has no artifact, or was left out of a dataset-wide step
    repaired    damaged artifacts that were recomputed, such as `flow of test/01`
    frames, seconds, bytes      totals of what was computed
    device      where it was computed; a GPU has the number that selects it in the run's config
    busy        GPU utilisation, from 0 to 1; 0 if unknown
    threads     the job's threads, if they fed a GPU or computed in parallel
    errors      model label -> why its training or scoring failed; for a feature, video ID -> the error in user code
    frame_cost  seconds per frame that the cost model predicted; later plans compare it with `seconds`
    planned_device  the job's GPU, if its networks fell back to the CPU
    gpu         the UUID of the GPU that the job chose among several, or else its entry in CUDA_VISIBLE_DEVICES
    cost_model  the version of the cost model that gave `frame_cost`
    """

    rule: str
    batch: str
    computed: list[str] = field(default_factory=list)
    reused: list[str] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)
    repaired: list[str] = field(default_factory=list)
    frames: int = 0
    seconds: float = 0.0
    bytes: int = 0
    device: str = "cpu"
    recipe: str = ""
    busy: float = 0.0
    threads: int = 0
    errors: dict[str, str] = field(default_factory=dict)
    frame_cost: float = 0.0
    planned_device: str = ""
    gpu: str = ""
    cost_model: int = COST_MODEL


def write_receipt(plan: Plan, receipt: Receipt) -> None:
    """Write a receipt of a plan atomically."""
    write_receipt_to(plan.folder, receipt)


def write_receipt_to(folder: Path, receipt: Receipt) -> None:
    """Write a receipt into a plan folder atomically."""
    # ASCII-only JSON, because a reason may contain a path that is not valid Unicode.
    write_text(receipt_path(folder, receipt.rule, receipt.batch), json.dumps(asdict(receipt), indent=1))


def failed_videos(folder: Path) -> dict[str, str]:
    """Return video ID -> reason, for all videos that failed in the run of a plan folder."""
    return {video: reason for receipt in read_receipts(folder) for video, reason in receipt.failed.items()}


def failed_models(folder: Path) -> dict[str, str]:
    """Return label -> error, for the models whose training or scoring failed in the run of a plan folder."""
    paths = [path for rule in ("train", "score") for path in sorted((folder / "receipts" / rule).glob("[!.]*.json"))]
    return {label: error for receipt in read_each(paths, _read_receipt_file) for label, error in receipt.errors.items()}


def receipt_files(folder: Path) -> list[Path]:
    """List the receipt files of a plan folder by rule, skipping the hidden files that some systems add."""
    return sorted((folder / "receipts").glob("*/[!.]*.json"))


def read_receipts(folder: Path) -> Iterator[Receipt]:
    """Read all receipts of a plan folder by rule. Damaged ones are logged and skipped."""
    return read_each(receipt_files(folder), _read_receipt_file)


def read_batch_receipts(plan: Plan, rule: str, batches: Iterable[Batch]) -> Iterator[Receipt]:
    """Read the receipts of those batches of a rule that have finished."""
    return read_each([path for batch in batches if (path := plan.receipt(rule, batch.id)).exists()], _read_receipt_file)


def _read_receipt_file(path: Path) -> Receipt:
    with reading(path, "receipt", StoreError, "delete it"):
        return from_record(Receipt, {"cost_model": 1} | json.loads(path.read_text(encoding="utf-8")))
