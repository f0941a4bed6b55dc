"""Runs the workflow for a config in a subprocess, and reports the progress of each rule."""

import os
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from features.errors import ConfigError, FeaturesError
from features.installation import workflow_folder
from features.pipeline.commands.direct.conditions import DECLINED, DIRECT_MARKER, THREAD_VARIABLES
from features.pipeline.jobs.job import PROGRESS_FOLDER
from features.pipeline.jobs.job_logging import logged_errors
from features.pipeline.jobs.job_warnings import WarningPrinter
from features.pipeline.jobs.killed_jobs import describe_killed_jobs
from features.pipeline.jobs.training_progress import read_estimate
from features.pipeline.state.plan import PLAN_VARIABLE, Batch, Plan, load_plan, receipt_path
from features.pipeline.state.receipts import failed_videos, read_batch_receipts
from features.pipeline.state.report_outputs import is_report_current
from features.pipeline.workflow import HUGE_PAGES_ENV
from features.utils.files.atomic import write_text
from features.utils.process.environment import writable_folders
from features.utils.process.watchdog import supervised
from features.utils.startup import RARE_THRESHOLD
from features.utils.text.formatting import printable

SNAKEFILE = workflow_folder() / "Snakefile"
LOG_NAME = "run.log"
POLL_SECONDS = 0.5  # interval between progress checks
JOIN_SHARE = 0.05  # of a long video's progress, for joining its segments
# Like `python -m`, with fewer runs of the cycle collector. They would take a third of Snakemake's start-up.
# It needs the exit statuses of its jobs, even if the caller ignores SIGCHLD.
_RUN_MODULE = (
    f"import gc, runpy, signal, sys; gc.set_threshold({RARE_THRESHOLD}); "
    "signal.signal(signal.SIGCHLD, signal.SIG_DFL); "
    "runpy.run_module(sys.argv.pop(1), run_name='__main__', alter_sys=True)"
)


@dataclass(frozen=True)
class RuleProgress:
    """The progress of one rule: `done` of `total` videos or step outputs. `done` includes partial videos.

    `detail` is the progress and remaining time of a model that is being trained, or "". `failed` is set once
    every job of the rule has ended with nothing but errors, and `has_failures` if any video or model failed in them.
    Neither is known while the rule is `running`, even if all its frames are done.
    """

    rule: str
    done: float
    total: int
    detail: str = ""
    failed: bool = False
    has_failures: bool = False
    running: bool = False


def run_workflow(config: Path, folder: Path, cores: int) -> Iterator[Sequence[RuleProgress]]:
    """Run Snakemake for a config file, and yield the progress of all rules twice a second, in execution order.

    The plan is written to `folder`, which must be new (see `new_plan_folder`), so that concurrent runs of the same
    config are not confused. The output of Snakemake and its jobs goes to `run.log` there. They all end when this
    process does. Each distinct warning of the jobs is printed once. If the folder is marked for it, the package
    `direct` may replace Snakemake.

    Raises FeaturesError, with the errors of the jobs, if the run fails.
    """
    if not SNAKEFILE.is_file():
        raise ConfigError(f"{SNAKEFILE} is missing, so the installation is incomplete; reinstall the package")
    (folder / PROGRESS_FOLDER).mkdir()  # makes the jobs report their progress
    warnings = WarningPrinter(folder / PROGRESS_FOLDER)
    status = DECLINED
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as sources:
        environment = {**os.environ, **writable_folders(Path(sources, "cache")), PLAN_VARIABLE: str(folder.absolute())}
        if (folder / DIRECT_MARKER).exists():
            # Not with `_RUN_MODULE`: the forked jobs would inherit its threshold, and pile up their garbage.
            arguments = ["-m", "features.pipeline.commands.direct", str(config), str(cores)]
            of_jobs = dict([HUGE_PAGES_ENV]) | environment | dict.fromkeys(THREAD_VARIABLES, "1")
            status = yield from _run_python(arguments, of_jobs, folder, warnings)
        # In a caller that ignores SIGCHLD or reaps its children, every status is 0. So that alone proves nothing.
        if status in (0, DECLINED) and not (folder / "plan.zip").exists():
            status = yield from _run_python(_snakemake_arguments(config, cores, sources), environment, folder, warnings)
    _print_remaining_warnings(warnings, folder)
    plan = _plan_in(folder)
    if plan is None or not _has_finished(plan, status):
        message = _failure_message(folder)
        write_text(folder / "error.txt", message)  # names a full disk, which the logs could not
        raise FeaturesError(message)
    yield rule_progress(plan)


def _has_finished(plan: Plan, status: int) -> bool:
    """Return whether a run has written its report, or needed none."""
    if plan.receipt("report", "report").exists():
        return True  # with failed videos or models, the status is 1. The caller names them
    return not status and not plan.batches and is_report_current(plan.config.work, plan.report, plan.config.report)


def _snakemake_arguments(config: Path, cores: int, sources: str) -> list[str]:
    arguments = ["-c", _RUN_MODULE, "snakemake", "--snakefile", str(SNAKEFILE), "--configfile", str(config)]
    arguments += ["--workflow-profile", str(SNAKEFILE.parent / "profiles" / "default")]
    arguments += ["--cores", str(cores), "--quiet", "rules", "progress", "host", "reason"]
    # Snakemake sets the permissions of its copies of the rules, which a home folder on a share may reject.
    return [*arguments, "--runtime-source-cache-path", sources]


def _run_python(
    arguments: Sequence[str], environment: Mapping[str, str], folder: Path, warnings: WarningPrinter
) -> Generator[Sequence[RuleProgress], None, int]:
    """Run `python ARGUMENTS`, yield the progress of the plan in `folder`, and return the exit status."""
    # -P keeps the working directory off the import path, where a user's own features.py would hide this package.
    command = [sys.executable, "-P", *arguments]
    with (folder / LOG_NAME).open("wb") as log:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, env=environment
        )  # nobody would see a prompt
    plan: Plan | None = None
    ended: dict[str, RuleProgress] = {}
    with ExitStack() as lease, supervised(process):
        while process.returncode is None:
            with suppress(subprocess.TimeoutExpired):
                process.wait(POLL_SECONDS)
            if plan is None and (plan := _plan_in(folder)):
                lease.enter_context(plan.announced())  # `direct` forks, so it has no thread to renew one
            if plan and plan.dataset == "plaza":
                warnings.expect_random_weights()
            warnings.print_new()
            if plan:
                yield _poll_progress(plan, ended)
    return process.returncode


def _print_remaining_warnings(warnings: WarningPrinter, folder: Path) -> None:
    """Print the warnings that the command's summary does not repeat. A run that wrote no report has no new summary."""
    plan = _plan_in(folder) if receipt_path(folder, "report", "report").exists() else None
    if plan is None:
        warnings.print_rest("", ())
    else:
        summary = (plan.config.work / "summary.txt").read_text(encoding="utf-8")
        warnings.print_rest(summary, set(failed_videos(folder).values()))


def _plan_in(folder: Path) -> Plan | None:
    """Load the run's plan; None until it is written."""
    return load_plan(folder) if (folder / "plan.zip").exists() else None


def rule_progress(plan: Plan) -> list[RuleProgress]:
    """Return the progress of each rule of a plan, in execution order."""
    return _poll_progress(plan, {})


def _poll_progress(plan: Plan, ended: dict[str, RuleProgress]) -> list[RuleProgress]:
    """Like `rule_progress`, but remember the rules that have `ended`, so that their receipts are read once."""
    progress = [ended.get(rule) or _progress_of(plan, rule) for rule in plan.rules if plan.batches.get(rule)]
    ended.update({each.rule: each for each in progress if not each.running})
    report_done = plan.receipt("report", "report").exists()
    report_started = (
        report_done or (plan.folder / PROGRESS_FOLDER / "report-report").exists()
    )  # most runs without work write no report
    return [*progress, RuleProgress("report", int(report_done), 1)] if report_started else progress


def _progress_of(plan: Plan, rule: str) -> RuleProgress:
    batches = plan.batches[rule]
    running = not all(plan.receipt(rule, batch.id).exists() for batch in batches)
    receipts = [] if running else list(read_batch_receipts(plan, rule, batches))
    return RuleProgress(
        rule,
        _rule_done(plan, rule),
        sum(max(1, batch.videos) for batch in batches if not batch.part),
        _training_detail(plan) if rule == "train" else "",
        bool(receipts) and all(each.errors and not each.computed and not each.reused for each in receipts),
        any(each.errors or each.failed for each in receipts),
        running,
    )


def _training_detail(plan: Plan) -> str:
    """Return the estimates of the models that are being trained."""
    running = (batch for batch in plan.batches["train"] if not plan.receipt("train", batch.id).exists())
    estimates = (read_estimate(plan.folder / PROGRESS_FOLDER / f"train-{batch.id}") for batch in running)
    return printable("; ".join(filter(None, estimates)))


def _rule_done(plan: Plan, rule: str) -> float:
    """Return the number of finished videos of a rule. A video whose segments are shared counts by its parts."""
    parts: dict[int, float] = defaultdict(float)
    for batch in plan.batches[rule]:
        if batch.part:
            parts[batch.group] += (1 - JOIN_SHARE) * _videos_done(plan, rule, batch) / batch.part[1]
    whole = (batch for batch in plan.batches[rule] if not batch.part)
    return sum(max(_videos_done(plan, rule, batch), parts[batch.group]) for batch in whole)


def _videos_done(plan: Plan, rule: str, batch: Batch) -> float:
    """Return the number of finished videos of a batch, from its receipt or its progress file."""
    if plan.receipt(rule, batch.id).exists():
        return max(1, batch.videos)
    try:
        done, total = (plan.folder / PROGRESS_FOLDER / f"{rule}-{batch.id}").read_text().split()
    except FileNotFoundError, ValueError:
        return 0.0
    return max(1, batch.videos) * int(done) / max(1, int(total))


def _failure_message(folder: Path) -> str:
    """Explain a failed run with a killed job, else the jobs' errors, our last message or Snakemake's last lines."""
    if (plan := _plan_in(folder)) and (killed := describe_killed_jobs(plan)):
        return killed
    errors = list(dict.fromkeys(error for log in sorted(folder.glob("logs/*/*.log")) for error in logged_errors(log)))
    lines = [line.strip() for line in (folder / LOG_NAME).read_text(encoding="utf-8", errors="replace").splitlines()]
    ours = [line.removeprefix("features: ") for line in lines[-1:] if line.startswith("features: ")]
    reasons = errors[:3] or ours or [" ".join(_last_error(lines)) or "the workflow gave no reason"]
    return f"{'; '.join(reasons)} (full log: {folder / LOG_NAME})"


def _last_error(lines: Sequence[str]) -> list[str]:
    """Extract Snakemake's last exception: its `...Error in file ...` line and the message, without the traceback."""
    starts = [number for number, line in enumerate(lines) if re.match(r"\w*(Error|Exception)\b", line)]
    rest = lines[starts[-1] :] if starts else lines[-1:]
    return [line for line in rest if line and not line.startswith('File "')][:3]
