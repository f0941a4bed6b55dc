"""The IDs and states of SLURM jobs. Run as a script, it serves Snakemake's `cluster-generic`:

python -m features.cluster.slurm_jobs sbatch OPTION... SCRIPT    submit a job, and print only its ID
python -m features.cluster.slurm_jobs ID...                      print each job's status
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

FAILED_STATES = frozenset(
    {"BOOT_FAIL", "CANCELLED", "DEADLINE", "FAILED", "NODE_FAIL", "OUT_OF_MEMORY", "PREEMPTED", "TIMEOUT"}
)
# A job, a task of an array, or a component of a heterogeneous job.
_JOB_ID = re.compile(r"\d+([_+.]\S+)?")
# The line that `sbatch` prints with --parsable, or without it if a site's wrapper drops the option.
_SUBMITTED = re.compile(r"(?:Submitted batch job )?(\d+)(?:(?:; ?| on cluster )(\S+))?")
_COLOUR = re.compile(r"\x1b\[[\d;]*m")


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


def _submitted_job(output: str) -> str:
    """Find `ID` or `ID;cluster` in the output of `sbatch`, which may have a site's banner; "" if it is not there.

    Unless exactly one line has the form of an ID, the queue decides: a job with a wrong ID would be retried.
    """
    text = _COLOUR.sub("", output)
    matches = filter(None, (_SUBMITTED.fullmatch(line.strip()) for line in text.splitlines()))
    lines = {match[1]: ";".join(filter(None, match.groups())) for match in matches}
    if len(lines) == 1:
        return lines.popitem()[1]
    numbers = lines or {number: number for number in re.findall(r"\b\d+\b", text)}
    for cluster in ("", "all"):
        if queued := numbers.keys() & (_own_jobs(cluster) or {}):
            return numbers[max(queued, key=int)]
    return lines.popitem()[1] if lines else ""


def _own_jobs(cluster: str = "") -> dict[str, list[str]] | None:
    """Return ID -> [name, comment] of the user's current and recent jobs; None if the controller does not answer."""
    where = [f"--clusters={cluster}"] if cluster else []
    queue = _lines(
        "squeue", f"--user={os.getuid()}", *where, "--all", "--states=all", "--noheader", "--format=%F|%j|%k"
    )
    return None if queue is None else {job: fields for job, *fields in queue}


def _lines(*command: str) -> list[list[str]] | None:
    """Return the fields of each job's line: [] for an unknown job or no accounting, None if SLURM is unreachable."""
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
    rows = (line.strip().split("|", 2) for line in _COLOUR.sub("", done.stdout).splitlines() if "|" in line)
    return [row for row in rows if _JOB_ID.fullmatch(row[0])]


def _submit(command: Sequence[str]) -> str:
    """Run `sbatch` and return the job's ID. Without one, the status command stops the run: errors are retried."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", check=False)
    if done.returncode:
        sys.exit(done.stdout or done.returncode)
    return _submitted_job(done.stdout) or "unknown"


def main(arguments: Sequence[str]) -> Iterator[str]:
    """Yield `running`, `success` or `failed` for each job, given in `sbatch --parsable` form: `15;cluster`."""
    for argument in arguments:
        job, _, cluster = argument.partition(";")
        if not _JOB_ID.fullmatch(job):
            sys.exit(
                f"features: the submit command printed {argument!r}, not a job ID; cancel the run's jobs with scancel, "
                "and submit with 'python -m features.cluster.slurm_jobs sbatch --parsable'"
            )
        yield query_statuses([job], cluster).get(job, SlurmStatus("UNKNOWN")).word


if __name__ == "__main__":
    print(_submit(sys.argv[1:]) if sys.argv[1:2] == ["sbatch"] else "\n".join(main(sys.argv[1:])))
