"""The receipts that stand for a target, such as `rules.vad_flow.input`, in another workflow.

Snakemake reruns a rule if its inputs are newer or other files than last time, and a plan has receipts only for what is
missing. So a target keeps the receipts of the run that last changed it. If that needed no job of the target, as when a
video was deleted, the survey writes one receipt in their place, which lists everything as reused.

The main process chooses the receipts and saves them with the plan. The survey, which is the first to know all keys,
records them in `work/targets/` with a digest of each target's content.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from features.pipeline.state.evaluation.key import evaluation_key
from features.pipeline.state.manifest import build_manifest, stored_manifest
from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import Receipt
from features.pipeline.state.run import Run
from features.store.layout import kind_of
from features.store.manifest import Manifest
from features.utils.files.atomic import write_text

# Target -> the kind of its artifacts, for those that are not features.
STEP_KINDS = {"train": "model", "score": "scores", "evaluate": "evaluation"}
_PLAN_FILE = "targets.json"
_RECORDS = "targets"


@dataclass(frozen=True)
class Targets:
    """The targets of one import in one run: the import's ID, and target -> paths of receipts."""

    owner: str
    receipts: Mapping[str, Sequence[str]]


def is_surveyed(plan: Plan, rules: Sequence[str]) -> bool:
    """Return whether the manifest lists the results of any of these rules."""
    return not {*rules}.isdisjoint({*plan.stages.recipes, *STEP_KINDS})


def save_targets(plan: Plan, targets: Targets) -> None:
    """Save the targets with the plan, so that jobs see the same inputs as the main process."""
    write_text(plan.folder / _PLAN_FILE, json.dumps(asdict(targets)))


def load_targets(plan: Plan) -> Targets | None:
    """Read a plan's targets; None if the pipeline is the main workflow."""
    try:
        return Targets(**json.loads((plan.folder / _PLAN_FILE).read_bytes()))
    except FileNotFoundError:
        return None


def reuse_receipt(plan: Plan, target: str, survey: str) -> str:
    """Return the path of the receipt that the survey with this batch ID writes for a target without jobs."""
    return str(plan.folder / "reused" / target / f"{survey}.json")


def reused_targets(plan: Plan, targets: Targets) -> list[str]:
    """Return the targets whose receipt this plan's survey writes."""
    surveys = plan.batches.get("survey", ())
    return [name for name, own in targets.receipts.items() for s in surveys if reuse_receipt(plan, name, s.id) in own]


def record_targets(plan: Plan, run: Run) -> None:
    """Record what the receipts of a plan's targets stand for, if it has any. All videos must be indexed."""
    if targets := load_targets(plan):
        for name in reused_targets(plan, targets):
            path = Path(targets.receipts[name][0])
            write_text(path, json.dumps(asdict(Receipt(name, path.stem, reused=_stored_names(run, name))), indent=1))
        manifest = build_manifest(run, evaluation_key(run))
        record = {name: [_digest(run, manifest, name), receipts] for name, receipts in targets.receipts.items()}
        write_text(_record_path(run, targets.owner), json.dumps(record, indent=1))


def unchanged_targets(run: Run, owner: str, names: Sequence[str]) -> dict[str, list[str]]:
    """Return target -> recorded receipts, for those of these targets that are as recorded, also in the manifest."""
    record = _read_record(_record_path(run, owner))
    # A video that is not indexed yet changes every target, except models that do not train on it.
    names = [name for name in names if name in record and (name == "train" or run.videos.known.all())]
    if not names or not (stored := stored_manifest(run)):
        return {}
    manifests = (stored, build_manifest(run, evaluation_key(run) if "evaluate" in names else ""))
    return {
        name: receipts
        for name, (digest, receipts) in record.items()
        if name in names
        and all(_digest(run, manifest, name) == digest for manifest in manifests)
        and all(Path(receipt).exists() for receipt in receipts)
    }


def recorded_plans(work: Path) -> set[str]:
    """Return the names of the plan folders with recorded receipts. Deleting one would rerun the user's rules."""
    entries = (entry for path in (work / _RECORDS).glob("*.json") for entry in _read_record(path).values())
    return {Path(receipt).parent.parent.parent.name for _, receipts in entries for receipt in receipts}


def _stored_names(run: Run, target: str) -> list[str]:
    """Return what a target's jobs would list as reused: video IDs, model labels or the dataset."""
    if target in STEP_KINDS:
        return [run.dataset.name] if target == "evaluate" else [stage.label for stage in run.stages.models]
    variants = [present for name, present in run.present.items() if target in (name, kind_of(name))]
    return [video.id for row, video in enumerate(run.videos) if any(present[row] for present in variants)]


def _record_path(run: Run, owner: str) -> Path:
    return run.config.work / _RECORDS / f"{owner}.json"


def _read_record(path: Path) -> dict[str, tuple[str, list[str]]]:
    """Read target -> (digest, receipts). A missing or damaged record is empty, so every target counts as changed."""
    try:
        entries = json.loads(path.read_bytes()).items()
        return {name: (digest, [*map(str, receipts)]) for name, (digest, receipts) in entries}
    except OSError, ValueError, TypeError, AttributeError:
        return {}


def _digest(run: Run, manifest: Manifest, target: str) -> str:
    """Hash what a program can read of a target: its keys and, except for models, the videos' names and labels."""
    content: list[Any] = [] if target == "train" else [manifest.datasets, manifest.facts_digest]
    if target in STEP_KINDS:
        content.append(manifest.named.get(STEP_KINDS[target]))
    for name, keys in sorted(manifest.features.get(run.called, {}).items()):
        if target in (name, kind_of(name)):
            # A failed video has a key too, and another run may compute it later.
            content.append([name, keys, sorted(run.videos[row].id for row in run.failed.get(name, ()))])
    return hashlib.sha256(json.dumps(content, sort_keys=True, default=dict).encode()).hexdigest()
