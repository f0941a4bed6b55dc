"""The IDs and states of SLURM jobs. Run as a script, it serves Snakemake's `cluster-generic`:

python -m features.cluster.slurm_jobs sbatch OPTION... SCRIPT    submit a job, and print only its ID
python -m features.cluster.slurm_jobs ID...                      print each job's status
"""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from features.cluster.queue import JOB_ID, find_submitted_job, output_lines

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
    # Whether the job has several partitions or several QOS. The reason then applies to only one of them.
    has_alternatives: bool = field(default=False, repr=False, kw_only=True)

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
    # Without --user, squeue fetches all jobs of the cluster, and picks the listed ones itself.
    options = ["--states=all", "--array", "--noheader", "--format=%i|%T|%r|%P|%q", f"--user={os.getuid()}"]
    queue = output_lines("squeue", *where, *options, listed)
    if queue is None:
        return {}
    queued = {job: _read_status(state, details) for job, state, details in queue}
    if not (gone := [job for job in jobs if job not in queued]):
        return queued
    listed = f"--jobs={','.join(gone)}"
    ended = output_lines("sacct", *where, "--allocations", "--parsable2", "--noheader", "--format=JobID,State", listed)
    if ended is None:
        return queued
    # `sacct` may append words to a state: `CANCELLED by 1000`.
    return dict.fromkeys(gone, SlurmStatus("")) | {job: SlurmStatus(state.split()[0]) for job, state in ended} | queued


def _read_status(state: str, details: str) -> SlurmStatus:
    """Parse `REASON|PARTITIONS|QOS`. The job's own settings would not do, because a site may set these lists."""
    reason, *lists = details.rsplit("|", 2)
    return SlurmStatus(state, reason, has_alternatives=any("," in names for names in lists))


def user_has_jobs_besides(job: str) -> bool:
    """Return whether the user has a pending or running job other than `job`, which is given as in SLURM_JOB_ID.

    False if the controller does not answer.
    """
    queue = output_lines("squeue", f"--user={os.getuid()}", "--noheader", "--format=%A|%T|%r")
    return any(number != job for number, *_ in queue or ())


def _submit(command: Sequence[str]) -> str:
    """Run `sbatch` and return the job's ID. Without one, the status command stops the run: errors are retried."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", check=False)
    if done.returncode:
        sys.exit(done.stdout or done.returncode)
    return find_submitted_job(done.stdout) or "unknown"


def main(arguments: Sequence[str]) -> Iterator[str]:
    """Yield `running`, `success` or `failed` for each job, given in `sbatch --parsable` form: `15;cluster`."""
    for argument in arguments:
        job, _, cluster = argument.partition(";")
        if not JOB_ID.fullmatch(job):
            sys.exit(
                f"features: the submit command printed {argument!r}, not a job ID; cancel the run's jobs with scancel, "
                "and submit with 'python -m features.cluster.slurm_jobs sbatch --parsable'"
            )
        yield query_statuses([job], cluster).get(job, SlurmStatus("UNKNOWN")).word


if __name__ == "__main__":
    print(_submit(sys.argv[1:]) if sys.argv[1:2] == ["sbatch"] else "\n".join(main(sys.argv[1:])))
