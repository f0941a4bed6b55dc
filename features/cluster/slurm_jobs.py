"""SLURM job status queries. Run as a script, this is a status command for Snakemake's `cluster-generic`."""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

FAILED_STATES = frozenset(
    {"BOOT_FAIL", "CANCELLED", "DEADLINE", "FAILED", "NODE_FAIL", "OUT_OF_MEMORY", "PREEMPTED", "TIMEOUT"}
)


@dataclass(frozen=True)
class SlurmStatus:
    """The SLURM status of a job.

    state   job state; "" if SLURM has purged the job
    reason  why the job is pending
    """

    state: str
    reason: str = ""

    @property
    def word(self) -> str:
        """`running`, `success` or `failed`.

        A purged job counts as a success: Snakemake then checks its output files, and fails it if they are missing.
        Unknown and non-final states count as running.
        """
        if self.state in FAILED_STATES:
            return "failed"
        return "success" if self.state in ("COMPLETED", "") else "running"


def query_statuses(jobs: Sequence[str], cluster: str = "") -> dict[str, SlurmStatus]:
    """Return job ID -> status for all jobs that SLURM reports on.

    The controller (`squeue`) is authoritative, but purges jobs minutes after they end (`MinJobAge`). Accounting
    (`sacct`), if enabled, keeps them, but reports PREEMPTED even for a requeued job, so it is queried second.
    """
    where = [f"--clusters={cluster}"] if cluster else []
    listed = f"--jobs={','.join(jobs)}"
    queue = _lines("squeue", *where, "--states=all", "--array", "--noheader", "--format=%i|%T|%r", listed)
    if queue is None:
        return {}
    queued = {job: SlurmStatus(state, reason) for job, state, reason in queue}
    if not (gone := [job for job in jobs if job not in queued]):
        return queued
    listed = f"--jobs={','.join(gone)}"
    ended = _lines("sacct", *where, "--allocations", "--parsable2", "--noheader", "--format=JobID,State", listed)
    if ended is None:
        return queued
    # `sacct` may append words to a state: `CANCELLED by 1000`.
    return dict.fromkeys(gone, SlurmStatus("")) | {job: SlurmStatus(state.split()[0]) for job, state in ended} | queued


def user_has_jobs() -> bool:
    """Return whether the user has any pending or running job. False if the controller does not answer."""
    return bool(_lines("squeue", f"--user={os.getuid()}", "--noheader", "--format=%i|%T|%r"))


def _lines(*command: str) -> list[list[str]] | None:
    """Return the fields of each output line: [] for an unknown job or no accounting, None if SLURM is unreachable."""
    # Variables such as SQUEUE_PARTITION filter the output, so a running job would look purged.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("SQUEUE_", "SACCT_"))}
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, env=environment)
    except FileNotFoundError:
        return []
    except (OSError, subprocess.TimeoutExpired):
        return None
    if done.returncode and not any(
        word in done.stderr for word in ("Invalid job id", "accounting storage is disabled")
    ):
        return None
    return [line.split("|", 2) for line in done.stdout.splitlines() if "|" in line]


def main(arguments: Sequence[str]) -> Iterator[str]:
    """Yield `running`, `success` or `failed` for each job, given in `sbatch --parsable` form: `15;cluster`."""
    for argument in arguments:
        job, _, cluster = argument.partition(";")
        yield query_statuses([job], cluster).get(job, SlurmStatus("UNKNOWN")).word


if __name__ == "__main__":
    print(*main(sys.argv[1:]), sep="\n")
