"""The runtime of one job: its entry point for Snakemake scripts, its receipt and cancellation."""

import atexit
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib import import_module
from pathlib import Path
from typing import Any

from features.config.schema import Config
from features.errors import FeaturesError, UserCodeError
from features.extract.runtime.gpu_order import device_of_run, first_gpu
from features.models.progress import reporting_to
from features.pipeline.jobs.forking import MODEL_IMPORTS
from features.pipeline.jobs.job_logging import LOGGER, logging_to
from features.pipeline.jobs.job_warnings import forwarding_warnings
from features.pipeline.jobs.out_of_memory import is_out_of_memory, out_of_memory_message
from features.pipeline.jobs.shared_jobs import MODEL_RULES, run_shared_job
from features.pipeline.jobs.training_progress import TrainingProgress
from features.pipeline.jobs.visible_gpus import set_visible_gpus
from features.pipeline.state.plan import Batch, Plan, load_plan
from features.pipeline.state.receipts import Receipt, write_receipt
from features.store.formats.codecs import import_blosc
from features.user_code.failures import original_traceback, plugin_error
from features.user_code.import_path import planned_path
from features.user_code.running.output import flush_open_files
from features.utils.process.interrupts import REASONS, raise_if_interrupted, remembering_interrupts, unless_interrupted
from features.utils.process.start_method import fork_by_default
from features.utils.startup import program_imports
from features.video.decoder import kill_borrowed_decoders

# Set to make the job's threads stop.
cancel_event = threading.Event()
# Subfolder of the plan folder. If it exists, jobs write their progress there.
PROGRESS_FOLDER = "progress"


@dataclass(frozen=True)
class Job:
    """One batch of one rule, with the number of threads that it may use."""

    plan: Plan
    rule: str
    batch: str
    threads: int

    @property
    def name(self) -> str:
        """The name of what a dataset-wide step produces, such as a model's label."""
        return self.plan.batch(self.rule, self.batch).name

    @property
    def config(self) -> Config:
        """The plan's config, with the device of this job."""
        device = self.plan.device(self.plan.placement(self.rule, self.batch))
        return self.plan.config.model_copy(update={"device": device})

    @property
    def progress(self) -> Path | None:
        """The file to which the job writes its progress; None if progress was not requested."""
        folder = self.plan.folder / PROGRESS_FOLDER
        return folder / f"{self.rule}-{self.batch}" if folder.is_dir() else None

    def receipt(self, **facts: Any) -> Receipt:
        """Create a receipt for this job with the given fields."""
        planned = (batch for batch in self.plan.batches.get(self.rule, ()) if batch.id == self.batch)
        facts.setdefault("frame_cost", next((batch.frame_cost for batch in planned), 0.0))
        return Receipt(self.rule, self.batch, **facts)


def raise_if_cancelled() -> None:
    """Raise KeyboardInterrupt if the job was cancelled. Worker threads call this periodically."""
    raise_if_interrupted()
    if cancel_event.is_set():
        raise KeyboardInterrupt("stopped")


def sleep(seconds: float) -> None:
    """Sleep, but wake up and raise KeyboardInterrupt as soon as the job is cancelled."""
    cancel_event.wait(seconds)
    raise_if_cancelled()


def run_job(snakemake: Any, work: Callable[[Job], Receipt], preload: Callable[[Job], None] | None = None) -> None:
    """Run `work` as the job of a Snakemake script, and write its receipt.

    A FeaturesError exits with one line in the log and on the terminal; any other error adds a traceback. SIGTERM is
    handled like Ctrl-C: leases and temporary files are released, so another node can take over at once.

    In a job that models share, each model's `work` runs in a forked process. `preload` is called once before.
    """
    signal.signal(signal.SIGTERM, _handle_sigterm)
    fork_by_default()

    # Receipts are at PLAN/receipts/RULE/BATCH.json, logs at PLAN/logs/RULE/BATCH.log.
    log = Path(snakemake.log[0])
    plan_folder = log.parents[2]
    rule = log.parent.name
    # The report's output is the page or the summary, not its receipt.
    batch = rule if rule == "report" else Path(snakemake.output[0]).stem
    with remembering_interrupts():
        with suppress(FeaturesError):  # `_run_batch` logs it
            set_visible_gpus(load_plan(plan_folder), rule, batch, getattr(snakemake, "resources", {}))
        if plan := _plan_if_shared(plan_folder, rule, batch):
            _run_models(Job(plan, rule, batch, snakemake.threads), work, preload)
        else:
            _run_batch(log, batch, snakemake.threads, work)


def _with_real_gpu(receipt: Receipt) -> Receipt:
    """Name the job's GPU as the run knows it, not as `cuda:0`."""
    if (gpu := first_gpu()) is None:
        return receipt
    return replace(
        receipt,
        device=device_of_run(receipt.device),
        planned_device=device_of_run(receipt.planned_device),
        gpu=gpu.uuid or gpu.entry,
    )


def _plan_if_shared(folder: Path, rule: str, job: str) -> Plan | None:
    """Return the plan if several models share this job; otherwise None."""
    if rule not in MODEL_RULES:
        return None
    with suppress(FeaturesError):  # `_run_batch` logs it
        plan = load_plan(folder)
        if (rule, job) in plan.shared:
            return plan
    return None


def _run_models(job: Job, work: Callable[[Job], Receipt], preload: Callable[[Job], None] | None) -> None:
    """Run a job that models share. What they all need is loaded once, before their processes start."""

    def run_model(batch: Batch) -> None:
        _run_batch(job.plan.log(job.rule, batch.id), batch.id, job.threads, work)

    try:
        with program_imports(), suppress(Exception):  # each model meets the error again, and logs it
            for name in MODEL_IMPORTS:
                import_module(name)
            import_blosc()
            if preload:
                preload(job)
        run_shared_job(job.plan, job.rule, job.batch, run_model)
    except KeyboardInterrupt:
        sys.exit(130)


def _run_batch(log: Path, batch: str, threads: int, work: Callable[[Job], Receipt]) -> None:
    """Run `work` with its log open, and write its receipt. Any error ends the process."""
    plan_folder = log.parents[2]
    rule = log.parent.name
    if rule in MODEL_RULES:
        atexit.register(flush_open_files)

    with logging_to(log, rule), forwarding_warnings(plan_folder / PROGRESS_FOLDER):
        try:
            job = Job(load_plan(plan_folder), rule, batch, threads)
            progress = TrainingProgress(job.name, job.progress) if rule == "train" else None
            with unless_interrupted(), reporting_to(progress), planned_path(job.plan.import_path):
                receipt = work(job)
        except KeyboardInterrupt as error:
            reason = str(error) or REASONS[signal.SIGINT]
            LOGGER.error("%s; finished videos are in the store; run snakemake again to resume", reason)
            sys.exit(130)
        except Exception as error:
            _log_failure(error, rule)
            sys.exit(1)

        if receipt is not None:
            write_receipt(job.plan, _with_real_gpu(receipt))


def _log_failure(error: Exception, rule: str) -> None:
    """Log why a job failed, according to whose fault it is."""
    if isinstance(error, UserCodeError):
        _log_user_failure(error)
    elif isinstance(error, FeaturesError):
        LOGGER.error("%s", error)
    elif is_out_of_memory(error):
        LOGGER.error("%s", out_of_memory_message(error, rule))
    elif failure := plugin_error(error):
        _log_user_failure(failure)
    else:
        LOGGER.error("%s: internal error, not caused by your data: %r", rule, error, exc_info=error)


def _log_user_failure(error: UserCodeError) -> None:
    if trace := original_traceback(error):
        LOGGER.info("%s", trace)
    LOGGER.error("%s", error)


def _handle_sigterm(number: int, frame: Any) -> None:
    kill_borrowed_decoders()  # the job ends only after its reading threads
    raise KeyboardInterrupt(REASONS[signal.SIGTERM])
