"""Receipts: small files that say what came of a batch. They tell Snakemake that the batch is finished."""

import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

from features.errors import StoreError
from features.pipeline.plan import Plan, receipt_path
from features.utils.atomic import write_text
from features.utils.safe_read import from_record, readable, reading


@dataclass
class Receipt:
    """The result of one batch.

    computed, reused   video ids (or model labels)
    failed      video id -> why it has no artifact, or is left out of a step over all videos
    repaired    artifacts that were damaged in the store and computed again, e.g. `flow of test/01`
    frames, seconds, bytes      of what was computed
    device      where it was computed
    busy        share of the time (0 to 1) in which its GPU computed; 0 if nobody knows
    threads     of the job, if they fed a GPU or computed side by side
    errors      model label -> why its training or scoring failed
    frame_cost  seconds per frame that the cost model predicted; later plans compare it with `seconds`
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


def write_receipt(plan: Plan, receipt: Receipt) -> None:
    """Write a receipt of a plan, completely or not at all."""
    write_into(plan.folder, receipt)


def write_into(folder: Path, receipt: Receipt) -> None:
    """The same for a plan's folder."""
    # JSON in ASCII, because a reason may contain a path that is not valid Unicode.
    write_text(receipt_path(folder, receipt.rule, receipt.batch), json.dumps(asdict(receipt), indent=1))


def left_out(folder: Path) -> dict[str, str]:
    """Video id -> why it failed, of all videos that the run of a plan's folder did not use."""
    return {video: reason for receipt in receipts(folder) for video, reason in receipt.failed.items()}


def failed_models(folder: Path) -> dict[str, str]:
    """Label -> error, for the models whose training or scoring failed in the run of a plan's folder."""
    paths = [path for rule in ("train", "score") for path in sorted((folder / "receipts" / rule).glob("[!.]*.json"))]
    return {label: error for receipt in readable(paths, _read) for label, error in receipt.errors.items()}


def receipt_files(folder: Path) -> list[Path]:
    """The files of all receipts of a plan's folder, rule by rule. Other systems leave hidden files beside them."""
    return sorted((folder / "receipts").glob("*/[!.]*.json"))


def receipts(folder: Path) -> Iterator[Receipt]:
    """All receipts of a plan's folder, rule by rule. Damaged ones are logged and left out."""
    return readable(receipt_files(folder), _read)


def _read(path: Path) -> Receipt:
    with reading(path, "receipt", StoreError, "delete it"):
        return from_record(Receipt, json.loads(path.read_text(encoding="utf-8")))
