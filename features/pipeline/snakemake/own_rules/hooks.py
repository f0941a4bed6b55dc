"""What Snakemake must do differently for the inputs of a user's rules. These rely on its internals."""

import hashlib
import os
from collections.abc import Callable, Iterable
from functools import cache
from typing import Any

from features.pipeline.snakemake.notes import print_notes
from features.store.pointers import Pointer, format_pointer, load_pointer
from features.utils.text.formatting import printable

_FAILURE_FLAG = "features_failure"
_OFFER = "_features_offer"


def offer_instead(own: Callable[..., Any], offered: Callable[..., Any]) -> None:
    """Make `rules.NAME.input` give the input function `offered`, where the rule itself has `own`."""
    _patch_rule_proxy()
    setattr(own, _OFFER, offered)


@cache
def _patch_rule_proxy() -> None:
    from snakemake.iocontainers import InputFiles
    from snakemake.rules import RuleProxy

    original = vars(RuleProxy)["input"]

    class OfferedInput(InputFiles):  # type: ignore[misc]
        """A list of one input function, which also acts as that function. Snakemake calls none in a named list."""

        def __call__(self, wildcards: Any) -> Any:
            files = self[0](wildcards)
            return files[0] if len(files) == 1 else files  # so that `input.NAME` is a path

    def offered_input(proxy: Any) -> Any:
        offers = [getattr(item, _OFFER, None) for item in proxy.rule.input]
        kind = OfferedInput if len(offers) == 1 and offers[0] else InputFiles
        inputs = kind(toclone=original.__get__(proxy))
        for position, offered in enumerate(offers):
            if offered:
                inputs[position] = offered
        return inputs

    RuleProxy.input = property(offered_input)


@cache
def compare_pointers_by_key() -> None:
    """Make a pointer's checksum that of its key. Snakemake ignores a newer input if its checksum is unchanged."""
    from snakemake.io import _IOFile

    checksum = _IOFile.checksum

    async def checksum_of_key(file: Any, *arguments: Any, **options: Any) -> Any:
        files = file.rule.workflow.iocache
        is_assumed = files.active and file in files.checksum
        if not is_assumed and (pointer := load_pointer(file)):
            return _checksum(pointer)
        return await checksum(file, *arguments, **options)

    _IOFile.checksum = checksum_of_key


def _checksum(pointer: Pointer) -> str:
    return f"sha256:{hashlib.sha256(ascii(pointer['key']).encode()).hexdigest()}"


def assume_pointer(snakemake: Any, path: str, pointer: Pointer, modified: float) -> None:
    """Put a pointer into Snakemake's cache, which may have listed the folder already. It need not exist."""
    from snakemake_interface_storage_plugins.io import Mtime

    files = snakemake.iocache
    if files.active:
        _patch_fifo_check()
        files.exists_local[path] = True
        files.mtime[path] = Mtime(local=modified)
        files.size[path] = len(format_pointer(pointer))
        files.checksum[path] = _checksum(pointer)


@cache
def _patch_fifo_check() -> None:
    """Snakemake asks this before it compares checksums, and it alone bypasses the cache."""
    from snakemake.io import _IOFile

    is_fifo = _IOFile.is_fifo
    _IOFile.is_fifo = lambda file: os.path.exists(file) and is_fifo(file)  # noqa: PTH110


def as_checkpoint(dag: Any, receipt: str) -> str:
    """Return an input that makes a job wait for a receipt, and then call its input functions again.

    The rule becomes a checkpoint only now, because Snakemake is slower with one, in every job too.
    """
    from snakemake.io import checkpoint_target

    _graph_hooks(dag).require(receipt)
    for rule in dag.output_index.match_producers(receipt):
        rule.is_checkpoint = True
    return checkpoint_target(receipt)  # type: ignore[no-any-return]


def add_target(dag: Any, receipt: str) -> None:
    """Add the job of a receipt to a graph that is being built, although no job depends on it."""
    hooks = _graph_hooks(dag)
    hooks.require(receipt)
    hooks.targets.add(receipt)


def has_finished(dag: Any, receipt: str) -> bool:
    """Return whether a job of this run has written a receipt, and Snakemake has noticed."""
    return os.path.exists(receipt) and not any(receipt in job.output for job in dag._running)  # noqa: PTH110


class _GraphHooks:
    """Two steps that are added to one of Snakemake's DAG objects."""

    def __init__(self, dag: Any) -> None:
        self.targets: set[str] = set()
        self._dag = dag
        self._receipts: set[str] = set()
        self._check_incomplete = dag.check_incomplete
        self._update_checkpoints = dag.update_checkpoint_dependencies
        dag.check_incomplete = self._add_targets  # it comes between finding the jobs and deciding which are due
        dag.update_checkpoint_dependencies = self._decide_again

    def require(self, receipt: str) -> None:
        self._receipts.add(receipt)
        self._dag.forcefiles.add(receipt)  # Snakemake does not build the missing inputs of an existing output

    async def _add_targets(self) -> None:
        dag = self._dag
        for receipt in sorted(self.targets):
            dag.targetjobs.add(await dag.update(await dag.file2jobs(receipt), file=receipt))
        await self._check_incomplete()

    async def _decide_again(self, jobs: Iterable[Any] | None = None) -> Any:
        """Let the jobs behind a finished receipt run only if they are still due.

        Snakemake does that for the first of them, but would run all later ones for inputs that then stay as they are.
        """
        dag = self._dag
        awaited = [job for job in jobs or () if not self._receipts.isdisjoint(job.output)]
        for job in dag.bfs(dag.depending, *awaited):
            if job in awaited:
                continue
            dag.reason(job).updated_input_run.clear()
            if not dag.depending[job]:  # after `--until` or `--omit-from`, nothing else asks for its outputs
                dag.targetfiles.update(job.output)
        return await self._update_checkpoints(jobs)


def _graph_hooks(dag: Any) -> _GraphHooks:
    if "_features_hooks" not in vars(dag):
        dag._features_hooks = _GraphHooks(dag)
    hooks: _GraphHooks = dag._features_hooks
    return hooks


def as_failure(path: str, reason: str) -> str:
    """Return an input whose job fails without being started, and without stopping the others."""
    from snakemake.io import flag

    _patch_scheduler()
    return flag(path, _FAILURE_FLAG, reason)  # type: ignore[no-any-return]


@cache
def _patch_scheduler() -> None:
    from snakemake.io import get_flag_value
    from snakemake.scheduling.job_scheduler import JobScheduler

    run = JobScheduler.run

    def run_unless_failed(scheduler: Any, jobs: Iterable[Any], executor: Any = None) -> None:
        started = []
        for job in jobs:
            reason = next(filter(None, (get_flag_value(file, _FAILURE_FLAG) for file in job.input)), "")
            if reason and not scheduler.dryrun:
                _fail_job(scheduler, job, reason)
            else:
                started.append(job)
        if started:
            run(scheduler, started, executor)

    JobScheduler.run = run_unless_failed


def _fail_job(scheduler: Any, job: Any, reason: str) -> None:
    """Report a job as failed, so that Snakemake deletes its outdated outputs and skips the jobs behind it."""
    print_notes([printable(f"rule {job.name} cannot run, since {reason}")])
    job.attempt = job.restart_times + 1  # a retry would change nothing
    scheduler.keepgoing = True
    scheduler.error_callback(job)
