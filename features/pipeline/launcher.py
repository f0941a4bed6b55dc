"""Runs the workflow for a config, and follows it: what is done of each feature and each step."""

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from features.errors import ConfigError, FeaturesError
from features.installation import workflow_folder
from features.pipeline.job import PROGRESS, logged_errors
from features.pipeline.plan import PLAN_VARIABLE, Batch, Plan, load, receipt_path

SNAKEFILE = workflow_folder() / "Snakefile"
LOG = "run.log"
LOOK_SECONDS = 0.5  # between two looks at what is done


@dataclass(frozen=True)
class Stand:
    """How far one rule is: `done` of `total` videos, or of the things that a step makes. Part of a video counts."""

    rule: str
    done: float
    total: int


def run_workflow(config: Path, folder: Path, cores: int) -> Iterator[Sequence[Stand]]:
    """Run Snakemake for a config file, and yield twice a second how far each rule is, in the order of work.

    The plan gets `folder`, a new one (`new_folder`). So another run of the same config at the same moment is not taken
    for this one. What Snakemake and its jobs say goes to `run.log` there.

    Raises FeaturesError if the run fails. The message has the reasons that the jobs gave.
    """
    if not SNAKEFILE.is_file():
        raise ConfigError(f"{SNAKEFILE} is missing, so the installation is not whole; install the project anew")
    (folder / PROGRESS).mkdir()  # asks the jobs for their progress
    # -P keeps the working directory off the import path, where a user's own features.py would hide this package.
    command = [sys.executable, "-P", "-m", "snakemake", "--snakefile", str(SNAKEFILE), "--configfile", str(config)]
    command += ["--workflow-profile", str(SNAKEFILE.parent / "profiles" / "default")]
    command += ["--cores", str(cores), "--quiet", "rules", "progress", "host", "reason"]
    with (folder / LOG).open("wb") as log:
        environment = {**os.environ, PLAN_VARIABLE: str(folder.absolute())}
        process = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT, env=environment)
        plan: Plan | None = None
        try:
            while process.poll() is None:
                time.sleep(LOOK_SECONDS)
                plan = plan or _plan_in(folder)
                if plan:
                    yield stands(plan)
        finally:
            if process.poll() is None:
                process.terminate()
                process.wait()
    # With failed videos or models, Snakemake exits with 1 after the report. The caller names them.
    if process.returncode and not receipt_path(folder, "report", "report").exists():
        raise FeaturesError(_reasons(folder))
    if plan := plan or _plan_in(folder):
        yield stands(plan)


def _plan_in(folder: Path) -> Plan | None:
    """The plan of the run; None as long as it is not written."""
    return load(folder) if (folder / "plan.zip").exists() else None


def stands(plan: Plan) -> list[Stand]:
    """How far each rule of a plan is, in the order of work."""
    order = ["prepare", "index", "survey", *plan.stages.features, "train", "score", "evaluate"]
    found = [
        Stand(rule, sum(_done(plan, rule, batch) for batch in batches), sum(max(1, batch.videos) for batch in batches))
        for rule in order
        if (batches := plan.batches.get(rule, ()))
    ]
    made = plan.receipt("report", "report").exists()
    begun = made or (plan.folder / PROGRESS / "report-report").exists()  # most runs that compute nothing make no page
    return [*found, Stand("report", int(made), 1)] if begun else found


def _done(plan: Plan, rule: str, batch: Batch) -> float:
    """How many videos of a batch are done, from its receipt, or from what its job says meanwhile."""
    if plan.receipt(rule, batch.id).exists():
        return max(1, batch.videos)
    try:
        done, total = (plan.folder / PROGRESS / f"{rule}-{batch.id}").read_text().split()
    except (FileNotFoundError, ValueError):
        return 0.0
    return max(1, batch.videos) * int(done) / max(1, int(total))


def _reasons(folder: Path) -> str:
    """Why a run failed: the errors in the logs of its jobs, else our own last message, else Snakemake's last lines."""
    errors = list(dict.fromkeys(error for log in sorted(folder.glob("logs/*/*.log")) for error in logged_errors(log)))
    lines = [line.strip() for line in (folder / LOG).read_text(encoding="utf-8", errors="replace").splitlines()]
    ours = [line.removeprefix("features: ") for line in lines[-1:] if line.startswith("features: ")]
    reasons = errors[:3] or ours or [" ".join(_last_error(lines)) or "Snakemake gave no reason"]
    return f"{'; '.join(reasons)} (all messages are in {folder / LOG})"


def _last_error(lines: Sequence[str]) -> list[str]:
    """Snakemake's report of an exception: its `...Error in file ...` line and the message, without the traceback."""
    starts = [number for number, line in enumerate(lines) if re.match(r"\w*(Error|Exception)\b", line)]
    rest = lines[starts[-1] :] if starts else lines[-1:]
    return [line for line in rest if line and not line.startswith('File "')][:3]
